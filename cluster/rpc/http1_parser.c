/* The head is passed to the library line by line. This gives it an exact size limit, and lets lines
 * end in a single LF (RFC 9112, 2.2) with every version of either library. */
#include "config.h"

#include "cluster/rpc/http1_parser.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "cluster/rpc/headers.h"
#include "cluster/rpc/rpc.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#ifdef HAVE_LLHTTP
#include <llhttp.h>
typedef llhttp_t library_parser;
typedef llhttp_settings_t library_settings;
#else
#include <http_parser.h>
typedef http_parser library_parser;
typedef http_parser_settings library_settings;
#endif

struct http1_parser {
    library_parser library;
    struct http1_request request;
    struct buf target, name, value;
    size_t head_size;
    uint8_t last; /* the previous byte of the head */
    bool is_chunked;
};

static const library_settings settings;

/* ---- the two libraries ---- */

#ifdef HAVE_LLHTTP

static void library_init(library_parser *library)
{
    llhttp_init(library, HTTP_REQUEST, &settings);
}

/* Returns false for invalid input. */
static bool library_execute(library_parser *library, struct bytes from, size_t *ret_used)
{
    const char *text = (const char *)from.data;
    llhttp_errno_t error = llhttp_execute(library, text, from.size);
    *ret_used = error == HPE_PAUSED ? (size_t)(llhttp_get_error_pos(library) - text) : from.size;
    return error == HPE_OK || error == HPE_PAUSED;
}

static int library_pause(library_parser *library)
{
    (void)library;
    return HPE_PAUSED;
}

static const char *library_method(const library_parser *library)
{
    return llhttp_method_name((llhttp_method_t)library->method);
}

#define library_keeps_alive llhttp_should_keep_alive

#else

static void library_init(library_parser *library)
{
    http_parser_init(library, HTTP_REQUEST);
}

static bool library_execute(library_parser *library, struct bytes from, size_t *ret_used)
{
    *ret_used = http_parser_execute(library, &settings, (const char *)from.data, from.size);
    return HTTP_PARSER_ERRNO(library) == HPE_OK || HTTP_PARSER_ERRNO(library) == HPE_PAUSED;
}

static int library_pause(library_parser *library)
{
    http_parser_pause(library, 1);
    return 0;
}

static const char *library_method(const library_parser *library)
{
    return http_method_str((enum http_method)library->method);
}

#define library_keeps_alive http_should_keep_alive

#endif

/* ---- callbacks ---- */

static struct http1_parser *parser_of(library_parser *library)
{
    return container_of(library, struct http1_parser, library);
}

/* Returns the value with which a callback stops the library. */
static int refuse(struct http1_parser *parser, int status)
{
    if (!parser->request.refusal)
        parser->request.refusal = status;
    return -1;
}

static bool is_text(struct bytes value, const char *text)
{
    return value.size == strlen(text) &&
           strncasecmp((const char *)value.data, text, value.size) == 0;
}

static int on_target(library_parser *library, const char *at, size_t size)
{
    buf_append(&parser_of(library)->target, bytes_of(at, size));
    return 0;
}

/* Trailers are ignored. */
static int on_name(library_parser *library, const char *at, size_t size)
{
    struct http1_parser *parser = parser_of(library);
    for (size_t i = 0; i < size && !parser->request.has_head; i++) {
        if (at[i] == ' ')
            return refuse(parser, 400);
        buf_append_u8(&parser->name, (uint8_t)tolower((unsigned char)at[i]));
    }
    return 0;
}

static int on_value(library_parser *library, const char *at, size_t size)
{
    struct http1_parser *parser = parser_of(library);
    if (!parser->request.has_head)
        buf_append(&parser->value, bytes_of(at, size));
    return 0;
}

static void end_header(struct http1_parser *parser)
{
    struct bytes name = buf_bytes(&parser->name), value = buf_bytes(&parser->value);
    while (value.size && isblank(value.data[value.size - 1]))
        value.size--;
    if (is_text(name, "transfer-encoding")) {
        if (parser->is_chunked || !is_text(value, "chunked"))
            (void)refuse(parser, 501);
        parser->is_chunked = true;
    }
    if (name.size)
        headers_add(&parser->request.headers, name, value);
    buf_clear(&parser->name);
    buf_clear(&parser->value);
}

/* Removes the scheme and the authority from a target in absolute form. */
static struct bytes path_of(struct bytes target)
{
    const uint8_t *mark = target.data[0] == '/' ? NULL : memmem(target.data, target.size, "://", 3);
    if (!mark)
        return target;
    target = bytes_skip(target, (size_t)(mark - target.data) + 3);
    while (target.size && target.data[0] != '/' && target.data[0] != '?')
        target = bytes_skip(target, 1);
    return target.size && target.data[0] == '/' ? target : BYTES_LITERAL("/");
}

