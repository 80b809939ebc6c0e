#include "tests/sim/fault/held_walks.h"

#include "cluster/member/node_internal.h"
#include "tests/sim/world/sim_world.h"

#define WALK_HOLD_NS_MAX (2 * NS_PER_S)
#define NEWEST_HOLD_NS_MAX (100 * NS_PER_MS)

static bool has_ended(struct walk_holder *holder, struct hold *hold, kv_rev revision,
                      int64_t span_max_ns)
{
    struct world *world = holder->world;
    if (hold->revision != revision)
        *hold = (struct hold){
            revision, world->now_ns + (int64_t)rand_below(&holder->rand, (uint64_t)span_max_ns)};
    return world->is_healed || world->now_ns >= hold->until_ns;
}

/* An erasure asks for the newest revision. */
static bool may_compact(struct kv_observer *observer, kv_rev revision)
{
    struct walk_holder *holder = container_of(observer, struct walk_holder, observer);
    struct store *store = node_store(holder->host->node);
    uint64_t *counts = holder->world->totals.faults;
    if (revision < store_revision(store)) {
        counts[WORLD_held_walks] += revision != holder->walk.revision;
        return has_ended(holder, &holder->walk, revision, WALK_HOLD_NS_MAX);
    }
    bool consents = has_ended(holder, &holder->newest, revision, NEWEST_HOLD_NS_MAX);
    kv_rev walking = store_compact_next(store);
    counts[WORLD_erasures_at_walks] += consents && walking && walking < revision;
    return consents;
}

static void ignore_change(struct kv_observer *observer, const struct kv_changed *changed)
{
    (void)observer, (void)changed;
}

static void ignore_reset(struct kv_observer *observer)
{
    (void)observer;
}

void walk_holder_start(struct world *world, struct sim_host *host)
{
    struct walk_holder *holder = &world->holders[host->number - 1];
    int64_t chance = PARAM(world->params, held_walks);
    if (!chance || (int64_t)rand_below(&world->rand, 1000) >= chance)
        return;
    *holder = (struct walk_holder){
        .observer = {.changed = ignore_change, .reset = ignore_reset, .may_compact = may_compact},
        .world = world,
        .host = host};
    rand_init(&holder->rand, rand_u64(&world->rand));
    kv_observe(node_kv(host->node), &holder->observer);
}
