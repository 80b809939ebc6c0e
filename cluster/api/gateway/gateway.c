#include "cluster/api/gateway/gateway.h"

#include <stdlib.h>

#include "cluster/api/gateway/gateway_internal.h"
#include "cluster/api/gateway/json.h"
#include "cluster/rpc/rpc_client.h"
#include "proto/base/mem.h"

#define TYPE "application/json"
#define TAKE_SIZE (64 * KIB)

struct gateway {
    struct gateway_options options;
    struct list to_pump;
};

/* One request: outer is its client's connection, inner the one in memory. */
struct gateway_call {
    struct gateway *gateway;
    struct rpc *outer, *inner;
    uint64_t token;
    const struct gateway_method *method;
    struct rpc_client *client;
    struct rpc_ask ask;
    struct buf text; /* of a unary answer */
    bool has_begun;  /* a stream has sent something */
    bool has_ended, is_pumping;
    struct list link; /* in to_pump */
};

/* ---- answers ---- */

/* As etcd's gateway has it. */
static int http_status(enum grpc_status status)
{
    switch (status) {
    case GRPC_OK:
        return 200;
    case GRPC_CANCELLED:
        return 499;
    case GRPC_INVALID_ARGUMENT:
    case GRPC_FAILED_PRECONDITION:
    case GRPC_OUT_OF_RANGE:
        return 400;
    case GRPC_DEADLINE_EXCEEDED:
        return 504;
    case GRPC_NOT_FOUND:
        return 404;
    case GRPC_ALREADY_EXISTS:
    case GRPC_ABORTED:
        return 409;
    case GRPC_PERMISSION_DENIED:
        return 403;
    case GRPC_UNAUTHENTICATED:
        return 401;
    case GRPC_RESOURCE_EXHAUSTED:
        return 429;
    case GRPC_UNIMPLEMENTED:
        return 501;
    case GRPC_UNAVAILABLE:
        return 503;
    default:
        return 500;
    }
}

/* "error" is for clients of etcd 3.5 and older. */
static void put_error(enum grpc_status status, struct bytes text, struct buf *to)
{
    buf_append(to, BYTES_LITERAL("{\"error\":"));
    json_write_text(text, to);
    buf_append_format(to, ",\"code\":%d,\"message\":", (int)status);
    json_write_text(text, to);
    buf_append_u8(to, '}');
}

static void refuse(struct rpc *rpc, uint64_t token, enum grpc_status status, struct bytes text)
{
    struct buf body = {0};
    put_error(status, text, &body);
    rpc_http_answer(rpc, token, http_status(status), TYPE, buf_bytes(&body));
    buf_release(&body);
}

static void put_line(struct gateway_call *call, struct buf *line)
{
    if (!call->has_begun)
        rpc_http_begin(call->outer, call->token, TYPE);
    call->has_begun = true;
    buf_append_u8(line, '\n');
    rpc_http_part(call->outer, call->token, buf_bytes(line));
    buf_release(line);
}

static void on_message(struct rpc_ask *ask, struct bytes message)
{
    struct gateway_call *call = container_of(ask, struct gateway_call, ask);
    struct buf line = {0};
    if (!call->outer)
        return;
    if (!call->method->is_stream) {
        json_write(call->method->response, message, JSON_GATEWAY, &call->text);
        return;
    }
    buf_append(&line, BYTES_LITERAL("{\"result\":"));
    json_write(call->method->response, message, JSON_GATEWAY, &line);
    buf_append_u8(&line, '}');
    put_line(call, &line);
}

static void on_ended(struct rpc_ask *ask, enum grpc_status status, struct bytes text)
{
    struct gateway_call *call = container_of(ask, struct gateway_call, ask);
    struct buf line = {0};
    call->has_ended = true;
    if (!call->outer)
        return;
    if (status != GRPC_OK && !call->has_begun) {
        refuse(call->outer, call->token, status, text);
    } else if (!call->method->is_stream) {
        rpc_http_answer(call->outer, call->token, 200, TYPE, buf_bytes(&call->text));
    } else {
        if (status != GRPC_OK) {
            buf_append(&line, BYTES_LITERAL("{\"error\":"));
            put_error(status, text, &line);
            buf_append_u8(&line, '}');
            put_line(call, &line);
        } else if (!call->has_begun) {
            rpc_http_begin(call->outer, call->token, TYPE);
        }
        rpc_http_end(call->outer, call->token);
    }
    call->outer = NULL;
}

/* ---- the connection in memory ---- */

static void call_free(struct gateway_call *call)
{
    call->outer = NULL;
    call->is_pumping = true; /* nothing more is pumped */
    list_remove(&call->link);
    rpc_client_free(call->client);
    rpc_free(call->inner);
    buf_release(&call->text);
    free(call);
}

/* Moves what both ends have for each other. What the client of a stream does not take stays with
 * the service. */
static bool pump_once(struct gateway_call *call)
{
    struct buf bytes = {0};
    int64_t now_ms = call->gateway->options.now_ms();
    bool any = rpc_client_take(call->client, &bytes);
    if (any)
        any = rpc_receive(call->inner, buf_bytes(&bytes), now_ms, NULL) == ERR_OK;
    buf_clear(&bytes);
    if (!call->outer || rpc_http_unsent(call->outer) <= RPC_UNSENT_LOW)
        (void)rpc_take(call->inner, &bytes, TAKE_SIZE);
    if (bytes.size)
        any |= rpc_client_receive(call->client, buf_bytes(&bytes), NULL) == ERR_OK;
    buf_release(&bytes);
    return any;
}

