/* Parses HTTP/1 requests (RFC 9112) with llhttp, or with http-parser where llhttp is missing.
 * Both accept and refuse the same requests. Each byte is examined once. */
#ifndef CLUSTER_RPC_HTTP1_PARSER_H
#define CLUSTER_RPC_HTTP1_PARSER_H

#include "proto/base/bytes.h"

/* The request that is being parsed. The caller may take its buffers when it is complete. */
struct http1_request {
    struct buf headers; /* headers.h; with ":method" and ":path", as in HTTP/2 */
    struct buf body;    /* without chunk framing */
    size_t body_size_max;
    bool has_head, is_complete;
    bool is_version_0;     /* HTTP/1.0 */
    bool is_last;          /* the connection ends after the response */
    bool expects_continue; /* the client waits for status 100 */
    int refusal;           /* the status for an invalid request, or 0 */
};

struct http1_parser;

struct http1_parser *http1_parser_new(void);
void http1_parser_free(struct http1_parser *parser);
struct http1_request *http1_parser_request(struct http1_parser *parser);
/* Consumes bytes of *from until the request is complete or refused. */
void http1_parser_feed(struct http1_parser *parser, struct bytes *from);
/* Releases the request and prepares for the next one. */
void http1_parser_reset(struct http1_parser *parser);

#endif
