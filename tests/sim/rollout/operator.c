/* Writes what the commands of "rollout", enrolments and revocations write. */
#include <stdio.h>

#include "cluster/fleet/fleet_txn.h"
#include "proto/rollout_pause.h"
#include "tests/sim/rollout/world.h"

static struct bytes folder_of(const struct world *world)
{
    return bytes_of_text(prefixes[world->folder]);
}

static bool read_key(struct world *world, struct bytes key, struct arena *arena,
                     struct kv_item *ret)
{
    struct kv_range_result found;
    kv_rev revision;
    CHECK(store_range(world->source.newest.store, &(struct kv_range){.key = key}, arena, &found,
                      &revision, NULL) == ERR_OK);
    if (found.count)
        *ret = found.items[0];
    return found.count;
}

bool stored_item(struct world *world, const char *prefix, struct arena *arena, struct kv_item *ret)
{
    struct buf key = {0};
    rollout_key(prefix, folder_of(world), &key);
    bool exists = read_key(world, buf_bytes(&key), arena, ret);
    buf_release(&key);
    return exists;
}

static void commit(struct world *world, struct fleet_txn *txn)
{
    source_append(&world->source, (struct entry_request){.kind = ENTRY_TXN, .txn = txn->txn});
    fleet_txn_release(txn);
}

static void commit_record(struct world *world, const struct rollout_record *record,
                          struct fleet_txn *txn)
{
    struct buf key = {0}, value = {0};
    rollout_key(ROLLOUT_RECORD_PREFIX, folder_of(world), &key);
    rollout_record_encode(record, &value);
    fleet_txn_put(txn, buf_bytes(&key), buf_bytes(&value));
    commit(world, txn);
    buf_release(&key);
    buf_release(&value);
}

/* ---- policies and requests ---- */

static void choose_limit(struct world *world, struct rollout_policy *policy)
{
    size_t kind = world->has_limits ? below(world, 8) : 0;
    policy->max_parallel = kind < 3 ? 0 : kind < 6 ? 1 : 2 + below(world, 2);
    policy->max_parallel_percent = kind == 1 || kind == 2 ? 1 + below(world, 60) : 0;
    trace(world, "limit %u or %u%%", policy->max_parallel, policy->max_parallel_percent);
}

/* Returns a policy with up to two random steps before the last one, which is always 100%. */
static struct rollout_policy any_policy(struct world *world)
{
    struct rollout_policy policy = {.bake_ms = below(world, 3) ? (int64_t)below(world, 3000) : 0,
                                    .max_failures = below(world, 3) ? 0 : 1 + below(world, 2),
                                    .is_once = below(world, 10) == 0};
    for (size_t count = below(world, 10) ? 1 + below(world, 2) : 0; count; count--) {
        struct rollout_step *step = &policy.steps[policy.step_count++];
        step->kind = below(world, 2) ? ROLLOUT_STEP_COUNT : below(world, ROLLOUT_STEP_GROUP + 1);
        if (step->kind == ROLLOUT_STEP_GROUP)
            (void)snprintf(step->group, sizeof step->group, CANARY_GROUP);
        else
            step->number = 1 + below(world, step->kind == ROLLOUT_STEP_COUNT ? 3 : 60);
    }
    policy.steps[policy.step_count++] = (struct rollout_step){ROLLOUT_STEP_PERCENT, 100, ""};
    choose_limit(world, &policy);
    return policy;
}

void operator_set_policy(struct world *world)
{
    struct rollout_record record = world->record;
    struct fleet_txn txn = {0};
    struct buf folders = {0};
    if (record.request == ROLLOUT_REQUEST_UNSET)
        return;
    /* The folder has no policy, so its current files become the confirmed ones. */
    if (record.state == ROLLOUT_ENDED) {
        record = (struct rollout_record){.confirmed = store_revision(world->source.newest.store)};
        /* Another writer may come between the command's read and its write. */
        if (below(world, 4) == 0)
            source_change(&world->source, false);
        rollout_folders_append(folder_of(world), &folders);
        fleet_txn_put(&txn, BYTES_LITERAL(ROLLOUT_FOLDERS_KEY), buf_bytes(&folders));
        buf_release(&folders);
    }
    record.policy = any_policy(world);
    commit_record(world, &record, &txn);
}

void operator_set_limit(struct world *world)
{
    struct rollout_record record = world->record;
    if (record.state == ROLLOUT_ENDED || record.request == ROLLOUT_REQUEST_UNSET)
        return;
    choose_limit(world, &record.policy);
    commit_record(world, &record, &(struct fleet_txn){0});
}

void operator_set_strict_policy(struct world *world)
{
    operator_set_policy(world);
    struct rollout_record record = world->record;
    record.policy.max_failures = 0;
    record.policy.is_once = false;
    commit_record(world, &record, &(struct fleet_txn){0});
}

void operator_request(struct world *world, enum rollout_request request)
{
    struct rollout_record record = world->record;
    /* A request needs a policy, and the record holds only one request at a time. */
    if (record.state == ROLLOUT_ENDED || record.request)
        return;
    record.request = request;
    record.is_at_once = (request == ROLLOUT_REQUEST_PROMOTE || request == ROLLOUT_REQUEST_ABORT) &&
                        below(world, 4) == 0;
    if (record.is_at_once)
        trace(world, "  --at-once");
    commit_record(world, &record, &(struct fleet_txn){0});
}

