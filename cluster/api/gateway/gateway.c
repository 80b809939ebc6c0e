#include "cluster/api/gateway/gateway.h"

#include <stdlib.h>

#include "cluster/api/gateway/gateway_internal.h"
#include "cluster/api/gateway/json.h"
#include "cluster/rpc/headers.h"
#include "cluster/rpc/rpc_local.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/json_text.h"

#define TYPE "application/json"
#define MESSAGES_PER_TURN 64 /* of one stream, in each direction; then others have their turn */

struct gateway {
    struct gateway_options options;
    struct list to_pump; /* calls that have work for the next gateway_flush */
};

/* One HTTP request, and the call that serves it. */
struct gateway_call {
    struct gateway *gateway;
    struct rpc *rpc;
    uint64_t token;
    const struct gateway_method *method;
    struct rpc_call *inner;
    struct bytes body; /* the part that is not parsed yet */
    struct buf text;   /* of a unary response */
    bool has_begun;    /* a stream has sent something */
    struct list link;  /* in to_pump */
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
    json_text_append(text, to);
    buf_append_format(to, ",\"code\":%d,\"message\":", (int)status);
    json_text_append(text, to);
    buf_append_u8(to, '}');
}

static void put_stream_error(enum grpc_status status, struct bytes text, struct buf *to)
{
    buf_append(to, BYTES_LITERAL("{\"error\":"));
    put_error(status, text, to);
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
        rpc_http_begin(call->rpc, call->token, TYPE);
    call->has_begun = true;
    buf_append_u8(line, '\n');
    rpc_http_part(call->rpc, call->token, buf_bytes(line));
    buf_release(line);
}

static void put_message(struct gateway_call *call, struct bytes message)
{
    struct buf line = {0};
    if (!call->method->is_stream) {
        json_write(call->method->response, message, JSON_GATEWAY, &call->text);
        return;
    }
    buf_append(&line, BYTES_LITERAL("{\"result\":"));
    json_write(call->method->response, message, JSON_GATEWAY, &line);
    buf_append_u8(&line, '}');
    put_line(call, &line);
}

/* Ends the HTTP response. An error becomes the HTTP status if nothing was sent yet. A stream that
 * has begun has sent status 200, so its error becomes its last line. */
static void put_end(struct gateway_call *call, enum grpc_status status, struct bytes text)
{
    struct buf line = {0};
    if (status != GRPC_OK && !call->has_begun && call->method->is_stream) {
        put_stream_error(status, text, &line);
        rpc_http_answer(call->rpc, call->token, http_status(status), TYPE, buf_bytes(&line));
        buf_release(&line);
    } else if (status != GRPC_OK && !call->has_begun) {
        refuse(call->rpc, call->token, status, text);
    } else if (!call->method->is_stream) {
        rpc_http_answer(call->rpc, call->token, 200, TYPE, buf_bytes(&call->text));
    } else {
        if (status != GRPC_OK) {
            put_stream_error(status, text, &line);
            put_line(call, &line);
        } else if (!call->has_begun) {
            rpc_http_begin(call->rpc, call->token, TYPE);
        }
        rpc_http_end(call->rpc, call->token);
    }
}

/* ---- calls ---- */

static void call_free(void *context)
{
    struct gateway_call *call = context;
    rpc_local_end(call->inner);
    list_remove(&call->link);
    buf_release(&call->text);
    free(call);
}

static void want_pump(void *context)
{
    struct gateway_call *call = context;
    struct gateway *gateway = call->gateway;
    if (!list_is_empty(&call->link))
        return;
    list_push_back(&gateway->to_pump, &call->link);
    gateway->options.want_flush(gateway->options.context);
}

static void skip_blanks(struct bytes *text)
{
    while (text->size && text->data[0] && strchr(" \t\r\n", text->data[0]))
        *text = bytes_skip(*text, 1);
}

/* Passes the next messages of the body to the method. An empty body is an empty message. As in
 * etcd, a unary method ignores what follows the first message. */
