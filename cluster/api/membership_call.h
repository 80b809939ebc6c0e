/* A unary call that requests a membership change from the leader (node_ask). Either the call or the
 * request may end first. Loop thread only. */
#ifndef CLUSTER_API_MEMBERSHIP_CALL_H
#define CLUSTER_API_MEMBERSHIP_CALL_H

#include "cluster/api/unary.h"
#include "cluster/member/node.h"

struct membership_call {
    struct rpc_call *call; /* NULL: the client has ended it */
    struct api *api;
    struct node_ask ask;
    char *audit_line;
    void (*answer)(struct membership_call *change); /* after success, while there is a client */
};

/* Sends a copy of ask to the leader. After success, answer sends the response; a refusal ends the
 * call with etcd's error. */
void membership_call_begin(struct rpc_call *call, const struct node_ask *ask,
                           void (*answer)(struct membership_call *change));
/* For struct rpc_method: the state of the call is the struct membership_call, or NULL. */
void membership_call_ended(struct rpc_call *call);

#define MEMBERSHIP_METHOD(method_path, on_message)                                                 \
    {                                                                                              \
        .path = (method_path), .begin = unary_begin, .message = (on_message),                      \
        .ended = membership_call_ended, .is_unary = true                                           \
    }

#endif
