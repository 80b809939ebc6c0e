/* Enters a plan into the manifest, before and after its files change. */
#ifndef FS_SYNC_INSTALL_RECORD_H
#define FS_SYNC_INSTALL_RECORD_H

#include "fs/sync/install_plan.h"

/* Gives a record to each step that changes a file, and enters the intended change into it. Returns
 * an array of these records that ends with NULL. The caller saves the manifest, and frees the
 * array. */
struct manifest_record **install_record_intents(struct installer *installer,
                                                const struct install_plan *plan);
/* Call it after the files have changed. Records the steps that change no file, and saves the
 * manifest if recovery could not find the result by itself. */
enum err_code install_record_success(struct installer *installer, const struct install_plan *plan,
                                     struct err *err) MUST_USE;
/* Appends the paths, each with a NUL, of the local edits in plan of which the cluster is warned.
 * Call it before the intents are recorded. */
void install_list_edits(struct installer *installer, const struct install_plan *plan,
                        struct buf *ret);

#endif
