#include "cluster/api/reply.h"

#include <assert.h>
#include <stdio.h>

#include "cluster/member/node.h"
#include "proto/base/wire.h"
#include "proto/message_pb.h"

/* ---- headers ---- */

static_assert(sizeof(((struct reply_header *)0)->data) >= 2 + 4 * (1 + VARINT_SIZE_MAX),
              "four numbers fit");

/* Encodes a ResponseHeader as field 1 of a response. The field numbers are those of
 * proto/schema/kv.proto. */
static void header_write(uint64_t cluster_id, uint64_t member_id, kv_rev revision, uint64_t term,
                         struct reply_header *ret)
{
    if (revision == REPLY_NO_REVISION)
        revision = 0;
    size_t size = wire_some_u64_size(1, cluster_id) + wire_some_u64_size(2, member_id) +
                  wire_some_u64_size(3, (uint64_t)revision) + wire_some_u64_size(4, term);
    uint8_t *to = wire_write_head(ret->data, 1, size);
    to = wire_write_some_u64(to, 1, cluster_id);
    to = wire_write_some_u64(to, 2, member_id);
    to = wire_write_some_u64(to, 3, (uint64_t)revision);
    to = wire_write_some_u64(to, 4, term);
    ret->size = (size_t)(to - ret->data);
}

/* kv_status_get costs more than a small response. With a node, it is therefore called only once,
 * for the two ids, and the encoded header is reused until the revision or the term changes. */
void reply_header(struct api *api, kv_rev revision, struct reply_header *ret)
{
    if (api->node && api->cluster_id) {
        uint64_t term = raft_current_term(node_raft(api->node));
        if (!revision)
            revision = store_revision(node_store(api->node));
        if (revision != api->header_revision || term != api->header_term)
            header_write(api->cluster_id, api->member_id, revision, term, &api->header);
        api->header_revision = revision;
        api->header_term = term;
        *ret = api->header;
        return;
    }
    struct kv_status status;
    kv_status_get(api->kv, &status);
    api->cluster_id = status.cluster_id;
    api->member_id = status.member_id;
    header_write(status.cluster_id, status.member_id, revision ? revision : status.revision,
                 status.raft_term, ret);
}

void reply_begin(struct api *api, kv_rev revision, struct buf *ret)
{
    struct reply_header header;
    reply_header(api, revision, &header);
    buf_append(ret, reply_header_bytes(&header));
}

kv_rev reply_floor(struct api *api)
{
    if (api->node)
        return store_client_floor(node_store(api->node));
    struct kv_status status;
    kv_status_get(api->kv, &status);
    return status.client_floor;
}

bool reply_is_learner(const struct kv_status *status)
{
    for (size_t i = 0; i < status->member_count; i++)
        if (status->members[i].is_self)
            return !status->members[i].is_voter;
    return false;
}

/* Sends the one answer of a unary call, and ends it. */
static void reply_send(struct rpc_call *call, const struct buf *answer)
{
    rpc_send(call, buf_bytes(answer), NULL);
    rpc_finish(call, GRPC_OK, NULL);
}

/* ---- errors ---- */

/* Where etcd's text or status is not what err.h has. A row without a cause fits any. The first
 * that fits counts. */
