/* Finds installed files that their service may be unable to use on this host:
 *
 *   - A file has a rule, and the mode of a local one keeps its service from reading or running it.
 *   - The owner that a rule names cannot enter a folder that sync has not created, up to DIR.
 *   - The umask of a renderer has closed a folder around a public file. A host that had the folder
 *     before knows that from its manifest (install_modes.h), but a new one does not.
 *   - A rule has opened a file to root's group or its owner's own, and services refuse such a key.
 *
 * It only warns, because the host may be right. Blocking; the installer's thread.
 */
#ifndef FS_SYNC_LOCKOUTS_H
#define FS_SYNC_LOCKOUTS_H

#include "fs/sync/install_plan.h"

/* Zeroed memory knows of no file. */
struct lockouts {
    char warning[INSTALLER_WARNING_SIZE]; /* about the first one; empty if there is none */
    struct buf ruled, rendered; /* the files of the first two kinds; the folders. Each has a NUL */
    struct buf opened;          /* the files of the last kind, which warning leaves out */
};

/* Examines files, which are installed unless plan is that of a dry run, and logs the warnings that
 * are new. private_source is as in exposure_input. */
void lockouts_update(struct lockouts *lockouts, const struct installer *installer,
                     const struct file_set *files, const struct install_plan *plan,
                     const struct file_set *private_source);
void lockouts_release(struct lockouts *lockouts);

#endif
