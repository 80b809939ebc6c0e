/* The publishing credentials (mvcc/history/publisher.h) in "concordfs host". */
#ifndef CLUSTER_COMMAND_FLEET_HOST_PUBLISHERS_H
#define CLUSTER_COMMAND_FLEET_HOST_PUBLISHERS_H

#include "cluster/command/hosts/host_admin.h"

/* Stores a credential with the hash, group, prefix and expiry of record, which is read-only if
 * admin->is_read_only. NOT_CAPABLE: the cluster's feature level is too low. */
enum err_code host_publishers_store(struct host_admin *admin,
                                    const struct fleet_invitation *record) MUST_USE;
/* Deletes the credentials that have name or id, and prints each. name may be NULL.
 * NOT_FOUND, and admin->err is unchanged: there is none. */
enum err_code host_publishers_revoke(struct host_admin *admin, const char *name,
                                     uint64_t id) MUST_USE;

#endif
