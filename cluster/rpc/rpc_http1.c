/* HTTP/1.1: one request after the other. A request is stored until it is whole; the next one waits
 * until it is answered. A body has its size in front (Content-Length). */
#include "cluster/rpc/rpc_internal.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "cluster/rpc/percent.h"
#include "proto/base/mem.h"

#define BODY_SIZE_MAX (RPC_MESSAGE_SIZE_MAX / 3 * 4) /* JSON has bytes as base64 */
#define IDLE_MAX_MS 60000
#define AHEAD_SIZE_MAX (256 * KIB) /* of requests behind the one that is answered */

struct rpc_http1 {
    struct buf in, out;
    size_t searched;             /* of in, for the end of the headers */
    size_t head_size, body_size; /* of the request that comes; 0: its headers are not whole */
    uint64_t token;              /* of the last request */
    bool is_asked;               /* its answer is owed */
    bool is_head, is_last; /* it wants no body in the answer, and no request comes behind it */
    bool closes;           /* the connection ends behind the answer that is owed, or now */
    bool has_more;         /* in may have another request */
    bool is_old;           /* HTTP/1.0: it knows no chunks */
    const struct rpc_http_answerer *answerer; /* NULL: the answer comes at once */
    void *answerer_context;
    struct rpc_http request; /* points into in: valid until more comes */
};

void http1_open(struct rpc *rpc)
{
    rpc->http1 = mem_xzalloc(sizeof(*rpc->http1));
}

void http1_close(struct rpc *rpc)
{
    const struct rpc_http_answerer *answerer = rpc->http1->answerer;
    rpc->http1->answerer = NULL;
    if (answerer)
        answerer->gone(rpc->http1->answerer_context);
    buf_release(&rpc->http1->in);
    buf_release(&rpc->http1->out);
    free(rpc->http1);
    rpc->http1 = NULL;
}

/* ---- answers ---- */

static const char *reason_of(int status)
{
    switch (status) {
    case 200:
        return "OK";
    case 400:
        return "Bad Request";
    case 401:
        return "Unauthorized";
    case 403:
        return "Forbidden";
    case 404:
        return "Not Found";
    case 405:
        return "Method Not Allowed";
    case 409:
        return "Conflict";
    case 411:
        return "Length Required";
    case 413:
        return "Content Too Large";
    case 429:
        return "Too Many Requests";
    case 500:
        return "Internal Server Error";
    case 501:
        return "Not Implemented";
    case 503:
        return "Service Unavailable";
    case 504:
        return "Gateway Timeout";
    default:
        return "Status";
    }
}

static void answer(struct rpc_http1 *http, int status, const char *type, struct bytes body)
{
    buf_append_format(
        &http->out, "HTTP/1.1 %d %s\r\nContent-Type: %s\r\nContent-Length: %zu\r\n%s\r\n", status,
        reason_of(status), type, body.size, http->closes ? "Connection: close\r\n" : "");
    if (!http->is_head)
        buf_append(&http->out, body);
}

/* The connection if it waits for that answer; else NULL. */
static struct rpc_http1 *asked(const struct rpc *rpc, uint64_t token)
{
    struct rpc_http1 *http = rpc->http1;
    return http && http->is_asked && http->token == token ? http : NULL;
}

static void end_answer(struct rpc *rpc)
{
    struct rpc_http1 *http = rpc->http1;
    http->is_asked = false;
    http->answerer = NULL;
    http->has_more = http->in.size > 0;
    rpc_has_output(rpc);
}

void rpc_http_keep(struct rpc *rpc, uint64_t token, const struct rpc_http_answerer *answerer,
                   void *context)
{
    struct rpc_http1 *http = asked(rpc, token);
    CHECK(http);
    http->answerer = answerer;
    http->answerer_context = context;
}

/* For HTTP/1.0 the end of the connection is that of the answer. */
void rpc_http_begin(struct rpc *rpc, uint64_t token, const char *type)
{
    struct rpc_http1 *http = asked(rpc, token);
    if (!http)
        return;
    http->closes |= http->is_old;
    buf_append_format(&http->out, "HTTP/1.1 200 OK\r\nContent-Type: %s\r\n%s%s\r\n", type,
                      http->is_old ? "" : "Transfer-Encoding: chunked\r\n",
                      http->closes ? "Connection: close\r\n" : "");
    rpc_has_output(rpc);
}

