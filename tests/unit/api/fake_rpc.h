/* A fake implementation of rpc.h, for testing the API services without connections. Include it once
 * per test program. A call records each message sent on it, and the test controls when the client
 * consumes the messages. */
#ifndef TESTS_FAKE_RPC_H
#define TESTS_FAKE_RPC_H

#include "cluster/api/api.h"
#include "proto/base/mem.h"
#include "proto/schema/kv.pb-c.h"
#include "tests/test.h"

#define SENT_MAX 4096

/* The fields from sent to text record what the service has done. The last two are inputs from the
 * client. */
struct rpc_call {
    const struct rpc_method *method;
    void *user;
    struct api *api;
    struct buf sent[SENT_MAX]; /* messages */
    size_t count, next;        /* next: the first that the test has not looked at */
    size_t long_left;          /* bytes that a message sent in parts still lacks */
    size_t part_max;           /* the size of the largest such part */
    size_t unsent;             /* bytes sent since the last client_take */
    /* is_finished: the service has called rpc_finish, with status and text. has_ended: client_end
     * has notified the method. is_paused: the service has called rpc_pause. */
    bool is_finished, has_ended, is_paused;
    enum grpc_status status;
    char text[REQUEST_SIZE_MAX / 1024];
    const char *has_leader; /* the "hasleader" metadata, or NULL */
    bool is_trusted;        /* the result of rpc_is_trusted */
};

/* ---- what rpc.h promises ---- */

void **rpc_user(struct rpc_call *call)
{
    return &call->user;
}
void *rpc_context(struct rpc_call *call)
{
    return call->api;
}
const char *rpc_peer(const struct rpc_call *call)
{
    (void)call;
    return "127.0.0.1:1";
}
bool rpc_enter(struct rpc_call *call)
{
    (void)call;
    return true;
}

bool rpc_is_trusted(const struct rpc_call *call)
{
    return call->is_trusted;
}

const struct rpc_process *rpc_process(const struct rpc_call *call)
{
    (void)call;
    return NULL;
}

struct bytes rpc_certificate(const struct rpc_call *call)
{
    (void)call;
    return BYTES_EMPTY;
}
void rpc_admit(struct rpc_call *call)
{
    (void)call;
}
void rpc_pause(struct rpc_call *call)
{
    call->is_paused = true;
}
void rpc_resume(struct rpc_call *call)
{
    call->is_paused = false;
}
struct bytes rpc_header(const struct rpc_call *call, const char *name)
{
    return call->has_leader && !strcmp(name, "hasleader") ? bytes_of_text(call->has_leader)
                                                          : BYTES_EMPTY;
}
size_t rpc_unsent(const struct rpc_call *call)
{
    return call->unsent;
}

void rpc_send(struct rpc_call *call, struct bytes head, struct blob *body)
{
    assert_false(call->has_ended);
    assert_int_equal(call->long_left, 0);
    if (call->is_finished)
        return;
    assert_true(call->count < SENT_MAX);
    struct buf *message = &call->sent[call->count++];
    buf_append(message, head);
    buf_append(message, blob_bytes(body));
    call->unsent += message->size;
}
bool rpc_reserve(struct rpc_call *call, size_t size)
{
    (void)call, (void)size;
    return true;
}

void rpc_send_long(struct rpc_call *call, size_t size)
{
    assert_int_equal(call->long_left, 0);
    call->long_left = size;
    call->count++;
}
void rpc_send_part(struct rpc_call *call, struct blob *part)
{
    assert_true(part->size <= call->long_left);
    call->long_left -= part->size;
    buf_append(&call->sent[call->count - 1], blob_bytes(part));
    call->unsent += part->size;
    if (part->size > call->part_max)
        call->part_max = part->size;
}
void rpc_finish(struct rpc_call *call, enum grpc_status status, const char *text)
{
    if (call->is_finished)
        return;
    assert_int_equal(call->long_left, 0);
    call->is_finished = true;
    call->status = status;
    snprintf(call->text, sizeof call->text, "%s", text ? text : "");
}

void rpc_fail(struct rpc_call *call, enum grpc_status status, enum err_cause cause,
              const char *text)
{
    (void)cause;
    rpc_finish(call, status, text);
}

/* ---- a client ---- */

/* has_leader: the metadata of that name; NULL: none. */
static inline struct rpc_call *client_call_of(struct api *api, const char *path,
                                              const char *has_leader)
{
    struct rpc_call *call = mem_xzalloc(sizeof *call);
    call->api = api;
    call->has_leader = has_leader;
    call->method = api_find(api, bytes_of_text(path));
    assert_non_null(call->method);
    call->method->begin(call);
    return call;
}

/* The client takes all that was sent; the method may send more. */
static inline void client_take(struct rpc_call *call)
{
    while (call->unsent) {
        bool was_much = call->unsent > RPC_UNSENT_LOW;
        call->unsent = 0;
        if (was_much && call->method->drained)
            call->method->drained(call);
    }
}

/* Tells the method that the call is over, as when the client goes away. */
static inline void client_end(struct rpc_call *call)
{
    if (!call->has_ended)
        call->method->ended(call);
    call->has_ended = true;
}

static inline void client_free(struct rpc_call *call)
{
    client_end(call);
    for (size_t i = 0; i < call->count; i++)
        buf_release(&call->sent[i]);
    free(call);
}

static inline void client_send_bytes(struct rpc_call *call, struct bytes message)
{
    struct blob *copy = blob_copy(message); /* it is borrowed for the call */
    call->method->message(call, blob_bytes(copy));
    blob_unref(copy);
}

static inline void client_send(struct rpc_call *call, const ProtobufCMessage *message)
{
    struct buf packed = {0};
    size_t size = protobuf_c_message_get_packed_size(message);
    protobuf_c_message_pack(message, buf_extend(&packed, size + 1));
    client_send_bytes(call, bytes_of(packed.data, size));
    buf_release(&packed);
}

/* The next message that was sent, decoded; free it with protobuf_c_message_free_unpacked. */
static inline void *client_next(struct rpc_call *call, const ProtobufCMessageDescriptor *descriptor)
{
    assert_true(call->next < call->count);
    const struct buf *message = &call->sent[call->next++];
    void *ret = protobuf_c_message_unpack(descriptor, NULL, message->size, message->data);
    assert_non_null(ret);
    return ret;
}

static inline void message_free(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

static inline ProtobufCBinaryData binary_of(const char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
}

#define assert_binary(binary, text)                                                                \
    assert_bytes_equal(bytes_of((binary).data, (binary).len), bytes_of_text(text))
#define assert_status(call, expected, expected_text)                                               \
    do {                                                                                           \
        assert_true((call)->is_finished);                                                          \
        assert_string_equal((call)->text, (expected_text));                                        \
        assert_int_equal((call)->status, (expected));                                              \
    } while (0)

#endif
