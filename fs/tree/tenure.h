/* A lease of a mount: granted when its owner needs one, kept alive while it does, and revoked after that. Loop thread
 * alone. */
#ifndef FS_TENURE_H
#define FS_TENURE_H

#include "fs/tree/task.h"

/* Embedded in its owner's struct. */
struct tenure {
    /* set by the owner */
    int64_t ttl_s;
    /* Returns true while the lease has to stay. Once the mount stops it must turn false soon. */
    bool (*is_needed)(struct tenure *tenure);
    /* Reports that a lease was granted or has expired (OK; see id), or why none was granted. */
    void (*changed)(struct tenure *tenure, enum err_code code);

    int64_t id;                         /* 0: there is none */
    int64_t certain_ms;                 /* it cannot expire before then */
    /* its own */
    int64_t asked_ms;
    bool is_wanted;
    struct fs_task task;
    struct fs_timer timer;
};

void tenure_init(struct tenure *tenure, struct fs *fs);
/* Frees an idle one. */
void tenure_release(struct tenure *tenure);

/* Returns true if there is a lease. Else one is asked for, and changed follows. */
bool tenure_want(struct tenure *tenure);
/* Renews or revokes the lease soon: it may have expired, or the mount stops. */
void tenure_check(struct tenure *tenure);
/* Returns true if no request is in flight, and a mount that stops has given the lease up. */
bool tenure_is_idle(const struct tenure *tenure);

#endif