static int on_head(library_parser *library)
{
    struct http1_parser *parser = parser_of(library);
    struct http1_request *request = &parser->request;
    bool has_length = headers_find(buf_bytes(&request->headers), "content-length").data != NULL;
    request->is_version_0 = library->http_minor == 0;
    /* A chunked body must not have a Content-Length too, and HTTP/1.0 has no chunks. Either would
     * make the end of the request ambiguous (RFC 9112, 6.1). */
    if (library->http_major != 1 || !parser->target.size ||
        (parser->is_chunked && (has_length || request->is_version_0)))
        return refuse(parser, 400);
    struct bytes path = path_of(buf_bytes(&parser->target));
    if (path.data[0] != '/' && !is_text(path, "*"))
        return refuse(parser, 400);
    if (has_length && library->content_length > RPC_BODY_SIZE_MAX)
        return refuse(parser, 413);
    request->has_head = true;
    request->body_size_max = has_length ? (size_t)library->content_length : RPC_BODY_SIZE_MAX;
    request->is_last = !library_keeps_alive(library);
    request->expects_continue =
        !request->is_version_0 &&
        is_text(headers_find(buf_bytes(&request->headers), "expect"), "100-continue");
    headers_add(&request->headers, BYTES_LITERAL(":method"),
                bytes_of_text(library_method(library)));
    headers_add(&request->headers, BYTES_LITERAL(":path"), path);
    return 0;
}

static int on_body(library_parser *library, const char *at, size_t size)
{
    struct http1_parser *parser = parser_of(library);
    if (parser->request.body.size + size > RPC_BODY_SIZE_MAX)
        return refuse(parser, 413);
    buf_append(&parser->request.body, bytes_of(at, size));
    return 0;
}

static int on_complete(library_parser *library)
{
    parser_of(library)->request.is_complete = true;
    return library_pause(library);
}

static const library_settings settings = {.on_url = on_target,
                                          .on_header_field = on_name,
                                          .on_header_value = on_value,
                                          .on_headers_complete = on_head,
                                          .on_body = on_body,
                                          .on_message_complete = on_complete};

/* ---- input ---- */

static size_t execute(struct http1_parser *parser, struct bytes from)
{
    size_t used = from.size;
    if (from.size && !parser->request.refusal && !library_execute(&parser->library, from, &used))
        (void)refuse(parser, 400);
    return used;
}

/* Consumes one line of the head, or as much of it as from has. */
static size_t feed_line(struct http1_parser *parser, struct bytes from)
{
    const uint8_t *end = memchr(from.data, '\n', from.size);
    struct bytes text = bytes_of(from.data, end ? (size_t)(end - from.data) : from.size);
    size_t size = text.size + (end != NULL);
    /* A line that begins with a blank continues the previous header, which is obsolete. It is
     * refused, and so is a CR without an LF after it (RFC 9112, 5.2 and 2.2). */
    bool is_folded = parser->last == '\n' && isblank(from.data[0]);
    const uint8_t *cr = memchr(text.data, '\r', text.size);
    bool has_bare_cr =
        (parser->last == '\r' && text.size) || (cr && cr != text.data + text.size - 1);
    parser->head_size += size;
    if (parser->head_size > RPC_HEADERS_SIZE_MAX || is_folded || has_bare_cr)
        (void)refuse(parser, 400);
    (void)execute(parser, bytes_of(text.data, text.size - (cr != NULL)));
    parser->last = from.data[size - 1];
    if (end) {
        (void)execute(parser, BYTES_LITERAL("\r\n"));
        end_header(parser);
    }
    return size;
}

void http1_parser_feed(struct http1_parser *parser, struct bytes *from)
{
    const struct http1_request *request = &parser->request;
    while (from->size && !request->is_complete && !request->refusal)
        *from = bytes_skip(*from,
                           request->has_head ? execute(parser, *from) : feed_line(parser, *from));
}

/* ---- life ---- */

struct http1_parser *http1_parser_new(void)
{
    struct http1_parser *parser = mem_xzalloc(sizeof(*parser));
    library_init(&parser->library);
    return parser;
}

void http1_parser_reset(struct http1_parser *parser)
{
    buf_release(&parser->request.headers);
    buf_release(&parser->request.body);
    buf_release(&parser->target);
    buf_release(&parser->name);
    buf_release(&parser->value);
    *parser = (struct http1_parser){0};
    library_init(&parser->library);
}

void http1_parser_free(struct http1_parser *parser)
{
    http1_parser_reset(parser);
    free(parser);
}

struct http1_request *http1_parser_request(struct http1_parser *parser)
{
    return &parser->request;
}
