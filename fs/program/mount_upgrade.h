/* A daemon's side of "concordfs upgrade":
 *
 *     CHECKING   the new program is asked whether it can take over
 *     PAUSING    until nothing is unsaved or in flight (restart_pause)
 *     then the mount hands over (mount_hand_over), and the process runs the new program
 *
 * Both phases together last UPGRADE_WAIT_MS at most. After a failure nothing has changed.
 * Loop thread only.
 */
#ifndef FS_PROGRAM_MOUNT_UPGRADE_H
#define FS_PROGRAM_MOUNT_UPGRADE_H

#include "cluster/serve/event_loop.h"
#include "proto/kv_pb.h"

#define UPGRADE_WAIT_MS 10000

struct mount;

/* Zeroed memory is no upgrade. */
struct mount_upgrade {
    enum { UPGRADE_NONE, UPGRADE_CHECKING, UPGRADE_PAUSING } phase;
    uint64_t token;      /* the random number with which the command repeats its request */
    struct err failure;  /* of that token */
    int program, output; /* descriptors: of the new program; of what its check prints */
    pid_t checker;
    int64_t until_ms, asked_ms; /* the time limit; when the command has last repeated its request */
    struct event_alarm alarm;
};

/* Answers SOCKET_MOUNT_UPGRADE. */
enum err_code mount_upgrade(struct mount *mount, const struct socket_mount *request,
                            struct buf *ret, struct err *err) MUST_USE;
/* Ends one that has not handed over yet. */
void mount_upgrade_cancel(struct mount *mount);

#endif
