#include "cluster/api/membership_call.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/api/audit_call.h"
#include "cluster/audit/audit.h"
#include "proto/base/mem.h"

/* etcd's errors for the refusals of the leader. The first row that matches the code and the kind of
 * request counts; kind 0 matches any. */
static const struct {
    const char *text;
    enum grpc_status status;
    enum err_code code;
    unsigned kind;
} refusals[] = {
    {"bad leader transferee", GRPC_FAILED_PRECONDITION, ERR_NOT_FOUND, NODE_ASK_TRANSFER},
    {"bad leader transferee", GRPC_FAILED_PRECONDITION, ERR_READ_ONLY, NODE_ASK_TRANSFER},
    {"unhealthy cluster", GRPC_UNAVAILABLE, ERR_BUSY, NODE_ASK_TRANSFER},
    {"can only promote a learner member which is in sync with leader", GRPC_FAILED_PRECONDITION,
     ERR_BUSY, NODE_ASK_PROMOTE},
    {"too many learner members in cluster", GRPC_FAILED_PRECONDITION, ERR_READ_ONLY, NODE_ASK_ADD},
    {"re-configuration failed due to not enough started members", GRPC_FAILED_PRECONDITION,
     ERR_READ_ONLY, 0},
    {"member not found", GRPC_NOT_FOUND, ERR_NOT_FOUND, 0},
    {"Peer URLs already exists", GRPC_FAILED_PRECONDITION, ERR_EXISTS, 0},
};

static void refuse(struct rpc_call *call, const struct node_ask *ask, enum err_code code)
{
    for (size_t i = 0; i < ARRAY_COUNT(refusals); i++)
        if (refusals[i].code == code && (!refusals[i].kind || refusals[i].kind == ask->kind)) {
            char text[REPLY_TEXT_SIZE];
            snprintf(text, sizeof text, "etcdserver: %s", refusals[i].text);
            rpc_finish(call, refusals[i].status, text);
            return;
        }
    reply_fail(call, code, &ask->err);
}

static void on_done(struct node_ask *ask, enum err_code code)
{
    struct membership_call *change = container_of(ask, struct membership_call, ask);
    struct api *api = change->api;
    audit_finish(&api->audit, change->audit_line, code);
    if (change->call) {
        *rpc_user(change->call) = NULL;
        if (code == ERR_OK)
            change->answer(change);
        else
            refuse(change->call, ask, code);
        reply_flush(api);
    }
    free(change);
}

void membership_call_begin(struct rpc_call *call, const struct node_ask *ask,
                           void (*answer)(struct membership_call *change))
{
    struct membership_call *change = mem_xalloc(sizeof *change);
    *change = (struct membership_call){
        .call = call, .api = rpc_context(call), .answer = answer, .ask = *ask};
    struct buf command = {0};
    audit_describe_ask(ask, node_membership(change->api->node), &command);
    change->audit_line = audit_call_format(call, &command);
    change->ask.done = on_done;
    *rpc_user(call) = change;
    node_ask(change->api->node, &change->ask);
}

void membership_call_ended(struct rpc_call *call)
{
    struct membership_call *change = *rpc_user(call);
    if (!change)
        return;
    change->call = NULL;
    node_ask_cancel(change->api->node, &change->ask);
}
