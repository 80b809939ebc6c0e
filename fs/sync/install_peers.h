/* Lets clients with the same source share a directory, as two pods on one volume do. This uses a
 * lock and a tag. Both are optional, because not every filesystem supports them.
 *
 * The clients take turns by locking the directory. And each written file gets a tag, an extended
 * attribute with a hash of the prefix, path and content. By the tag, a client recognizes a file
 * that another client has written, even a version that it has missed itself, and does not take it
 * for a local file. A user who forges a tag only causes the user's own file to be taken over.
 */
#ifndef FS_SYNC_INSTALL_PEERS_H
#define FS_SYNC_INSTALL_PEERS_H

#include "fs/sync/install_plan.h"

/* Waits for the lock, but not for long: its holder may be frozen, or a stranger. Returns a
 * descriptor to close after the installation, or -1. */
int peers_take_turn(const struct target *target);
/* Tags fd, which has the wanted content of step. */
void peers_tag(const struct installer *installer, const struct install_step *step, int fd);
/* Returns true if a client with the same prefix has written the file that step has found, and the
 * content is unchanged since. */
bool peers_have_written(struct installer *installer, const struct install_step *step);
/* The same, but false for a copy of such a file, as by "cp -a", if the filesystem can tell. */
bool peers_have_created(struct installer *installer, const struct install_step *step);

#endif
