#include "cluster/fleet/rollout/verdict.h"

#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"

struct round {
    struct verdict *verdict;
    const struct roster_view *view;
    const struct judged_change *change;
    enum verdict_rules rules;
};

/* ---- what earlier rounds have shown ---- */

static int compare_numbers(const void *left, const void *right)
{
    const uint64_t *a = left, *b = right;
    return (*a > *b) - (*a < *b);
}

/* Searches the first size bytes of the confirmed hosts. */
static bool is_confirmed(const struct verdict *verdict, size_t size, const struct roster_host *host)
{
    uint64_t number = guard_host_number(host);
    return size && bsearch(&number, verdict->confirmed.data, size / sizeof number, sizeof number,
                           compare_numbers);
}

/* Returns the guard's entry for host, or NULL. A publishing credential writes its own guard, and
 * could list any host in it. The leader ignores listed hosts outside the folder, so that the
 * credential learns nothing about them from a rollback. */
static struct guard_host *find_guarded(const struct round *round, const struct roster_host *host)
{
    bool is_outside = round->rules == VERDICT_RULES_STORED_GUARD &&
                      !rollout_overlaps(round->change->folder, host->prefix);
    if (round->rules == VERDICT_RULES_WAIT || is_outside)
        return NULL;
    return guard_record_find(round->verdict->guard, guard_host_number(host));
}

static void observe_base(const struct round *round)
{
    const struct roster_view *view = round->view;
    for (size_t i = 0; i < view->count; i++) {
        struct guard_host *guarded = find_guarded(round, &view->hosts[i]);
        if (guarded)
            guard_host_observe(guarded, round->verdict->guard, &view->hosts[i].presence,
                               view->cluster_id);
    }
    guard_record_sum_up(round->verdict->guard);
}

/* ---- one host ---- */

/* Returns the rollout that keeps the change from a late host, or NULL. */
static const struct rollout_view *find_holder(const struct round *round,
                                              const struct roster_host *host,
                                              const struct wanted_change *wanted)
{
    if (presence_problem(&host->presence)[0] || presence_has_change(&host->presence, wanted))
        return NULL;
    return rollout_overview_holder(round->change->rollouts, host->id, host->prefix,
                                   wanted->revision);
}

/* Only a host that was offline before the change is ignored. If it went offline afterwards, the
 * change may be the cause. */
static bool is_ignored(const struct round *round, const struct roster_host *host,
                       const struct judged_prefix *prefix)
{
    const struct judged_change *change = round->change;
    bool has_policy = host->id.size && rollout_overview_policy(change->rollouts, host->prefix);
    if (!(change->ignores_absent || has_policy) ||
        !roster_view_is_offline(round->view, &host->presence))
        return false;
    if (!prefix->time)
        return host->presence.seen_ms < change->begun_ms;
    return roster_view_last_seen(round->view, &host->presence, host->seen, change->now) <
           prefix->time;
}

static struct verdict_host judge_by_prefix(const struct round *round,
                                           const struct roster_host *host,
                                           const struct judged_prefix *prefix, bool was_confirmed)
{
    struct verdict_host judged = {.standing = standing_of(&host->presence, &prefix->wanted),
                                  .reason = VERDICT_HOST_COUNTED,
                                  .successor = was_confirmed ? 0 : prefix->successor};
    const struct rollout_view *holder =
        judged.standing == STANDING_LATE ? find_holder(round, host, &prefix->wanted) : NULL;
    if (holder) {
        judged.standing = STANDING_HELD;
        round->verdict->awaits_bake |= rollout_view_phase(holder) == ROLLOUT_PHASE_BAKING;
    }
    if (judged.successor && judged.standing != STANDING_FAILED && !MUTANT(WAIT_ACCEPTS_UNDONE))
        judged.standing = STANDING_SUPERSEDED;
    if (judged.standing != STANDING_APPLIED && is_ignored(round, host, prefix))
        judged.reason = VERDICT_HOST_IGNORED;
    if (judged.standing == STANDING_APPLIED && !was_confirmed)
        buf_append(&round->verdict->confirmed,
                   bytes_of(&(uint64_t){guard_host_number(host)}, sizeof(uint64_t)));
    return judged;
}

