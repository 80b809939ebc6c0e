/* HTTP/1: one request at a time. The next request is parsed when the previous response has been
 * taken, so a client that does not read holds one response and AHEAD_SIZE_MAX of input. */
#include "cluster/rpc/rpc_internal.h"

#include <stdlib.h>

#include "cluster/rpc/http1_parser.h"
#include "proto/base/mem.h"

#define IDLE_MAX_MS 60000
#define AHEAD_SIZE_MAX ((size_t)16 * KIB) /* of unparsed input; then reading stops */
#define FEED_SIZE ((size_t)16 * KIB)

struct rpc_http1 {
    struct http1_parser *parser;
    struct buf in;
    size_t parsed;         /* of in */
    struct buf notice;     /* status 100, or the refusal of an invalid request */
    struct rpc_call *call; /* the request that is being answered, or NULL */
    int32_t last_id;
    size_t charged;
    bool is_version_0; /* of call */
    bool is_admitted;  /* the budget has room for the large body that is being parsed */
    bool is_waiting;   /* for that room */
    bool closes;       /* no further request is parsed */
};

void http1_open(struct rpc *rpc)
{
    rpc->http1 = mem_xzalloc(sizeof(*rpc->http1));
    rpc->http1->parser = http1_parser_new();
}

void http1_close(struct rpc *rpc)
{
    struct rpc_http1 *http = rpc->http1;
    budget_set(&rpc->share, &http->charged, 0);
    http1_parser_free(http->parser);
    buf_release(&http->in);
    buf_release(&http->notice);
    free(http);
    rpc->http1 = NULL;
}

struct rpc_call *http1_current(const struct rpc *rpc)
{
    return rpc->http1->call;
}

void http1_forget(struct rpc_call *call)
{
    call->rpc->http1->call = NULL;
}

/* ---- responses ---- */

static const char *reason_of(int status)
{
    static const struct {
        int status;
        const char *reason;
    } reasons[] = {{200, "OK"},
                   {400, "Bad Request"},
                   {401, "Unauthorized"},
                   {403, "Forbidden"},
                   {404, "Not Found"},
                   {405, "Method Not Allowed"},
                   {409, "Conflict"},
                   {413, "Content Too Large"},
                   {429, "Too Many Requests"},
                   {500, "Internal Server Error"},
                   {501, "Not Implemented"},
                   {503, "Service Unavailable"},
                   {504, "Gateway Timeout"}};
    for (size_t i = 0; i < ARRAY_COUNT(reasons); i++)
        if (reasons[i].status == status)
            return reasons[i].reason;
    return "Status";
}

static void format_head(const struct rpc_http1 *http, int status, const char *type, size_t size,
                        struct buf *to)
{
    buf_append_format(to, "HTTP/1.1 %d %s\r\nContent-Type: %s\r\n", status, reason_of(status),
                      type);
    if (size != RPC_SIZE_UNKNOWN)
        buf_append_format(to, "Content-Length: %zu\r\n", size);
    else if (!http->is_version_0)
        buf_append(to, BYTES_LITERAL("Transfer-Encoding: chunked\r\n"));
    if (http->closes)
        buf_append(to, BYTES_LITERAL("Connection: close\r\n"));
    else if (http->is_version_0)
        buf_append(to, BYTES_LITERAL("Connection: keep-alive\r\n"));
    buf_append(to, BYTES_LITERAL("\r\n"));
}

/* HTTP/1.0 has no chunks: a body of unknown size ends with the connection. */
void http1_send_head(struct rpc_call *call, int status, const char *type, size_t size)
{
    struct rpc_http1 *http = call->rpc->http1;
    struct buf head = {0};
    http->closes |= size == RPC_SIZE_UNKNOWN && http->is_version_0;
    call->is_chunked = size == RPC_SIZE_UNKNOWN && !http->is_version_0;
    format_head(http, status, type, size, &head);
    rpc_call_push(call, buf_bytes(&head), NULL);
    buf_release(&head);
}

static void refuse(struct rpc_http1 *http, int status)
{
    struct bytes text = status == 413 ? BYTES_LITERAL("the request is too large\n")
                                      : BYTES_LITERAL("the request cannot be read\n");
    http->closes = true;
    format_head(http, status, "text/plain", text.size, &http->notice);
    buf_append(&http->notice, text);
    http1_parser_reset(http->parser);
}

/* ---- requests ---- */

static void dispatch(struct rpc *rpc, struct http1_request *request)
{
    struct rpc_http1 *http = rpc->http1;
    /* HTTP/1 has no stream ids. This number, from 1 to INT32_MAX, serves as the request's token. */
    http->last_id = http->last_id % INT32_MAX + 1;
    struct rpc_call *call = http->call = rpc_call_new(rpc, http->last_id);
    call->headers = request->headers;
    call->body = request->body;
    request->headers = request->body = (struct buf){0};
    http->closes |= request->is_last;
    http->is_version_0 = request->is_version_0;
    http->is_admitted = false;
    http1_parser_reset(http->parser);
    rpc_http_open(call);
    rpc_http_dispatch(call);
}

