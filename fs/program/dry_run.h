/* "sync --dry-run": a first start with --once, in a temporary data folder, that ends at its first
 * verdict. Like any first start that ends early, it withdraws its enrolment (client_core.h).
 *
 * Invariants
 *   - It writes neither in DIR nor in the real data folder.
 *   - It reports no revision and no rejection, so no rollout or wait takes notice of it.
 *   - It prints only after it has withdrawn and removed its folder. So a pager cannot keep the use
 *     of the invitation, and a closed pipe leaves nothing behind.
 */
#ifndef FS_PROGRAM_DRY_RUN_H
#define FS_PROGRAM_DRY_RUN_H

#include "fs/program/mount_arguments.h"
#include "fs/program/sync_target.h"

/* Checks that the next start with the data folder of target is a first one. Errors: EXISTS, and
 * those with which that start would refuse the folder. */
enum err_code dry_run_check(const struct mount_arguments *arguments,
                            const struct sync_target *target, struct err *err) MUST_USE;
/* Returns the exit status. invitation may be empty. Afterwards target can only be released. */
int dry_run_start(struct mount_arguments *arguments, struct sync_target *target,
                  struct bytes invitation);

#endif
