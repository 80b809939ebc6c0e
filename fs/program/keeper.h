/* The keeper is the parent of a daemon with restart=on. It holds the connection to the kernel, the
 * table and the journal, and starts another daemon when one has crashed. It never reads a request.
 *
 * It ends with the last daemon, and with that one's status or signal. It passes SIGTERM and SIGINT
 * on. It gives up, and the mount then gives errors, when the daemons crash too often, or when one
 * does not come to serve. If the keeper dies, the daemon goes on, and its next upgrade makes
 * another one.
 *
 * A daemon that cannot start because the disk is full is no crash. The keeper tries again until
 * there is space, the mount is unmounted, or a signal ends it. Requests wait meanwhile.
 */
#ifndef FS_PROGRAM_KEEPER_H
#define FS_PROGRAM_KEEPER_H

#include "cluster/command/daemon/daemon.h"
#include "fs/program/handover.h"

/* Forks a daemon that has no keeper, and no thread yet. Returns true in the keeper, when it has
 * ended with *ret_status. Returns false in the daemon, which has no link if there can be no keeper.
 * crash_limit: so many crashes within a minute end the mount. */
bool keeper_fork(struct handover *handover, struct daemon *daemon, unsigned crash_limit,
                 int *ret_status);
/* Goes on after HANDOVER_KEEPER, and returns the exit status. */
int keeper_resume(struct handover *handover, struct daemon *daemon, unsigned crash_limit);

#endif
