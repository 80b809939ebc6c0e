/* Recognizes a path in the member's mount that a user has typed in place of a key.
 *
 * A remote server has no mount here, so no text is a path for its clients.
 */
#ifndef CLUSTER_COMMAND_MOUNT_PATH_H
#define CLUSTER_COMMAND_MOUNT_PATH_H

#include "cluster/client/client.h"

/* Replaces ret by the key of typed, which is not empty, and is absolute, or relative to "~" or to
 * the mount point. Returns false if it is no path in the mount of client's member. */
bool mount_path_find_key(const struct client *client, struct bytes typed, struct buf *ret);
/* Returns false if key begins with the mount point of no member, so that it needs no check.
 * Accesses no mount, so an ordinary key never waits for a frozen one. */
bool mount_path_is_possible(struct bytes key);
/* Names the key that was probably meant on standard error, if key begins with the mount point of
 * client's member. Returns true if it has. It is for a key that a command has not found. */
bool mount_path_warn(const struct client *client, const char *command, struct bytes key);
/* Checks a key that a command is about to create. INVALID: it begins with that mount point, and the
 * cluster has no folder of that name. If it has one, as with keys below "/config/" and a mount on
 * /config, the key may be meant, and only gets the warning. */
enum err_code mount_path_check(struct client *client, const char *command, struct bytes key,
                               struct err *err) MUST_USE;

#endif
