/* Shares: how much unsaved content each program may hold, so that none uses up what all need.
 *
 *     a program may hold as much as is still free: one alone half of all, the second a third, and
 *     there is always room for the next
 *     STAGED_KEPT_BYTES of each program fit in any case
 *
 * This holds for memory and for the disk (spill.h) apart. Content is in memory while its program's
 * share of that has room, so that ordinary saves touch no disk. Unsaved content also ends before
 * the disk of the log is nearly full.
 *
 * A program is a process (process.h). What it holds counts for it as long as it is unsaved, also
 * after its end.
 *
 * Loop thread alone.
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
    uint64_t disk_max;      /* what disk may become, as was last measured; */
    uint64_t disk_measured; /* disk was this then */
};

struct share {
    struct hash_link by_process;
    struct shares *of;
    pid_t process; /* 0: those that are not visible from here */
    uint32_t references;
    uint64_t memory, disk;
    bool was_refused; /* the log has it */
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
void share_give(struct share *share, uint64_t memory, uint64_t disk);
/* The file for content that does not fit into memory; NULL: there is none. */
struct spill *share_spill(struct share *share);
/* Tells the operator, once, which process has reached its limit. */
void share_refused(struct share *share);

#endif
