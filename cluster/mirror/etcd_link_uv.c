#include "cluster/mirror/etcd_link.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <uv.h>

#include "cluster/client/channel.h"
#include "cluster/client/login.h"
#include "cluster/platform/net_address.h"
#include "cluster/net/net_tls.h"
#include "cluster/net/net_uv.h"
#include "cluster/rpc/rpc_client.h"
#include "proto/base/mem.h"
#include "proto/base/rand.h"
#include "proto/base/text.h"

#define CONNECT_MS 5000
#define SILENCE_MS 10000 /* while a response is awaited */
#define PAUSE_MIN_MS 100
#define PAUSE_MAX_MS 5000
#define STABLE_MS 10000 /* a connection that has lasted so long resets the pause */
#define LINGER_MS 100
#define PASSWORD_SIZE_MAX 4096
#define PASSWORD_VARIABLE "CONCORDFS_PASSWORD"

struct endpoint {
    char *address;
    bool is_encrypted;
};

/* It lives until its stream has closed, which may be after the link has dropped it. */
struct connection {
    struct etcd_link *link;
    struct net *net;
    struct net_stream *stream;
    struct rpc_client *client;
    struct rpc_ask call, watch;
    const char *path; /* of request; NULL: there is none */
    struct buf request, response;
    int login_count; /* since the last response */
    bool is_connected, is_logging_in, is_in_client, is_paused, works;
    uint64_t started_ms;
};

struct etcd_link {
    const struct feeder_context *daemon;
    const struct etcd_feeder_options *options;
    const struct etcd_link_events *events;
    void *context;
    struct net *plain, *tls;
    struct endpoint *endpoints;
    size_t endpoint_count, current;
    struct connection *connection;
    uv_timer_t timer, alarm; /* timer: the connection's deadline, or the end of a pause */
    struct rand rand;
    uint64_t pause_ms;
    size_t failure_count; /* in this round */
    struct err failure;   /* its most informative one */
    int open_count;
    void (*closed)(void *context);
};

static void on_timer(uv_timer_t *timer);

static bool is_current(const struct connection *connection)
{
    return connection->link->connection == connection;
}

/* ---- failing ---- */

static void drop_connection(struct etcd_link *link)
{
    struct connection *connection = link->connection;
    link->connection = NULL;
    uv_timer_stop(&link->alarm);
    if (connection && connection->stream)
        net_close(connection->net, connection->stream);
}

static void pause_before_next(struct etcd_link *link, bool is_end_of_round)
{
    uint64_t pause_ms = is_end_of_round ? link->pause_ms : PAUSE_MIN_MS;
    if (is_end_of_round)
        link->pause_ms = 2 * pause_ms < PAUSE_MAX_MS ? 2 * pause_ms : PAUSE_MAX_MS;
    link->current = (link->current + 1) % link->endpoint_count;
    uv_timer_start(&link->timer, on_timer, pause_ms / 2 + rand_below(&link->rand, pause_ms / 2), 0);
}

void etcd_link_fail(struct etcd_link *link, const struct err *why)
{
    const struct connection *connection = link->connection;
    bool has_worked = connection && connection->works;
    struct err failure;
    err_set(&failure, why->code, "etcd at %s: %s", link->endpoints[link->current].address,
            why->text);
    if (has_worked && uv_now(link->daemon->loop) - connection->started_ms >= STABLE_MS)
        link->pause_ms = PAUSE_MIN_MS;
    if (has_worked)
        link->daemon->say(link->daemon->context, LOG_LEVEL_NOTICE, failure.text);
    else if (!link->failure_count++ || failure.code != ERR_NO_LEADER)
        link->failure = failure;
    bool has_all_failed = link->failure_count == link->endpoint_count;
    if (has_all_failed)
        link->failure_count = 0;
    drop_connection(link);
    pause_before_next(link, has_all_failed || has_worked);
    link->events->lost(link->context, has_all_failed ? &link->failure : NULL);
}

static void fail_with(struct etcd_link *link, const char *text)
{
    struct err why;
    err_set(&why, ERR_NO_LEADER, "%s", text);
    etcd_link_fail(link, &why);
}

void etcd_link_restart(struct etcd_link *link)
{
    link->failure_count = 0;
    link->pause_ms = PAUSE_MIN_MS;
    drop_connection(link);
    uv_timer_start(&link->timer, on_timer, 0, 0);
    link->events->lost(link->context, NULL);
}

void etcd_link_works(struct etcd_link *link)
{
    link->connection->works = true;
    link->failure_count = 0;
}

/* ---- sending ---- */

/* Sends what the client has queued, and renews the deadline. Inside a callback of the client this
 * is left to its caller. */
