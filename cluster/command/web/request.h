/* Decides whether an HTTP request is served, and reads its address:
 *
 *     /TOKEN/NAME?QUERY
 *
 * The token is in the path, and not in a cookie, which a browser would also send to other users'
 * ports on this host. Host must name the loopback, at any port because of "ssh -L"; this defeats
 * DNS rebinding. Origin, if there is one, must be that of the page.
 *
 * Pure.
 */
#ifndef CLUSTER_COMMAND_WEB_REQUEST_H
#define CLUSTER_COMMAND_WEB_REQUEST_H

#include "proto/base/bytes.h"

#define WEB_TOKEN_LENGTH 32 /* hexadecimal digits */

enum web_status {
    WEB_OK = 200,
    WEB_REDIRECT = 307, /* the '/' after the token is missing */
    WEB_FORBIDDEN = 403,
    WEB_NOT_FOUND = 404,
    WEB_WRONG_METHOD = 405,
    WEB_TOO_LARGE = 431,
};

/* Borrows from the headers. */
struct web_request {
    struct bytes name, query;
    bool is_head;
};

/* headers: of cluster/rpc/http1_parser.h. */
enum web_status web_admit(struct bytes headers, const char *token, struct web_request *ret);

/* Replaces ret by the decoded value of the next parameter of this name, and removes everything up
 * to it from *query. Returns false if there is none. '+' is no space. */
bool web_next_parameter(struct bytes *query, const char *name, struct buf *ret);
/* Appends value as a parameter has it. '/' stays. */
void web_encode(struct bytes value, struct buf *ret);

#endif
