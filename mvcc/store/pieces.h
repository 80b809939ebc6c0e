/* The life cycle of chunks (proto/pieces.h), available from LEVEL_FILES.
 *
 *     put with                     a list        published,     no live list
 *     a lease ──▶ unpublished ── refers to it ──▶ no lease ──── refers to it ──▶ deleted
 *                      └── its writer deletes it, or the lease ends ─────────────────▲
 *
 * An edit puts its chunks as published ones (edit.h).
 *
 * A chunk is a key, so quota, history, compaction and store copies need no special handling for it.
 *
 * Invariants
 *   - Column p counts the live keys whose lists refer to a chunk. A chunk has a lease if and only
 *     if it has no count.
 *   - A chunk is immutable, and no request can delete a published chunk.
 *   - At every revision, all chunks of every live list are live.
 *
 * Threads: writer only. All fallible functions can return IO and CORRUPT.
 */
#ifndef MVCC_PIECES_H
#define MVCC_PIECES_H

#include "mvcc/store/txn.h"
#include "proto/pieces.h"

/* Checks the put of a piece, or of a list. INVALID; EXISTS (the piece does); CONFLICT (a piece of
 * the list is gone). */
enum err_code pieces_check_put(struct txn *txn, const struct kv_put *put, struct err *err) MUST_USE;
/* Checks that all pieces of list exist, or are among added: count pieces with ascending ids and
 * their sizes, which the caller is about to put. old is the key's current list, or empty. CONFLICT
 * (a piece is gone); EXISTS (an added one does); INVALID (list does not use an added one, or more
 * than it has). */
enum err_code pieces_check_list(struct txn *txn, struct bytes list, struct bytes old,
                                const struct piece_extent *added, size_t count,
                                struct err *err) MUST_USE;
/* Counts the pieces that key has got and lost by going from version old to now; either may be NULL.
 * Also for the key of a piece. */
enum err_code pieces_key_changed(struct txn *txn, struct bytes key, const struct head *old,
                                 const struct head *now, struct err *err) MUST_USE;
/* Puts again, by reference, the deleted pieces of an old version, so that a key can get its value.
 */
enum err_code pieces_revive(struct txn *txn, const struct head *old, struct err *err) MUST_USE;
/* Deletes the pieces that have no owner at the end of the txn. A rename takes them from one key
 * before it gives them to another. */
enum err_code pieces_settle(struct txn *txn, struct err *err) MUST_USE;
/* Removes the live pieces that have no owner, as if they had never been put. Only for a store whose
 * pieces are written ahead of their lists, outside any revision (mvcc/mirror/copy.h). */
enum err_code pieces_forget_unowned(struct txn *txn, struct err *err) MUST_USE;

/* Returns true if key, whose live version is head, is a published chunk: none may be deleted. */
static inline bool pieces_is_published(struct bytes key, const struct head *head)
{
    return piece_is_key(key) && !head->lease;
}

#endif
