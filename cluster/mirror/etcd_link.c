/* The connection of a host that gets its files from etcd (etcd_link.h). grpc_link.h keeps it open,
 * and calls back to choose an endpoint, and with each response. This file adds the login: after
 * connecting, and when a token is rejected, after which it sends the same request again. */
#include "cluster/mirror/etcd_link.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/client/channel.h"
#include "cluster/client/login.h"
#include "cluster/platform/net_address.h"
#include "proto/base/mem.h"
#include "proto/base/rand.h"
#include "proto/base/text.h"

#define CONNECT_S 5
#define SILENCE_S 10 /* while a response is awaited */
#define NEXT_ENDPOINT_MS 100
#define PASSWORD_SIZE_MAX 4096
#define PASSWORD_VARIABLE "CONCORDFS_PASSWORD"

struct etcd_endpoint {
    char *address;
    bool is_encrypted;
};

static void call(struct etcd_link *link, const char *path, struct bytes message)
{
    grpc_link_set_timeout(link->grpc, SILENCE_S);
    grpc_link_request(link->grpc, path, message);
}

void etcd_link_request(struct etcd_link *link, const char *path, struct buf *message)
{
    CHECK(!link->path);
    link->path = path;
    buf_release(&link->request);
    link->request = *message;
    *message = (struct buf){0};
    call(link, path, buf_bytes(&link->request));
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

static void log_in(struct etcd_link *link)
{
    struct buf password = {0}, request = {0};
    struct err err;
    if (read_password(link->options, &password, &err) != ERR_OK) {
        grpc_link_fail(link->grpc, &err, NULL);
        return;
    }
    login_encode_request(bytes_of_text(link->options->user), buf_bytes(&password), &request);
    link->is_logging_in = true;
    link->login_count++;
    grpc_link_set_header(link->grpc, "token", BYTES_EMPTY);
    call(link, LOGIN_PATH, buf_bytes(&request));
    buf_release(&request);
    buf_release(&password);
}

/* An etcd without authentication refuses the login. The link then goes on without a token. */
static void on_logged_in(struct etcd_link *link, struct bytes response, const struct err *err)
{
    static const struct err malformed = {.code = ERR_NO_LEADER,
                                         .text = "the response to the login is malformed"};
    struct buf token = {0};
    link->is_logging_in = false;
    if (err && !strstr(err->text, "authentication is not enabled")) {
        grpc_link_fail(link->grpc, err, NULL);
    } else if (!err && !login_decode_token(response, &token)) {
        grpc_link_fail(link->grpc, &malformed, NULL);
    } else {
        grpc_link_set_header(link->grpc, "token", buf_bytes(&token));
        if (link->path)
            call(link, link->path, buf_bytes(&link->request));
        else
            link->events->connected(link);
    }
    buf_release(&token);
}

/* ---- receiving ---- */

/* Turns etcd's status into an error. NO_LEADER stands for all that another attempt may cure. */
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

static void on_response(void *context, struct bytes message, enum grpc_status status,
                        struct bytes text)
{
    struct etcd_link *link = context;
    struct err err;
    grpc_link_set_timeout(link->grpc, 0);
    describe_status(status, text, &err);
    if (link->is_logging_in) {
        on_logged_in(link, message, status == GRPC_OK ? NULL : &err);
    } else if (link->options->user && login_is_needed(text) &&
               link->login_count <= LOGIN_RETRIES_MAX) {
        log_in(link);
    } else {
        link->path = NULL;
        link->login_count = 0;
        link->events->response(link, message, status == GRPC_OK ? NULL : &err);
    }
}

static void on_watch_ended(void *context, enum grpc_status status, struct bytes text)
{
    struct etcd_link *link = context;
    struct err err;
    describe_status(status, text, &err);
    grpc_link_fail(link->grpc, &err, NULL);
}

/* ---- connecting ---- */

static struct grpc_target choose(void *context, unsigned round_count)
{
    (void)round_count;
    const struct etcd_link *link = context;
    const struct etcd_endpoint *endpoint = &link->endpoints[link->current];
    return (struct grpc_target){endpoint->address, endpoint->is_encrypted, link->endpoint_count,
                                CONNECT_S};
}

static void on_connected(void *context, const struct member_key *key)
{
    (void)key;
    struct etcd_link *link = context;
    link->path = NULL;
    link->login_count = 0;
    link->is_logging_in = false;
    /* With this header, an etcd member without a leader fails our calls, and we try the next. */
    grpc_link_set_header(link->grpc, "hasleader", BYTES_LITERAL("true"));
    if (link->options->user)
        log_in(link);
    else
        link->events->connected(link);
}

/* Goes on to the next endpoint. When all have failed, it reports one failure of that round, and
 * prefers a specific one, such as a refused login, to an endpoint that is merely unavailable. */
static void on_lost(void *context, struct grpc_loss *loss)
{
    struct etcd_link *link = context;
    struct err why;
    err_set(&why, loss->cause == GRPC_LOST_BY_OWNER ? loss->why.code : ERR_NO_LEADER,
            "etcd at %s: %s", link->endpoints[link->current].address, loss->why.text);
    link->current = (link->current + 1) % link->endpoint_count;
    if (loss->was_established)
        link->daemon->say(link->daemon->context, LOG_LEVEL_NOTICE, why.text);
    else if (!link->failure.code || why.code != ERR_NO_LEADER)
        link->failure = why;
    why = link->failure;
    if (loss->was_established || loss->is_last)
        link->failure.code = ERR_OK;
    link->events->lost(link, loss->is_last ? &why : NULL);
}

void etcd_link_restart(struct etcd_link *link)
{
    link->failure.code = ERR_OK;
    grpc_link_restart(link->grpc);
    link->events->lost(link, NULL);
}

/* ---- life ---- */

static enum err_code add_endpoint(struct etcd_link *link, const char *text, struct err *err)
{
    const struct etcd_feeder_options *options = link->options;
    struct net_address parsed;
    bool is_https = strstr(text, "https://") == text, is_http = strstr(text, "http://") == text;
    link->endpoints =
        mem_xrealloc(link->endpoints, (link->endpoint_count + 1) * sizeof *link->endpoints);
    struct etcd_endpoint *endpoint = &link->endpoints[link->endpoint_count++];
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
    struct net_tls_options tls = {.client = &files, .say = say_of_tls, .say_context = link};
    for (size_t i = 0; i < link->endpoint_count; i++)
        if (link->endpoints[i].is_encrypted)
            return grpc_link_use_tls(link->grpc, tls, err);
    return ERR_OK;
}

static void release(void *context)
{
    struct etcd_link *link = context;
    for (size_t i = 0; i < link->endpoint_count; i++)
        free(link->endpoints[i].address);
    free(link->endpoints);
    buf_release(&link->request);
    link->events->release(link);
}

enum err_code etcd_link_open(struct etcd_link *link, struct err *err)
{
    struct grpc_link_owner owner = {.context = link,
                                    .stream_path = "/etcdserverpb.Watch/Watch",
                                    .next_address_ms = NEXT_ENDPOINT_MS,
                                    .silent_text = "it does not respond",
                                    .unread_text = "it does not read requests",
                                    .choose = choose,
                                    .connected = on_connected,
                                    .response = on_response,
                                    .stream_message = link->events->watch_response,
                                    .stream_ended = on_watch_ended,
                                    .alarm = link->events->alarm,
                                    .lost = on_lost,
                                    .release = release};
    link->grpc = grpc_link_new(link->daemon->loop, owner);
    enum err_code code = check_login(link->options, err);
    if (!code)
        code = add_endpoints(link, err);
    if (code)
        return code;
    link->current = rand_system_seed() % link->endpoint_count;
    return open_tls(link, err);
}
