/* What "concordfs member" asks through the socket, done by a node: lists, or one node_ask.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_MEMBER_CALL_H
#define CLUSTER_MEMBER_CALL_H

#include "cluster/member/node.h"
#include "cluster/serve/socket.h"

/* Responses to "concordfs member key". Any other one leaves open whether a copy of the data folder is locked out. */
#define MEMBER_KEY_UNCHANGED "unchanged\n"  /* the key was recorded already */
#define MEMBER_KEY_REVOKED "revoked\n"      /* it is from a key file that lacks the previous key */

/* call->done runs once, later or (for a list, a bad word) before this returns. Members are called by name or
 * id. Errors: NOT_FOUND no such member; INVALID a name or address that cannot be one; as node_ask. */
void member_call_begin(struct node *node, struct socket_member_call *call);
/* Its done runs soon. */
void member_call_cancel(struct node *node, struct socket_member_call *call);

#endif
