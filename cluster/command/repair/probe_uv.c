/* Finds out which members of a stopped member's cluster still answer. */
#include <uv.h>

#include "cluster/net/net_tls.h"
#include "cluster/net/net_uv.h"
#include "cluster/command/repair/repair.h"
#include "cluster/start/own_key.h"
#include "proto/base/check.h"

#define PATIENCE_NS (PEER_HELLO_MAX_MS * NS_PER_MS * 2) /* two tries at a silent host */

struct probe {
    struct peers *peers; /* NULL: closed */
    struct raft_id_set answered;
    int64_t until_ns; /* 0: the time is up, and peers is closing */
};

/* Returns true if the peer is running: it has accepted the connection, or has refused it for
 * another reason than that it belongs to another cluster. */
static bool answers(const struct peer_status *peer)
{
    return peer->connected || (peer->refusal && peer->refusal != PEER_REFUSED_CLUSTER);
}

static void on_closed(void *context)
{
    ((struct probe *)context)->peers = NULL;
}

static void on_tick(uv_timer_t *timer)
{
    struct probe *probe = timer->data;
    int64_t now = clock_monotonic_ns(clock_system());
    for (size_t i = 0; probe->until_ns && i < peers_count(probe->peers); i++) {
        struct peer_status peer;
        peers_status(probe->peers, i, &peer);
        if (answers(&peer))
            (void)!raft_id_set_add(&probe->answered, peer.id);
    }
    if (probe->until_ns && now >= probe->until_ns) {
        probe->until_ns = 0;
        peers_close(probe->peers, on_closed, probe);
    }
    if (probe->peers)
        peers_turn(probe->peers, now);
}

enum err_code repair_probe(const struct opening *opening, struct buf *ret, struct err *err)
{
    const struct former *former = &opening->former;
    struct probe probe = {.until_ns = clock_monotonic_ns(clock_system()) + PATIENCE_NS};
    struct own_key key;
    uv_loop_t loop;
    uv_timer_t timer = {.data = &probe};
    enum err_code code = own_key_open(&key, &opening->start, opening->options.folder, err);
    if (code)
        return code;
    CHECK(uv_loop_init(&loop) == 0 && uv_timer_init(&loop, &timer) == 0);
    const struct tls_member own = own_key_shown(&key, &opening->start);
    struct net *tcp = net_uv_new(&loop, NULL), *net = NULL;
    code = net_tls_new(&net, &(struct net_tls_options){.below = tcp, .member = &own}, err);
    probe.peers = code ? NULL : former_call(former, net, clock_system(), NULL);
    uv_timer_start(&timer, on_tick, 0, PEER_BACKOFF_MIN_MS);
    while (probe.peers)
        uv_run(&loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)&timer, NULL);
    net_uv_close(tcp, on_closed, &probe);
    uv_run(&loop, UV_RUN_DEFAULT);
    net_tls_free(net);
    CHECK(uv_loop_close(&loop) == 0);
    for (size_t i = 0; i < former->count; i++)
        if (raft_id_set_contains(&probe.answered, former->members[i].id))
            buf_append_format(ret, ", %s (%s)", former->members[i].name,
                              former->members[i].address);
    return code;
}
