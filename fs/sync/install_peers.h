/* Lets clients with the same source share a directory, as two pods on one volume do. Both means are
 * optional, because not every filesystem has them.
 *
 * They take turns by a lock on the directory. And each written file gets a tag, by which the other
 * client knows that it is no local file, even if it has missed that version. Whoever forges a tag
 * only has an own file taken over.
 */
#ifndef FS_SYNC_INSTALL_PEERS_H
#define FS_SYNC_INSTALL_PEERS_H

#include "fs/sync/install_plan.h"

/* Waits for the lock, but not for long: its holder may be frozen, or a stranger. Returns a
 * descriptor to close after the installation, or -1. */
int peers_take_turn(const struct target *target);
/* Tags fd, which has the wanted content of step. */
void peers_tag(const struct installer *installer, const struct install_step *step, int fd);
/* Returns true if the file that step has found is as such a client has written it. */
bool peers_have_written(struct installer *installer, const struct install_step *step);
/* The same, but false for a copy of such a file, as by "cp -a", if the filesystem can tell. */
bool peers_have_created(struct installer *installer, const struct install_step *step);

#endif
