/* The parts of struct fs and struct fs_op that only fs/special uses. */
#ifndef FS_SPECIAL_STATE_INTERNAL_H
#define FS_SPECIAL_STATE_INTERNAL_H

#include "fs/tree/op.h"

#define FS_CONTROL_FILES 4 /* the rows of control_files (control.c) */

struct special_state {
    struct list streams;   /* stream.c: open .fs/watch */
    struct ids stream_ids; /* of the streams that the kernel has not released */
    struct ids texts;      /* control.c: other open control files */
    struct buf
        control_texts[FS_CONTROL_FILES];     /* as they were when the kernel was told their size */
    uid_t control_readers[FS_CONTROL_FILES]; /* for whom the texts were made */
    struct { /* snapshot.c: the last lookup of a pin behind a read barrier */
        pid_t thread;
        uint64_t folder;         /* the id of the node of its .snapshot */
        kv_rev revision, newest; /* of the pin, and of the store */
        int64_t at_ms;
    } pin;
};

/* What a request below .snapshot keeps between its steps. It is not in op->keep, because a check of
 * permissions overwrites that. */
struct snapshot_op {
    op_step step;                   /* snapshot.c */
    void (*next)(struct fs_op *op); /* past_access.c */
    struct versions_search *search;
    struct past_load *load;
    uint64_t epoch;   /* past_access.c: fs->epoch when a check began */
    bool has_barrier; /* snapshot.c */
};
OP_SPACE_DEFINE(snapshot_of, struct snapshot_op, snapshot)

#endif
