#include "tests/sim/check/check_progress.h"

#include <inttypes.h>

#include "cluster/member/node_internal.h"
#include "cluster/peer/pacer.h"
#include "tests/sim/world/clients_internal.h"

/* What an idle link may carry: two messages of 200 bytes in each heartbeat period. These are a
 * heartbeat and an empty append for a follower that is behind, or the responses, with their
 * reports. */
#define CHATTER_BYTES_PER_S (2 * 200 * 1000 / HEARTBEAT_DEFAULT_MS)
#define REQUEST_REST_BYTES 800 /* beside the value: keys, headers, responses, the commit index */

/* ---- times ---- */

static int64_t round_trip_ns(const struct world *world)
{
    const struct sim_params *params = world->params;
    return PARAM(params, slow_trip_ms) * NS_PER_MS +
           2 * (PARAM(params, delay_us) + PARAM(params, delay_spread_us)) * 1000;
}

static int64_t flush_ns(const struct world *world)
{
    return PARAM(world->params, slow_flush_ms) * NS_PER_MS;
}

static int64_t transfer_ns(const struct world *world, int64_t bytes)
{
    int64_t rate = PARAM(world->params, slow_kbit) * 1000 / 8;
    return rate ? bytes * NS_PER_S / rate : 0;
}

/* A proposal, its append and the response, and the commit index take two round trips. A flush may
 * have to wait for the one before it, on the majority and on the member that responds. */
static int64_t commit_ns(const struct world *world)
{
    return 2 * round_trip_ns(world) + 4 * flush_ns(world);
}

/* The same beside a copy, whose data in flight is ahead in the queue of a link. */
static int64_t busy_commit_ns(const struct world *world)
{
    return commit_ns(world) + 2 * transfer_ns(world, PACER_BYTES_MIN);
}

/* Two rounds fail at most. Each waits for up to two timeouts, which are longer by the time of an
 * election: the pre-vote, the vote, and the flushes of candidate and voter. */
int64_t progress_election_ns(const struct world *world)
{
    int64_t timeout_ns = ELECTION_DEFAULT_MS * NS_PER_MS + commit_ns(world);
    return NET_SILENCE_MAX_MS * NS_PER_MS + 3 * 2 * timeout_ns;
}

/* Returns the time in which the data in flight grows to so many bytes, by half in each round trip
 * (cluster/peer/flight.h). */
static int64_t slow_start_ns(const struct world *world, int64_t bytes)
{
    int64_t took_ns = 0;
    for (int64_t flight = PACER_BYTES_MIN; bytes > 0; flight += flight / 2) {
        bytes -= flight;
        took_ns += round_trip_ns(world);
    }
    return took_ns;
}

/* Each put goes to the leader and from there to the others, and may be sent again after a crash. */
int64_t progress_copy_ns(const struct world *world, int64_t puts)
{
    int64_t value = PARAM(world->params, bulk_kib) * KIB;
    int64_t put_ns =
        busy_commit_ns(world) + 2 * slow_start_ns(world, value) + transfer_ns(world, 2 * value);
    return progress_election_ns(world) + 2 * puts * put_ns;
}

/* ---- spans ---- */

static raft_term highest_term(const struct world *world)
{
    raft_term highest = 0;
    for (size_t i = 0; i < world->host_count; i++) {
        const struct node *node = world->hosts[i].node;
        if (node && raft_current_term(node->common.raft) > highest)
            highest = raft_current_term(node->common.raft);
    }
    return highest;
}

void progress_begin(struct world *world, struct progress_span *span, const char *name)
{
    CHECK(world->host_count <= PROGRESS_HOSTS_MAX);
    TRACE(world->trace, "span %s", name);
    *span = (struct progress_span){.name = name,
                                   .began_ns = world->now_ns,
                                   .term = highest_term(world),
                                   .first_operation = world->clients->operation_count};
    for (size_t from = 0; from < world->host_count; from++)
        for (size_t to = 0; to < world->host_count; to++)
            span->link_bytes[from][to] = sim_net_link_bytes(world->net, from + 1, to + 1);
}

void check_elections(struct world *world, const struct progress_span *span, uint64_t terms_max)
{
    uint64_t terms = highest_term(world) - span->term;
    if (terms > terms_max)
        world_stuck(world, "%" PRIu64 " elections %s, more than %" PRIu64, terms, span->name,
                    terms_max);
}

