#include "cluster/command/web/server.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/client/patience.h"
#include "cluster/rpc/http1_parser.h"
#include "cluster/command/web/api.h"
#include "cluster/command/web/page_files.h"
#include "cluster/command/web/request.h"

#define WAITING_MAX 256 /* then the oldest connection without a request is closed */
#define CHILDREN_MAX 16
#define REQUEST_BYTES_MAX (128 * KIB)
#define WAIT_MS 30000 /* for a request, and then for a child */
#define CHILD_S 60

#define SECURITY_HEADERS                                                                           \
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "           \
    "img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; "                    \
    "frame-ancestors 'none'; require-trusted-types-for 'script'\r\n"                               \
    "Cross-Origin-Opener-Policy: same-origin\r\n"                                                  \
    "Cross-Origin-Resource-Policy: same-origin\r\n"                                                \
    "Referrer-Policy: no-referrer\r\n"                                                             \
    "X-Content-Type-Options: nosniff\r\n"                                                          \
    "Cache-Control: no-store\r\n"

struct connection {
    int fd; /* -1: it has ended */
    struct http1_parser *parser;
    struct web_request request;
    bool is_admitted;
    size_t received;
    int64_t until_ms;
};

struct loop {
    struct web_server *server;
    struct connection waiting[WAITING_MAX]; /* oldest first */
    size_t count, children;
    bool is_ending;
};

/* ---- responses ---- */

static bool send_all(int fd, struct bytes data)
{
    ssize_t sent = 0;
    while (data.size && (sent = send(fd, data.data, data.size, MSG_NOSIGNAL)) >= 0)
        data = bytes_skip(data, (size_t)sent);
    return sent >= 0;
}

/* Blocks only if the descriptor does. more: header lines. */
static void respond(const struct connection *connection, int status, const char *type,
                    const char *more, struct bytes body)
{
    struct buf head = {0};
    buf_append_format(&head,
                      "HTTP/1.1 %d \r\nContent-Type: %s; charset=utf-8\r\nContent-Length: %zu\r\n"
                      "Connection: close\r\n" SECURITY_HEADERS "%s\r\n",
                      status, type, body.size, more);
    if (send_all(connection->fd, buf_bytes(&head)) && !connection->request.is_head)
        (void)send_all(connection->fd, body);
    buf_release(&head);
}

/* The type, the disposition and the sandbox each keep a browser from running the content. A slow
 * link may take longer than CHILD_S, as long as it makes progress. */
static void respond_with_file(const struct connection *connection,
                              const struct web_response *response)
{
    struct timeval patience = {.tv_sec = CHILD_S};
    struct buf more = {0};
    buf_append(&more, BYTES_LITERAL("Content-Security-Policy: sandbox\r\n"
                                    "Content-Disposition: attachment; filename*=UTF-8''"));
    buf_append(&more, response->file_name.size ? buf_bytes(&response->file_name)
                                               : BYTES_LITERAL("download"));
    /* This includes the NUL, because respond takes a string. */
    buf_append(&more, bytes_of("\r\n", sizeof("\r\n")));
    if (setsockopt(connection->fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)) == 0)
        alarm(0);
    respond(connection, WEB_OK, "application/octet-stream", (const char *)more.data,
            buf_bytes(&response->body));
    buf_release(&more);
}

static void refuse(const struct connection *connection, int status, const char *token)
{
    struct buf more = {0};
    if (status == WEB_REDIRECT)
        buf_append_format(&more, "Location: /%s/\r\n", token);
    if (status == WEB_WRONG_METHOD)
        buf_append_format(&more, "Allow: GET, HEAD\r\n");
    buf_append_u8(&more, 0);
    const char *text = status == WEB_FORBIDDEN
                           ? "Open the whole address that \"concordfs web\" has printed, at "
                             "127.0.0.1 or localhost. It changes with each start.\n"
                           : "This request is not supported.\n";
    respond(connection, status, "text/plain", (const char *)more.data, bytes_of_text(text));
    buf_release(&more);
}

static const char *type_of(const char *name)
{
    const char *ending = strrchr(name, '.');
    return strcmp(ending, ".html") == 0  ? "text/html"
           : strcmp(ending, ".css") == 0 ? "text/css"
           : strcmp(ending, ".svg") == 0 ? "image/svg+xml"
                                         : "text/javascript";
}

static void serve(const struct web_server *server, const struct connection *connection)
{
    const struct web_request *request = &connection->request;
    struct bytes name = request->name.size ? request->name : BYTES_LITERAL("index.html");
    const struct page_file *file = page_files;
    struct web_response response = {0};
    while (file->name && !bytes_equal(name, bytes_of_text(file->name)))
        file++;
    if (file->name)
        respond(connection, WEB_OK, type_of(file->name), "", bytes_of(file->data, file->size));
    else if (!web_api_call(server->data, request, &response))
        refuse(connection, WEB_NOT_FOUND, NULL);
    else if (response.is_download)
        respond_with_file(connection, &response);
    else
        respond(connection, (int)response.status, "application/json", "",
                buf_bytes(&response.body));
    buf_release(&response.body);
    buf_release(&response.file_name);
}

/* ---- connections ---- */