static void flush(struct connection *connection)
{
    struct etcd_link *link = connection->link;
    struct buf bytes = {0};
    if (connection->is_in_client || !is_current(connection))
        return;
    connection->is_in_client = true;
    bool has_bytes = rpc_client_take(connection->client, &bytes);
    connection->is_in_client = false;
    if (has_bytes && is_current(connection) &&
        net_write(connection->net, connection->stream, &bytes) == ERR_BUSY)
        fail_with(link, "it does not read requests");
    buf_release(&bytes);
    if (!is_current(connection))
        return;
    if (connection->call.client && !connection->is_paused)
        uv_timer_start(&link->timer, on_timer, SILENCE_MS, 0);
    else
        uv_timer_stop(&link->timer);
}

static void call(struct connection *connection, const char *path, struct bytes message)
{
    rpc_client_call(connection->client, &connection->call, path);
    rpc_client_send(connection->client, &connection->call, message, true);
    flush(connection);
}

void etcd_link_request(struct etcd_link *link, const char *path, struct buf *message)
{
    struct connection *connection = link->connection;
    CHECK(!connection->path);
    connection->path = path;
    buf_release(&connection->request);
    connection->request = *message;
    *message = (struct buf){0};
    call(connection, path, buf_bytes(&connection->request));
}

void etcd_link_send_to_watch(struct etcd_link *link, struct buf *message)
{
    struct connection *connection = link->connection;
    if (!connection->watch.client)
        rpc_client_call(connection->client, &connection->watch, "/etcdserverpb.Watch/Watch");
    rpc_client_send(connection->client, &connection->watch, buf_bytes(message), false);
    buf_release(message);
    flush(connection);
}

void etcd_link_pause(struct etcd_link *link, bool is_paused)
{
    struct connection *connection = link->connection;
    if (connection->is_paused == is_paused)
        return;
    connection->is_paused = is_paused;
    net_pause(connection->net, connection->stream, is_paused);
    flush(connection);
}

/* ---- logging in ---- */

static enum err_code read_password(const struct etcd_feeder_options *options, struct buf *ret,
                                   struct err *err)
{
    char line[PASSWORD_SIZE_MAX] = "";
    if (!options->password_file) {
        const char *password = getenv(PASSWORD_VARIABLE);
        if (!password)
            return err_set(err, ERR_INVALID,
                           "the password of \"%s\" is missing: give --password-file FILE, or "
                           "set " PASSWORD_VARIABLE,
                           options->user);
        buf_append(ret, bytes_of_text(password));
        return ERR_OK;
    }
    FILE *file = fopen(options->password_file, "re");
    if (!file)
        return err_set(err, ERR_IO, "cannot read \"%s\": %s", options->password_file,
                       strerror(errno));
    if (fgets(line, sizeof line, file))
        buf_append(ret, text_strip_line(bytes_of_text(line)));
    fclose(file);
    return ret->size ? ERR_OK
                     : err_set(err, ERR_INVALID, "\"%s\" has no password in its first line",
                               options->password_file);
}

static void log_in(struct connection *connection)
{
    const struct etcd_feeder_options *options = connection->link->options;
    struct buf password = {0}, request = {0};
    struct err err;
    if (read_password(options, &password, &err) != ERR_OK) {
        etcd_link_fail(connection->link, &err);
        return;
    }
    login_encode_request(bytes_of_text(options->user), buf_bytes(&password), &request);
    connection->is_logging_in = true;
    connection->login_count++;
    rpc_client_set_header(connection->client, "token", BYTES_EMPTY);
    call(connection, LOGIN_PATH, buf_bytes(&request));
    buf_release(&request);
    buf_release(&password);
}

static void on_logged_in(struct connection *connection, struct bytes response,
                         const struct err *err)
{
    struct etcd_link *link = connection->link;
    struct buf token = {0};
    connection->is_logging_in = false;
    if (err && !strstr(err->text, "authentication is not enabled")) {
        etcd_link_fail(link, err);
    } else if (!err && !login_decode_token(response, &token)) {
        fail_with(link, "the response to the login is malformed");
    } else {
        rpc_client_set_header(connection->client, "token", buf_bytes(&token));
        if (connection->path)
            call(connection, connection->path, buf_bytes(&connection->request));
        else
            link->events->connected(link->context);
    }
    buf_release(&token);
}

/* ---- receiving ---- */

