/* Writes what "rollout set", "promote", "abort", "unset", enrolments and revocations write. */
#include <stdio.h>

#include "cluster/fleet/fleet_txn.h"
#include "tests/sim/rollout/world.h"

static struct bytes folder_of(const struct world *world)
{
    return bytes_of_text(prefixes[world->folder]);
}

bool stored_item(struct world *world, const char *prefix, struct arena *arena, struct kv_item *ret)
{
    struct buf key = {0};
    struct kv_range_result found;
    kv_rev revision;
    rollout_key(prefix, folder_of(world), &key);
    CHECK(store_range(world->source.newest.store, &(struct kv_range){.key = buf_bytes(&key)}, arena,
                      &found, &revision, NULL) == ERR_OK);
    buf_release(&key);
    if (found.count)
        *ret = found.items[0];
    return found.count;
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

void operator_request(struct world *world, enum rollout_request request)
{
    struct rollout_record record = world->record;
    /* A request needs a policy, and the record holds only one request at a time. */
    if (record.state == ROLLOUT_ENDED || record.request)
        return;
    record.request = request;
    commit_record(world, &record, &(struct fleet_txn){0});
}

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
