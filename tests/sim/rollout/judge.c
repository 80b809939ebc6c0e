/* The rules of README.md. They rest on digests of the folder and on what the hosts have really
 * done, not on the marks of changes or on reports. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/mem.h"
#include "tests/sim/rollout/world.h"

/* What is true after one entry of the log. Entries are named by their indexes. */
struct fact {
    size_t since[PREFIX_COUNT]; /* the entry that has made this state of the prefix */
    size_t edited;              /* the last entry in which a user changed the folder */
    size_t good;                /* one with the state that every host may have */
    size_t target;              /* 0: no rollout runs */
    unsigned admitted;          /* a bit for each agent */
    int64_t time_ms;
};

void judge_require(const struct world *world, bool holds, const char *rule)
{
    if (holds)
        return;
    printf("after %" PRId64 " ms, at revision %" PRId64 ": %s\n", now_ms(world),
           store_revision(world->source.newest.store), rule);
    exit(1);
}

static size_t entry_of(const struct world *world, kv_rev revision)
{
    return (size_t)(source_entry_of(&world->source, revision) - world->source.log);
}

static uint64_t content_of(const struct world *world, size_t entry)
{
    return world->source.log[entry].contents[world->folder];
}

/* Returns the part of the folder that agent has. */
static size_t part_of(const struct agent *agent)
{
    size_t own = agent->host.prefix, folder = agent->world->folder;
    return strlen(prefixes[own]) > strlen(prefixes[folder]) ? own : folder;
}

/* The shown state of the agent's part of the folder is named by the entry that has made it. It is
 * allowed if, at that entry or later, it was the good state, or the target while this agent was
 * admitted. A return is judged by the revision whose files it has. */
void judge_shown(struct agent *agent, kv_rev revision)
{
    struct world *world = agent->world;
    struct mirror_state state;
    mirror_state_get(agent->host.mirror, &state);
    if (revision == agent->judged || state.source.cluster_id != world->source.cluster_id)
        return;
    agent->judged = revision;
    if (state.source.returned_to)
        revision = state.source.returned_to;
    size_t part = part_of(agent), shown = world->facts[entry_of(world, revision)].since[part];
    bool is_allowed = false;
    for (size_t i = shown; !is_allowed && i < world->source.count; i++) {
        const struct fact *fact = &world->facts[i];
        is_allowed = world->facts[fact->good].since[part] == shown ||
                     (fact->admitted >> (agent - world->agents) & 1 &&
                      world->facts[fact->target].since[part] == shown);
    }
    trace(world, "host%td has revision %" PRId64, agent - world->agents, revision);
    judge_require(world, is_allowed, "a host shows a state to which it was not admitted");
}

/* ---- the leader's entries ---- */

/* Returns when the first admitted host succeeded with the target of fact, or INT64_MAX. */
static int64_t first_success_ms(const struct world *world, const struct fact *fact)
{
    int64_t first_ms = INT64_MAX;
    for (size_t i = 0; i < AGENT_COUNT; i++) {
        const struct agent *agent = &world->agents[i];
        const struct success *successes = (const struct success *)agent->successes.data;
        size_t made = world->facts[fact->target].since[part_of(agent)];
        /* Go back to the first entry with this content. A host runs no command for a later change
         * that leaves the content as it is. */
        while (made && world->source.log[made - 1].contents[part_of(agent)] ==
                           world->source.log[made].contents[part_of(agent)])
            made--;
        for (size_t k = 0; fact->admitted >> i & 1 && k < agent->successes.size / sizeof *successes;
             k++)
            if (successes[k].revision >= world->source.log[made].revision &&
                successes[k].time_ms < first_ms)
                first_ms = successes[k].time_ms;
    }
    return first_ms;
}

static void check_step_end(const struct world *world, const struct fact *before)
{
    int64_t success_ms = first_success_ms(world, before);
    if (content_of(world, before->target) == content_of(world, before->good))
        return;
    judge_require(world, success_ms != INT64_MAX, "a step has ended without a success");
    judge_require(world, now_ms(world) - success_ms >= world->record.policy.bake_ms,
                  "a step has ended before its bake time");
}

/* Each host beyond the step's number replaces one that was in trouble. */
static void check_first_step(const struct world *world, const struct fact *fact)
{
    const struct rollout_step *step = &world->record.policy.steps[0];
    size_t count = 0;
    for (size_t i = 0; i < AGENT_COUNT; i++) {
        const struct agent *agent = &world->agents[i];
        count += fact->admitted >> i & 1 &&
                 agent->troubled_ms < world->facts[fact->target].time_ms - STANDING_SILENT_MS;
    }
    if (fact[-1].admitted == 0 && step->kind == ROLLOUT_STEP_COUNT)
        judge_require(world, count <= step->number, "the first step has too many hosts");
}

static void check_restore(const struct world *world, const struct fact *before, size_t entry)
{
    judge_require(world, before->edited <= before->target || before->edited <= before->good,
                  "a rollback has removed an edit");
    judge_require(world, content_of(world, entry) == content_of(world, before->good),
                  "a rollback has not restored the confirmed state");
}