void rpc_http_part(struct rpc *rpc, uint64_t token, struct bytes part)
{
    struct rpc_http1 *http = asked(rpc, token);
    if (!http)
        return;
    if (!http->is_old)
        buf_append_format(&http->out, "%zx\r\n", part.size);
    buf_append(&http->out, part);
    if (!http->is_old)
        buf_append(&http->out, BYTES_LITERAL("\r\n"));
    rpc_has_output(rpc);
}

void rpc_http_end(struct rpc *rpc, uint64_t token)
{
    struct rpc_http1 *http = asked(rpc, token);
    if (!http)
        return;
    if (!http->is_old)
        buf_append(&http->out, BYTES_LITERAL("0\r\n\r\n"));
    end_answer(rpc);
}

size_t rpc_http_unsent(const struct rpc *rpc)
{
    return rpc->http1 ? rpc->http1->out.size : 0;
}

void rpc_http_answer(struct rpc *rpc, uint64_t token, int status, const char *type,
                     struct bytes body)
{
    struct rpc_http1 *http = asked(rpc, token);
    if (!http)
        return;
    answer(http, status, type, body);
    end_answer(rpc);
}

/* The rest of the stream cannot be understood. */
static void refuse(struct rpc_http1 *http, int status, const char *text)
{
    http->closes = true;
    http->is_head = false;
    buf_clear(&http->in);
    answer(http, status, "text/plain", bytes_of_text(text));
}

/* ---- requests ---- */

/* Takes text up to end, which is taken, too; the whole rest if there is no end. */
static struct bytes take_until(struct bytes *from, const char *end)
{
    size_t end_size = strlen(end);
    const uint8_t *at = memmem(from->data, from->size, end, end_size);
    struct bytes taken = bytes_of(from->data, at ? (size_t)(at - from->data) : from->size);
    *from = bytes_skip(*from, taken.size + end_size);
    return taken;
}

static struct bytes trimmed(struct bytes text)
{
    while (text.size && (text.data[0] == ' ' || text.data[0] == '\t'))
        text = bytes_skip(text, 1);
    while (text.size && (text.data[text.size - 1] == ' ' || text.data[text.size - 1] == '\t'))
        text.size--;
    return text;
}

static bool is_text(struct bytes value, const char *text)
{
    return value.size == strlen(text) &&
           strncasecmp((const char *)value.data, text, value.size) == 0;
}

/* Up to the largest body and somewhat more; false: no number. */
static bool parse_size(struct bytes from, size_t *ret_size)
{
    size_t size = 0;
    for (size_t i = 0; i < from.size; i++) {
        if (!isdigit(from.data[i]))
            return false;
        if (size <= BODY_SIZE_MAX)
            size = size * 10 + (from.data[i] - '0');
    }
    *ret_size = size;
    return from.size > 0;
}

/* Decodes it in place, in http->in. */
static struct bytes decoded(struct rpc_http1 *http, struct bytes path)
{
    uint8_t *text = http->in.data + (path.data - http->in.data);
    return bytes_of(text, percent_decode(text, path.size));
}

/* "GET /health?serializable=true HTTP/1.1" */
static bool parse_first_line(struct rpc_http1 *http, struct bytes line)
{
    http->request.method = take_until(&line, " ");
    http->request.query = take_until(&line, " ");
    http->request.path = take_until(&http->request.query, "?");
    http->is_head = is_text(http->request.method, "HEAD");
    http->is_last = http->is_old = is_text(line, "HTTP/1.0");
    return bytes_starts_with(line, BYTES_LITERAL("HTTP/1.")) &&
           bytes_starts_with(http->request.path, BYTES_LITERAL("/"));
}

/* Returns the status that refuses the request; 0: none. */
static int parse_header(struct rpc_http1 *http, struct bytes line, bool *ret_is_waiting)
{
    struct bytes name = take_until(&line, ":"), value = trimmed(line);
    if (is_text(name, "content-length"))
        return !parse_size(value, &http->body_size) ? 400
               : http->body_size > BODY_SIZE_MAX    ? 413
                                                    : 0;
    if (is_text(name, "transfer-encoding"))
        return 411;
    if (is_text(name, "origin"))
        http->request.is_of_page = true;
    if (is_text(name, "authorization"))
        http->request.authorization = value;
    else if (is_text(name, "connection"))
        http->is_last = is_text(value, "close") || (http->is_last && !is_text(value, "keep-alive"));
    else if (is_text(name, "expect"))
        *ret_is_waiting = true;
    return 0;
}

