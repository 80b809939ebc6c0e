/* Finds the stray files, which an installer with deletes_strays removes: all that lies in a given
 * folder, and is not published. It only reads.
 *
 * These stay, and so do the folders around them:
 *   - inner mounts, the data folder, and the files that installers and filesystems keep there;
 *   - what cannot be copied or removed, such as a socket or a huge file; it is logged once;
 *   - what --on-change has created again (install_review.h), or installer_spare has named;
 *   - everything, while no file is published or installed. The prefix may be a mistake.
 */
#ifndef FS_SYNC_INSTALL_STRAYS_H
#define FS_SYNC_INSTALL_STRAYS_H

#include "fs/sync/install_plan.h"

/* Returns true if --delete applies to path, so that the installer may replace or remove a foreign
 * file there. */
bool strays_cover(const struct installer *installer, const char *path);

/* Appends the paths in the directory that are not in files and can be removed, each with a NUL. */
void strays_list(struct installer *installer, const struct file_set *files, struct buf *ret);
/* Counts the removable paths that are not in the manifest. A service may write its cache again
 * after each reload, and each removal would cause another reload. So a path that has been removed
 * once does not count until strays_forget. */
size_t strays_count(struct installer *installer);
void strays_note_removed(struct installer *installer, const struct install_plan *plan);
void strays_forget(struct installer *installer);

#endif
