/* A member that has restarted shows no older state than it had. Each start gets a serializable read
 * and a watch at once, and the applied index is compared as soon as API calls would be admitted.
 *
 * A member that finds no leader must still have all that it had applied, unless the store's own log
 * is lost, as with the power. Then it must have what it had applied and flushed a commit index for.
 */
#include "tests/sim/check/checks_internal.h"

#include <inttypes.h>

#define READ_TIMEOUT_MS 60000

static struct seen_restart *seen_of(struct world *world, const struct sim_host *host)
{
    return &checks_of(world)->hosts[host->number - 1].restart;
}

/* Returns the oldest state that the member may show after its start. That is what it had before, or
 * only what it had flushed if the store's log is lost and it has no leader. The choice is made when
 * it first shows anything. */
static struct seen_point floor_of(struct seen_restart *seen)
{
    if (!seen->has_shown && seen->has_lost_store_log &&
        raft_leader(node_raft(seen->host->node)) == RAFT_NOBODY)
        seen->floor = seen->had = seen->flushed;
    seen->has_shown = true;
    seen->has_lost_store_log = false;
    return seen->floor;
}

static void check_shown(struct seen_restart *seen, const char *what, kv_rev revision)
{
    kv_rev floor = floor_of(seen).revision;
    if (revision < floor && world_serves(seen->world, seen->host))
        world_fail(seen->world,
                   "%s on host %" PRIu64 " shows revision %" PRId64 ", but it had %" PRId64
                   " before its restart",
                   what, seen->host->number, revision, floor);
}

static void on_read(struct kv_request *request, enum err_code code)
{
    if (code == ERR_OK)
        check_shown(container_of(request, struct seen_restart, read), "a read", request->revision);
    kv_request_release(request);
}

static void on_created(struct kv_watch *watch, kv_rev revision)
{
    check_shown(container_of(watch, struct seen_restart, watch), "a watch", revision);
    kv_unwatch(watch->owner, watch);
}

static void on_events(struct kv_watch *watch, const struct kv_event *const *events, size_t count,
                      kv_rev revision)
{
    (void)watch, (void)events, (void)count, (void)revision;
}

static void on_ended(struct kv_watch *watch, enum err_code code, kv_rev compact_revision)
{
    (void)watch, (void)code, (void)compact_revision;
}

/* Few starts find no quorum, so each is checked for what it would replay then. */
static void check_replay_end(const struct seen_restart *seen)
{
    raft_index committed = raft_committed(node_raft(seen->host->node));
    if (!seen->has_lost_store_log && committed < seen->had.applied)
        world_fail(seen->world,
                   "host %" PRIu64 " replays up to entry %" PRIu64 ", but it had applied %" PRIu64,
                   seen->host->number, committed, seen->had.applied);
}

void check_restart_started(struct world *world, struct sim_host *host)
{
    struct seen_restart *seen = seen_of(world, host);
    CHECK(!seen->read.owner && !seen->watch.owner);
    seen->world = world;
    seen->host = host;
    seen->floor = seen->had;
    seen->has_shown = false;
    seen->has_lost_store_log |=
        host->power_cuts != seen->power_cuts || node_lacks_store(host->node);
    seen->power_cuts = host->power_cuts;
    check_replay_end(seen);
    seen->read = (struct kv_request){.kind = KV_CURRENT,
                                     .is_local = true,
                                     .is_guest = true,
                                     .timeout_ms = READ_TIMEOUT_MS,
                                     .done = on_read};
    seen->watch = (struct kv_watch){.key = BYTES_LITERAL("restart"),
                                    .created = on_created,
                                    .events = on_events,
                                    .ended = on_ended};
    kv_submit(node_kv(host->node), &seen->read);
    kv_watch(node_kv(host->node), &seen->watch);
}

void check_restart(struct world *world, struct sim_host *host)
{
    struct seen_restart *seen = seen_of(world, host);
    if (node_is_starting(host->node) || !world_serves(world, host))
        return;
    struct store *store = node_store(host->node);
    struct seen_point now = {store_applied(store), store_revision(store)};
    if (now.applied < floor_of(seen).applied)
        world_fail(world,
                   "host %" PRIu64 " serves at entry %" PRIu64 ", but it had applied %" PRIu64
                   " before its restart",
                   host->number, now.applied, seen->floor.applied);
    seen->had = now;
    seen->has_lost_store_log = !store_backend(store); /* a reopening has failed */
    if (now.applied <= host->node->writer.commit_durable)
        seen->flushed = now;
}