static int parse_head(struct rpc_http1 *http)
{
    http->body_size = 0;
    http->request = (struct rpc_http){0};
    struct bytes rest = bytes_of(http->in.data, http->head_size - 2);
    bool is_waiting = false;
    int status = parse_first_line(http, take_until(&rest, "\r\n")) ? 0 : 400;
    while (rest.size && !status)
        status = parse_header(http, take_until(&rest, "\r\n"), &is_waiting);
    if (is_waiting && !status && http->in.size < http->head_size + http->body_size)
        buf_append(&http->out, BYTES_LITERAL("HTTP/1.1 100 Continue\r\n\r\n"));
    return status;
}

/* Finds the end of the headers. False: it has not come, or the request was refused. */
static bool take_head(struct rpc_http1 *http)
{
    size_t from = http->searched > 3 ? http->searched - 3 : 0;
    const uint8_t *end =
        http->in.size ? memmem(http->in.data + from, http->in.size - from, "\r\n\r\n", 4) : NULL;
    http->searched = http->in.size;
    size_t size = end ? (size_t)(end - http->in.data) + 4 : http->in.size;
    if (size > RPC_HEADERS_SIZE_MAX) {
        refuse(http, 400, "too many headers\n");
        return false;
    }
    if (!end)
        return false;
    http->head_size = size;
    int status = parse_head(http);
    if (status)
        refuse(http, status, "the request cannot be read\n");
    return !status;
}

/* Reads the headers again: they have moved if the body came behind them. False: the request is not
 * whole. */
static bool take_request(struct rpc_http1 *http)
{
    if (!http->head_size && !take_head(http))
        return false;
    if (http->in.size < http->head_size + http->body_size)
        return false;
    CHECK(parse_head(http) == 0);
    http->request.path = decoded(http, http->request.path);
    http->request.body = bytes_of(http->in.data + http->head_size, http->body_size);
    return true;
}

/* Takes the request off, once it has been handed over. */
static void drop_request(struct rpc_http1 *http)
{
    size_t size = http->head_size + http->body_size;
    memmove(http->in.data, http->in.data + size, http->in.size - size);
    http->in.size -= size;
    http->head_size = http->searched = 0;
    if (!http->in.size)
        buf_release(&http->in);
}

/* Hands over requests until one is not answered at once. */
static void serve(struct rpc *rpc)
{
    struct rpc_http1 *http = rpc->http1;
    http->has_more = false;
    while (!http->is_asked && !http->closes && take_request(http)) {
        http->is_asked = true;
        http->closes |= http->is_last;
        http->token++;
        http->request.peer = rpc->peer;
        http->request.is_trusted = rpc->is_trusted;
        rpc->host.http(rpc->host.context, rpc, http->token, &http->request);
        drop_request(http);
    }
}

enum err_code http1_receive(struct rpc *rpc, struct bytes from, struct err *err)
{
    struct rpc_http1 *http = rpc->http1;
    if (http->closes && !http->is_asked)
        return ERR_OK;
    if (http->in.size + from.size > RPC_HEADERS_SIZE_MAX + BODY_SIZE_MAX + AHEAD_SIZE_MAX)
        return err_set(err, ERR_INVALID, "the client does not wait for its answers");
    buf_append(&http->in, from);
    serve(rpc);
    return ERR_OK;
}

void http1_take(struct rpc *rpc)
{
    struct rpc_http1 *http = rpc->http1;
    if (http->has_more)
        serve(rpc);
    bool was_any = http->out.size > 0;
    buf_append(rpc->to, buf_bytes(&http->out));
    buf_release(&http->out);
    if (was_any && http->answerer)
        http->answerer->drained(http->answerer_context);
}

bool http1_wants_to_send(const struct rpc *rpc)
{
    return rpc->http1->out.size || rpc->http1->has_more;
}

bool http1_is_over(const struct rpc *rpc)
{
    const struct rpc_http1 *http = rpc->http1;
    return !http->out.size && (rpc->is_broken || (http->closes && !http->is_asked));
}

void http1_shut_down(struct rpc *rpc)
{
    rpc->http1->closes = true;
}

int64_t http1_due_ms(const struct rpc *rpc)
{
    return rpc->http1->is_asked ? INT64_MAX : rpc->heard_ms + IDLE_MAX_MS;
}
