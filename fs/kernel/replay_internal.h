/* The state that the system calls of a replay (replay.c) share with the loop, which responds to
 * their requests (replay_response.c). */
#ifndef FS_KERNEL_REPLAY_INTERNAL_H
#define FS_KERNEL_REPLAY_INTERNAL_H

#include <pthread.h>

#include "fs/kernel/aside.h"
#include "fs/kernel/replay.h"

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
    pthread_mutex_t mutex; /* guards the expectation; it changes between system calls alone */
    enum replay_verb verb;
    struct replay_change expected; /* its bytes are the notifier's, and live while verb says more
                                      than NOTHING */
    _Atomic enum {
        EVENTS_PASS,
        EVENTS_BLOCKED,
        EVENTS_REPORTED
    } events;                 /* by a read-only kernel mount */
    _Atomic uint64_t alias;   /* the node that ALIAS_PATH leads to; 0: none */
    _Atomic uint64_t reached; /* the last node that this replay has touched; 0: none */
    atomic_uint looked_up;    /* enum place bits, since the expectation changed */
    struct aside from_aside, to_aside;
    /* the thread's own */
    struct watchers *watchers;
    dev_t device; /* the mount's; 0: unknown, so nobody watches */
};

static inline bool changes_name(const struct replay_change *change)
{
    return change->is_move || change->changes & KV_CHANGED_NAME;
}

#endif
