/* Calls that the server makes for a client, such as those of the JSON gateway. They belong to the
 * client's connection: they have its limits, its share of the budget and its trust, but not its
 * certificate. The caller takes the place of HTTP/2.
 *
 * The method's callbacks run inside these functions. Loop thread only.
 */
#ifndef CLUSTER_RPC_LOCAL_H
#define CLUSTER_RPC_LOCAL_H

#include "cluster/rpc/rpc.h"

/* Begins a call of the method at path. headers (headers.h) is copied. wake runs when the call has
 * output, is finished or accepts input again; it must not call these functions. The caller ends the
 * call, at the latest in rpc_http_answerer.gone. */
struct rpc_call *rpc_local_begin(struct rpc *rpc, const char *path, struct bytes headers,
                                 void (*wake)(void *context), void *context);
/* Returns false while further messages would accumulate in memory. */
bool rpc_local_wants_input(const struct rpc_call *call);
void rpc_local_send(struct rpc_call *call, struct bytes message, bool is_last);
/* Returns true and the next complete response, which is valid until the next call. */
bool rpc_local_receive(struct rpc_call *call, struct bytes *ret_message);
/* Returns true if the call is finished and all responses were received. Appends the status text. */
bool rpc_local_is_done(const struct rpc_call *call, enum grpc_status *ret_status,
                       struct buf *ret_text);
/* Ends and frees the call. */
void rpc_local_end(struct rpc_call *call);

#endif
