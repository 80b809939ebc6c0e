/* Places: members that were added before any folder joined as them (MEMBER_RESERVED). Pure. */
#ifndef CLUSTER_PLACE_H
#define CLUSTER_PLACE_H

#include "cluster/membership/membership.h"

/* Names a place that was added with an address only: after its host, with the port if another
 * member has that name. */
void place_choose_name(const struct membership *membership, struct membership_member *place);
/* Returns the place that joiner may take, or NULL. It has the address of joiner, and either its
 * name or one from place_choose_name. */
const struct membership_member *place_find(const struct membership *membership,
                                           const struct membership_member *joiner);

#endif
