/* The members in a snapshot mark of the log: the core's configuration, and each member's name and
 * address. With these, a member whose store cannot be read still finds its peers.
 *
 * The encoding is a raftpb.ConfState with one more field, 100, for each member. The core and all
 * releases skip that field. Releases before 0.5 do not write it.
 */
#ifndef CLUSTER_MEMBERSHIP_MARK_H
#define CLUSTER_MEMBERSHIP_MARK_H

#include "cluster/membership/membership.h"

/* Appends the configuration for a mark at which membership holds. */
void membership_mark_encode(const struct membership *membership, struct buf *ret);
/* Fills in the name and address of member->id, if the configuration of a mark has them. */
void membership_mark_complete(struct bytes configuration, struct membership_member *member);

#endif
