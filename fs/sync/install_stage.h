/* Writes the new files, links and folders of a plan, without changing any target.
 *
 * Each is written as a numbered entry of a hidden folder, which lies in the nearest existing folder
 * above its path (install_step.base). So it is on the right filesystem, inherits the group, default
 * ACL and label, and matches no pattern such as "*.conf".
 */
#ifndef FS_SYNC_INSTALL_STAGE_H
#define FS_SYNC_INSTALL_STAGE_H

#include "fs/sync/install_plan.h"

struct staged_names {
    char new[sizeof FILE_RESERVED_PREFIX + 26];
    char old[sizeof FILE_RESERVED_PREFIX + 26]; /* for a hard link to the replaced file */
};

struct staged_names install_staged_names(const struct install_plan *plan,
                                         const struct install_step *step);
/* Afterwards, all staged contents are durable. A file that is a mount point is not staged, but has
 * disk space allocated for its new content. */
enum err_code install_stage(struct installer *installer, const struct install_plan *plan,
                            struct err *err) MUST_USE;

#endif
