/* Notices paths and keys that a shell has joined wrongly, or with an empty variable, before a
 * command changes them.
 *
 * The functions print their errors and return an exit status (cmd.h).
 */
#ifndef CLUSTER_COMMAND_HISTORY_PATH_SLIPS_H
#define CLUSTER_COMMAND_HISTORY_PATH_SLIPS_H

#include "cluster/command/history/invocation.h"

/* Refuses paths of which one may name more than was meant: an empty key is every key, and a path
 * with "//" lacks a name. */
int path_slips_check(const struct invocation *invocation, char *const *paths, int count);
/* Checks the open key, which the command may create. In a key, "//", "." and ".." are folders of
 * their own, where no program on a host looks. It refuses a new one, and warns of an existing one.
 * It does not resolve them as in a path: "/app/$EMPTY/" would then replace all of "/app".
 * It also checks a key that begins with the mount point (mount_path.h). */
int path_slips_check_key(struct invocation *invocation);

#endif
