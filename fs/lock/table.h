/* The lock table of a mount, indexed by file, and the protocol that enforces locks across hosts.
 *
 * Each mount publishes its locks on a file as one key, KV_LOCK_PREFIX + file id + '/' + lease,
 * which is attached to that lease. All requests for a file are processed in rounds, one round at a
 * time:
 *
 *     read the file's keys ──▶ decide ──▶ put this mount's key, ──▶ respond
 *                                         unless another key was
 *                                         put since the read
 *
 * A blocked request is evaluated again when one of the file's keys changes. The only member of a
 * cluster does not publish its locks; it publishes them before a second member is admitted
 * (KV_ADMIT_MS).
 *
 * Invariants
 *   - A lock is published before it is granted, and is released locally before other hosts see
 *     the release.
 *   - A save to a file with published locks requires that their key exists. If the lease has
 *     expired, the locks are lost: saves and new locks are rejected until the owners have
 *     released the lost locks. Only those of a lock file can be taken again (lock_file.h).
 *   - Only one host at a time holds POSIX locks on a shared memory file (shared.h).
 *   - After another host has changed such a database, the first lock on its shared memory file
 *     must be a write lock, whose owner reinitializes the memory. The owner of a read lock would
 *     rely on the stale contents.
 *   - All processes that use such a database have each of its files open through the same node;
 *     otherwise they would not share pages and image. A process that opened a file before another
 *     host changed it may have an older node, and is rejected.
 *
 * Loop thread only.
 */
#ifndef FS_LOCK_TABLE_H
#define FS_LOCK_TABLE_H

#include "fs/lock/set.h"
#include "fs/tree/op.h"
#include "fs/tree/mount_lease.h"

#define LOCKS_MAX 65536 /* of a mount; then ENOLCK */
/* The locks of a dead host end after this time. It is twice the default timeo, so that no lock is
 * lost during an election. */
#define LOCK_LEASE_S 10

/* The progress of saving what a lock has guarded (release.c). */
struct guarded {
    uint64_t after, last; /* the images with numbers between these remain */
    op_step step;         /* NULL: it has not begun */
};

/* The state of one lock request, in its arena. */
struct locking {
    struct lock lock; /* that it wants, or gives up */
    /* The owner's locks that the grant has replaced. They return if it is taken back. */
    struct lock *replaced;
    size_t replaced_count;
    bool sleeps;                  /* it waits if it is blocked */
    bool was_blocked, is_checked; /* it has waited; a deadlock was looked for since */
    bool may_deadlock;            /* its owner holds other locks */
    /* Goes on when the lock is held, or the release is published. Errors, and GETLK, are answered
     * by the table. */
    void (*next)(struct fs_op *op);
    int error; /* of the saves before a release */
    /* The rest is the state of op_lock.c and release.c. keeps_lock: the request is for a read lock,
     * so its release only saves. ends_writing: it ends a write lock. is_named: it has already tried
     * to commit a pending name. */
    bool keeps_lock, ends_writing, is_named;
    struct locked *file; /* from the grant to the response */
    uint64_t after;      /* the number of the last image or handle that it has dealt with */
    struct image *saving;
    struct guarded guarded;
    void (*recognized)(struct fs_op *op, bool is_shared);
};

/* A file that has locks of this mount, or requests for them. */
struct locked {
    struct fs_locks_table *table;
    struct hash_link by_ino;
    struct record record;
    struct list all, of_shared, of_lock_files;
    uint64_t ino;
    struct node *node;   /* of the first request; referenced */
    struct node *shared; /* node, if it is a file of shared memory; else NULL */
    /* shared: handles up to this number know what other hosts did to the database */
    uint64_t caught_up;
    struct lock_set held;
    uint32_t unfinished; /* granted locks whose calls have not returned yet */
    bool is_lost;        /* their lease has expired */
    int64_t lease;       /* of the mount's key for this file; 0: there is no key */
    bool is_certain;     /* that key is known to have the value in published */
    struct buf published;
    /* lock_file.h */
    bool is_lock_file;
    bool is_untouched; /* no key of another mount has changed since this mount's key was deleted */
    int64_t lapsed_lease; /* that has expired, while the locks are being taken again; else 0 */
    int64_t lapsed_ms;    /* when that began */
    /* rounds */
    struct list arrived;  /* ops for the next round that ask */
    struct list released; /* ops for the next round that have released a lock */
    /* ops of this round; asking also has those that wait */
    struct list asking, granting, releasing;
    bool is_busy, is_due;   /* a round runs; another one must follow */
    struct lock_set others; /* the locks of other mounts, as this round has read them */
    struct fs_task task;
    struct fs_timer again;
};

struct fs_locks_table {
    struct fs *fs;
    struct mount_lease lease;
    struct hash_table files;
    struct list all, shared, lock_files;
    size_t count; /* of held locks */
    uint32_t busy_count;
    struct fs_timer alone; /* checks whether the member is still alone */
};

/* Returns the file of node; NULL: it has neither locks nor requests. */
struct locked *table_find(const struct fs_locks_table *table, const struct node *node);
static inline struct locked *table_find_for(const struct fs_op *op)
{
    return table_find(op->task.fs->locks, op->node);
}
/* Returns the file of node, which is made if necessary. A request must follow. */
struct locked *table_get(struct fs_locks_table *table, struct node *node);
/* Makes the file that an earlier daemon had, without locks. A round follows soon, which publishes
 * them again: the last transaction of that daemon may or may not have been applied. */
struct locked *table_restore(struct fs_locks_table *table, struct node *node, uint64_t ino);
/* Makes file one of shared memory. */
void table_share(struct locked *file);
/* Takes a request for op->locking->lock, or a GETLK. Errors: EAGAIN, EDEADLK, EINTR, ENOLCK. */
void table_ask(struct fs_op *op);
/* Gives up op->locking->lock. It is not held any more even if others cannot be told yet. */
void lock_table_release(struct fs_op *op);
/* Returns true if no other host needs to know of a new lock. */
bool table_is_local(struct fs_locks_table *table);

/* ---- between table.c and round.c ---- */

/* Runs a round now, or after the one that runs. The file may be gone when this returns. */
void round_start(struct locked *file);
/* Ends the requests of a file that got no lease. */
void round_refuse(struct locked *file);
/* Frees file if nothing is left of it. */
void table_sweep(struct locked *file);
/* Returns the key of a mount's locks on a file, in arena. */
struct bytes table_key(uint64_t ino, int64_t lease, struct arena *arena);
/* Takes such a key apart. Returns false if it is none. */
bool table_key_parse(struct bytes key, uint64_t *ret_ino, int64_t *ret_lease);

#endif
