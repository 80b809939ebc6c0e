/* The capabilities of a caller, and the files that they apply to.
 *
 * A thread has its capabilities in its own user namespace, and any user can create a namespace and
 * have all of them there. The kernel therefore applies a capability only to files whose ids are
 * mapped in that namespace (user_namespaces(7), "Accessing files").
 *
 * All ids are those of the daemon's namespace. Everything is read from /proc at each call, and
 * needs no right to trace the thread. Only capability_is_own asks the kernel directly.
 */
#ifndef FS_CAPABILITY_H
#define FS_CAPABILITY_H

#include <stdbool.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "proto/base/proc.h"

/* Checks whether thread has capability in its effective set, in whatever namespace. */
enum proc_answer capability_is_effective(pid_t thread, int capability);
/* The same for the calling thread, which is much cheaper. */
enum proc_answer capability_is_own(int capability);

/* Returns true if thread has capability, and its namespace maps the owner and the group of file, as
 * the kernel's capable_wrt_inode_uidgid does. Returns false if that is unknown. */
bool capability_covers_file(pid_t thread, int capability, const struct stat *file);
/* The same, but the group does not matter, as in the kernel's inode_owner_or_capable. */
bool capability_covers_owner(pid_t thread, int capability, const struct stat *file);

#endif
