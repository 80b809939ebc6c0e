/* Listeners. libuv's own way of accepting closes whoever waits when the process is out of
 * descriptors, and would take the last of them before that; so the sockets are polled and accepted
 * from here. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "cluster/net/net_internal_uv.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define BACKLOG 65535                   /* the kernel lowers it to net.core.somaxconn */
#define AWAIT_MS 1000                   /* between two tries of an address that is not there yet */
#define ACCEPTS_AT_ONCE 16              /* then others have their turn */

struct place {
    uv_poll_t poll;
    struct net_listener *listener;
    int fd;
    union net_sockaddr address;
};

struct net_listener {
    struct net_uv *net;
    struct list link;
    struct net_acceptor acceptor;
    struct place places[NET_PLACES_MAX];
    size_t count;
    uv_timer_t pause;
    size_t handle_count;                /* not yet closed */
    struct net_address address;
    struct net_lookup_wait lookup;      /* while count is 0, in turn with pause */
    int said_error;
    bool is_full;                       /* logged; until the backlog is empty */
    bool is_closing;
};

/* ---- accepting ---- */

static void on_readable(uv_poll_t *poll, int status, int events);

static void polls_start(struct net_listener *listener)
{
    for (size_t i = 0; i < listener->count; i++)
        CHECK(uv_poll_start(&listener->places[i].poll, UV_READABLE, on_readable) == 0);
}

static void on_pause_over(uv_timer_t *timer)
{
    polls_start(container_of(timer, struct net_listener, pause));
}

static void listener_pause(struct net_listener *listener)
{
    for (size_t i = 0; i < listener->count; i++)
        CHECK(uv_poll_stop(&listener->places[i].poll) == 0);
    CHECK(uv_timer_start(&listener->pause, on_pause_over, NET_ACCEPT_PAUSE_MS, 0) == 0);
}

/* A new descriptor is the lowest that was free: its number tells how many are taken at least. */
static bool is_reserved(int fd)
{
    struct rlimit limit;
    return getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY &&
           (rlim_t)fd + NET_DESCRIPTORS_RESERVED >= limit.rlim_cur;
}

/* Returns the bound of net_uv_options that another stream would exceed, or NULL. */
static const char *exceeded_bound(const struct place *place)
{
    const struct net_uv *net = place->listener->net;
    rlim_t reserved = net->options.descriptors_reserved;
    struct rlimit limit;
    if (net->options.streams_max && net->stream_count >= net->options.streams_max)
        return "the limit of connections";
    if (!reserved || getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return NULL;
    if (net->replaceable_count > limit.rlim_cur / 2)
        return "the share of open files for peers that have not authenticated";
    if (reserved > limit.rlim_cur / 4)
        reserved = limit.rlim_cur / 4;
    int next = fcntl(place->fd, F_DUPFD_CLOEXEC, 0);
    if (next >= 0)
        close(next);
    return next < 0 || (rlim_t)next + reserved >= limit.rlim_cur ? "the limit of open files" : NULL;
}

static void say_full(struct net_listener *listener, const char *bound)
{
    const struct net_uv *net = listener->net;
    if (listener->is_full || !net->options.say_full)
        return;
    listener->is_full = true;
    char *line = mem_xformat("new connections to port %u wait: %s is reached with %zu connections",
                             listener->address.port, bound, net->stream_count);
    net->options.say_full(net->options.context, line);
    free(line);
}

/* False: nobody waits, or nobody may come in now. */
static bool accept_one(struct place *place)
{
    struct net_listener *listener = place->listener;
    union net_sockaddr from = {0};
    socklen_t size = sizeof(from);
    char address[NET_ADDRESS_TEXT_SIZE];
    const char *bound = exceeded_bound(place);
    if (bound && !net_stream_evict(listener->net)) {
        say_full(listener, bound);
        net_uv_end_absent(&listener->net->net);
        listener_pause(listener);
        return false;
    }
    int fd = accept4(place->fd, &from.any, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)) {
        listener_pause(listener);
        return false;
    }
    listener->is_full &= fd >= 0;
    if (fd < 0)                         /* an error of the one who came is his */
        return errno != EAGAIN && errno != EWOULDBLOCK;
    if (is_reserved(fd)) {
        close(fd);
        listener_pause(listener);
        return false;
    }
    net_sockaddr_format(&from, address);
    net_uv_give(&listener->net->net, fd, address, BYTES_EMPTY, &listener->acceptor);
    return !listener->is_closing;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct place *place = container_of(poll, struct place, poll);
    (void)events;
    if (status < 0) {
        listener_pause(place->listener);
        return;
    }
    for (int i = 0; i < ACCEPTS_AT_ONCE && accept_one(place); i++)
        continue;
}