/* ---- pauses ---- */

/* Each of these is "/p/" and "/p/d/", or lies above or below both. */
static const char *const overlapping[] = {"", "/", "/p/", "/p/d/", "/p/d/e/"};

/* The result lives in arena. */
static struct bytes read_pauses(struct world *world, struct arena *arena)
{
    struct kv_item item;
    return read_key(world, BYTES_LITERAL(ROLLOUT_PAUSED_KEY), arena, &item) ? item.value
                                                                            : BYTES_EMPTY;
}

static void commit_pauses(struct world *world, const struct buf *list)
{
    struct fleet_txn txn = {0};
    if (list->size)
        fleet_txn_put(&txn, BYTES_LITERAL(ROLLOUT_PAUSED_KEY), buf_bytes(list));
    else
        fleet_txn_delete(&txn, BYTES_LITERAL(ROLLOUT_PAUSED_KEY));
    commit(world, &txn);
}

void operator_pause(struct world *world, bool overlaps)
{
    struct arena arena = {0};
    struct buf list = {0};
    const char *unrelated = world->folder ? "/p/f/" : "/p2/";
    const char *folder = overlaps ? overlapping[below(world, ARRAY_COUNT(overlapping))] : unrelated;
    struct rollout_pause pause = {.folder = bytes_of_text(folder),
                                  .author = BYTES_LITERAL("root@a"),
                                  .reason = BYTES_LITERAL("incident"),
                                  .since = world->source.clock};
    trace(world, "  of \"%s\"", folder);
    CHECK(rollout_pauses_put(read_pauses(world, &arena), &pause, &list));
    commit_pauses(world, &list);
    buf_release(&list);
    arena_release(&arena);
}

void operator_resume(struct world *world)
{
    for (size_t i = 0; i < ARRAY_COUNT(overlapping); i++) {
        struct arena arena = {0};
        struct buf list = {0};
        struct bytes old = read_pauses(world, &arena);
        rollout_pauses_remove(old, bytes_of_text(overlapping[i]), &list);
        if (list.size != old.size)
            commit_pauses(world, &list);
        buf_release(&list);
        arena_release(&arena);
    }
}

bool operator_has_paused(struct world *world)
{
    struct arena arena = {0};
    struct bytes list = read_pauses(world, &arena);
    bool has_paused = false;
    for (size_t i = 0; i < ARRAY_COUNT(overlapping); i++)
        has_paused |= rollout_pauses_find(list, bytes_of_text(overlapping[i]), NULL);
    arena_release(&arena);
    return has_paused;
}

/* ---- hosts and files ---- */

void operator_enrol(struct agent *agent, bool is_enrolled)
{
    struct fleet_host record = {.id = agent->id,
                                .prefix = bytes_of_text(prefixes[agent->host.prefix])};
    char space[FLEET_RECORD_KEY_SIZE];
    struct bytes key = fleet_host_key(FLEET_HOST_PREFIX, &agent->id, space);
    struct fleet_txn txn = {0};
    struct buf value = {0};
    (void)snprintf(record.name, sizeof record.name, "host%td", agent - agent->world->agents);
    (void)snprintf(record.group, sizeof record.group, "%s", agent->group);
    record.role.kind = FLEET_KIND_MOUNT;
    if (!agent->is_old)
        (void)snprintf(record.role.source, sizeof record.role.source, "%s",
                       agent->view == agent->host.prefix ? FLEET_SOURCE_WHOLE
                                                         : view_name(agent->view));
    fleet_host_encode(&record, &value);
    if (is_enrolled)
        fleet_txn_put(&txn, key, buf_bytes(&value));
    else
        fleet_txn_delete(&txn, key);
    commit(agent->world, &txn);
    buf_release(&value);
    agent_crash(agent);
    agent->state = is_enrolled ? AGENT_RUNNING : AGENT_UNENROLLED;
}

void operator_withdraw(struct world *world)
{
    struct history_change change = {.action = HISTORY_RESTORE,
                                    .scope = history_scope_of_directory(folder_of(world)),
                                    .revision = world->record.base,
                                    .may_be_empty = true};
    if (world->record.state == ROLLOUT_RUNNING)
        source_append(&world->source,
                      (struct entry_request){.kind = ENTRY_HISTORY, .change = change});
}

void operator_change_all(struct world *world)
{
    struct fleet_txn txn = {0};
    struct bytes value = bytes_of(&world->source.count, sizeof world->source.count);
    fleet_txn_put(&txn, BYTES_LITERAL("/p/d/all"), value);
    fleet_txn_put(&txn, BYTES_LITERAL("/p/f/all"), value);
    commit(world, &txn);
}

void operator_poison(struct world *world, bool is_poisoned)
{
    struct fleet_txn txn = {0};
    /* The value has zero or one byte, so that --check notices half of the bad changes (world.h). */
    if (is_poisoned)
        fleet_txn_put(&txn, BYTES_LITERAL(POISON_KEY), bytes_of("x", below(world, 2)));
    else
        fleet_txn_delete(&txn, BYTES_LITERAL(POISON_KEY));
    commit(world, &txn);
}