static void pump(struct gateway_call *call)
{
    call->is_pumping = true;
    while (!call->has_ended && pump_once(call))
        continue;
    call->is_pumping = false;
    if (call->has_ended)
        call_free(call);
}

static void want_pump(void *context)
{
    struct gateway_call *call = context;
    struct gateway *gateway = call->gateway;
    if (call->is_pumping || !list_is_empty(&call->link))
        return;
    list_push_back(&gateway->to_pump, &call->link);
    gateway->options.want_flush(gateway->options.context);
}

static void on_gone(void *context)
{
    call_free(context);
}

static void begin(struct gateway *gateway, const struct gateway_method *method, struct rpc *rpc,
                  uint64_t token, const struct rpc_http *request, const struct buf *messages)
{
    static const struct rpc_http_answerer answerer = {.drained = want_pump, .gone = on_gone};
    struct gateway_call *call = mem_xzalloc(sizeof(*call));
    struct cursor cursor = cursor_of(buf_bytes(messages));
    call->gateway = gateway;
    call->outer = rpc;
    call->token = token;
    call->method = method;
    call->ask = (struct rpc_ask){.message = on_message, .ended = on_ended};
    call->inner = rpc_new(&gateway->options.host, request->peer, gateway->options.now_ms());
    list_init(&call->link);
    if (request->is_trusted)
        rpc_trust(call->inner);
    rpc_on_output(call->inner, want_pump, call);
    rpc_http_keep(rpc, token, &answerer, call);
    call->client = rpc_client_new("localhost");
    rpc_client_set_header(call->client, "grpcgateway-accept", BYTES_LITERAL("*/*"));
    if (request->authorization.size)
        rpc_client_set_header(call->client, "authorization", request->authorization);
    rpc_client_call(call->client, &call->ask, method->method);
    while (cursor.rest.size) {
        uint32_t size = cursor_le32(&cursor);
        struct bytes message = cursor_take(&cursor, size);
        rpc_client_send(call->client, &call->ask, message, !cursor.rest.size);
    }
    pump(call);
}

/* ---- requests ---- */

static bool is_blank(uint8_t one)
{
    return one == ' ' || one == '\t' || one == '\r' || one == '\n';
}

static void skip_blanks(struct bytes *text)
{
    while (text->size && is_blank(text->data[0]))
        *text = bytes_skip(*text, 1);
}

/* Appends each message behind its size. No text is an empty message; a stream may begin with
 * several. */
static enum err_code read_messages(const struct gateway_method *method, struct bytes text,
                                   struct buf *ret, struct err *err)
{
    enum err_code code = ERR_OK;
    size_t count = 0;
    for (skip_blanks(&text); code == ERR_OK && (text.size || !count); skip_blanks(&text), count++) {
        struct buf message = {0};
        if (count && !method->is_stream)
            return ERR_OK; /* etcd does not look behind the first one */
        if (text.size)
            code = json_read(method->request, &text, &message, err);
        buf_append_le32(ret, (uint32_t)message.size);
        buf_append(ret, buf_bytes(&message));
        buf_release(&message);
    }
    return code;
}

bool gateway_http(struct gateway *gateway, struct rpc *rpc, uint64_t token,
                  const struct rpc_http *request)
{
    static const struct bytes roots[] = {BYTES_LITERAL("/v3/"), BYTES_LITERAL("/v3beta/")};
    bool is_old = bytes_starts_with(request->path, roots[1]);
    struct buf messages = {0};
    struct err err = {0};
    if (!is_old && !bytes_starts_with(request->path, roots[0]))
        return false;
    const struct gateway_method *method =
        gateway_find(bytes_skip(request->path, roots[is_old].size));
    if (!method)
        refuse(rpc, token, GRPC_NOT_FOUND, BYTES_LITERAL("Not Found"));
    else if (request->is_of_page) /* any page that somebody opens could change keys otherwise */
        refuse(rpc, token, GRPC_PERMISSION_DENIED,
               BYTES_LITERAL("requests of web pages are refused"));
    else if (!bytes_equal(request->method, BYTES_LITERAL("POST")))
        refuse(rpc, token, GRPC_UNIMPLEMENTED, BYTES_LITERAL("Method Not Allowed"));
    else if (read_messages(method, request->body, &messages, &err) != ERR_OK)
        refuse(rpc, token, GRPC_INVALID_ARGUMENT, bytes_of_text(err.text));
    else
        begin(gateway, method, rpc, token, request, &messages);
    buf_release(&messages);
    return true;
}

/* ---- life ---- */

struct gateway *gateway_new(const struct gateway_options *options)
{
    struct gateway *gateway = mem_xzalloc(sizeof(*gateway));
    gateway->options = *options;
    list_init(&gateway->to_pump);
    return gateway;
}

void gateway_free(struct gateway *gateway)
{
    if (gateway)
        CHECK(list_is_empty(&gateway->to_pump));
    free(gateway);
}

void gateway_flush(struct gateway *gateway)
{
    LIST_HEAD(calls);
    list_splice_back(&calls, &gateway->to_pump);
    for (struct list *link; (link = list_pop_front(&calls));)
        pump(container_of(link, struct gateway_call, link));
}
