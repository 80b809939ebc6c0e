/* Moves staged files into place: new ones, then changed ones, and removals last. Only a path that
 * changes between file and folder is absent for a moment.
 *
 * Each target is compared with the plan just before it changes. If an addition or a replacement
 * fails, the earlier renames are undone, as far as the filesystem allows.
 */
#ifndef FS_SYNC_INSTALL_COMMIT_H
#define FS_SYNC_INSTALL_COMMIT_H

#include "fs/sync/install_plan.h"

/* Sets the progress of each record. The folders are not flushed yet (install_recovery.h). */
enum err_code install_commit(struct installer *installer, const struct install_plan *plan,
                             struct err *err) MUST_USE;

#endif
