/* The value of edits/FOLDER (proto/rollout.h): the last edits of a folder with a policy, and their job
 * (proto/job.h). Apply maintains the key from LEVEL_SAFEGUARDS on. So the leader knows who has edited the
 * folder even if a compaction has removed the notes of those revisions.
 *
 * An edit is a revision that changes the folder, unless it is a save of only keys with a lease and
 * swap files, or is a rollback of the leader. The encoding is described in mvcc/FORMAT.
 *
 * Pure. Apply uses these functions, so their results must not change without a feature level.
 */
#ifndef MVCC_STORE_ROLLOUT_EDITS_H
#define MVCC_STORE_ROLLOUT_EDITS_H

#include "proto/author.h"

/* Each revision is 0 if there has been none. */
struct rollout_edits {
    kv_rev last;
    kv_rev last_of_others; /* the last edit that is not in the job of last */
    kv_rev last_command;   /* the last publish, undo or restore */
    kv_rev last_rollback;
    kv_time time;     /* of last */
    struct note note; /* of last; only what identifies its job is stored */
};

/* Adds an edit or a rollback. edits then borrows from note, which is zeroed if there is none. */
void rollout_edits_add(struct rollout_edits *edits, kv_rev revision, kv_time time,
                       const struct note *note);

void rollout_edits_encode(const struct rollout_edits *edits, struct buf *ret);
/* Malformed fields are read as zeros. The result borrows from from. */
struct rollout_edits rollout_edits_decode(struct bytes from);

#endif
