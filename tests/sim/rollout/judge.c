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
    size_t edited;              /* the last entry in which a user changed the folder's files */
    size_t good;                /* one with the state that every host may have */
    size_t target;              /* 0: no rollout runs */
    unsigned admitted;          /* a bit for each agent */
    unsigned ever_admitted;     /* also those that were revoked during this attempt */
    unsigned held;              /* those that are still listed for an attempt that has ended */
    size_t requested;           /* the last entry in which the operator asked for a promotion */
    size_t promoted;            /* the entry that has carried it out, while it lasts; or 0 */
    bool is_paused;
    bool overrides_pause; /* "promote" was carried out during this pause */
    uint64_t sibling;     /* the content of VIEW_SIBLING */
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

uint64_t judge_content(const struct world *world, size_t view, size_t entry)
{
    return view == VIEW_SIBLING ? world->facts[entry].sibling
                                : world->source.log[entry].contents[view];
}

static uint64_t content_of(const struct world *world, size_t entry)
{
    return judge_content(world, world->folder, entry);
}

size_t judge_part_view(const struct agent *agent)
{
    struct bytes view = bytes_of_text(view_name(agent->view));
    struct bytes folder = bytes_of_text(prefixes[agent->world->folder]);
    return bytes_starts_with(view, folder)   ? agent->view
           : bytes_starts_with(folder, view) ? agent->world->folder
                                             : VIEW_COUNT;
}