static const struct {
    enum err_code code;
    enum grpc_status status;
    enum err_cause cause;
    const char *reply;
} errors[] = {
    {ERR_NOT_FOUND, GRPC_INVALID_ARGUMENT, ERR_CAUSE_NO_LINK_SOURCE, "key not found"},
    {ERR_EXISTS, GRPC_FAILED_PRECONDITION, ERR_CAUSE_LEASE_EXISTS, "lease already exists"},
    {ERR_TOO_BIG, GRPC_OUT_OF_RANGE, ERR_CAUSE_LEASE_TOO_LONG, "too large lease TTL"},
    {ERR_TOO_BIG, GRPC_INVALID_ARGUMENT, 0, "request is too large"},
    {ERR_DENIED, GRPC_PERMISSION_DENIED, 0, "permission denied"},
    {ERR_COMPACTED, GRPC_OUT_OF_RANGE, 0, "mvcc: required revision has been compacted"},
    {ERR_FUTURE, GRPC_OUT_OF_RANGE, 0, "mvcc: required revision is a future revision"},
    {ERR_NO_SPACE, GRPC_RESOURCE_EXHAUSTED, 0, "mvcc: database space exceeded"},
    {ERR_NO_LEADER, GRPC_UNAVAILABLE, 0, "no leader"},
    {ERR_CLOSING, GRPC_UNAVAILABLE, 0, "server stopped"},
    {ERR_BUSY, GRPC_RESOURCE_EXHAUSTED, 0, "too many requests"},
    {ERR_TIMEOUT, GRPC_UNAVAILABLE, 0, "request timed out"},
    {ERR_SESSION_LOST, GRPC_UNAVAILABLE, ERR_CAUSE_VALUE_LOST, KV_VALUE_LOST},
    {ERR_SESSION_LOST, GRPC_UNAVAILABLE, 0, "request timed out, possibly due to connection lost"},
    {ERR_CANCELED, GRPC_CANCELLED, 0, "request canceled"},
    {ERR_CORRUPT, GRPC_DATA_LOSS, 0, "corrupt cluster"},
    {ERR_DIVERGED, GRPC_DATA_LOSS, 0, "corrupt cluster"},
};

enum grpc_status reply_error(enum err_code code, const struct err *err,
                             char ret_text[REPLY_TEXT_SIZE])
{
    const char *text = err && err->text[0] ? err->text : err_text(code);
    enum auth_refusal refusal = err ? auth_refusal_of(err) : AUTH_FINE;
    if (refusal) {
        snprintf(ret_text, REPLY_TEXT_SIZE, "etcdserver: %s", text);
        return auth_refusal_status(refusal);
    }
    for (size_t i = 0; i < ARRAY_COUNT(errors); i++)
        if (errors[i].code == code &&
            (!errors[i].cause || (err && err->cause == errors[i].cause))) {
            snprintf(ret_text, REPLY_TEXT_SIZE, "etcdserver: %s", errors[i].reply);
            return errors[i].status;
        }
    snprintf(ret_text, REPLY_TEXT_SIZE, "etcdserver: %s", text);
    return err_grpc(code);
}

void reply_fail(struct rpc_call *call, enum err_code code, const struct err *err)
{
    char text[REPLY_TEXT_SIZE];
    enum grpc_status status = reply_error(code, err, text);
    rpc_fail(call, status, err ? err->cause : ERR_CAUSE_NONE, text);
}

void reply_malformed(struct rpc_call *call, const char *what)
{
    char text[REPLY_TEXT_SIZE];
    snprintf(text, sizeof text, "grpc: error unmarshalling request: %s", what);
    rpc_finish(call, GRPC_INTERNAL, text);
}

/* ---- metadata "hasleader" ---- */

bool reply_is_leader_lost(const struct api *api)
{
    if (api->node && raft_leader(node_raft(api->node)) != RAFT_NOBODY)
        return false; /* avoids the cost of kv_status_get */
    struct kv_status status;
    kv_status_get(api->kv, &status);
    return !status.has_quorum && status.quorum_lost_ns > REPLY_LEADER_LOST_NS;
}

bool reply_wants_leader(const struct rpc_call *call)
{
    return bytes_equal(rpc_header(call, "hasleader"), BYTES_LITERAL("true"));
}

bool reply_require_leader(struct rpc_call *call)
{
    if (!reply_wants_leader(call) || !reply_is_leader_lost(rpc_context(call)))
        return false;
    reply_fail(call, ERR_NO_LEADER, NULL);
    return true;
}

/* ---- generated messages ---- */

void reply_message(struct rpc_call *call, kv_rev revision, const struct ProtobufCMessage *message)
{
    struct buf response = {0};
    reply_begin(rpc_context(call), revision, &response);
    if (message)
        message_append(message, &response);
    reply_send(call, &response);
    buf_release(&response);
}

void *reply_unpack(struct rpc_call *call, const struct ProtobufCMessageDescriptor *type,
                   struct bytes message, struct arena *arena)
{
    void *request = message_unpack_request(type, message, arena);
    if (!request)
        reply_malformed(call, type->short_name);
    return request;
}
