/* Applies a put whose value is an edit (proto/piece_edit.h), from LEVEL_MOUNTS on.
 *
 * The put writes the edit's new chunks, already published, and a version whose list is the patch
 * applied to the key's current list. A short list is stored whole. A long one is stored as a patch
 * on an earlier whole list of the file, whose value row becomes a chunk by reference:
 *
 *     revision 7    /f = list L
 *     revision 8    /f = chunk c + patch 1       .concordfs/piece/c = the value row of revision 7
 *     revision 9    /f = chunk c + patch 2       patch 2 includes patch 1
 *     revision 99   /f = list L'                 the patch had grown too long; c is deleted
 *
 * A patch may have about sqrt(32 * size of the list) bytes. That balances its size in each version
 * against the size of the whole lists in between. The base counts as a chunk of the list, so it is
 * immutable and stays live as long as the list (pieces.h). A version never depends on another one.
 *
 * Threads: writer only. Both functions can return IO and CORRUPT.
 */
#ifndef MVCC_STORE_EDIT_H
#define MVCC_STORE_EDIT_H

#include "mvcc/store/txn.h"
#include "proto/piece_edit.h"

/* An edit that was found possible. It lives in the arena of its txn. */
struct edit_plan {
    const struct kv_put *put;
    struct piece_edit edit;
    struct head base;     /* if edit.base is not 0 */
    uint64_t new_base_id; /* not 0: the list of base becomes this chunk */
    struct bytes list;    /* the new list */
    struct bytes stored;  /* the same, whole or patched */
    uint64_t size;        /* of the new value */
    uint64_t bytes;       /* that the value and its new chunks add to the quota */
};

/* Checks put, whose value decodes as edit, and sets txn->edit.
 *
 * CONFLICT: the key has another version than the base, or a chunk is gone. EXISTS: a new chunk
 * does. INVALID: the edit does not fit its base, it has a chunk that the result does not use, the
 * txn has another edit, or the level is too low. */
enum err_code edit_check(struct txn *txn, const struct kv_put *put, const struct piece_edit *edit,
                         struct err *err) MUST_USE;
/* Writes txn->edit. lease and old are as for txn_put_key. */
enum err_code edit_apply(struct txn *txn, int64_t lease, const struct head *old,
                         struct err *err) MUST_USE;

#endif
