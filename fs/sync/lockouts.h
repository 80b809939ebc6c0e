/* Finds installed files that their service may be unable to use on this host:
 *
 *   - A file has a rule, but its mode is limited by the local file that it has replaced
 *     (install_modes.h), so its service cannot read or run it.
 *   - The owner that a rule names cannot enter a folder that sync has not created, up to DIR.
 *   - The umask of a renderer has closed a folder around a public file. A host that had the folder
 *     before sees the loss of access in its manifest (install_modes.h), but a new host does not.
 *   - A rule has made a file readable for root's group, or for the personal group of its owner.
 *     Services such as OpenSSH and PostgreSQL refuse a key with such a mode.
 *
 * This module only warns, because the host's modes may be intended. Blocking; the installer's
 * thread.
 */
#ifndef FS_SYNC_LOCKOUTS_H
#define FS_SYNC_LOCKOUTS_H

#include "fs/sync/install_plan.h"

/* Zeroed memory knows of no file. */
struct lockouts {
    char warning[INSTALLER_WARNING_SIZE]; /* about the first such path; empty if there is none */
    /* Lists of paths, each with a NUL. ruled has the files of the first two cases above, and
     * rendered has the folders of the third. */
    struct buf ruled, rendered;
    struct buf opened; /* the files of the fourth case; the text in warning omits them */
};

/* Examines files, and logs the warnings that are new. With a NULL plan, files are installed. In a
 * dry run, plan is the plan for files. private_source is as in exposure_input. */
void lockouts_update(struct lockouts *lockouts, const struct installer *installer,
                     const struct file_set *files, const struct install_plan *plan,
                     const struct file_set *private_source);
void lockouts_release(struct lockouts *lockouts);

#endif
