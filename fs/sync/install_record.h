/* Enters a plan into the manifest, before and after its files change. */
#ifndef FS_SYNC_INSTALL_RECORD_H
#define FS_SYNC_INSTALL_RECORD_H

#include "fs/sync/install_plan.h"

/* Gives a record to each step that changes a file. Returns these, and then NULL. The caller saves
 * the manifest, and frees the array. */
struct manifest_record **install_record_intents(struct installer *installer,
                                                const struct install_plan *plan);
/* Records the other steps, and saves what recovery could not find by itself. */
enum err_code install_record_success(struct installer *installer, const struct install_plan *plan,
                                     struct err *err) MUST_USE;
/* Appends the paths, each with a NUL, of the local edits in plan of which the cluster is warned.
 * Call it before the intents are recorded. */
void install_list_edits(struct installer *installer, const struct install_plan *plan,
                        struct buf *ret);

#endif
