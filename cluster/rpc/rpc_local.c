#include "cluster/rpc/rpc_local.h"

#include "cluster/rpc/percent.h"
#include "cluster/rpc/rpc_internal.h"

struct rpc_call *rpc_local_begin(struct rpc *rpc, const char *path, struct bytes headers,
                                 void (*wake)(void *context), void *context)
{
    struct rpc_call *call = rpc_call_new(rpc, 0);
    call->kind = RPC_CALL_LOCAL;
    call->wake = wake;
    call->wake_context = context;
    call->method = rpc->host.find(rpc->host.context, bytes_of_text(path));
    buf_append(&call->headers, headers);
    rpc_call_set_timeout(call, rpc_header(call, "grpc-timeout"));
    if (call->method)
        rpc_call_start(call);
    else
        rpc_finish(call, GRPC_UNIMPLEMENTED, "unknown method");
    return call;
}

bool rpc_local_wants_input(const struct rpc_call *call)
{
    return !call->is_finished && !call->is_half_closed && call->held.size < RPC_WINDOW_SIZE &&
           call->unsent <= RPC_UNSENT_LOW;
}

void rpc_local_send(struct rpc_call *call, struct bytes message, bool is_last)
{
    uint8_t prefix[RPC_PREFIX_SIZE];
    rpc_frame_prefix(message.size, prefix);
    rpc_frame_received(call, bytes_of(prefix, sizeof(prefix)));
    rpc_frame_received(call, message);
    if (is_last)
        rpc_frame_half_closed(call);
    /* The call may still point into prefix or message, which end with this function. */
    rpc_frame_keep_lent(call->rpc);
}

/* Returns how many bytes the response in call->response lacks. Until its prefix, which has the
 * size, is complete, only the rest of the prefix counts. */
static size_t missing(const struct rpc_call *call)
{
    const struct buf *response = &call->response;
    size_t size = response->size < RPC_PREFIX_SIZE ? 0 : rpc_frame_size(response->data);
    return RPC_PREFIX_SIZE + size - response->size;
}

bool rpc_local_receive(struct rpc_call *call, struct bytes *ret_message)
{
    /* A complete response is the one that the previous call has returned. */
    if (!missing(call))
        buf_release(&call->response);
    while (call->unsent && missing(call)) {
        size_t size = missing(call) < call->unsent ? missing(call) : call->unsent;
        /* rpc_call_take counts these bytes as progress of the connection (budget.h). That is
         * undone, because they have not reached the client yet. */
        size_t moved = call->rpc->share.moved;
        rpc_call_take(call, &call->response, size);
        call->rpc->share.moved = moved;
        rpc_run_drained(call->rpc);
    }
    rpc_call_account(call);
    *ret_message = bytes_skip(buf_bytes(&call->response), RPC_PREFIX_SIZE);
    return !missing(call);
}

bool rpc_local_is_done(const struct rpc_call *call, enum grpc_status *ret_status,
                       struct buf *ret_text)
{
    if (!call->is_finished || call->unsent)
        return false;
    *ret_status = call->status;
    if (call->text) {
        buf_assign(ret_text, bytes_of_text(call->text));
        ret_text->size = percent_decode(ret_text->data, ret_text->size);
    }
    return true;
}

void rpc_local_end(struct rpc_call *call)
{
    call->wake = NULL;
    rpc_call_end(call);
}