static void describe_status(enum grpc_status status, struct bytes text, struct err *ret)
{
    char *message = bytes_to_text(text);
    if (login_is_needed(text))
        err_set(ret, ERR_DENIED, "%s; it requires a login (--user)", message);
    else if (status == GRPC_PERMISSION_DENIED)
        err_set(ret, ERR_DENIED, "%s; the user needs a role that may read the prefix", message);
    else if (status == GRPC_UNAUTHENTICATED || strstr(message, "authentication failed"))
        err_set(ret, ERR_DENIED, "%s", message);
    else if (status == GRPC_OUT_OF_RANGE && strstr(message, "compacted"))
        err_set(ret, ERR_COMPACTED, "%s", message);
    else
        err_set(ret, ERR_NO_LEADER, "%s", *message ? message : "it has ended a call");
    free(message);
}

static void on_call_message(struct rpc_ask *ask, struct bytes message)
{
    buf_assign(&container_of(ask, struct connection, call)->response, message);
}

static void on_call_ended(struct rpc_ask *ask, enum grpc_status status, struct bytes text)
{
    struct connection *connection = container_of(ask, struct connection, call);
    struct etcd_link *link = connection->link;
    struct buf response = connection->response;
    struct err err;
    if (!is_current(connection))
        return;
    connection->response = (struct buf){0};
    describe_status(status, text, &err);
    if (connection->is_logging_in) {
        on_logged_in(connection, buf_bytes(&response), status == GRPC_OK ? NULL : &err);
    } else if (link->options->user && login_is_needed(text) &&
               connection->login_count <= LOGIN_RETRIES_MAX) {
        log_in(connection);
    } else {
        connection->path = NULL;
        connection->login_count = 0;
        link->events->response(link->context, buf_bytes(&response),
                               status == GRPC_OK ? NULL : &err);
    }
    buf_release(&response);
}

static void on_watch_message(struct rpc_ask *ask, struct bytes message)
{
    struct connection *connection = container_of(ask, struct connection, watch);
    if (is_current(connection))
        connection->link->events->watch_response(connection->link->context, message);
}

static void on_watch_ended(struct rpc_ask *ask, enum grpc_status status, struct bytes text)
{
    struct connection *connection = container_of(ask, struct connection, watch);
    struct err err;
    describe_status(status, text, &err);
    if (is_current(connection))
        etcd_link_fail(connection->link, &err);
}

static void on_read(void *context, struct bytes from)
{
    struct connection *connection = context;
    struct err err;
    if (!is_current(connection))
        return;
    connection->is_in_client = true;
    enum err_code code = rpc_client_receive(connection->client, from, &err);
    connection->is_in_client = false;
    if (code && is_current(connection))
        fail_with(connection->link, err.text);
    flush(connection);
}

/* ---- connecting ---- */

static void on_connected(void *context)
{
    struct connection *connection = context;
    struct etcd_link *link = connection->link;
    if (!is_current(connection))
        return;
    connection->is_connected = true;
    if (link->options->user)
        log_in(connection);
    else
        link->events->connected(link->context);
}

static void on_closed(void *context, const struct err *why)
{
    struct connection *connection = context;
    connection->stream = NULL;
    if (is_current(connection))
        fail_with(connection->link, why->text);
    rpc_client_free(connection->client);
    buf_release(&connection->request);
    buf_release(&connection->response);
    free(connection);
}

static void connect_to_current(struct etcd_link *link)
{
    static const struct net_events events = {
        .connected = on_connected, .read = on_read, .closed = on_closed};
    const struct endpoint *endpoint = &link->endpoints[link->current];
    struct connection *connection = mem_xalloc(sizeof *connection);
    struct err err;
    *connection =
        (struct connection){.link = link,
                            .net = endpoint->is_encrypted ? link->tls : link->plain,
                            .client = rpc_client_new(endpoint->address),
                            .call = {.message = on_call_message, .ended = on_call_ended},
                            .watch = {.message = on_watch_message, .ended = on_watch_ended},
                            .started_ms = uv_now(link->daemon->loop)};
    rpc_client_set_header(connection->client, "hasleader", BYTES_LITERAL("true"));
    link->connection = connection;
    uv_timer_start(&link->timer, on_timer, CONNECT_MS, 0);
    if (net_connect(connection->net, endpoint->address, &(struct net_handler){&events, connection},
                    &connection->stream, &err) != ERR_OK)
        on_closed(connection, &err);
}

static void on_timer(uv_timer_t *timer)
{
    struct etcd_link *link = timer->data;
    if (link->connection)
        fail_with(link, "it does not respond");
    else
        connect_to_current(link);
}

static void on_alarm(uv_timer_t *timer)
{
    struct etcd_link *link = timer->data;
    link->events->alarm(link->context);
}

void etcd_link_set_alarm(struct etcd_link *link, int64_t delay_ms)
{
    uv_timer_start(&link->alarm, on_alarm, (uint64_t)delay_ms, 0);
}

const char *etcd_link_endpoint(const struct etcd_link *link)
{
    bool is_connected = link->connection && link->connection->is_connected;
    return is_connected ? link->endpoints[link->current].address : NULL;
}