uint64_t judge_part(const struct agent *agent, size_t entry)
{
    size_t view = judge_part_view(agent);
    return view == VIEW_COUNT ? 0 : judge_content(agent->world, view, entry);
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

/* What the success of a host says about a change. */
enum evidence { EVIDENCE_NONE, EVIDENCE_UNKNOWN, EVIDENCE_SHOWN };

static enum evidence evidence_of(const struct agent *agent, const struct fact *fact)
{
    const struct world *world = agent->world;
    if (!agent->is_old)
        return judge_part(agent, fact->target) != judge_part(agent, fact->good) ? EVIDENCE_SHOWN
                                                                                : EVIDENCE_NONE;
    return judge_content(world, part_of(agent), fact->target) !=
                   judge_content(world, part_of(agent), fact->good)
               ? EVIDENCE_UNKNOWN
               : EVIDENCE_NONE;
}

/* Returns when the first of hosts with at least this evidence succeeded with the target of fact, or
 * INT64_MAX. */
static int64_t first_success_ms(const struct world *world, const struct fact *fact, unsigned hosts,
                                enum evidence evidence)
{
    int64_t first_ms = INT64_MAX;
    for (size_t i = 0; i < AGENT_COUNT; i++) {
        const struct agent *agent = &world->agents[i];
        const struct success *successes = (const struct success *)agent->successes.data;
        size_t made = world->facts[fact->target].since[part_of(agent)];
        if (evidence_of(agent, fact) < evidence)
            continue;
        /* Go back to the first entry with this content. A host runs no command for a later change
         * that leaves the content as it is. */
        while (made && world->source.log[made - 1].contents[part_of(agent)] ==
                           world->source.log[made].contents[part_of(agent)])
            made--;
        for (size_t k = 0; hosts >> i & 1 && k < agent->successes.size / sizeof *successes; k++)
            if (successes[k].revision >= world->source.log[made].revision &&
                successes[k].time_ms < first_ms)
                first_ms = successes[k].time_ms;
    }
    return first_ms;
}

static bool has_success(const struct world *world, const struct fact *fact, enum evidence evidence)
{
    return first_success_ms(world, fact, fact->admitted, evidence) != INT64_MAX;
}

/* A host that is admitted during a bake gets only the rest of it, even if the host that began the
 * bake is revoked. */
static bool has_baked(const struct world *world, const struct fact *fact, enum evidence evidence)
{
    return first_success_ms(world, fact, fact->ever_admitted, evidence) <=
           now_ms(world) - world->record.policy.bake_ms;
}

/* Where a mount shows only a subfolder, the best evidence that a connected host can give is
 * required. For one that cannot store the change, the next best will do. */
static void check_evidence(const struct world *world, const struct fact *before)
{
    enum evidence best = EVIDENCE_NONE;
    /* After a compaction that came before the pin, nobody knows which subfolders have changed. */
    bool may_be_unknown = store_compact_revision(world->source.newest.store) >
                          world->source.log[before->good].revision;
    bool has_subfolder = false, has_blind = false;
    for (const struct agent *agent = world->agents; agent < world->agents + AGENT_COUNT; agent++) {
        enum evidence evidence = evidence_of(agent, before);
        if (agent->absent_ms >= now_ms(world) - HEALTHY_MS)
            continue;
        if (may_be_unknown && (agent->is_old || judge_part_view(agent) != world->folder))
            evidence = EVIDENCE_NONE;
        if (evidence && agent->unable_ms >= now_ms(world) - HEALTHY_MS)
            evidence = may_be_unknown ? EVIDENCE_NONE : evidence - 1;
        has_subfolder |= !agent->is_old && judge_part_view(agent) != part_of(agent);
        has_blind |= evidence == EVIDENCE_NONE && judge_is_admitted(agent);
        best = evidence > best ? evidence : best;
    }
    if (!has_subfolder)
        return;
    world->totals[TOTAL_SHOWN_STEPS] += has_blind && best == EVIDENCE_SHOWN;
    judge_require(world, has_success(world, before, best),
                  "a step has ended without a host that shows the change");
    judge_require(world, has_baked(world, before, best),
                  "a step has ended before a host that shows the change has baked");
}

static void check_step_end(const struct world *world, const struct fact *before)
{
    if (content_of(world, before->target) == content_of(world, before->good))
        return;
    judge_require(world, has_success(world, before, EVIDENCE_NONE),
                  "a step has ended without a success");
    judge_require(world, has_baked(world, before, EVIDENCE_NONE),
                  "a step has ended before its bake time");
    check_evidence(world, before);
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

/* The leader reads the folder at some time between the request and its own write. */
static void check_promoted_files(const struct world *world, const struct fact *fact)
{
    bool was_requested = false;
    for (size_t i = fact->requested; i <= fact->promoted; i++)
        was_requested |= content_of(world, i) == content_of(world, fact->good);
    judge_require(world, was_requested,
                  "other files were promoted than the folder had at the request");
}

static void check_result(struct world *world, size_t entry)
{
    const struct rollout_result *result = &world->record.results[0];
    const struct fact *fact = &world->facts[entry], *before = fact - 1;
    world->totals[TOTAL_CONFIRMED + result->outcome]++;
    if (result->outcome == ROLLOUT_CONFIRMED)
        check_step_end(world, before);
    if (result->outcome == ROLLOUT_PROMOTED) {
        judge_require(world, fact->promoted, "a rollout was promoted without a request");
        check_promoted_files(world, fact);
    }
    world->totals[TOTAL_PAUSED_RESULTS] += before->is_paused;
    if (result->outcome == ROLLOUT_UNDONE)
        judge_require(world, content_of(world, fact->good) == content_of(world, before->good),
                      "a failed state was confirmed");
}

/* Only a "promote" during the pause moves a change on. An abort of waiting changes has a target too, but
 * does not run. */
static void check_pause(const struct world *world, const struct fact *fact)
{
    const struct fact *before = fact - 1;
    bool has_new_target = fact->target != before->target;
    if (!before->is_paused || (fact->promoted && fact->overrides_pause))
        return;
    judge_require(world, !(fact->admitted & ~(has_new_target ? 0 : before->admitted)),
                  "a host was admitted during a pause");
    judge_require(world, content_of(world, fact->good) == content_of(world, before->good),
                  "a change was confirmed during a pause");
    judge_require(world, !has_new_target || world->record.state != ROLLOUT_RUNNING,
                  "an attempt was started during a pause");
}

static void check_transition(struct world *world, const struct rollout_record *old, size_t entry)
{
    const struct rollout_record *record = &world->record;
    const struct fact *fact = &world->facts[entry], *before = fact - 1;
    bool has_result =
        record->confirmed_total + record->failed_total > old->confirmed_total + old->failed_total;
    if (fact->since[world->folder] == entry)
        check_restore(world, before, entry);
    check_pause(world, fact);
    if (has_result)
        check_result(world, entry);
    else if (record->state != ROLLOUT_ENDED)
        judge_require(world, record->confirmed == old->confirmed, "a state was confirmed unseen");
    if (record->state != ROLLOUT_RUNNING || fact->target != before->target || fact->promoted)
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

static void read_admitted(struct world *world, struct fact *fact)
{
    struct arena arena = {0};
    struct kv_item item;
    struct rollout_admitted admitted = {0};
    unsigned bits = 0;
    if (stored_item(world, ROLLOUT_ADMITTED_PREFIX, &arena, &item))
        CHECK(rollout_admitted_decode(item.value, &admitted));
    for (size_t i = 0; i < AGENT_COUNT; i++)
        if (rollout_admitted_find(&admitted, world->agents[i].host.subscriber.host))
            bits |= 1U << i;
    arena_release(&arena);
    bool is_running =
        world->record.state == ROLLOUT_RUNNING && admitted.target == world->record.target;
    fact->admitted = is_running ? bits : 0;
    fact->ever_admitted =
        fact->admitted | (fact->target == fact[-1].target ? fact[-1].ever_admitted : 0);
    fact->held = is_running ? 0 : bits;
}

static bool is_promotion(enum rollout_request request)
{
    return request == ROLLOUT_REQUEST_PROMOTE || request == ROLLOUT_REQUEST_UNSET;
}

static enum total course_back(const struct rollout_record *old, const struct rollout_record *record)
{
    if (old->request == ROLLOUT_REQUEST_ABORT)
        return TOTAL_PACED_ABORTED;
    if (record->state == ROLLOUT_UNDOING ||
        (record->failed_total > old->failed_total && record->results[0].outcome == ROLLOUT_FAILED))
        return TOTAL_PACED_FAILED;
    return record->state == ROLLOUT_RUNNING || old->request ? TOTAL_PACED_RESTARTED
                                                            : TOTAL_PACED_WITHDRAWN;
}

/* Notes the request that an entry of the leader has carried out, and where hosts go now. */
static void follow_leader(struct world *world, const struct rollout_record *old, size_t entry)
{
    const struct rollout_record *record = &world->record;
    struct fact *fact = &world->facts[entry];
    enum rollout_request request = record->request ? ROLLOUT_REQUEST_NONE : old->request;
    if (is_promotion(request)) {
        fact->promoted = entry;
        fact->overrides_pause = fact->is_paused;
    } else if (fact->target && fact->target != fact[-1].target) {
        fact->promoted = 0;
    }
    if (request && old->is_at_once)
        pace_hurry(world, fact->promoted == entry && fact->target ? fact->target : fact->good);
    if (request == ROLLOUT_REQUEST_ABORT && fact[-1].promoted)
        judge_require(world, record->state != ROLLOUT_RUNNING,
                      "a promotion has outlasted an abort");
    else if (request == ROLLOUT_REQUEST_ABORT && old->is_at_once && fact[-1].held)
        judge_require(world, record->state != ROLLOUT_UNDOING || old->state == ROLLOUT_UNDOING,
                      "\"abort --at-once\" has done more than hurry a way back");
    if (fact->held && !fact[-1].held)
        world->course = course_back(old, record);
    else if (fact->admitted)
        world->course = fact->promoted ? TOTAL_PACED_PROMOTED : TOTAL_PACED_OUTWARDS;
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
    if (fact->since[0] == entry)
        fact->sibling =
            tree_digest(&source->newest.kv, run_direct, view_name(VIEW_SIBLING), DIGEST_CONTENT);
    read_record(world);
    if (!world->is_proposing && content_of(world, entry) != content_of(world, entry - 1))
        fact->edited = entry;
    if (old.state == ROLLOUT_ENDED)
        fact->good = entry;
    else if (record->confirmed != old.confirmed)
        fact->good = entry_of(world, record->confirmed);
    fact->target = rollout_has_target(record) ? entry_of(world, record->target) : 0;
    read_admitted(world, fact);
    fact->is_paused = operator_has_paused(world);
    fact->overrides_pause &= fact->is_paused;
    world->totals[TOTAL_PAUSED_ATTEMPTS] += fact->is_paused && !fact[-1].is_paused && fact->target;
    trace(world,
          "revision %" PRId64 "%s%s: %s, confirmed %" PRId64 ", base %" PRId64 ", target %" PRId64
          ", step %u, admitted %#x, held %#x, floor %" PRId64 "%s; %s",
          source->log[entry].revision, world->is_proposing ? " of the leader" : "",
          fact->since[world->folder] == entry ? " changes the folder" : "",
          rollout_phase_name(rollout_phase_of(record, false)), record->confirmed, record->base,
          record->target, record->step, fact->admitted, fact->held,
          store_compact_revision(source->newest.store), fact->is_paused ? ", paused" : "",
          record->progress.excused_hosts);
    if (!old.request && is_promotion(record->request))
        fact->requested = entry;
    if (!world->is_proposing)
        return;
    follow_leader(world, &old, entry);
    check_transition(world, &old, entry);
    if (record->state != ROLLOUT_RUNNING)
        fact->promoted = 0;
}

static const struct fact *newest_fact(const struct world *world)
{
    return &world->facts[world->source.count - 1];
}

bool judge_is_admitted(const struct agent *agent)
{
    return newest_fact(agent->world)->admitted >> (agent - agent->world->agents) & 1;
}

size_t judge_count_admitted(const struct world *world)
{
    return (size_t)__builtin_popcount(newest_fact(world)->admitted);
}

bool judge_is_held(const struct agent *agent)
{
    return newest_fact(agent->world)->held >> (agent - agent->world->agents) & 1;
}

bool judge_has_due_part(const struct agent *agent)
{
    const struct fact *fact = newest_fact(agent->world);
    bool is_target_due = judge_is_admitted(agent) || fact->promoted;
    return agent->part == judge_part(agent, is_target_due ? fact->target : fact->good);
}

bool judge_is_settled(struct world *world)
{
    struct arena arena = {0};
    struct kv_item item;
    bool has_changes = stored_item(world, ROLLOUT_CHANGED_PREFIX, &arena, &item) &&
                       item.mod_revision != world->record.ignored;
    arena_release(&arena);
    return !has_changes && !rollout_has_target(&world->record) && !world->record.request &&
           !newest_fact(world)->held;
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
    world->course = TOTAL_PACED_OUTWARDS;
    read_record(world);
}

void judge_release(struct world *world)
{
    free(world->facts);
}
