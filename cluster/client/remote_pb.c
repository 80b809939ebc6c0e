#include "cluster/client/remote_pb.h"

void *remote_unpack(const ProtobufCMessageDescriptor *type, struct bytes response,
                    struct arena *arena, struct err *err)
{
    void *message = message_unpack(type, response, arena);
    if (!message)
        err_set(err, ERR_CORRUPT, "the server's response is not a valid %s", type->short_name);
    return message;
}

void *remote_call(struct remote *remote, const char *path, const ProtobufCMessage *request,
                  enum remote_repeat repeat, const ProtobufCMessageDescriptor *type,
                  struct arena *arena, struct err *err)
{
    struct buf packed = {0}, response = {0};
    if (request)
        message_append(request, &packed);
    enum err_code code = remote_ask(remote, path, buf_bytes(&packed), repeat, &response, err);
    err->code = code;
    void *message = code == ERR_OK ? remote_unpack(type, buf_bytes(&response), arena, err) : NULL;
    buf_release(&packed);
    buf_release(&response);
    return message;
}

void remote_stream_send_message(struct remote_stream *stream, const ProtobufCMessage *message,
                                bool is_last)
{
    struct buf packed = {0};
    message_append(message, &packed);
    remote_stream_send(stream, buf_bytes(&packed), is_last);
    buf_release(&packed);
}

/* Copies only the fields that the callers use. serializable is not among them, so the server always
 * does a linearizable read. */
Kv__RangeRequest remote_range_request(const struct kv_range *range)
{
    Kv__RangeRequest request = KV__RANGE_REQUEST__INIT;
    request.key = message_field(range->key);
    request.range_end = message_field(range->range_end);
    request.limit = range->limit;
    request.revision = range->revision;
    request.keys_only = range->keys_only;
    request.count_only = range->count_only;
    request.min_mod_revision = range->min_mod_revision;
    return request;
}