static void end(struct connection *connection)
{
    close(connection->fd);
    connection->fd = -1;
    http1_parser_free(connection->parser);
}

static void start_child(struct loop *loop, struct connection *connection)
{
    pid_t child = fork();
    if (child != 0) {
        loop->children += child > 0;
        end(connection);
        return;
    }
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    alarm(CHILD_S);
    close(loop->server->listener);
    for (struct connection *other = loop->waiting; other < loop->waiting + loop->count; other++)
        if (other != connection && other->fd >= 0)
            close(other->fd);
    (void)fcntl(connection->fd, F_SETFL, 0);
    serve(loop->server, connection);
    _exit(0);
}

static void receive(const struct web_server *server, struct connection *connection)
{
    uint8_t space[16 * KIB];
    ssize_t size = recv(connection->fd, space, sizeof(space), 0);
    if (size < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (size <= 0) {
        end(connection);
        return;
    }
    struct bytes from = bytes_of(space, (size_t)size);
    const struct http1_request *parsed = http1_parser_request(connection->parser);
    connection->received += from.size;
    http1_parser_feed(connection->parser, &from);
    int status = parsed->refusal;
    if (!status && parsed->has_head)
        status = (int)web_admit(buf_bytes(&parsed->headers), server->token, &connection->request);
    else if (!status && connection->received > REQUEST_BYTES_MAX)
        status = WEB_TOO_LARGE;
    connection->is_admitted = status == WEB_OK;
    if (status && status != WEB_OK) {
        refuse(connection, status, server->token);
        end(connection);
    }
}

static void drop_ended(struct loop *loop)
{
    size_t count = loop->count;
    loop->count = 0;
    for (size_t i = 0; i < count; i++)
        if (loop->waiting[i].fd >= 0)
            loop->waiting[loop->count++] = loop->waiting[i];
}

/* If no connection or descriptor is free, closes the oldest connection that has no admitted
 * request, so that idle connections cannot lock the user out. */
static void accept_one(struct loop *loop)
{
    int fd = accept4(loop->server->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    bool is_full = fd < 0 ? errno == EMFILE : loop->count == WAITING_MAX;
    if (is_full && loop->count) {
        size_t oldest = 0;
        while (oldest + 1 < loop->count && loop->waiting[oldest].is_admitted)
            oldest++;
        end(&loop->waiting[oldest]);
        drop_ended(loop);
    }
    if (fd >= 0)
        loop->waiting[loop->count++] = (struct connection){
            .fd = fd, .parser = http1_parser_new(), .until_ms = deadline_after_ms(WAIT_MS)};
}

static void take_signals(struct loop *loop)
{
    struct signalfd_siginfo caught;
    while (read(loop->server->signals, &caught, sizeof(caught)) == sizeof(caught))
        loop->is_ending |= caught.ssi_signo != SIGCHLD;
    while (loop->children && waitpid(-1, NULL, WNOHANG) > 0)
        loop->children--;
}

static void iterate(struct loop *loop)
{
    /* The listener and the signals come first. An admitted connection is not polled: it waits for a
     * child. */
    struct pollfd events[2 + WAITING_MAX] = {{.fd = loop->server->listener, .events = POLLIN},
                                             {.fd = loop->server->signals, .events = POLLIN}};
    struct connection *waiting = loop->waiting;
    for (size_t i = 0; i < loop->count; i++)
        events[2 + i] =
            (struct pollfd){.fd = waiting[i].is_admitted ? -1 : waiting[i].fd, .events = POLLIN};
    (void)poll(events, 2 + loop->count, loop->count ? deadline_left_ms(waiting->until_ms) : -1);
    take_signals(loop);
    for (size_t i = 0; i < loop->count; i++) {
        if (events[2 + i].revents)
            receive(loop->server, &waiting[i]);
        if (waiting[i].fd >= 0 && waiting[i].is_admitted && loop->children < CHILDREN_MAX)
            start_child(loop, &waiting[i]);
        if (waiting[i].fd >= 0 && deadline_left_ms(waiting[i].until_ms) == 0)
            end(&waiting[i]);
    }
    drop_ended(loop);
    if (events[0].revents)
        accept_one(loop);
}

enum err_code web_server_listen(struct web_server *server, unsigned port, struct err *err)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)port),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(address);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGCHLD);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, (struct sockaddr *)&address, size) != 0 || listen(fd, SOMAXCONN) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &size) != 0 ||
        (server->signals = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK)) < 0) {
        int error = errno;
        if (fd >= 0)
            close(fd);
        if (error == EADDRINUSE)
            return err_set(err, ERR_EXISTS, "port %u is in use; choose another with --port", port);
        return err_set_errno(err, error, "cannot listen on 127.0.0.1:%u", port);
    }
    signal(SIGCHLD, SIG_DFL);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    server->listener = fd;
    server->port = ntohs(address.sin_port);
    return ERR_OK;
}

void web_server_run(struct web_server *server)
{
    struct loop loop = {.server = server};
    while (!loop.is_ending)
        iterate(&loop);
    for (size_t i = 0; i < loop.count; i++)
        end(&loop.waiting[i]);
    close(server->listener);
    close(server->signals);
}
