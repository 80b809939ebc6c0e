/* Hosts with real mirrors and gates. Their commands, and the way of their reports, are models. */
#include <stdio.h>

#include "cluster/mirror/mirror_internal.h"
#include "cluster/mirror/self_test.h"
#include "tests/sim/rollout/world.h"

#define RECONNECT_MAX_MS 2000 /* a longer time without a member is an absence */

static void ignore_result(struct kv_request *request, enum err_code code)
{
    (void)request;
    CHECK(code == ERR_OK);
}

static void run_reads(struct kv *kv)
{
    serving_turn(container_of(kv, struct mirror, serving.kv));
}

bool has_poison(struct kv *kv, void (*run)(struct kv *kv), bool fails_check)
{
    struct kv_request request = {.kind = KV_RANGE,
                                 .range = {.key = BYTES_LITERAL(POISON_KEY), .serializable = true},
                                 .done = ignore_result};
    kv_submit(kv, &request);
    run(kv);
    const struct kv_range_result *found = &request.result.range;
    bool has = found->count && (!fails_check || found->items[0].value.size);
    kv_request_release(&request);
    return has;
}

static bool accepts(struct checked *checked)
{
    return !has_poison(mirror_kv(checked->received->mirror), run_reads, true);
}

static struct host *shown_of(struct agent *agent)
{
    return agent->host.checked ? &agent->checked.shown : &agent->host;
}

static struct gate_state state_of(const struct agent *agent)
{
    struct gate_state state = {0};
    if (agent->host.checked)
        gate_state_get(agent->checked.gate, &state);
    else
        mirror_state_get(agent->host.mirror, &state.mirror);
    return state;
}

/* ---- --on-change ---- */

/* Models --on-change for a new revision. If the files equal those of the last result, that result
 * extends to the revision. Otherwise the command starts, and its result is due at result_ms. */
static void examine(struct agent *agent, kv_rev revision)
{
    struct world *world = agent->world;
    struct kv *kv = mirror_kv(shown_of(agent)->mirror);
    uint64_t fingerprint = tree_digest(kv, run_reads, view_name(agent->view), DIGEST_CONTENT);
    judge_require(world, !agent->host.checked || !has_poison(kv, run_reads, true),
                  "a host shows a state that it has rejected");
    agent->examined = revision;
    if (fingerprint == agent->fingerprint) {
        agent->hook.last = revision;
        return;
    }
    bool fails =
        agent->is_broken || (agent->view != VIEW_SIBLING && has_poison(kv, run_reads, false));
    bool is_slow = below(world, world->has_limits ? 2 : 10) == 0;
    size_t part = judge_part_view(agent);
    agent->result = (struct hook_status){.outcome = fails ? HOOK_FAILED : HOOK_SUCCEEDED,
                                         .first = revision,
                                         .last = revision,
                                         .exit_status = fails};
    agent->result_fingerprint = fingerprint;
    agent->result_ms = now_ms(world) + (int64_t)below(world, is_slow ? HOOK_MAX_MS : 200);
    agent->hook.is_running = true;
    pace_note_change(agent, part == VIEW_COUNT ? 0
                            : part == agent->view
                                ? fingerprint
                                : tree_digest(kv, run_reads, view_name(part), DIGEST_CONTENT));
}

static void run_command(struct agent *agent, kv_rev revision)
{
    if (agent->hook.is_running && now_ms(agent->world) >= agent->result_ms) {
        agent->hook = agent->result;
        agent->fingerprint = agent->result_fingerprint;
    }
    if (!agent->hook.is_running && revision != agent->examined)
        examine(agent, revision);
    const struct success *successes = (const struct success *)agent->successes.data;
    size_t count = agent->successes.size / sizeof *successes;
    struct success success = {agent->hook.last, now_ms(agent->world)};
    if (agent->hook.outcome == HOOK_SUCCEEDED &&
        success.revision > (count ? successes[count - 1].revision : 0))
        buf_append(&agent->successes, bytes_of(&success, sizeof success));
}

/* ---- reports ---- */

static struct report_entry *entry_of(struct agent *agent)
{
    struct world *world = agent->world;
    struct report_entry *entry =
        report_table_change(&world->reports, agent->reported_to - world->source.members + 1,
                            bytes_of(&agent->id, sizeof agent->id));
    entry->seen_ms = now_ms(world);
    return entry;
}

static void follow_connection(struct agent *agent)
{
    if (agent->reported_to && agent->reported_to != agent->host.member)
        entry_of(agent)->is_connected = false;
    if (agent->reported_to != agent->host.member)
        agent->report_ms = 0;
    agent->reported_to = agent->host.member;
}

static void report(struct agent *agent, const struct gate_state *state)
{
    struct world *world = agent->world;
    struct report_entry *entry = entry_of(agent);
    if (!entry->is_connected)
        entry->connected_ms = now_ms(world);
    entry->is_connected = true;
    entry->report = (struct host_report){.cluster_id = state->mirror.source.cluster_id,
                                         .revision = state->mirror.durable,
                                         .through = state->mirror.durable_through,
                                         .hook = agent->hook,
                                         .tested = agent->tested,
                                         .rejection = state->rejection,
                                         .rejected_cluster_id = state->rejected_cluster_id};
    if (state->mirror.problem)
        (void)snprintf(entry->report.problem, sizeof entry->report.problem, "%s",
                       state->mirror.problem);
    self_test_report(state, false, &entry->report);
    agent->tested = entry->report.tested;
    if (mirror_note_report(agent->host.mirror, &entry->report))
        host_disconnect(&agent->host);
    agent->report_ms = now_ms(world) + (int64_t)below(world, 400);
}

/* ---- life ---- */

