/* Logs the names of the files that an installation has removed. The lines are warnings if the cause
 * is on this host, such as another renderer on the same data folder. Blocking. */
#ifndef FS_SYNC_REMOVALS_H
#define FS_SYNC_REMOVALS_H

#include "fs/sync/accepted.h"
#include "fs/sync/scope.h"
#include "proto/base/log.h"

/* Logs each file within scope that is in the tree before, but neither in the tree after nor in
 * directory. Beyond a limit, only the number of further files is logged. */
void removals_log(const struct accepted_tree *before, const struct accepted_tree *after,
                  const char *directory, const struct scope *scope,
                  void (*say)(void *context, enum log_level level, const char *line),
                  void *context);

#endif