/* ---- opening ---- */

static int set(int fd, int level, int option, int value)
{
    return setsockopt(fd, level, option, &value, sizeof(value));
}

/* A descriptor that listens, or -1 and errno. */
static int listen_at(const union net_sockaddr *at)
{
    int family = at->any.sa_family, saved;
    bool is_v6 = family == AF_INET6;
    bool is_any = is_v6 && IN6_IS_ADDR_UNSPECIFIED(&at->v6.sin6_addr);
    int fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    if (set(fd, SOL_SOCKET, SO_REUSEADDR, 1) == 0 &&
        (!is_v6 || set(fd, IPPROTO_IPV6, IPV6_V6ONLY, !is_any) == 0) &&
        bind(fd, &at->any, net_sockaddr_size(at)) == 0 && listen(fd, BACKLOG) == 0)
        return fd;
    saved = errno;
    close(fd);
    errno = saved;
    return -1;
}

static union net_sockaddr bound_address(int fd)
{
    union net_sockaddr at = {0};
    socklen_t size = sizeof(at);
    CHECK(getsockname(fd, &at.any, &size) == 0);
    return at;
}

/* Of the addresses of a name those that are not ours are passed over, as long as one is. 0, or
 * errno with everything closed again. */
static int listen_at_all(union net_sockaddr *places, size_t count, uint16_t *port, int *ret_fds,
                         size_t *ret_count)
{
    int error = 0;
    size_t done = 0;
    for (size_t i = 0; i < count; i++) {
        net_sockaddr_set_port(&places[i], *port);
        int fd = listen_at(&places[i]);
        if (fd >= 0) {
            ret_fds[done++] = fd;
            union net_sockaddr bound = bound_address(fd);
            *port = net_sockaddr_port(&bound);
            continue;
        }
        error = errno;
        if (error == EADDRNOTAVAIL || error == EAFNOSUPPORT)
            continue;
        while (done)
            close(ret_fds[--done]);
        return error;
    }
    *ret_count = done;
    return done ? 0 : error;
}

static bool is_loopback(const struct place *place)
{
    char text[NET_ADDRESS_TEXT_SIZE];
    net_sockaddr_format(&place->address, text);
    return net_address_is_loopback(text);
}

/* Debian's /etc/hosts maps the host's own name to 127.0.1.1. A number or "localhost" is a deliberate choice. */
static void warn_of_loopback(const struct net_listener *listener)
{
    const struct net_uv_options *options = &listener->net->options;
    const char *host = listener->address.host;
    union net_sockaddr number;
    char text[NET_ADDRESS_TEXT_SIZE];
    if (!options->say_loopback || net_address_number(&listener->address, &number) || strstr(host, "localhost"))
        return;
    for (size_t i = 0; i < listener->count; i++)
        if (!is_loopback(&listener->places[i]))
            return;
    net_sockaddr_format(&listener->places[0].address, text);
    char *line = mem_xformat("warning: \"%s\" is a loopback address on this host, so other hosts cannot connect to %s: "
                             "listen on this host's IP address instead, or correct /etc/hosts", host, text);
    options->say_loopback(options->context, line);
    free(line);
}

/* Listens on those of places that this host has. Returns 0 or an error of libuv. */
static int take_places(struct net_listener *listener, const union net_sockaddr *found, size_t count)
{
    union net_sockaddr places[NET_PLACES_MAX];
    int fds[NET_PLACES_MAX];
    memcpy(places, found, count * sizeof(*found));
    int error = listen_at_all(places, count, &listener->address.port, fds, &count);
    if (error)
        return uv_translate_sys_error(error);
    listener->count = count;
    listener->handle_count += count;
    for (size_t i = 0; i < count; i++) {
        listener->places[i].listener = listener;
        listener->places[i].fd = fds[i];
        listener->places[i].address = bound_address(fds[i]);
        CHECK(uv_poll_init(listener->net->loop, &listener->places[i].poll, fds[i]) == 0);
    }
    polls_start(listener);
    warn_of_loopback(listener);
    return 0;
}

static void try_again(uv_timer_t *timer);

/* Tells the operator what has changed, and goes on waiting after an error. */
static void note_try(struct net_listener *listener, int error)
{
    const struct net_uv_options *options = &listener->net->options;
    char *line = error ? mem_xformat("waiting for this host's address \"%s\": %s", listener->address.host, uv_strerror(error))
                       : mem_xformat("this host has the address \"%s\" now", listener->address.host);
    if (error != listener->said_error)
        options->say_waiting(options->context, line);
    free(line);
    listener->said_error = error;
    if (error)
        CHECK(uv_timer_start(&listener->pause, try_again, AWAIT_MS, 0) == 0);
}