static void on_changed(struct kv_observer *observer, const struct kv_changed *changed)
{
    struct agent *agent = container_of(observer, struct agent, host.observer);
    agent->forward_change(observer, changed);
    judge_shown(agent, changed->revision);
}

/* While the confirmed state is compacted, a host that needs a seed gets none, and no test. A host
 * with a wider prefix than the pin's also gets no return after its release. */
static bool is_unfed(const struct agent *agent, const struct mirror_state *state)
{
    const struct world *world = agent->world;
    kv_rev base = world->record.base;
    if (!base || base >= store_compact_revision(world->source.newest.store))
        return false;
    bool is_wider = strlen(prefixes[agent->host.prefix]) < strlen(prefixes[world->folder]);
    bool awaits_return = state->revision > base && !state->source.returned_to &&
                         !judge_is_admitted(agent) && !judge_is_held(agent);
    return (!state->is_connected && !state->is_seeding) || (is_wider && awaits_return);
}

static void note_health(struct agent *agent, const struct gate_state *state)
{
    int64_t time_ms = now_ms(agent->world);
    bool is_failing = state->mirror.problem || agent->hook.outcome == HOOK_FAILED ||
                      state->rejection.outcome == HOOK_FAILED;
    if (!agent->reported_to || is_failing)
        agent->troubled_ms = time_ms;
    if (state->mirror.problem)
        agent->unable_ms = time_ms;
    if (agent->reported_to && agent->reported_to->has_quorum)
        agent->contact_ms = time_ms;
    if (time_ms - agent->contact_ms > RECONNECT_MAX_MS)
        agent->absent_ms = time_ms;
    bool has_copy = state->mirror.source.cluster_id == agent->world->source.cluster_id;
    if (!is_unfed(agent, &state->mirror))
        agent->fed_ms = time_ms;
    bool is_starved = time_ms - agent->fed_ms > HEALTHY_MS;
    if (is_failing || !has_copy || is_starved || agent->is_stalled || agent->absent_ms == time_ms)
        agent->unhealthy_ms = time_ms;
}

void agent_step(struct agent *agent)
{
    struct gate_state state = {0};
    /* A step would wait for it without a limit. */
    agent->is_stalled &= !judge_is_admitted(agent);
    if (agent->state == AGENT_RUNNING) {
        if (!agent->is_stalled)
            host_step(&agent->host);
        judge_shown(agent, agent->host.seen.revision);
        state = state_of(agent);
    }
    if (state.mirror.has_copy)
        run_command(agent, state.mirror.revision);
    follow_connection(agent);
    if (agent->reported_to && now_ms(agent->world) >= agent->report_ms)
        report(agent, &state);
    note_health(agent, &state);
}

void agent_crash(struct agent *agent)
{
    host_crash(&agent->host);
    if (agent->hook.is_running)
        agent->fingerprint = FINGERPRINT_NONE;
    agent->hook.is_running = false;
    agent->examined = 0;
    agent->tested = 0;
    agent->is_stalled = false;
    agent->absent_ms = agent->unhealthy_ms = now_ms(agent->world);
    follow_connection(agent);
}

bool agent_is_current(struct agent *agent)
{
    const struct world *world = agent->world;
    return agent->host.mirror && state_of(agent).mirror.is_connected && !agent->hook.is_running &&
           agent->fingerprint == judge_content(world, agent->view, world->source.count - 1);
}

/* Returns the prefix itself, or a view within it. */
static size_t any_view(struct world *world, size_t prefix)
{
    size_t view = below(world, VIEW_COUNT);
    bool is_within = strncmp(view_name(view), prefixes[prefix], strlen(prefixes[prefix])) == 0;
    return is_within ? view : prefix;
}

/* Most are invited to the folder itself. The first one always mounts it, and is in the group. In
 * half of the runs, others show only a subfolder of their invitation. */
void agents_init(struct world *world)
{
    bool has_views = below(world, 2);
    for (size_t i = 0; i < AGENT_COUNT; i++) {
        struct agent *agent = &world->agents[i];
        size_t prefix = i == 0 || below(world, 4) ? world->folder : below(world, PREFIX_COUNT);
        *agent = (struct agent){.world = world,
                                .group = i == 0 || below(world, 4) == 0 ? CANARY_GROUP : "web",
                                .view = has_views && i ? any_view(world, prefix) : prefix,
                                .is_old = i % 4 == 3,
                                .hook.outcome = HOOK_SUCCEEDED};
        for (size_t k = 0; k < sizeof agent->id.bytes; k++)
            agent->id.bytes[k] = (uint8_t)below(world, 256);
        host_init(&agent->host, &world->source, prefix, &world->time.clock);
        agent->host.subscriber.host = rollout_host_number(bytes_of(&agent->id, sizeof agent->id));
        agent->forward_change = agent->host.observer.changed;
        agent->host.observer.changed = on_changed;
        if (below(world, 3) == 0) {
            checked_init(&agent->checked, &agent->host);
            agent->checked.accepts = accepts;
        }
        agent->host.forgets_returns = agent->is_old;
        trace(world, "host%zu mounts %s of %s in group %s%s", i, view_name(agent->view),
              prefixes[prefix], agent->group, agent->host.checked ? ", with a check" : "");
    }
}

void agents_release(struct world *world)
{
    for (size_t i = 0; i < AGENT_COUNT; i++) {
        struct agent *agent = &world->agents[i];
        world->totals[TOTAL_RETURN_JUMPS] += agent->host.return_jumps;
        world->totals[TOTAL_LEAVING_JUMPS] += agent->host.leaving_jumps;
        host_release(&agent->host);
        if (agent->host.checked)
            checked_release(&agent->checked);
        buf_release(&agent->successes);
    }
}
