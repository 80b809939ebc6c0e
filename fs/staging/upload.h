/* Uploads chunks to the store in the order requested, and deletes uploaded chunks that are no
 * longer needed. Until a save publishes them, chunks are attached to a lease of the mount, so they
 * are deleted when the mount starts again, or UPLOAD_LEASE_S seconds after its daemon dies.
 *
 * Invariants
 *   - A chunk keeps its bytes until the store has acknowledged it. After a failure, it is sent
 *     again with a new id.
 *   - At most UPLOAD_TXNS_MAX transactions of up to UPLOAD_TXN_BYTES each are in flight; on a
 *     slow link each has one chunk. That bounds the delay for a small save. A member that is
 *     alone has no network to share, and allows twice as many, so that its log and its store
 *     are written at the same time.
 *
 * Loop thread only.
 */
#ifndef FS_UPLOAD_H
#define FS_UPLOAD_H

#include "fs/staging/rope.h"
#include "fs/tree/mount_lease.h"

#define UPLOAD_LEASE_S 3600
#define UPLOAD_TXN_BYTES (1ULL * MIB)
#define UPLOAD_TXNS_MAX 4
#define UPLOAD_AHEAD_BYTES (10ULL * MIB) /* queued, above which writers wait */

struct uploads {
    struct fs *fs;
    struct pieces pieces;
    struct mount_lease lease;
    struct list queue;     /* pieces, each with a reference */
    uint64_t queued_bytes; /* of those, and of the ones in flight */
    uint64_t next_id;
    uint32_t txn_count;   /* in flight */
    struct buf abandoned; /* ids to delete, 8 bytes each */
    struct fs_timer again;
    int64_t refused_ms; /* since when txns are refused for a reason that passes; 0: they are not */
    struct list waits;
    struct list large; /* open files that may have many unsaved bytes (fs/open/image.h) */
};

/* Embedded by who waits; list_remove of link ends the wait. */
struct upload_wait {
    struct list link;
    /* Reports that a txn has ended. After an error the queue is empty. */
    void (*done)(struct upload_wait *wait, enum err_code code);
};

void uploads_init(struct uploads *uploads, struct fs *fs);
/* Frees idle uploads. No rope is left. */
void uploads_release(struct uploads *uploads);
bool uploads_are_idle(const struct uploads *uploads);

/* Queues the pieces of rope between two offsets that are not sent yet. Returns false if the store
 * has all of them. */
bool upload_range(struct uploads *uploads, const struct rope *rope, uint64_t start, uint64_t end);
/* Has wait->done called once, after the next txn. Only while something is queued. */
void upload_await(struct uploads *uploads, struct upload_wait *wait);

#endif
