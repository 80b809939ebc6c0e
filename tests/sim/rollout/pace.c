/* The rules of --max-parallel and --at-once. They use only what the operator has asked for, and
 * when the commands of hosts really run.
 *
 * The leader decides on old reports, and hosts follow it late. So a host counts as healthy only
 * after HEALTHY_MS without trouble, and a limit still applies LAG_MS after it was changed.
 */
#include "tests/sim/rollout/world.h"

#define LAG_MS (HOOK_MAX_MS + 4000) /* from a write of the leader to the start of a command */

static bool is_healthy(const struct agent *agent)
{
    return agent->unhealthy_ms < now_ms(agent->world) - HEALTHY_MS;
}

/* Returns how many hosts the operator now allows to change at once. */
static size_t current_limit(const struct world *world)
{
    const struct rollout_record *record = &world->record;
    size_t connected = 0, limit = record->policy.max_parallel;
    for (size_t i = 0; i < AGENT_COUNT; i++)
        connected += world->agents[i].contact_ms >= now_ms(world) - HEALTHY_MS;
    if (record->policy.max_parallel_percent) {
        limit = connected * record->policy.max_parallel_percent / 100;
        limit += !limit;
    }
    return record->state == ROLLOUT_ENDED || !limit || limit > AGENT_COUNT ? AGENT_COUNT : limit;
}

static size_t highest_recent_limit(const struct world *world)
{
    size_t limit = AGENT_COUNT;
    while (limit > 1 && world->allowed_ms[limit] < now_ms(world) - LAG_MS)
        limit--;
    return limit;
}

void pace_note_change(struct agent *agent, uint64_t part)
{
    struct world *world = agent->world;
    size_t limit = highest_recent_limit(world), changing = 0;
    agent->is_changing = part != agent->part;
    agent->part = part;
    if (!agent->is_changing)
        return;
    agent->hurried_ms = 0;
    trace(world, "host%td begins to change%s", agent - world->agents,
          is_healthy(agent) ? "" : ", and is not healthy");
    if (limit == AGENT_COUNT || !is_healthy(agent))
        return;
    for (const struct agent *other = world->agents; other < world->agents + AGENT_COUNT; other++)
        changing += other->is_changing && other->hook.is_running && is_healthy(other);
    judge_require(world, changing <= limit, "more healthy hosts change at once than the limit");
    world->totals[world->course]++;
    world->totals[TOTAL_FULL_WAVES] += changing == limit && limit > 1;
}

void pace_hurry(struct world *world, size_t entry)
{
    world->allowed_ms[AGENT_COUNT] = now_ms(world);
    world->hurried_to = world->record.base ? world->record.base : world->source.log[entry].revision;
    for (struct agent *agent = world->agents; agent < world->agents + AGENT_COUNT; agent++) {
        if (agent->part == judge_part(agent, entry) || !is_healthy(agent))
            continue;
        agent->hurried_ms = now_ms(world);
        world->totals[TOTAL_HURRIED] += current_limit(world) < AGENT_COUNT;
    }
}

void pace_step(struct world *world)
{
    /* A compaction that comes before the pin leaves members nothing to send. */
    bool may_be_lost = world->hurried_to < store_compact_revision(world->source.newest.store);
    world->allowed_ms[current_limit(world)] = now_ms(world);
    for (struct agent *agent = world->agents; agent < world->agents + AGENT_COUNT; agent++) {
        /* A later request or attempt may have given the host the files that it still has. */
        if (!is_healthy(agent) || may_be_lost || judge_has_due_part(agent))
            agent->hurried_ms = 0;
        /* Hosts go back with the undo, which waits while the leader can write nothing. */
        if (agent->hurried_ms && world->is_full && world->record.state == ROLLOUT_UNDOING)
            agent->hurried_ms = world->allowed_ms[AGENT_COUNT] = now_ms(world);
        judge_require(world, !agent->hurried_ms || now_ms(world) - agent->hurried_ms <= LAG_MS,
                      "a healthy host waits although --at-once was given");
    }
}