static size_t unparsed(const struct rpc_http1 *http)
{
    return http->in.size - http->parsed;
}

static bool can_parse(const struct rpc_http1 *http)
{
    return unparsed(http) && !http->call && !http->closes && !http->is_waiting;
}

static void parse_some(struct rpc *rpc)
{
    struct rpc_http1 *http = rpc->http1;
    struct http1_request *request = http1_parser_request(http->parser);
    if (request->body.size >= BUDGET_SMALL && !http->is_admitted) {
        http->is_admitted = budget_admit(&rpc->share, false);
        http->is_waiting = !http->is_admitted;
        return;
    }
    size_t size = unparsed(http) < FEED_SIZE ? unparsed(http) : FEED_SIZE;
    struct bytes rest = bytes_of(http->in.data + http->parsed, size);
    http1_parser_feed(http->parser, &rest);
    http->parsed += size - rest.size;
    rpc->share.moved += size - rest.size;
    if (request->refusal) {
        refuse(http, request->refusal);
    } else if (request->is_complete) {
        dispatch(rpc, request);
    } else if (request->expects_continue) {
        request->expects_continue = false;
        buf_append(&http->notice, BYTES_LITERAL("HTTP/1.1 100 Continue\r\n\r\n"));
    }
}

/* Removes parsed input when it is the larger part, which keeps the cost linear. */
static void compact(struct rpc_http1 *http)
{
    size_t size = http->closes ? 0 : unparsed(http);
    if (size > http->parsed)
        return;
    struct buf rest = {0};
    if (size)
        buf_append(&rest, bytes_skip(buf_bytes(&http->in), http->parsed));
    buf_release(&http->in);
    http->in = rest;
    http->parsed = 0;
}

static void parse(struct rpc *rpc)
{
    struct rpc_http1 *http = rpc->http1;
    const struct http1_request *request = http1_parser_request(http->parser);
    while (can_parse(http))
        parse_some(rpc);
    compact(http);
    size_t body_size = http->is_admitted ? request->body_size_max : request->body.capacity;
    budget_set(&rpc->share, &http->charged,
               http->in.capacity + request->headers.capacity + body_size);
}

enum err_code http1_receive(struct rpc *rpc, struct bytes from, struct err *err)
{
    struct rpc_http1 *http = rpc->http1;
    if (http->closes)
        return ERR_OK;
    if (unparsed(http) > RPC_BODY_SIZE_MAX) /* the caller ignores rpc_wants_input */
        return err_set(err, ERR_INVALID, "the client does not wait for its responses");
    buf_append(&http->in, from);
    parse(rpc);
    return ERR_OK;
}

void http1_resume(struct rpc *rpc)
{
    rpc->http1->is_waiting = false;
    parse(rpc);
    rpc_has_output(rpc);
}

bool http1_wants_input(const struct rpc *rpc)
{
    const struct rpc_call *call =
        list_is_empty(&rpc->calls) ? NULL : container_of(rpc->calls.next, struct rpc_call, link);
    bool awaits_brief_response = call && call->answerer && call->answerer->is_brief;
    return !awaits_brief_response && unparsed(rpc->http1) < AHEAD_SIZE_MAX;
}

/* ---- output ---- */

void http1_take(struct rpc *rpc)
{
    struct rpc_http1 *http = rpc->http1;
    while (http1_wants_to_send(rpc) && rpc->to->size < rpc->to_size) {
        struct rpc_call *call = http->call;
        rpc->has_sent = true;
        if (http->notice.size) {
            buf_append(rpc->to, buf_bytes(&http->notice));
            buf_release(&http->notice);
            continue;
        }
        size_t room = rpc->to_size - rpc->to->size;
        rpc_call_take(call, rpc->to, call->unsent < room ? call->unsent : room);
        if (call->is_finished && !call->unsent) {
            rpc_call_end(call);
            parse(rpc);
        }
    }
}

bool http1_wants_to_send(const struct rpc *rpc)
{
    const struct rpc_call *call = rpc->http1->call;
    return rpc->http1->notice.size || (call && (call->unsent || call->is_finished));
}

bool http1_is_over(const struct rpc *rpc)
{
    const struct rpc_http1 *http = rpc->http1;
    return rpc->is_broken || (http->closes && !http->call && !http->notice.size);
}

void http1_shut_down(struct rpc *rpc)
{
    rpc->http1->closes = true;
}

/* A response may take any time while the connection is being read, because a read reveals when the
 * client has gone. Otherwise the idle limit applies. */
int64_t http1_due_ms(const struct rpc *rpc)
{
    const struct rpc_http1 *http = rpc->http1;
    if (http->call && http1_wants_input(rpc))
        return INT64_MAX;
    return rpc->heard_ms + IDLE_MAX_MS;
}
