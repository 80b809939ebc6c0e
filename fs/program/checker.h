/* The runs of --check in the daemon of a client mount.
 *
 * The gate (cluster/mirror/gate.h) holds each new state in the received mirror, and requests a
 * check. The checker mounts that mirror as a candidate, runs the command, closes the candidate, and
 * only then gives the result to the gate.
 *
 *     DATA/candidate/files    the mount point of a candidate (candidate.h)
 *     DATA/check.process      the running command (fs/hook/launch.h)
 *
 * Loop thread only.
 */
#ifndef FS_PROGRAM_CHECKER_H
#define FS_PROGRAM_CHECKER_H

#include "fs/host/host.h"
#include "fs/program/mount.h"
#include "fs/program/receiver.h"

struct checker;

/* Takes away the dead candidate that a killed daemon may have left in folder. */
void checker_clear(const struct datadir *folder);
/* All are borrowed, and host has a gate. */
struct checker *checker_new(struct mount *mount, struct host *host, const struct datadir *folder);

/* Performs host_output.check. */
void checker_begin(struct checker *checker, kv_rev revision, bool is_repeat);
/* Performs host_output.before_gate. No check begins unless may_check is set. */
struct output_turn checker_turn(struct checker *checker, bool may_check);

/* Kills a running check, and then stops the received mirror. Turn until it is idle, and then free
 * it. These three accept NULL. */
void checker_stop(struct checker *checker);
bool checker_is_idle(const struct checker *checker);
void checker_free(struct checker *checker);

#endif
