/* The client side of a gRPC connection, on nghttp2 and without I/O (rpc_client.h). */
#include "cluster/rpc/rpc_client.h"

#include <nghttp2/nghttp2.h>
#include <stdlib.h>

#include "cluster/rpc/percent.h"
#include "cluster/rpc/rpc.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"

#define EXTRAS_MAX 4
#define PREFIX_SIZE 5 /* of a message: is it compressed, its size */
#define STREAM_WINDOW (4 * MIB)
#define CONNECTION_WINDOW (64 * MIB)

struct rpc_client {
    nghttp2_session *session;
    char *authority;
    struct extra { /* headers of every call */
        const char *name;
        char *value;
    } extras[EXTRAS_MAX];
    size_t extra_count;
    struct list asks;
};

/* ---- what is sent ---- */

static ssize_t on_read(nghttp2_session *session, int32_t stream_id, uint8_t *room, size_t size,
                       uint32_t *ret_flags, nghttp2_data_source *source, void *context)
{
    (void)session, (void)stream_id, (void)context;
    struct rpc_ask *ask = source->ptr;
    size_t left = ask->out.size - ask->sent;
    if (!left && !ask->is_last) {
        ask->is_waiting = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    size = size < left ? size : left;
    if (size)
        memcpy(room, ask->out.data + ask->sent, size);
    ask->sent += size;
    if (ask->sent == ask->out.size) {
        buf_clear(&ask->out);
        ask->sent = 0;
        if (ask->is_last)
            *ret_flags |= NGHTTP2_DATA_FLAG_EOF;
    }
    return (ssize_t)size;
}

static nghttp2_nv header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name),
                        strlen(value), NGHTTP2_NV_FLAG_NONE};
}

void rpc_client_set_header(struct rpc_client *client, const char *name, struct bytes value)
{
    size_t i = 0;
    while (i < client->extra_count && strcmp(client->extras[i].name, name) != 0)
        i++;
    CHECK(i < EXTRAS_MAX);
    if (i == client->extra_count)
        client->extras[client->extra_count++] = (struct extra){.name = name};
    free(client->extras[i].value);
    client->extras[i].value = bytes_to_text(value);
}

void rpc_client_call(struct rpc_client *client, struct rpc_ask *ask, const char *path)
{
    nghttp2_nv headers[6 + EXTRAS_MAX] = {
        header(":method", "POST"), header(":scheme", "http"),
        header(":path", path),     header(":authority", client->authority),
        header("te", "trailers"),  header("content-type", "application/grpc"),
    };
    size_t count = 6;
    for (size_t i = 0; i < client->extra_count; i++)
        if (client->extras[i].value[0])
            headers[count++] = header(client->extras[i].name, client->extras[i].value);
    nghttp2_data_provider provider = {.source.ptr = ask, .read_callback = on_read};
    ask->client = client;
    ask->status = GRPC_UNKNOWN;
    ask->is_last = ask->is_waiting = false;
    list_push_back(&client->asks, &ask->link);
    ask->stream_id = nghttp2_submit_request(client->session, NULL, headers, count, &provider, ask);
    CHECK(ask->stream_id > 0);
}

void rpc_client_send(struct rpc_client *client, struct rpc_ask *ask, struct bytes message,
                     bool is_last)
{
    uint8_t prefix[PREFIX_SIZE] = {0};
    uint32_t size_be = htobe32((uint32_t)message.size);
    memcpy(prefix + 1, &size_be, sizeof(size_be));
    buf_append(&ask->out, bytes_of(prefix, sizeof(prefix)));
    buf_append(&ask->out, message);
    ask->is_last = is_last;
    if (ask->is_waiting)
        (void)nghttp2_session_resume_data(client->session, ask->stream_id);
    ask->is_waiting = false;
}

void rpc_client_cancel(struct rpc_client *client, struct rpc_ask *ask)
{
    ask->status = GRPC_CANCELLED;
    (void)nghttp2_submit_rst_stream(client->session, NGHTTP2_FLAG_NONE, ask->stream_id,
                                    NGHTTP2_CANCEL);
}

bool rpc_client_ping(struct rpc_client *client)
{
    return !list_is_empty(&client->asks) &&
           nghttp2_submit_ping(client->session, NGHTTP2_FLAG_NONE, NULL) == 0;
}

/* ---- what comes ---- */

static void ask_end(struct rpc_ask *ask, enum grpc_status status)
{
    struct buf text = ask->text;
    ask->text = (struct buf){0};
    buf_release(&ask->out);
    buf_release(&ask->in);
    list_remove(&ask->link);
    ask->client = NULL;
    ask->sent = 0;
    ask->ended(ask, status, buf_bytes(&text));
    buf_release(&text);
}

