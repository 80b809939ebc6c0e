/* Finds out whether a member has saves that were made after a recovery split its cluster. Both
 * sides of the split use this rule. Loop thread only. */
#ifndef CLUSTER_NEWER_SAVES_H
#define CLUSTER_NEWER_SAVES_H

#include "cluster/member/part/common.h"
#include "cluster/member/rollback/lineage.h"

/* Returns true if the store has a save after point, or the log has one that is not applied yet. The
 * latter may have been acknowledged before a restart. The store must not be held. */
bool newer_saves_exist(const struct common *common, const struct recovery_point *point);

#endif
