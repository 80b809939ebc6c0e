/* Finds the stray files, which an installer with deletes_strays removes: all that lies in a given
 * folder, and is not published. It only reads.
 *
 * These stay, and so do the folders around them:
 *   - inner mounts, the data folder, and the files that installers and filesystems keep there;
 *   - what cannot be copied or removed, such as a socket; the first search logs it;
 *   - what --on-change has created again (install_review.h), or installer_spare has named;
 *   - everything, while no file is published or installed. The prefix may be a mistake.
 */
#ifndef FS_SYNC_INSTALL_STRAYS_H
#define FS_SYNC_INSTALL_STRAYS_H

#include "fs/sync/install_state.h"

/* Returns true if the installer may replace a foreign file at path. */
bool strays_cover(const struct installer *installer, const char *path);

/* Appends the paths that files lacks and that can go, each with a NUL. */
void strays_list(struct installer *installer, const struct file_set *files, struct buf *ret);
/* Counts those that the manifest lacks. */
size_t strays_count(struct installer *installer);

#endif
