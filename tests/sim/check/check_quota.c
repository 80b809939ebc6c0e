/* The store counts and admits as the model does (world/sim_quota.h), and history is deleted for the
 * quota only when that is due. The replay needs two things that the log does not show, so they are
 * noted during the run: which entries have raised the level, and in which state a member decided
 * to delete history. */
#include <inttypes.h>
#include <stdlib.h>

#include "proto/base/mem.h"
#include "tests/helpers/store_level.h"
#include "tests/sim/check/checks_internal.h"

struct shortening { /* a member has proposed a compaction */
    kv_rev revision;
    raft_index first, last; /* it had applied one of these */
};

/* ---- during the run ---- */

static unsigned level_proposed(const struct committed *committed)
{
    if (committed->type == ENTRY_NORMAL || !committed->payload)
        return 0;
    struct entry entry = {.type = committed->type, .payload = committed->payload};
    struct raft_conf_change *change = mem_xzalloc(sizeof *change);
    struct membership_context *context = mem_xzalloc(sizeof *context);
    bool is_read = raft_conf_change_decode(&entry, change) == ERR_OK &&
                   membership_context_decode(change->context, context) == ERR_OK;
    unsigned level = is_read ? context->level : 0;
    free(change);
    free(context);
    return level;
}

/* A step may apply another change after the one that raises the level. */
static void note_level(struct checks *checks, const struct membership *membership)
{
    raft_index *rise = &checks->rises[membership->level], index = membership->index;
    if (!membership->level || (*rise && *rise <= index) || index > checks->committed_count)
        return;
    while (index && level_proposed(&checks->committed[index - 1]) != membership->level)
        index--;
    *rise = index ? index : *rise;
}

static void note_shortening(struct world *world, const struct sim_host *host)
{
    struct checks *checks = checks_of(world);
    struct seen_quota *seen = &checks->hosts[host->number - 1].quota;
    const struct retainer *retainer = &host->node->retainer;
    raft_index applied = store_applied(host->node->common.store);
    struct shortening shortening = {retainer->proposed,
                                    seen->applied < applied ? seen->applied : applied,
                                    seen->applied < applied ? applied : seen->applied};
    if (retainer->proposed && retainer->propose_again_ns != seen->propose_again_ns)
        buf_append(&checks->shortenings, bytes_of(&shortening, sizeof shortening));
    *seen = (struct seen_quota){applied, retainer->propose_again_ns};
}

void check_quota(struct world *world, struct sim_host *host)
{
    note_level(checks_of(world), node_membership(host->node));
    note_shortening(world, host);
}

/* ---- the ledger ---- */

static struct store *ledger_open(void)
{
    struct store_options options = {.backend = backend_memory_lone(),
                                    .cluster_id = WORLD_CLUSTER_ID,
                                    .member_id = 1,
                                    .level = LEVEL_KNOWN,
                                    .create = true};
    struct store *store;
    CHECK(store_open(&store, &options, NULL) == ERR_OK);
    return store;
}

static struct sim_ledger ledger_apply(struct store *store, raft_index index,
                                      const struct committed *committed)
{
    struct entry entry = {.term = committed->term, .index = index, .payload = committed->payload};
    struct store_result result;
    struct store_history history;
    store_begin(store);
    CHECK(store_apply(store, &entry, false, &result, NULL) == ERR_OK);
    CHECK(store_commit(store, NULL) == ERR_OK);
    arena_release(&result.arena);
    store_history_get(store, &history);
    return (struct sim_ledger){.used = history.used,
                               .overdraft = history.overdraft,
                               .files = history.files,
                               .growth = (int64_t)(history.files - store_quota_base(store)),
                               .is_refused = result.code == ERR_NO_SPACE};
}

/* ---- the replay ---- */

static bool was_due(const struct checks *checks, kv_rev revision)
{
    for (size_t place = 0; place < checks->shortenings.size; place += sizeof(struct shortening)) {
        struct shortening one;
        memcpy(&one, checks->shortenings.data + place, sizeof one);
        for (raft_index index = one.first; index <= one.last && one.revision == revision; index++)
            if (index && index <= checks->is_due.size && checks->is_due.data[index - 1])
                return true;
    }
    return false;
}

static void raise_level(struct world *world, unsigned level)
{
    struct checks *checks = checks_of(world);
    const struct sim_quota *quota = sim_model_quota(checks->model);
    bool is_loaded = level == LEVEL_HISTORY_SPACE && quota->used > quota->limit / 2;
    world->totals.faults[WORLD_rises_from_8] += is_loaded && quota->level == LEVEL_RESTARTS;
    world->totals.faults[WORLD_rises_from_9] += is_loaded && quota->level == LEVEL_RESTORE_TIMES;
    sim_model_set_level(checks->model, level);
    if (checks->ledger)
        apply_level(checks->ledger, level);
}

static void count(struct world *world, const struct sim_effect *effect)
{
    const struct sim_verdict *verdict = &effect->quota;
    uint64_t *counts = world->totals.faults;
    bool is_new = sim_model_quota(checks_of(world)->model)->level >= LEVEL_HISTORY_SPACE;
    counts[is_new ? WORLD_shortened_histories : WORLD_shortened_below_10] += effect->shortens != 0;
    counts[is_new ? WORLD_crowded_writes : WORLD_crowded_below_10] += verdict->fits_live;
    counts[WORLD_refused_by_files] += verdict->refused_by == SIM_LIMIT_FILES;
    counts[WORLD_refused_changes] += verdict->refused_by && effect->is_of_history;
    counts[WORLD_writes_at_full_quota] += verdict->is_at_full_quota && !effect->code;
    counts[WORLD_restores_in_quota] +=
        checks_of(world)->ledger && effect->action == HISTORY_RESTORE;
}

void check_quota_replay(struct world *world, raft_index index, struct sim_effect *ret)
{
    struct checks *checks = checks_of(world);
    const struct committed *entry = &checks->committed[index - 1];
    struct sim_ledger ledger;
    if (index == 1 && PARAM(world->params, large_bytes))
        checks->ledger = ledger_open();
    for (unsigned level = 0; level <= LEVEL_KNOWN; level++)
        if (checks->rises[level] == index)
            raise_level(world, level);
    bool has_ledger = checks->ledger && entry->type == ENTRY_NORMAL;
    if (has_ledger)
        ledger = ledger_apply(checks->ledger, index, entry);
    sim_model_apply(checks->model, index, entry->type, blob_bytes(entry->payload),
                    has_ledger ? &ledger : NULL, ret);
    buf_append_u8(&checks->is_due, sim_quota_is_due(sim_model_quota(checks->model)));
    if (ret->repeated)
        return;
    count(world, ret);
    if (ret->quota.problem)
        world_fail(world, "entry %" PRIu64 ": %s", index, ret->quota.problem);
    if (ret->shortens && !was_due(checks, ret->shortens))
        world_fail(world, "entry %" PRIu64 " deletes history for a quota that has room", index);
}
