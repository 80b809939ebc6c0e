#include "cluster/rpc/server.h"

#include <stdlib.h>

#include "proto/base/list.h"
#include "proto/base/mem.h"

#define TIGHT_WRITE_SIZE ((size_t)16 * KIB) /* of one write while the budget is full */
#define WRITES_MAX 8                        /* for one client before others have their turn */
/* A message for thousands of clients is spread over several turns, so that heartbeats are not late.
 * Each client counts with some bytes more, for its system call. */
#define TURN_BYTES ((size_t)2 * MIB)
#define FLUSH_COST_BYTES ((size_t)2 * KIB)
/* The least time between two ticks. Each tick visits all clients, so many close deadlines must not
 * cause one each. */
#define TICK_MIN_MS 20

static_assert((size_t)RPC_UNAUTHENTICATED_MAX * RPC_UNAUTHENTICATED_MEMORY_MAX < BUDGET_CLIENTS / 2,
              "unauthenticated peers cause no back-pressure for others");

struct rpc_server {
    struct rpc_server_options options;
    struct net_listener *listeners[RPC_LISTENERS_MAX];
    size_t listener_count;
    struct list clients, to_flush;
    struct list unauthenticated; /* oldest first */
    size_t client_count, trusted_count, unauthenticated_count;
    size_t turn_bytes; /* written in this turn */
    int64_t alarm_ms;  /* of the next tick */
    int64_t ticked_ms; /* of the last one */
    bool is_starting, is_closing;
    int64_t close_ms; /* then calls that are still open end */
    void (*closed)(void *context);
};

struct server_client {
    struct rpc_server *server;
    struct net *net; /* of the stream */
    struct net_stream *stream;
    struct rpc *rpc;                            /* NULL: the stream is ending */
    struct list link, flushes, unauthenticated; /* in the server's lists */
    struct budget *budget;
    size_t charged; /* for the stream's unsent bytes */
    bool is_trusted, is_paused;
};

/* ---- time ---- */

static void set_alarm(struct rpc_server *server, int64_t at_ms)
{
    if (at_ms >= server->alarm_ms)
        return;
    server->alarm_ms = at_ms;
    server->options.set_alarm(server->options.context, at_ms);
}

static void set_due(struct rpc_server *server, int64_t due_ms)
{
    int64_t least_ms = server->ticked_ms + TICK_MIN_MS;
    set_alarm(server, due_ms > least_ms ? due_ms : least_ms);
}

static void want_flush(struct server_client *client)
{
    struct rpc_server *server = client->server;
    if (!list_is_empty(&client->flushes))
        return;
    if (list_is_empty(&server->to_flush))
        server->options.want_flush(server->options.context);
    list_push_back(&server->to_flush, &client->flushes);
}

static void leave_unauthenticated(struct server_client *client)
{
    client->server->unauthenticated_count -= !list_is_empty(&client->unauthenticated);
    list_remove(&client->unauthenticated);
}

static void on_output(void *owner)
{
    struct server_client *client = owner;
    if (!list_is_empty(&client->unauthenticated) && rpc_is_authenticated(client->rpc)) {
        leave_unauthenticated(client);
        net_retain(client->net, client->stream);
    }
    want_flush(client);
}

/* ---- streams ---- */

/* Ends the calls now; what was written is still sent. */
static void end_client(struct server_client *client)
{
    struct rpc *rpc = client->rpc;
    client->rpc = NULL;
    list_remove(&client->flushes);
    leave_unauthenticated(client);
    rpc_free(rpc);
    net_close(client->net, client->stream);
}

static void on_evict(void *owner)
{
    struct server_client *client = owner;
    const struct rpc_server_options *options = &client->server->options;
    char *line =
        mem_xformat("closing the connection of %s: it holds %zu KiB of requests and unread "
                    "responses, and the memory for clients is used up",
                    net_address(client->net, client->stream), rpc_share(client->rpc)->used / KIB);
    if (options->warn)
        options->warn(options->context, line);
    free(line);
    end_client(client);
}

static bool is_absent(void *owner)
{
    const struct server_client *client = owner;
    return net_is_absent(client->net, client->stream);
}

static void update_reading(struct server_client *client)
{
    bool is_paused = !rpc_wants_input(client->rpc);
    if (is_paused != client->is_paused)
        net_pause(client->net, client->stream, is_paused);
    client->is_paused = is_paused;
}

static void account_stream(struct server_client *client)
{
    budget_set(rpc_share(client->rpc), &client->charged, net_unsent(client->net, client->stream));
}

