/* The local folder that a mount is about to cover, and that a service may be reading.
 *
 * These functions do nothing in a daemon that takes a mount over: the folder is covered already.
 */
#ifndef FS_PROGRAM_COVERED_H
#define FS_PROGRAM_COVERED_H

#include "cluster/mirror/mirror.h"
#include "fs/program/mount.h"

/* Announces the files in the folder, if there are any, followed by advice. */
void covered_warn_of_files(const struct mount *mount, const char *advice);
/* Announces the files in and below the folder whose paths the mount of copy would lack. INVALID:
 * there are some. Empty folders do not count. */
enum err_code covered_check_published(const struct mount *mount, struct mirror *copy,
                                      struct err *err) MUST_USE;
/* Makes the folder's SELinux label the context= of root's mount, unless that has a label option. */
void covered_inherit_label(struct mount *mount);

#endif
