/* The side of a client that precedes a check: the mirror that receives the feed, and the gate
 * between that and the shown mirror (cluster/mirror/gate.h).
 *
 *     DATA/candidate/         the slots of the receiving mirror
 *     DATA/candidate/applied  gate_state.unapplied (le64). Its loss costs only a check
 *
 * Loop thread only.
 */
#ifndef FS_PROGRAM_RECEIVER_H
#define FS_PROGRAM_RECEIVER_H

#include "cluster/command/daemon.h"
#include "cluster/mirror/gate.h"
#include "cluster/serve/event_loop.h"
#include "fs/program/mount_options.h"

#define RECEIVER_FOLDER "candidate"

struct receiver {
    /* Set before receiver_open, and borrowed. */
    const struct mount_options *options; /* they have their prefix before the first check */
    const struct daemon *daemon;
    const struct datadir *folder;
    struct event_loop *events;
    /* As in gate_options. is_repeat: that state has a verdict already. */
    void (*check)(void *context, kv_rev revision, bool is_repeat);
    void *context;

    /* NULL unless it is open. The owner stops the mirror when no check runs any more. */
    struct mirror *mirror;
    struct gate *gate;

    /* private */
    struct mirror_slots *slots;
    char *path;
    uint64_t unapplied; /* as stored */
};

/* Errors: those of mirror_open. */
enum err_code receiver_open(struct receiver *receiver, struct mirror *shown,
                            struct err *err) MUST_USE;
/* Call it after the workers have ended. It need not be open. */
void receiver_close(struct receiver *receiver);
/* Removes the files of a receiver that is not open. */
void receiver_remove(const struct datadir *folder);

/* Call these in this order after each turn of shown. They return as mirror_turn does. */
int64_t receiver_turn_mirror(struct receiver *receiver);
int64_t receiver_turn_gate(struct receiver *receiver, bool may_check);

#endif
