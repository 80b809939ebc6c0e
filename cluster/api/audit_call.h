/* Names the client of an administrative call in the member's log (cluster/audit/audit.h).
 *
 * Loop thread only.
 */
#ifndef CLUSTER_API_AUDIT_CALL_H
#define CLUSTER_API_AUDIT_CALL_H

#include "cluster/api/api.h"

/* Returns the line for audit_finish, or NULL if command is empty. It releases command. Call it
 * before the request is submitted: the call may end first, or delete its own user. */
char *audit_call_format(struct rpc_call *call, struct buf *command);

#endif