static void on_looked_up(struct net_lookup_wait *wait, int error, const union net_sockaddr *places, size_t count)
{
    struct net_listener *listener = container_of(wait, struct net_listener, lookup);
    note_try(listener, error ? error : take_places(listener, places, count));
}

static void try_again(uv_timer_t *timer)
{
    struct net_listener *listener = container_of(timer, struct net_listener, pause);
    int error = net_lookup(listener->net, listener->address.host, &listener->lookup);
    if (error)
        note_try(listener, error);
}

enum err_code net_listener_open(struct net *net, const char *address,
                                const struct net_acceptor *acceptor,
                                struct net_listener **ret_listener, struct err *err)
{
    struct net_uv *own = net_uv_of(net);
    struct net_address parsed;
    union net_sockaddr places[NET_PLACES_MAX];
    size_t count = 1;
    if (own->is_closing)
        return err_set(err, ERR_CLOSING, "cannot listen on \"%s\": the process is stopping",
                       address);
    enum err_code code = net_address_parse(address, &parsed, err);
    if (code != ERR_OK)
        return code;
    struct net_listener *listener = mem_xalloc(sizeof(*listener));
    *listener = (struct net_listener){
        .net = own, .acceptor = *acceptor, .address = parsed, .lookup.done = on_looked_up, .handle_count = 1};
    int unresolved = net_address_number(&parsed, &places[0]) ? 0 : net_lookup_now(parsed.host, places, &count);
    int error = unresolved ? unresolved : take_places(listener, places, count);
    if (error && !(own->options.say_waiting && (unresolved || error == UV_EADDRNOTAVAIL))) {
        free(listener);
        if (error == UV_EADDRNOTAVAIL)
            return err_set(err, ERR_IO,
                           "cannot listen on \"%s\": %s; listen on an address that this host has. "
                           "Behind NAT, name the public one with --advertise (for other ports, "
                           "--advertise-hosts or --advertise-client)",
                           address, uv_strerror(error));
        return err_set(err, ERR_IO, "cannot listen on \"%s\": %s%s", address, unresolved ? "the name does not resolve: " : "",
                       uv_strerror(error));
    }
    list_push_back(&own->listeners, &listener->link);
    own->open_count++;
    CHECK(uv_timer_init(own->loop, &listener->pause) == 0);
    if (error)
        note_try(listener, error);
    *ret_listener = listener;
    return ERR_OK;
}

/* A socket stays bound when its address is removed, so only a new one can tell. */
static bool is_removed(union net_sockaddr address)
{
    int fd = socket(address.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    net_sockaddr_set_port(&address, 0);
    bool is_refused = bind(fd, &address.any, net_sockaddr_size(&address)) != 0 && errno == EADDRNOTAVAIL;
    close(fd);
    return is_refused;
}

const char *net_uv_missing_host(struct net *net)
{
    LIST_FOR_EACH(link, &net_uv_of(net)->listeners) {
        const struct net_listener *listener = container_of(link, struct net_listener, link);
        size_t removed = 0;
        while (removed < listener->count && is_removed(listener->places[removed].address))
            removed++;
        if (removed == listener->count)
            return listener->address.host;
    }
    return NULL;
}

/* ---- the end ---- */

static void handle_closed(struct net_listener *listener)
{
    struct net_uv *net = listener->net;
    if (--listener->handle_count)
        return;
    free(listener);
    net_uv_drop(net);
}

static void on_poll_closed(uv_handle_t *handle)
{
    handle_closed(container_of((uv_poll_t *)handle, struct place, poll)->listener);
}

static void on_pause_closed(uv_handle_t *handle)
{
    handle_closed(container_of((uv_timer_t *)handle, struct net_listener, pause));
}

void net_listener_end(struct net *net, struct net_listener *listener)
{
    CHECK(listener->net == net_uv_of(net));
    CHECK(!listener->is_closing);
    listener->is_closing = true;
    list_remove(&listener->link);
    net_lookup_cancel(&listener->lookup);
    for (size_t i = 0; i < listener->count; i++) {
        uv_close((uv_handle_t *)&listener->places[i].poll, on_poll_closed);
        close(listener->places[i].fd);
    }
    uv_close((uv_handle_t *)&listener->pause, on_pause_closed);
}

void net_listener_end_all(struct net_uv *net)
{
    LIST_FOR_EACH_SAFE(link, &net->listeners)
        net_listener_end(&net->net, container_of(link, struct net_listener, link));
}
