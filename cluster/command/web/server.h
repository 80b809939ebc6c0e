/* The HTTP server of the page.
 *
 * One process reads all requests and refuses those that are not admitted (request.h), so strangers
 * start no process. Each other request is served by a child, which may block, and whose memory ends
 * with it. A connection carries one request.
 */
#ifndef CLUSTER_COMMAND_WEB_SERVER_H
#define CLUSTER_COMMAND_WEB_SERVER_H

#include "proto/base/err.h"

struct web_server {
    const char *token, *data; /* the member's folder */
    int listener, signals;
    unsigned port;
};

/* Listens on 127.0.0.1; port 0 takes a free one. Errors: EXISTS the port is in use, and those of
 * err_set_errno. */
enum err_code web_server_listen(struct web_server *server, unsigned port, struct err *err) MUST_USE;
/* Serves until SIGINT or SIGTERM, and closes server. */
void web_server_run(struct web_server *server);

#endif
