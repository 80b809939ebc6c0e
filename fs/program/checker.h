/* --check in the daemon of a client mount: the mirror that receives the feed, the gate between that
 * and the mounted mirror (cluster/mirror/gate.h), and the runs of the command.
 *
 *     DATA/candidate/         the slots of the receiving mirror
 *     DATA/candidate/files    the mount point of a candidate (candidate.h)
 *     DATA/candidate/applied  gate_state.unapplied (le64). Its loss costs only a check
 *     DATA/check.process      the running command (fs/hook/launch.h)
 *
 * Loop thread only.
 */
#ifndef FS_PROGRAM_CHECKER_H
#define FS_PROGRAM_CHECKER_H

#include "cluster/mirror/gate.h"
#include "cluster/platform/datadir.h"
#include "fs/program/mount.h"

struct checker;

/* All arguments are borrowed. Errors: those of mirror_open. */
enum err_code checker_open(struct checker **ret, struct mount *mount, const struct datadir *folder,
                           struct mirror *shown, struct err *err) MUST_USE;
/* Removes what an earlier mount with --check has left in folder. */
void checker_remove(const struct datadir *folder);

/* Returns the mirror for the feeder. */
struct mirror *checker_mirror(struct checker *checker);
struct gate *checker_gate(struct checker *checker);
/* Call it after each turn of shown. No check begins unless may_check is set, and the options of the
 * mount have their prefix by then. Returns as mirror_turn does. */
int64_t checker_turn(struct checker *checker, bool may_check);

/* Kills a running check. Turn until it is idle, and then close it, after the workers have ended.
 * These three accept NULL. */
void checker_stop(struct checker *checker);
bool checker_is_idle(const struct checker *checker);
void checker_close(struct checker *checker);

#endif