static struct verdict_host judge_by_guard(const struct round *round, const struct roster_host *host,
                                          const struct guard_host *guarded)
{
    struct wanted_change wanted = {.cluster_id = round->view->cluster_id,
                                   .revision = round->verdict->guard->revision};
    struct verdict_host judged = {.standing = standing_of(&host->presence, &wanted),
                                  .reason = VERDICT_HOST_COUNTED};
    if (!guarded)
        judged.reason = VERDICT_HOST_UNCONCERNED;
    else if (judged.standing == STANDING_ABSENT && guarded->flags & GUARD_HOST_WAS_ABSENT)
        judged.reason = VERDICT_HOST_IGNORED;
    return judged;
}

static struct verdict_host judge_host(const struct round *round, size_t index, bool was_confirmed)
{
    const struct roster_host *host = &round->view->hosts[index];
    const struct guard_host *guarded = find_guarded(round, host);
    bool is_stored = round->rules == VERDICT_RULES_STORED_GUARD;
    struct verdict_host judged =
        is_stored ? judge_by_guard(round, host, guarded)
                  : judge_by_prefix(round, host, round->change->prefixes[index], was_confirmed);
    bool has_result = judged.standing == STANDING_APPLIED || judged.standing == STANDING_FAILED;
    if (judged.reason == VERDICT_HOST_COUNTED && host->presence.has_left && !has_result)
        judged.reason = VERDICT_HOST_IGNORED;
    bool has_failed = judged.reason == VERDICT_HOST_COUNTED && judged.standing == STANDING_FAILED;
    if (has_failed && guarded && guard_host_is_excused(guarded, round->verdict->guard) &&
        !(is_stored && MUTANT(GUARD_DISAGREES)))
        judged.reason = VERDICT_HOST_EXCUSED;
    return judged;
}

/* ---- all hosts ---- */

static void count_host(struct verdict *verdict, const struct roster_host *host,
                       const struct verdict_host *judged)
{
    if (judged->reason == VERDICT_HOST_IGNORED) {
        verdict->counts.ignored++;
        return;
    }
    verdict->counts.concerned++;
    verdict->counts.by_standing[judged->standing]++;
    if (!verdict->culprit && judged->standing == STANDING_FAILED &&
        judged->reason == VERDICT_HOST_COUNTED)
        verdict->culprit = host;
    if (judged->successor &&
        (!verdict->superseded_by || judged->successor < verdict->superseded_by))
        verdict->superseded_by = judged->successor;
}

static void conclude(struct verdict *verdict, enum verdict_rules rules)
{
    const size_t *counts = verdict->counts.by_standing;
    size_t awaited = counts[STANDING_LATE] + counts[STANDING_HELD] + counts[STANDING_ABSENT];
    size_t ended = counts[STANDING_APPLIED] + counts[STANDING_FAILED] + counts[STANDING_SUPERSEDED];
    CHECK(awaited + ended == verdict->counts.concerned);
    if (counts[STANDING_FAILED])
        verdict->outcome = verdict->culprit ? VERDICT_FAILED : VERDICT_EXCUSED;
    else if (counts[STANDING_SUPERSEDED])
        verdict->outcome = VERDICT_SUPERSEDED;
    else if (awaited)
        verdict->outcome = VERDICT_LATE;
    else
        verdict->outcome = ended ? VERDICT_APPLIED : VERDICT_NO_HOSTS;
    verdict->is_decided = !awaited || (rules != VERDICT_RULES_WAIT && verdict->culprit);
}

