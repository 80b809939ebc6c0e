/* A lease held by a mount. It is granted on demand, kept alive while its owner needs it, and then
 * revoked.
 *
 * Its owner in the store (kv_lease.owner) is derived from the member's id and the purpose, so it is
 * the same after a restart. A member has one mount at a time. Any other lease of that owner was
 * therefore left by a daemon that has died, and the mount revokes it as soon as there is a quorum,
 * unless it has resumed that lease.
 * A last transaction of that daemon is either applied before, and what it published is no longer
 * attached to the lease, or it is refused.
 *
 * Loop thread only.
 */
#ifndef FS_MOUNT_LEASE_H
#define FS_MOUNT_LEASE_H

#include "fs/tree/task.h"

/* The numbers are part of the stored owner. */
enum mount_lease_purpose { MOUNT_LEASE_LOCKS = 0, MOUNT_LEASE_PIECES = 1 };

/* Embedded in its owner's struct. */
struct mount_lease {
    /* set by the owner */
    enum mount_lease_purpose purpose;
    int64_t ttl_s;
    /* Returns true while the lease has to stay. Once the mount stops it must turn false soon. */
    bool (*is_needed)(struct mount_lease *lease);
    /* Reports that a lease was granted or has expired (OK; see id), or why none was granted. */
    void (*changed)(struct mount_lease *lease, enum err_code code);

    int64_t id;         /* 0: there is none */
    int64_t certain_ms; /* it cannot expire before then */
    /* private to mount_lease.c */
    bool is_left; /* to the next daemon */
    int64_t asked_ms;
    bool is_wanted;
    struct fs_task task;
    struct fs_timer timer;
    struct fs_task sweep; /* lists and revokes the leases of earlier daemons */
    struct fs_timer sweep_timer;
};

void mount_lease_init(struct mount_lease *lease, struct fs *fs);
/* Frees an idle one. */
void mount_lease_release(struct mount_lease *lease);

/* Returns true if there is a lease. Else one is asked for, and changed follows. */
bool mount_lease_want(struct mount_lease *lease);
/* Renews or revokes the lease soon: it may have expired, or the mount stops. */
void mount_lease_check(struct mount_lease *lease);
/* Takes over the lease that an earlier daemon has held, unless it has expired: then changed
 * follows. */
void mount_lease_resume(struct mount_lease *lease, int64_t id);
/* Leaves the lease to the next daemon: it is neither renewed nor revoked. */
void mount_lease_leave(struct mount_lease *lease);
/* Returns true if no request is in flight, and a mount that stops has given the lease up. */
bool mount_lease_is_idle(const struct mount_lease *lease);

#endif