/* ---- life ---- */

static enum err_code add_endpoint(struct etcd_link *link, const char *text, struct err *err)
{
    const struct etcd_feeder_options *options = link->options;
    struct net_address parsed;
    bool is_https = strstr(text, "https://") == text, is_http = strstr(text, "http://") == text;
    link->endpoints =
        mem_xrealloc(link->endpoints, (link->endpoint_count + 1) * sizeof *link->endpoints);
    struct endpoint *endpoint = &link->endpoints[link->endpoint_count++];
    endpoint->address = bytes_to_text(channel_authority(text));
    endpoint->is_encrypted = is_https || (!is_http && (options->authority || options->certificate));
    if (net_address_parse(endpoint->address, &parsed, NULL) != ERR_OK)
        return err_set(
            err, ERR_INVALID,
            "the endpoint \"%s\" is not HOST:PORT, http://HOST:PORT or https://HOST:PORT", text);
    return ERR_OK;
}

static enum err_code add_endpoints(struct etcd_link *link, struct err *err)
{
    char *list = mem_xstrdup(link->options->endpoints), *rest = list;
    enum err_code code = ERR_OK;
    while (!code && rest)
        code = add_endpoint(link, strsep(&rest, ","), err);
    free(list);
    return code;
}

static enum err_code check_login(const struct etcd_feeder_options *options, struct err *err)
{
    struct buf password = {0};
    if (!options->user && options->password_file)
        return err_set(err, ERR_INVALID, "--password-file needs --user");
    if (options->user && strchr(options->user, ':'))
        return err_set(err, ERR_INVALID,
                       "every user of this host could see a password in --user; give "
                       "--password-file FILE, or set " PASSWORD_VARIABLE);
    enum err_code code = options->user ? read_password(options, &password, err) : ERR_OK;
    buf_release(&password);
    return code;
}

static void say_of_tls(void *context, const char *line)
{
    const struct feeder_context *daemon = ((struct etcd_link *)context)->daemon;
    daemon->say(daemon->context, LOG_LEVEL_WARNING, line);
}

static enum err_code open_tls(struct etcd_link *link, struct err *err)
{
    const struct etcd_feeder_options *options = link->options;
    struct tls_files files = {options->certificate, options->key, options->authority};
    struct net_tls_options tls = {
        .below = link->plain, .client = &files, .say = say_of_tls, .say_context = link};
    for (size_t i = 0; i < link->endpoint_count; i++)
        if (link->endpoints[i].is_encrypted)
            return net_tls_new(&link->tls, &tls, err);
    return ERR_OK;
}

static void release(void *context)
{
    struct etcd_link *link = context;
    void (*closed)(void *context) = link->closed;
    void *closed_context = link->context;
    if (--link->open_count)
        return;
    net_tls_free(link->tls);
    for (size_t i = 0; i < link->endpoint_count; i++)
        free(link->endpoints[i].address);
    free(link->endpoints);
    free(link);
    if (closed)
        closed(closed_context);
}

static void on_timer_closed(uv_handle_t *handle)
{
    release(handle->data);
}

void etcd_link_close(struct etcd_link *link, void (*closed)(void *context))
{
    link->closed = closed;
    link->open_count = 3;
    drop_connection(link);
    uv_close((uv_handle_t *)&link->timer, on_timer_closed);
    uv_close((uv_handle_t *)&link->alarm, on_timer_closed);
    net_uv_close(link->plain, release, link);
}

enum err_code etcd_link_open(struct etcd_link **ret, const struct feeder_context *daemon,
                             const struct etcd_feeder_options *options,
                             const struct etcd_link_events *events, void *context, struct err *err)
{
    struct etcd_link *link = mem_xalloc(sizeof *link);
    *link = (struct etcd_link){
        .daemon = daemon,
        .options = options,
        .events = events,
        .context = context,
        .plain = net_uv_new(daemon->loop, &(struct net_uv_options){.linger_ms = LINGER_MS}),
        .timer.data = link,
        .alarm.data = link,
        .pause_ms = PAUSE_MIN_MS};
    CHECK(uv_timer_init(daemon->loop, &link->timer) == 0);
    CHECK(uv_timer_init(daemon->loop, &link->alarm) == 0);
    rand_init(&link->rand, rand_system_seed());
    enum err_code code = check_login(options, err);
    if (!code)
        code = add_endpoints(link, err);
    if (!code)
        code = open_tls(link, err);
    if (code) {
        etcd_link_close(link, NULL);
        return code;
    }
    link->current = rand_below(&link->rand, link->endpoint_count);
    uv_timer_start(&link->timer, on_timer, 0, 0);
    *ret = link;
    return ERR_OK;
}
