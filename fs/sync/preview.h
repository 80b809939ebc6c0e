/* What an installation would change, as a layer that --check sees over the directory
 * (OVERLAY_LAYER in fs/hook/overlay.h). It is in memory, and serves one run.
 *
 * The check may write anywhere. In a folder with managed files, its writes go to the layer and are
 * discarded. Local subfolders, mounts, special files and logs there are the real ones.
 *
 * Needs the right to mount. Blocking; the installer's thread.
 */
#ifndef FS_SYNC_PREVIEW_H
#define FS_SYNC_PREVIEW_H

#include "fs/sync/installer.h"

/* Vets files, and returns a descriptor for launch.overlay_fd, which the caller closes after the
 * run. directory and objects are the installer's. Errors: those of installer_install. */
enum err_code preview_build(struct installer *installer, const char *directory,
                            struct objects *objects, struct file_set *files, int *ret_fd,
                            struct err *err) MUST_USE;

#endif
