/* Describes a request as the command that would send it (audit.h). The description has no password,
 * hash or token, and no value but that of a setting. Pure. */
#ifndef CLUSTER_AUDIT_REQUEST_H
#define CLUSTER_AUDIT_REQUEST_H

#include "cluster/member/node.h"

/* Appends nothing unless request changes users, roles, alarms or settings, or compacts. */
void audit_describe_request(const struct kv_request *request, struct buf *ret);
/* ask is one that etcd's API can express. */
void audit_describe_ask(const struct node_ask *ask, const struct membership *membership,
                        struct buf *ret);

#endif
