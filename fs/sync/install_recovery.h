/* Brings the manifest into agreement with the directory. It changes no target, and does not save
 * the manifest. Arrays of records are ordered by path, and end with NULL. */
#ifndef FS_SYNC_INSTALL_RECOVERY_H
#define FS_SYNC_INSTALL_RECOVERY_H

#include "fs/sync/install_state.h"

/* Ends an installation, whether it has succeeded, failed or crashed: removes the hidden folders,
 * flushes the changed folders, and only then records the outcome. It may be repeated. */
enum err_code install_settle(struct installer *installer, struct manifest_record **records,
                             struct err *err) MUST_USE;

/* Marks the records that need a repair, and returns their number. Gives up the paths outside the
 * scope. If the directory has been replaced (is_other_directory), files that differ are foreign,
 * not edited. */
size_t install_inspect(struct installer *installer, struct manifest_record **records,
                       bool is_other_directory);
/* Inspects only the owned files that were not yet seen to be as installed, and marks none. */
void install_inspect_unstamped(struct installer *installer);

#endif
