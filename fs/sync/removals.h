/* Names the files that an installation removes. That is a warning if the cause is on this host,
 * such as another renderer on the same data folder. Blocking. */
#ifndef FS_SYNC_REMOVALS_H
#define FS_SYNC_REMOVALS_H

#include "fs/sync/accepted.h"
#include "fs/sync/scope.h"
#include "proto/base/log.h"

/* Logs the files within scope that before has, and that after and directory lack. Beyond a limit,
 * it counts them. */
void removals_log(const struct accepted_tree *before, const struct accepted_tree *after,
                  const char *directory, const struct scope *scope,
                  void (*say)(void *context, enum log_level level, const char *line),
                  void *context);

#endif
