/* Calls of remote.h with generated messages (proto/schema). A function that returns NULL has set
 * err, which is required, including its code. */
#ifndef CLUSTER_CLIENT_REMOTE_PB_H
#define CLUSTER_CLIENT_REMOTE_PB_H

#include "cluster/client/remote.h"
#include "proto/kv.h"
#include "proto/message_pb.h"
#include "proto/schema/api.pb-c.h"
#include "proto/schema/kv.pb-c.h"

/* Returns response as a message of that type, in arena. Errors: CORRUPT it is malformed. */
void *remote_unpack(const ProtobufCMessageDescriptor *type, struct bytes response,
                    struct arena *arena, struct err *err);
/* Sends request (NULL: an empty one), and returns the response as remote_unpack does. Further
 * errors: those of remote_ask. */
void *remote_call(struct remote *remote, const char *path, const ProtobufCMessage *request,
                  enum remote_repeat repeat, const ProtobufCMessageDescriptor *type,
                  struct arena *arena, struct err *err);
void remote_stream_send_message(struct remote_stream *stream, const ProtobufCMessage *message,
                                bool is_last);
/* Returns etcd's request for an unsorted range, which borrows its keys. */
Kv__RangeRequest remote_range_request(const struct kv_range *range);

#endif