/* Takes one message off the front. False: none is whole. */
static bool take_message(struct rpc_ask *ask, struct bytes *from)
{
    uint32_t size_be;
    if (from->size < PREFIX_SIZE)
        return false;
    memcpy(&size_be, from->data + 1, sizeof(size_be));
    size_t size = be32toh(size_be);
    if (from->size - PREFIX_SIZE < size)
        return false;
    ask->message(ask, bytes_of(from->data + PREFIX_SIZE, size));
    *from = bytes_skip(*from, PREFIX_SIZE + size);
    return true;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream_id, const uint8_t *data,
                   size_t size, void *context)
{
    struct rpc_ask *ask = nghttp2_session_get_stream_user_data(session, stream_id);
    struct bytes from = bytes_of(data, size);
    (void)flags, (void)context;
    if (!ask || !ask->message)
        return 0;
    bool is_kept = ask->in.size > 0;
    if (is_kept) {
        buf_append(&ask->in, from);
        from = buf_bytes(&ask->in);
    }
    while (take_message(ask, &from))
        continue;
    /* No message was complete, so ask->in has the right bytes. Otherwise the rest replaces it. */
    if (is_kept && from.size == ask->in.size)
        return 0;
    struct buf rest = {0};
    buf_append(&rest, from);
    buf_release(&ask->in);
    ask->in = rest;
    return 0;
}

/* Returns the decimal number at the start of text. Any number of over three digits yields 1000 or more. */
static unsigned small_number(struct bytes text)
{
    unsigned number = 0;
    for (size_t i = 0; i < text.size && text.data[i] >= '0' && text.data[i] <= '9' && number < 1000;
         i++)
        number = number * 10 + text.data[i] - '0';
    return number;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                     void *context)
{
    struct rpc_ask *ask = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    struct bytes key = bytes_of(name, name_size), text = bytes_of(value, value_size);
    (void)flags, (void)context;
    if (!ask)
        return 0;
    if (bytes_equal(key, BYTES_LITERAL("grpc-status"))) {
        unsigned status = small_number(text);
        ask->status = status <= GRPC_UNAUTHENTICATED ? (enum grpc_status)status : GRPC_UNKNOWN;
    } else if (bytes_equal(key, BYTES_LITERAL(RPC_CAUSE_HEADER))) {
        unsigned cause = small_number(text);
        ask->cause = cause <= ERR_CAUSE_MAX ? (enum err_cause)cause : ERR_CAUSE_NONE;
    } else if (bytes_equal(key, BYTES_LITERAL("grpc-message"))) {
        buf_assign(&ask->text, text);
        ask->text.size = percent_decode(ask->text.data, ask->text.size);
    }
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t stream_id, uint32_t error,
                           void *context)
{
    struct rpc_ask *ask = nghttp2_session_get_stream_user_data(session, stream_id);
    (void)context;
    if (ask)
        ask_end(ask, error == NGHTTP2_REFUSED_STREAM ? GRPC_UNAVAILABLE : ask->status);
    return 0;
}

enum err_code rpc_client_receive(struct rpc_client *client, struct bytes from, struct err *err)
{
    ssize_t taken = nghttp2_session_mem_recv(client->session, from.data, from.size);
    if (taken < 0)
        return err_set(err, ERR_IO, "the server's response is not valid HTTP/2: %s",
                       nghttp2_strerror((int)taken));
    if (!nghttp2_session_want_read(client->session) && !nghttp2_session_want_write(client->session))
        return err_set(err, ERR_CLOSING, "the server has ended the connection");
    return ERR_OK;
}

bool rpc_client_take(struct rpc_client *client, struct buf *to)
{
    const uint8_t *data;
    ssize_t size;
    bool any = false;
    while ((size = nghttp2_session_mem_send(client->session, &data)) > 0) {
        buf_append(to, bytes_of(data, (size_t)size));
        any = true;
    }
    return any;
}

/* ---- life ---- */

struct rpc_client *rpc_client_new(const char *authority)
{
    struct rpc_client *client = mem_xzalloc(sizeof(*client));
    nghttp2_session_callbacks *callbacks;
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0}, {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, STREAM_WINDOW}};
    client->authority = mem_xstrdup(authority);
    list_init(&client->asks);
    CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    CHECK(nghttp2_session_client_new(&client->session, callbacks, client) == 0);
    nghttp2_session_callbacks_del(callbacks);
    CHECK(nghttp2_submit_settings(client->session, NGHTTP2_FLAG_NONE, settings,
                                  ARRAY_COUNT(settings)) == 0);
    CHECK(nghttp2_session_set_local_window_size(client->session, NGHTTP2_FLAG_NONE, 0,
                                                CONNECTION_WINDOW) == 0);
    return client;
}

void rpc_client_free(struct rpc_client *client)
{
    if (!client)
        return;
    LIST_HEAD(left);
    list_splice_back(&left, &client->asks);
    nghttp2_session_del(client->session); /* closes no stream by itself */
    while (!list_is_empty(&left))
        ask_end(container_of(left.next, struct rpc_ask, link), GRPC_UNAVAILABLE);
    free(client->authority);
    for (size_t i = 0; i < client->extra_count; i++)
        free(client->extras[i].value);
    free(client);
}
