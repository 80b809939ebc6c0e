#include "tests/sim/fault/slow.h"

#include "tests/sim/fault/faults_internal.h"

void slow_set_links(struct world *world, const struct slow_links *links)
{
    struct sim_net_rate own = links->shares_uplink ? (struct sim_net_rate){0} : links->rate;
    sim_net_end_slowness(world->net);
    for (uint64_t from = 1; from <= world->host_count; from++) {
        if (links->shares_uplink && links->hosts & bit(from))
            sim_net_slow_uplink(world->net, from, links->rate);
        for (uint64_t to = 1; to <= world->host_count; to++)
            if (to != from && links->hosts & (bit(from) | bit(to)))
                sim_net_slow_link(world->net, from, to, own, links->round_trip_ns / 2);
    }
}

void slow_set_disks(struct world *world, uint64_t hosts, int64_t min_ns, int64_t max_ns)
{
    world->slow.disks |= hosts;
    for (size_t i = 0; i < world->host_count; i++) {
        struct sim_host *host = &world->hosts[i];
        if (!(hosts & bit(host->number)))
            continue;
        faults_make_quick(world, host);
        sim_host_slow(host, max_ns);
        host->costs.sync_min = min_ns;
    }
}

void slow_hang_disk(struct world *world, uint64_t host, int64_t span_ns)
{
    world->slow.disks |= bit(host);
    world_host(world, host)->hung_until_ns = world->now_ns + span_ns;
}

void slow_end_disks(struct world *world)
{
    for (size_t i = 0; i < world->host_count; i++) {
        struct sim_host *host = &world->hosts[i];
        host->hung_until_ns = 0;
        if (world->slow.disks & bit(host->number))
            faults_make_quick(world, host);
    }
}

int64_t slow_end(struct world *world)
{
    int64_t done_ns = sim_net_end_slowness(world->net);
    world->slow.links_end_ns = 0;
    slow_end_disks(world);
    for (size_t i = 0; i < world->host_count; i++) {
        const struct sim_host *host = &world->hosts[i];
        if (host->slow_until_ns > done_ns && sim_host_runs(host))
            done_ns = host->slow_until_ns;
    }
    return done_ns;
}

/* ---- in ordinary runs ---- */

/* Returns the number of a host. The leader is preferred in half of the cases. */
static uint64_t draw_one_host(struct world *world)
{
    const struct sim_host *leader = world_leader(world);
    return leader && faults_below(world, 2) ? leader->number
                                            : 1 + faults_below(world, world->host_count);
}

/* Returns a set of hosts: all, one, or a random selection. */
static uint64_t draw_hosts(struct world *world)
{
    switch (faults_below(world, 3)) {
    case 0:
        return UINT64_MAX;
    case 1:
        return bit(draw_one_host(world));
    default:
        return rand_u64(&world->rand);
    }
}

/* From 64 kbit/s to 16 Mbit/s, since the values of these runs are small. */
void slow_draw_links(struct world *world)
{
    struct slow_links links = {.hosts = draw_hosts(world)};
    /* 0: only a long round trip; 1: that and a low rate; 2 and 3: only a low rate. */
    uint64_t kind = faults_below(world, 4);
    if (kind != 0) {
        links.rate.bytes_per_s = (int64_t)8000 << faults_below(world, 9);
        links.rate.queue_ns = faults_ms(world, 10, 1000);
        links.shares_uplink = faults_below(world, 2);
    }
    if (kind <= 1)
        links.round_trip_ns = faults_ms(world, 50, 800);
    slow_set_links(world, &links);
    world->slow.links_end_ns = world->now_ns + faults_ms(world, 200, 10000);
}

void slow_draw_disks(struct world *world)
{
    uint64_t hosts = draw_hosts(world);
    int64_t flush_ns = faults_ms(world, 100, 1500);
    int64_t end_ns = world->now_ns + faults_ms(world, 200, 10000);
    slow_set_disks(world, hosts, flush_ns / 2, flush_ns);
    for (size_t i = 0; i < world->host_count; i++)
        if (hosts & bit(world->hosts[i].number))
            faults_timers(world, &world->hosts[i])->quick_ns = end_ns;
}

void slow_draw_hang(struct world *world)
{
    uint64_t host = draw_one_host(world);
    slow_hang_disk(world, host, faults_ms(world, 1000, 8000));
}

int64_t slow_next_ns(const struct world *world)
{
    return world->slow.links_end_ns ? world->slow.links_end_ns : INT64_MAX;
}

void slow_step(struct world *world)
{
    if (slow_next_ns(world) > world->now_ns)
        return;
    sim_net_end_slowness(world->net);
    world->slow.links_end_ns = 0;
}