static void check_result(struct world *world, const struct rollout_record *old, size_t entry)
{
    const struct rollout_result *result = &world->record.results[0];
    const struct fact *before = &world->facts[entry - 1];
    world->totals[TOTAL_CONFIRMED + result->outcome]++;
    if (result->outcome == ROLLOUT_CONFIRMED)
        check_step_end(world, before);
    if (result->outcome == ROLLOUT_PROMOTED)
        judge_require(
            world, old->request == ROLLOUT_REQUEST_PROMOTE || old->request == ROLLOUT_REQUEST_UNSET,
            "a rollout was promoted without a request");
    if (result->outcome == ROLLOUT_UNDONE)
        judge_require(world,
                      content_of(world, entry_of(world, world->record.confirmed)) ==
                          content_of(world, before->good),
                      "a failed state was confirmed");
}

static void check_transition(struct world *world, const struct rollout_record *old, size_t entry)
{
    const struct rollout_record *record = &world->record;
    const struct fact *fact = &world->facts[entry], *before = fact - 1;
    bool has_result =
        record->confirmed_total + record->failed_total > old->confirmed_total + old->failed_total;
    if (fact->since[world->folder] == entry)
        check_restore(world, before, entry);
    if (has_result)
        check_result(world, old, entry);
    else if (record->state != ROLLOUT_ENDED)
        judge_require(world, record->confirmed == old->confirmed, "a state was confirmed unseen");
    if (record->state != ROLLOUT_RUNNING || fact->target != before->target)
        return;
    if (record->step > old->step)
        check_step_end(world, before);
    if (record->step == 0 && fact->admitted != before->admitted)
        check_first_step(world, fact);
}

/* ---- facts ---- */

static void read_record(struct world *world)
{
    struct arena arena = {0};
    struct kv_item item;
    world->record = (struct rollout_record){.state = ROLLOUT_ENDED};
    if (stored_item(world, ROLLOUT_RECORD_PREFIX, &arena, &item))
        CHECK(rollout_record_decode(item.value, &world->record));
    arena_release(&arena);
}

static unsigned read_admitted(struct world *world)
{
    struct arena arena = {0};
    struct kv_item item;
    struct rollout_admitted admitted = {0};
    unsigned bits = 0;
    if (stored_item(world, ROLLOUT_ADMITTED_PREFIX, &arena, &item))
        CHECK(rollout_admitted_decode(item.value, &admitted) &&
              admitted.target == world->record.target);
    for (size_t i = 0; i < AGENT_COUNT; i++)
        if (rollout_admitted_find(&admitted, world->agents[i].host.subscriber.host))
            bits |= 1U << i;
    arena_release(&arena);
    return bits;
}

static void on_appended(struct source *source)
{
    struct world *world = container_of(source, struct world, source);
    const struct rollout_record old = world->record, *record = &world->record;
    size_t entry = source->count - 1;
    struct fact *fact = &world->facts[entry];
    *fact = fact[-1];
    fact->time_ms = now_ms(world);
    for (size_t i = 0; i < PREFIX_COUNT; i++)
        if (source->log[entry].digests[i] != source->log[entry - 1].digests[i])
            fact->since[i] = entry;
    read_record(world);
    if (!world->is_proposing && fact->since[world->folder] == entry)
        fact->edited = entry;
    if (old.state == ROLLOUT_ENDED)
        fact->good = entry;
    else if (record->confirmed != old.confirmed)
        fact->good = entry_of(world, record->confirmed);
    fact->target = rollout_has_target(record) ? entry_of(world, record->target) : 0;
    fact->admitted = read_admitted(world);
    trace(world,
          "revision %" PRId64 "%s%s: %s, confirmed %" PRId64 ", base %" PRId64 ", target %" PRId64
          ", step %u, admitted %#x, floor %" PRId64 "; %s",
          source->log[entry].revision, world->is_proposing ? " of the leader" : "",
          fact->since[world->folder] == entry ? " changes the folder" : "",
          rollout_phase_name(rollout_phase_of(record, false)), record->confirmed, record->base,
          record->target, record->step, fact->admitted,
          store_compact_revision(source->newest.store), record->progress.excused_hosts);
    if (world->is_proposing)
        check_transition(world, &old, entry);
}

bool judge_is_settled(struct world *world)
{
    struct arena arena = {0};
    struct kv_item item;
    bool has_changes = stored_item(world, ROLLOUT_CHANGED_PREFIX, &arena, &item) &&
                       item.mod_revision != world->record.ignored;
    arena_release(&arena);
    return !has_changes && !rollout_has_target(&world->record) && !world->record.request;
}

void judge_go_back(struct world *world)
{
    read_record(world);
}

void judge_init(struct world *world)
{
    CHECK(world->source.count == 1);
    world->facts = mem_xzalloc(SOURCE_LOG_MAX * sizeof *world->facts);
    world->source.appended = on_appended;
    read_record(world);
}

void judge_release(struct world *world)
{
    free(world->facts);
}
