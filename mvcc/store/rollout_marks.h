/* The apply rule of rollouts (proto/rollout.h): a revision that changes a folder with a policy also
 * puts that folder's key below ROLLOUT_CHANGED_PREFIX, the *mark*. So no change, whichever program
 * has made it, can reach a feed before it is known to be unconfirmed. From LEVEL_SAFEGUARDS on, an
 * edit also updates the folder's key below ROLLOUT_EDITS_PREFIX (mvcc/store/rollout_edits.h). Any
 * change, even one that is no edit, creates that key if it is missing, so that its create_revision
 * shows how far back the record of edits is complete.
 *
 * Only the store's writer calls these functions. Errors: IO, CORRUPT.
 */
#ifndef MVCC_STORE_ROLLOUT_MARKS_H
#define MVCC_STORE_ROLLOUT_MARKS_H

#include "mvcc/index/index.h"
#include "proto/rollout.h"

struct txn;

enum rollout_mark_kind {
    ROLLOUT_MARK_FILE,
    ROLLOUT_MARK_TRANSIENT, /* a key with a lease, or a swap file */
    ROLLOUT_MARK_RECORD,    /* the attributes of another file, or of a folder */
    ROLLOUT_MARK_KIND_COUNT
};

/* Which folders of the list a txn has changed. Zeroed memory: none. */
struct rollout_marks {
    uint64_t bits[ROLLOUT_MARK_KIND_COUNT][ROLLOUT_FOLDERS_MAX / 64];
};

/* Reads the stored list of folders. */
enum err_code rollout_marks_load(const struct view *view, kv_rev revision, struct buf *ret_folders,
                                 struct err *err) MUST_USE;
/* Notes a put of any stored key, or with a NULL value its deletion. lease is that of the version
 * that is put or deleted. */
void rollout_marks_note(struct txn *txn, struct bytes key, const struct bytes *value,
                        int64_t lease);
/* Puts the mark and the edits key of each changed folder. Call it after the last change of txn. The
 * keys are charged to the quota, but never refused. */
enum err_code rollout_marks_settle(struct txn *txn, struct err *err) MUST_USE;
/* From LEVEL_WAVES on, refuses the leader's undo of a rollout with CONFLICT if the record is no
 * longer ROLLOUT_UNDOING. Otherwise an undo that was delayed on its way to the log would revert
 * files that an operator has promoted meanwhile. Any other change passes. */
enum err_code rollout_marks_check_undo(struct txn *txn, const struct history_change *change,
                                       struct err *err) MUST_USE;

#endif
