#include "tests/sim/world/readers.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/member/node_internal.h"
#include "proto/base/mem.h"
#include "tests/sim/world/clients.h"

#define READS_AT_ONCE 4
#define READ_TIMEOUT_MS 500
#define READ_GAP_MAX_NS (150 * NS_PER_MS)
#define ROUNDS_PER_IDLE 30        /* on average, a reader rests after so many rounds of reads */
#define IDLE_NS (600 * NS_PER_MS) /* long enough for its read lease to expire */

struct read {
    struct kv_request request;
    struct world *world;
    uint64_t host;
    kv_rev floor; /* the newest applied revision when it was sent */
};

struct readers {
    struct rand rand;
    uint64_t hosts;  /* that have a reader, a bit each */
    kv_rev newest;   /* that any host has applied */
    uint64_t due;    /* hosts on which a read is due now, a bit each */
    int64_t next_ns; /* of the next round, in which all hosts become due */
    struct reader {
        struct read reads[READS_AT_ONCE];
        uint64_t grants; /* the read leases that its host had received at its last step */
        /* It rests until then, and afterwards until a grant or a new revision makes it due.
         * 0: it does not rest. */
        int64_t idle_until_ns;
    } readers[WORLD_HOSTS_MAX];
};

struct readers *readers_new(struct world *world)
{
    struct readers *readers = mem_xzalloc(sizeof *readers);
    /* The constant is arbitrary. It gives the readers random numbers of their own. */
    rand_init(&readers->rand, world->params->seed ^ 0x4ead);
    for (uint64_t number = 1; number <= WORLD_HOSTS_MAX; number++)
        if ((int64_t)rand_below(&readers->rand, 1000) < PARAM(world->params, readers))
            readers->hosts |= bit(number);
    readers->next_ns = world->now_ns;
    return readers;
}

void readers_free(struct readers *readers)
{
    free(readers);
}

static void on_response(struct kv_request *request, enum err_code code)
{
    struct read *read = container_of(request, struct read, request);
    /* 5000 only distinguishes these events from others in the hash of the run. */
    world_note(read->world, 5000 + read->host, (uint64_t)request->revision << 8 | code);
    if (code == ERR_OK && request->revision < read->floor)
        world_fail(read->world,
                   "a read on host %" PRIu64 " is stale: revision %lld, after %lld was applied",
                   read->host, (long long)request->revision, (long long)read->floor);
    kv_request_release(request);
}

static void send_read(struct world *world, struct sim_host *host)
{
    struct reader *reader = &world->readers->readers[host->number - 1];
    struct read *read = reader->reads, *end = read + READS_AT_ONCE;
    /* A request has an owner until it is answered. */
    while (read < end && read->request.owner)
        read++;
    if (read == end || world->now_ns < reader->idle_until_ns)
        return;
    reader->idle_until_ns = 0;
    *read = (struct read){.request = {.kind = KV_CURRENT,
                                      .allows_read_lease = true,
                                      .timeout_ms = READ_TIMEOUT_MS,
                                      .done = on_response},
                          .world = world,
                          .host = host->number,
                          .floor = world->readers->newest};
    uint64_t before = host->node->reads.lease.reads;
    kv_submit(node_kv(host->node), &read->request);
    world->totals.faults[WORLD_lease_reads] += host->node->reads.lease.reads - before;
}

int64_t readers_next_ns(const struct world *world)
{
    const struct readers *readers = world->readers;
    if (!readers->hosts || world->is_ruined ||
        (world->is_healed && clients_have_written(world->clients)))
        return INT64_MAX;
    return readers->due ? world->now_ns : readers->next_ns;
}

/* Makes the readers of all running hosts due, and now and then lets one rest. */
static void draw_round(struct world *world)
{
    struct readers *readers = world->readers;
    for (size_t i = 0; i < world->host_count; i++) {
        if (!world->hosts[i].is_paused && !readers->readers[i].idle_until_ns)
            readers->due |= bit(world->hosts[i].number);
        if (rand_below(&readers->rand, ROUNDS_PER_IDLE) == 0)
            readers->readers[i].idle_until_ns = world->now_ns + IDLE_NS;
    }
    readers->next_ns = world->now_ns + 1 + (int64_t)rand_below(&readers->rand, READ_GAP_MAX_NS);
}

/* A read on a paused host stands for one that arrives in the instant when it resumes. */
void readers_step(struct world *world)
{
    struct readers *readers = world->readers;
    if (world->now_ns >= readers->next_ns)
        draw_round(world);
    for (size_t i = 0; i < world->host_count; i++) {
        struct sim_host *host = &world->hosts[i];
        if (readers->hosts & readers->due & bit(host->number) && world_serves(world, host) &&
            node_membership(host->node)->count)
            send_read(world, host);
    }
    readers->due = 0;
}

void readers_after(struct world *world, const struct sim_host *host)
{
    struct readers *readers = world->readers;
    struct reader *reader = &readers->readers[host->number - 1];
    if (!world_serves(world, host))
        return;
    if (reader->grants != host->node->reads.lease.grants)
        readers->due |= bit(host->number);
    reader->grants = host->node->reads.lease.grants;
    if (store_revision(node_store(host->node)) > readers->newest) {
        readers->newest = store_revision(node_store(host->node));
        readers->due = UINT64_MAX;
    }
}
