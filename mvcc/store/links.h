/* Hard links, available from LEVEL_FILES. Each name of a file is an ordinary key with its own
 * record, so reads need no special handling. A transaction modifies one name, and the store
 * propagates the change to the other names at the end of the transaction.
 *
 * Invariants, after each transaction
 *   - Column n lists, by file id, exactly the keys whose record has a link count. A file stays
 *     listed when only one name remains, so that a mount that opened it by another name can still
 *     find it.
 *   - The keys of a file share one value row and have equivalent records. The link count equals
 *     the number of keys.
 *   - The shared value is counted once in the live bytes.
 *
 * Threads: writer only, except for functions that take a view. All functions can return IO and
 * CORRUPT.
 */
#ifndef MVCC_LINKS_H
#define MVCC_LINKS_H

#include "mvcc/store/txn.h"

/* Checks a link. *ret_bytes: about what it adds to the quota. NOT_FOUND, EXISTS, INVALID; TOO_WIDE:
 * LINKS_MAX. */
enum err_code links_validate(struct txn *txn, const struct kv_rename *link, uint64_t *ret_bytes,
                             struct err *err) MUST_USE;
/* Gives the file at link->from the name link->to as well. */
enum err_code links_apply(struct txn *txn, const struct kv_rename *link, struct err *err) MUST_USE;
/* Follows a put that was applied: the other names get the value too, or the key becomes a file of
 * its own. */
enum err_code links_value_put(struct txn *txn, const struct kv_put *put, struct err *err) MUST_USE;
/* Follows the record of key; record NULL: it was deleted. */
enum err_code links_record_changed(struct txn *txn, struct bytes key, const struct bytes *record,
                                   struct err *err) MUST_USE;
/* For each file that the txn has touched, gives all its keys the same value row, record and link
 * count, and counts the value once in the live bytes. */
enum err_code links_settle(struct txn *txn, struct err *err) MUST_USE;

/* Finds the first name of a file that begins with prefix; in arena. NOT_FOUND (no text). */
enum err_code links_find(const struct view *view, uint64_t file_id, struct bytes prefix,
                         struct arena *arena, struct bytes *ret, struct err *err) MUST_USE;
/* Finds out whether any file is listed. */
enum err_code links_exist(const struct view *view, bool *ret, struct err *err) MUST_USE;

#endif