void verdict_judge(struct verdict *verdict, const struct roster_view *view,
                   const struct judged_change *change, enum verdict_rules rules)
{
    struct round round = {verdict, view, change, rules};
    size_t confirmed_size = verdict->confirmed.size, unconcerned = 0;
    CHECK((rules == VERDICT_RULES_WAIT) == !verdict->guard);
    *verdict = (struct verdict){
        .hosts = mem_xrealloc(verdict->hosts, (view->count + 1) * sizeof *verdict->hosts),
        .guard = verdict->guard,
        .confirmed = verdict->confirmed};
    if (verdict->guard)
        observe_base(&round);
    for (size_t i = 0; i < view->count; i++) {
        verdict->hosts[i] =
            judge_host(&round, i, is_confirmed(verdict, confirmed_size, &view->hosts[i]));
        if (verdict->hosts[i].reason == VERDICT_HOST_UNCONCERNED)
            unconcerned++;
        else
            count_host(verdict, &view->hosts[i], &verdict->hosts[i]);
    }
    CHECK(unconcerned + verdict->counts.ignored + verdict->counts.concerned == view->count);
    if (verdict->confirmed.size > confirmed_size)
        qsort(verdict->confirmed.data, verdict->confirmed.size / sizeof(uint64_t), sizeof(uint64_t),
              compare_numbers);
    conclude(verdict, rules);
}

bool verdict_needs_successors(const struct verdict *verdict, const struct roster_view *view,
                              const struct judged_change *change)
{
    for (size_t i = 0; i < view->count; i++)
        if (standing_of(&view->hosts[i].presence, &change->prefixes[i]->wanted) ==
                STANDING_APPLIED &&
            !is_confirmed(verdict, verdict->confirmed.size, &view->hosts[i]))
            return true;
    return false;
}

void verdict_release(struct verdict *verdict)
{
    free(verdict->hosts);
    buf_release(&verdict->confirmed);
    *verdict = (struct verdict){0};
}

/* ---- by the record of a policy ---- */

/* Returns true if revision is older than all results that the record still has, and a failure is
 * among the dropped ones. The change may then have failed. */
static bool has_dropped_failure(const struct rollout_record *record, kv_rev revision)
{
    uint64_t failures = 0;
    for (size_t i = 0; i < record->result_count; i++)
        failures += record->results[i].outcome >= ROLLOUT_UNDONE;
    return record->result_count == ROLLOUT_RESULTS_MAX && failures < record->failed_total &&
           revision < record->results[ROLLOUT_RESULTS_MAX - 1].first;
}

kv_rev verdict_last_unconfirmed(const struct rollout_view *view)
{
    if (view->waiting_last || !rollout_view_base(view))
        return view->waiting_last;
    return rollout_has_target(&view->record) ? view->record.target : view->record.results[0].target;
}

void verdict_judge_staged(struct staged_change *change)
{
    const struct rollout_record *record = &change->view.record;
    /* After "rollout retry", the change runs again while the record still has the result of its
     * last attempt. That old result must not count. */
    bool is_running = rollout_has_target(record) && record->first <= change->revision &&
                      change->revision <= record->target;
    const struct rollout_result *result =
        is_running ? NULL : rollout_result_of(record, change->revision);
    change->result = result ? *result : record->untested;
    if (result)
        change->state = STAGED_DECIDED;
    else if (change->revision <= change->view.create_revision)
        change->state = STAGED_NEVER;
    else if (change->revision > record->confirmed &&
             change->revision <= verdict_last_unconfirmed(&change->view))
        change->state =
            change->revision <= record->untested.target ? STAGED_UNTESTED : STAGED_PENDING;
    else
        change->state =
            has_dropped_failure(record, change->revision) ? STAGED_FORGOTTEN : STAGED_NEVER;
}

enum verdict_outcome verdict_of_staged(const struct staged_change *changes, size_t count)
{
    enum verdict_outcome outcome = VERDICT_APPLIED;
    for (const struct staged_change *change = changes; change < changes + count; change++) {
        if (change->state == STAGED_DECIDED && change->result.outcome >= ROLLOUT_UNDONE)
            return VERDICT_FAILED;
        if (change->state == STAGED_PENDING || change->state == STAGED_FORGOTTEN)
            outcome = VERDICT_LATE;
    }
    return outcome;
}