static void on_read(void *context, struct bytes from)
{
    struct server_client *client = context;
    struct rpc_server *server = client->server;
    int64_t now_ms = server->options.now_ms();
    if (!client->rpc)
        return;
    enum err_code code = rpc_receive(client->rpc, from, now_ms, NULL);
    /* Close at once: a client that does not read could otherwise keep its memory. */
    if (code == ERR_TOO_BIG) {
        end_client(client);
        return;
    }
    set_due(server, rpc_tick(client->rpc, now_ms));
    if (code != ERR_OK || rpc_wants_to_send(client->rpc) || rpc_is_over(client->rpc))
        want_flush(client);
    update_reading(client);
    budget_enforce(client->budget);
}

static void on_drained(void *context)
{
    struct server_client *client = context;
    if (!client->rpc)
        return;
    account_stream(client);
    if (rpc_wants_to_send(client->rpc) || rpc_is_over(client->rpc))
        want_flush(client);
}

/* A server that closes is freed by its next tick. */
static void on_closed(void *context, const struct err *why)
{
    (void)why;
    struct server_client *client = context;
    struct rpc_server *server = client->server;
    list_remove(&client->flushes);
    leave_unauthenticated(client);
    rpc_free(client->rpc);
    list_remove(&client->link);
    server->trusted_count -= client->is_trusted;
    server->client_count--;
    free(client);
    if (server->is_closing && !server->client_count)
        set_alarm(server, server->options.now_ms());
}

static void add_unauthenticated(struct rpc_server *server, struct server_client *client)
{
    if (server->unauthenticated_count == RPC_UNAUTHENTICATED_MAX)
        end_client(
            container_of(server->unauthenticated.next, struct server_client, unauthenticated));
    list_push_back(&server->unauthenticated, &client->unauthenticated);
    server->unauthenticated_count++;
}

bool rpc_server_accept(struct rpc_server *server, struct net *net, struct net_stream *stream,
                       const struct rpc_process *process, struct net_handler *ret_handler)
{
    static const struct net_events events = {
        .read = on_read, .drained = on_drained, .closed = on_closed};
    bool is_trusted = process && process->is_trusted;
    size_t limit = RPC_CONNECTIONS_MAX +
                   (server->options.host.requires_authentication ? RPC_UNAUTHENTICATED_MAX : 0);
    bool is_full = is_trusted ? server->trusted_count >= RPC_TRUSTED_MAX
                              : server->client_count - server->trusted_count >= limit;
    if (is_full || server->is_closing)
        return false;
    int64_t now_ms = server->options.now_ms();
    struct server_client *client = mem_xzalloc(sizeof(*client));
    client->server = server;
    client->net = net;
    client->stream = stream;
    client->rpc = rpc_new(&server->options.host, net_address(net, stream), now_ms);
    if (process)
        rpc_set_process(client->rpc, process);
    rpc_on_output(client->rpc, on_output, client);
    client->is_trusted = is_trusted;
    client->budget = is_trusted ? server->options.budgets.reserve : server->options.budgets.clients;
    rpc_set_budget(client->rpc, client->budget, on_evict, is_absent);
    server->trusted_count += is_trusted;
    list_init(&client->flushes);
    list_init(&client->unauthenticated);
    if (!rpc_is_authenticated(client->rpc))
        add_unauthenticated(server, client);
    list_push_back(&server->clients, &client->link);
    server->client_count++;
    set_due(server, rpc_tick(client->rpc, now_ms));
    *ret_handler = (struct net_handler){&events, client};
    return true;
}

static bool on_accepted(void *context, struct net_stream *stream, struct net_handler *ret_handler)
{
    struct rpc_server *server = context;
    if (!rpc_server_accept(server, server->options.net, stream, NULL, ret_handler))
        return false;
    if (server->options.certificate) {
        struct server_client *client = ret_handler->context;
        struct buf name = {0};
        server->options.certificate(stream, &name);
        rpc_set_certificate(client->rpc, buf_bytes(&name));
        buf_release(&name);
    }
    return true;
}

/* ---- what goes ---- */

/* Writes one buffer of the client's output. Returns false if there is no more, or the stream does
 * not take it now. While the budget is tight, it waits until the stream is empty. */
static bool write_some(struct server_client *client)
{
    struct net *net = client->net;
    struct buf buf = {0};
    /* This withholds the server's part of the handshake: see rpc_server_set_starting. */
    if (client->server->is_starting && rpc_is_unused(client->rpc))
        return false;
    bool is_tight = budget_is_tight(rpc_share(client->rpc));
    if (net_unsent(net, client->stream) >= (is_tight ? 1 : RPC_STREAM_UNSENT_MAX))
        return false;
    size_t size = budget_is_full(rpc_share(client->rpc)) ? TIGHT_WRITE_SIZE : RPC_STREAM_UNSENT_MAX;
    bool has_more = rpc_take(client->rpc, &buf, size);
    client->server->turn_bytes += buf.size;
    bool is_written = buf.size && net_write(net, client->stream, &buf) == ERR_OK;
    buf_release(&buf);
    return has_more && is_written;
}

