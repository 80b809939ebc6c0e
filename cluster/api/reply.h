/* Response handling shared by all services: the response header, and errors with the status and the
 * exact message that etcd clients compare. Loop thread only. */
#ifndef CLUSTER_API_REPLY_H
#define CLUSTER_API_REPLY_H

#include "cluster/api/api.h"

#define REPLY_NO_REVISION (-1) /* an answer that is not about keys */

/* revision: of the store; 0: as it is now. */
void reply_header(struct api *api, kv_rev revision, struct reply_header *ret);
static inline struct bytes reply_header_bytes(const struct reply_header *header)
{
    return bytes_of(header->data, header->size);
}
/* The same, appended to the answer. */
void reply_begin(struct api *api, kv_rev revision, struct buf *ret);

/* The lowest revision that a client may read: it has compacted what is before. */
kv_rev reply_floor(struct api *api);

/* Returns true if this member has no vote. */
bool reply_is_learner(const struct kv_status *status);

struct ProtobufCMessage;
struct ProtobufCMessageDescriptor;

/* Sends the one answer of a unary call, and ends it: the header for revision, then the other fields
 * of the generated message, which may be NULL. */
void reply_message(struct rpc_call *call, kv_rev revision, const struct ProtobufCMessage *message);
/* Returns the request in message, which lives in arena. NULL: it is malformed, and the call was
 * ended. */
void *reply_unpack(struct rpc_call *call, const struct ProtobufCMessageDescriptor *type,
                   struct bytes message, struct arena *arena);

#define REPLY_TEXT_SIZE (ERR_TEXT_SIZE + 16)

/* Returns etcd's status and text for an error of the kv. code is not OK; err may be NULL. */
enum grpc_status reply_error(enum err_code code, const struct err *err,
                             char ret_text[REPLY_TEXT_SIZE]);
/* Ends the call with it. */
void reply_fail(struct rpc_call *call, enum err_code code, const struct err *err);
/* Ends the call of a request that cannot be read. */
void reply_malformed(struct rpc_call *call, const char *what);
/* Returns true if there has been no leader for several elections. A single election must not fail
 * a call: etcd's clients do not resume a watch that ends with "no leader". */
#define REPLY_LEADER_LOST_NS (2 * NS_PER_S)
bool reply_is_leader_lost(const struct api *api);
/* Ends the call with "no leader" if its client asked for a leader and that is lost. Returns true if
 * it did. */
bool reply_require_leader(struct rpc_call *call);
/* Returns true if the client of the call asked for that. */
bool reply_wants_leader(const struct rpc_call *call);

/* A stream with more unsent bytes than this pauses until its client has read them. */
#define REPLY_UNSENT_MAX (4 * RPC_UNSENT_LOW)

/* Has the server write its output. Call it after sending from outside a method's callback, such as
 * from that of a kv request. */
static inline void reply_flush(const struct api *api)
{
    if (api->flush)
        api->flush(api->flush_context);
}

#endif