static enum err_code send_requests(struct gateway_call *call, struct err *err)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < MESSAGES_PER_TURN && !code && rpc_local_wants_input(call->inner); i++) {
        struct buf message = {0};
        if (call->body.size)
            code = json_read(call->method->request, &call->body, &message, err);
        skip_blanks(&call->body);
        if (code == ERR_OK)
            rpc_local_send(call->inner, buf_bytes(&message),
                           !call->body.size || !call->method->is_stream);
        buf_release(&message);
    }
    return code;
}

/* Responses that the client does not read stay with the method, which pauses. Returns true if more
 * may be ready. */
static bool receive_responses(struct gateway_call *call)
{
    struct bytes message;
    for (size_t i = 0; i < MESSAGES_PER_TURN; i++) {
        if (rpc_http_unsent(call->rpc, call->token) > RPC_UNSENT_LOW ||
            !rpc_local_receive(call->inner, &message))
            return false;
        put_message(call, message);
    }
    return true;
}

/* Moves a bounded number of requests to the method and of responses to the client. Frees call if it
 * has ended, and otherwise schedules it again if there is more to do. */
static void pump(struct gateway_call *call)
{
    struct err err = {0};
    struct buf text = {0};
    enum grpc_status status;
    if (send_requests(call, &err) != ERR_OK) {
        put_end(call, GRPC_INVALID_ARGUMENT, bytes_of_text(err.text));
        call_free(call);
        return;
    }
    bool has_more = receive_responses(call);
    if (rpc_local_is_done(call->inner, &status, &text)) {
        put_end(call, status, buf_bytes(&text));
        call_free(call);
    } else if (has_more || rpc_local_wants_input(call->inner)) {
        want_pump(call);
    }
    buf_release(&text);
}

/* Selects the call's metadata as etcd's gateway does: "Grpc-Metadata-NAME" becomes NAME. */
static void select_metadata(struct bytes headers, struct buf *ret)
{
    struct bytes prefix = BYTES_LITERAL("grpc-metadata-"), name, value;
    headers_add(ret, BYTES_LITERAL("grpcgateway-accept"), BYTES_LITERAL("*/*"));
    while (headers_next(&headers, &name, &value)) {
        if (bytes_starts_with(name, prefix))
            headers_add(ret, bytes_skip(name, prefix.size), value);
        else if (bytes_equal(name, BYTES_LITERAL("authorization")) ||
                 bytes_equal(name, BYTES_LITERAL("grpc-timeout")))
            headers_add(ret, name, value);
    }
}

static void begin(struct gateway *gateway, const struct gateway_method *method, struct rpc *rpc,
                  uint64_t token, const struct rpc_http *request)
{
    static const struct rpc_http_answerer answerer = {.drained = want_pump, .gone = call_free};
    struct gateway_call *call = mem_xalloc(sizeof(*call));
    struct buf metadata = {0};
    *call = (struct gateway_call){
        .gateway = gateway, .rpc = rpc, .token = token, .method = method, .body = request->body};
    list_init(&call->link);
    skip_blanks(&call->body);
    rpc_http_keep(rpc, token, &answerer, call);
    select_metadata(request->headers, &metadata);
    call->inner = rpc_local_begin(rpc, method->method, buf_bytes(&metadata), want_pump, call);
    buf_release(&metadata);
    pump(call);
}

bool gateway_http(struct gateway *gateway, struct rpc *rpc, uint64_t token,
                  const struct rpc_http *request)
{
    static const struct bytes roots[] = {BYTES_LITERAL("/v3/"), BYTES_LITERAL("/v3beta/")};
    bool is_old = bytes_starts_with(request->path, roots[1]);
    if (!is_old && !bytes_starts_with(request->path, roots[0]))
        return false;
    const struct gateway_method *method =
        gateway_find(bytes_skip(request->path, roots[is_old].size));
    if (!method)
        refuse(rpc, token, GRPC_NOT_FOUND, BYTES_LITERAL("Not Found"));
    else if (headers_find(request->headers, "origin").data) /* or any web page could change keys */
        refuse(rpc, token, GRPC_PERMISSION_DENIED,
               BYTES_LITERAL("requests of web pages are refused"));
    else if (!bytes_equal(request->method, BYTES_LITERAL("POST")))
        refuse(rpc, token, GRPC_UNIMPLEMENTED, BYTES_LITERAL("Method Not Allowed"));
    else
        begin(gateway, method, rpc, token, request);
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