void check_no_timeouts(struct world *world, const struct progress_span *span)
{
    const struct clients *clients = world->clients;
    for (size_t i = span->first_operation; i < clients->operation_count; i++) {
        const struct operation *operation = clients->operations[i];
        if (operation->outcome == OPERATION_UNKNOWN || operation->outcome == OPERATION_NOT_DONE)
            world_stuck(world,
                        "request %" PRIu64 " on host %" PRIu64 " fails with %s after %lld ms %s",
                        operation->tag, operation->host, err_name(operation->code),
                        (long long)((operation->answered_ns - operation->asked_ns) / NS_PER_MS),
                        span->name);
    }
}

/* The large requests ahead of a small one are those that may always be open, and what the cluster
 * applies in two half-lives of cluster/write/propose.h. They go to the leader, and from there to
 * the others. A member's first write also opens its session. */
static int64_t small_request_ns(const struct world *world)
{
    int64_t value = PARAM(world->params, bulk_kib) * KIB;
    int64_t ahead = value > (int64_t)BULK_BYTES_MIN ? value : (int64_t)BULK_BYTES_MIN;
    int64_t queue_ns =
        PARAM(world->params, slow_kbit) ? 2 * (BULK_QUEUE_NS + busy_commit_ns(world)) : 0;
    return 500 * NS_PER_MS + 2 * busy_commit_ns(world) + queue_ns +
           2 * slow_start_ns(world, ahead) + transfer_ns(world, 3 * ahead);
}

/* A slow minority falls behind by all that the others write meanwhile. */
static bool may_lag(const struct world *world, uint64_t host)
{
    /* Hosts are numbered from 1, so all has the bits 1 to host_count. */
    uint64_t slow = sim_slow_hosts(world->params), all = bit(world->host_count + 1) - 2;
    return slow & bit(host) && (slow & all) != all;
}

void check_small_requests(struct world *world, const struct progress_span *span)
{
    const struct clients *clients = world->clients;
    int64_t limit_ns = small_request_ns(world);
    for (size_t i = span->first_operation; i < clients->operation_count; i++) {
        const struct operation *operation = clients->operations[i];
        int64_t took_ns =
            (operation->answered_ns ? operation->answered_ns : world->now_ns) - operation->asked_ns;
        if (!operation->is_bulk && !may_lag(world, operation->host) && took_ns > limit_ns)
            world_stuck(world,
                        "the small request %" PRIu64 " on host %" PRIu64
                        " takes %lld ms %s, more than %lld",
                        operation->tag, operation->host, (long long)(took_ns / NS_PER_MS),
                        span->name, (long long)(limit_ns / NS_PER_MS));
    }
}

static int64_t wire_bytes_max(const struct world *world, const struct progress_span *span,
                              int64_t crashes)
{
    const struct sim_params *params = world->params;
    const struct clients *clients = world->clients;
    int64_t bulk = 0, small = 0, value = PARAM(params, bulk_kib) * KIB;
    for (size_t i = span->first_operation; i < clients->operation_count; i++) {
        bulk += clients->operations[i]->is_bulk ? value : 0;
        small += PARAM(params, value_bytes) + REQUEST_REST_BYTES;
    }
    int64_t open = PARAM(params, bulk_clients) * value;
    return bulk + bulk / 10 + small + crashes * 2 * (open < bulk ? open : bulk) +
           (world->now_ns - span->began_ns) / NS_PER_MS * CHATTER_BYTES_PER_S / 1000;
}

void check_wire_bytes(struct world *world, const struct progress_span *span, int64_t crashes)
{
    uint64_t limit = (uint64_t)wire_bytes_max(world, span, crashes);
    for (size_t from = 0; from < world->host_count; from++)
        for (size_t to = 0; to < world->host_count; to++) {
            uint64_t bytes =
                sim_net_link_bytes(world->net, from + 1, to + 1) - span->link_bytes[from][to];
            if (bytes > limit)
                world_stuck(world,
                            "host %zu sends %" PRIu64 " bytes to host %zu %s, more than %" PRIu64,
                            from + 1, bytes, to + 1, span->name, limit);
        }
}
