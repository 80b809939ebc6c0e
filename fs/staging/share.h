/* Shares limit the unsaved content of each program, so that no program can exhaust the space that
 * all programs need.
 *
 *   - A program may hold as much as remains free. A single program can use half of the total, two
 *     programs a third each, and space always remains for the next one.
 *   - Each program, up to STAGED_KEPT_PROCESSES at once, can always hold STAGED_KEPT_BYTES.
 *
 * Memory and disk (spill.h) are accounted separately. Content stays in memory while it fits in the
 * program's memory share, so ordinary saves do not use the spill file. Further content is also
 * rejected before the disk that holds the log becomes nearly full.
 *
 * A program is a process (process.h). Content is charged to it for as long as the content is
 * unsaved, even after the process has exited.
 *
 * Loop thread only.
 */
#ifndef FS_SHARE_H
#define FS_SHARE_H

#include <sys/types.h>

#include "fs/staging/spill.h"
#include "proto/base/hash_table.h"

struct fs;

struct shares {
    struct fs *fs;
    struct hash_table all;  /* by process */
    struct spill *spill;    /* NULL: not needed yet, or not possible */
    bool lacks_spill;       /* not possible: all is in memory */
    uint64_t memory, disk;  /* held by all */
    uint64_t disk_max;      /* the limit of disk, as last measured */
    uint64_t disk_measured; /* the value of disk at that measurement */
};

struct share {
    struct hash_link by_process;
    struct shares *of;
    pid_t process; /* 0: those that are not visible from here */
    uint32_t references;
    uint64_t memory, disk;
    bool was_refused; /* a refusal has been logged */
};

/* ---- life ---- */

void shares_init(struct shares *shares, struct fs *fs);
/* Nothing is held any more. */
void shares_release(struct shares *shares);
/* The share of a process, with one reference. It lives while there is one. */
struct share *share_of(struct shares *shares, pid_t process);
struct share *share_ref(struct share *share); /* NULL is fine, here and below: it has no limit */
void share_unref(struct share *share);

/* ---- use ---- */

/* Counts size more bytes of memory, or of the disk, if they are within the share. */
bool share_take_memory(struct share *share, uint64_t size);
bool share_take_disk(struct share *share, uint64_t size);
/* Returns true if size more bytes are within the share, in memory or on the disk. */
bool share_has_room(struct share *share, uint64_t size);
void share_give(struct share *share, uint64_t memory, uint64_t disk);
/* The file for content that does not fit into memory; NULL: there is none. */
struct spill *share_spill(struct share *share);
/* Tells the operator, once, which process has reached its limit. */
void share_refused(struct share *share);

#endif