static void flush(struct server_client *client)
{
    size_t writes = 0;
    while (writes < WRITES_MAX && write_some(client))
        writes++;
    account_stream(client);
    update_reading(client);
    set_due(client->server, rpc_due_ms(client->rpc));
    if (writes == WRITES_MAX)
        want_flush(client);
    else if (rpc_is_over(client->rpc))
        end_client(client);
}

/* Flushes clients until TURN_BYTES are written. Those that are left go first in the next loop
 * iteration, before those that were added meanwhile. */
void rpc_server_flush(struct rpc_server *server)
{
    LIST_HEAD(clients);
    list_splice_back(&clients, &server->to_flush);
    server->turn_bytes = 0;
    while (server->turn_bytes < TURN_BYTES && !list_is_empty(&clients)) {
        server->turn_bytes += FLUSH_COST_BYTES;
        flush(container_of(list_pop_front(&clients), struct server_client, flushes));
    }
    if (list_is_empty(&clients))
        return;
    list_splice_back(&clients, &server->to_flush);
    list_splice_back(&server->to_flush, &clients);
    server->options.want_flush(server->options.context);
}

/* ---- the server ---- */

static void close_listeners(struct rpc_server *server)
{
    while (server->listener_count)
        net_listener_close(server->options.net, server->listeners[--server->listener_count]);
}

static enum err_code open_listeners(struct rpc_server *server, const char *list, struct err *err)
{
    struct net_acceptor acceptor = {on_accepted, server};
    enum err_code code = ERR_OK;
    while (list && *list && code == ERR_OK) {
        if (server->listener_count == RPC_LISTENERS_MAX)
            return err_set(err, ERR_INVALID, "cannot listen on more than %d addresses",
                           RPC_LISTENERS_MAX);
        size_t size = strcspn(list, ",");
        char *address = bytes_to_text(bytes_of(list, size));
        code = net_listen(server->options.net, address, &acceptor,
                          &server->listeners[server->listener_count], err);
        server->listener_count += code == ERR_OK;
        free(address);
        list += size + (list[size] == ',');
    }
    return code;
}

enum err_code rpc_server_open(struct rpc_server **ret, const struct rpc_server_options *options,
                              struct err *err)
{
    struct rpc_server *server = mem_xzalloc(sizeof(*server));
    server->options = *options;
    server->options.address = NULL;
    server->alarm_ms = INT64_MAX;
    list_init(&server->clients);
    list_init(&server->to_flush);
    list_init(&server->unauthenticated);
    enum err_code code = open_listeners(server, options->address, err);
    if (code != ERR_OK) {
        close_listeners(server);
        free(server);
        return code;
    }
    *ret = server;
    return ERR_OK;
}

void rpc_server_set_starting(struct rpc_server *server, bool is_starting)
{
    if (server->is_starting == is_starting)
        return;
    server->is_starting = is_starting;
    LIST_FOR_EACH(link, &server->clients) {
        struct server_client *client = container_of(link, struct server_client, link);
        if (client->rpc)
            want_flush(client);
    }
}

static void tick_clients(struct rpc_server *server, int64_t now_ms)
{
    bool is_late = server->is_closing && now_ms >= server->close_ms;
    int64_t due_ms = server->is_closing && !is_late ? server->close_ms : INT64_MAX;
    LIST_FOR_EACH_SAFE(link, &server->clients) {
        struct server_client *client = container_of(link, struct server_client, link);
        if (!client->rpc)
            continue;
        if (is_late) {
            end_client(client);
            continue;
        }
        int64_t client_ms = rpc_tick(client->rpc, now_ms);
        due_ms = client_ms < due_ms ? client_ms : due_ms;
        if (rpc_is_over(client->rpc))
            want_flush(client);
    }
    set_due(server, due_ms);
}

void rpc_server_tick(struct rpc_server *server)
{
    int64_t now_ms = server->options.now_ms();
    server->alarm_ms = INT64_MAX;
    server->ticked_ms = now_ms;
    if (!server->is_closing || server->client_count) {
        tick_clients(server, now_ms);
        return;
    }
    void (*closed)(void *) = server->closed;
    void *context = server->options.context;
    free(server);
    closed(context);
}

void rpc_server_close(struct rpc_server *server, int64_t grace_ms, void (*closed)(void *context))
{
    int64_t now_ms = server->options.now_ms();
    server->is_closing = true;
    server->close_ms = now_ms + grace_ms;
    server->closed = closed;
    close_listeners(server);
    LIST_FOR_EACH(link, &server->clients) {
        struct server_client *client = container_of(link, struct server_client, link);
        if (client->rpc) {
            rpc_shut_down(client->rpc);
            want_flush(client);
        }
    }
    set_alarm(server, server->client_count ? server->close_ms : now_ms);
}
