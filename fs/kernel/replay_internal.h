/* The state that the system calls of a replay (replay.c) share with the loop, which responds to
 * their requests (replay_response.c). */
#ifndef FS_KERNEL_REPLAY_INTERNAL_H
#define FS_KERNEL_REPLAY_INTERNAL_H

#include <pthread.h>

#include "fs/kernel/aside.h"
#include "fs/kernel/replay.h"

/* What the notifier's current system call does: it walks to the folder of a change, touches a file,
 * makes, removes or moves a name, or reports the end of a file. */
enum replay_verb {
    REPLAY_NOTHING,
    REPLAY_WALK,
    REPLAY_TOUCH,
    REPLAY_MAKE,
    REPLAY_REMOVE,
    REPLAY_MOVE,
    REPLAY_END
};

struct replay {
    struct fs *fs;
    char *mountpoint;
    atomic_int thread;     /* the notifier's id; 0 before replay_begin */
    pthread_mutex_t mutex; /* guards verb and expected, which change only between system calls */
    enum replay_verb verb;
    /* The change that is being replayed. Its bytes belong to the notifier, and are valid until verb
     * becomes REPLAY_NOTHING. */
    struct replay_change expected;
    _Atomic enum {
        EVENTS_PASS,
        EVENTS_BLOCKED,
        EVENTS_REPORTED
    } events;                 /* BLOCKED: the kernel's mount is read-only; REPORTED: logged */
    _Atomic uint64_t alias;   /* the node that ALIAS_PATH leads to; 0: none */
    _Atomic uint64_t reached; /* the last node that this replay has touched; 0: none */
    atomic_uint looked_up;    /* enum place bits, since the expectation changed */
    struct aside from_aside, to_aside;
    /* only for the notifier's thread */
    struct watchers *watchers;
    struct buf visited; /* the nodes that the last remote change has reached, 8 bytes each */
    dev_t device;       /* the mount's; 0: unknown, so nobody watches */
};

static inline bool changes_name(const struct replay_change *change)
{
    return change->is_move || change->changes & KV_CHANGED_NAME;
}

#endif
