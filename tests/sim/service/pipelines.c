/* Awaits each publish with the verdict and the default timeout of "publish --wait". It checks that
 * the wait ends, outlasts each bake, and reports the true result (promise P6 of README.md). */
#include "cluster/fleet/rollout/verdict.h"
#include "tests/sim/service/observations.h"

#define POLL_MS SECONDS(1)
#define STALL_MAX_MS SECONDS(125)
#define WAVE_MAX_MS SECONDS(30)
#define WAIT_MAX_MS SECONDS(1200)

void pipelines_note_publish(struct site *site, kv_rev revision)
{
    struct observations *seen = site->seen;
    if (!site->record.confirmed || seen->pipeline_count == PIPELINES_MAX)
        return;
    struct pipeline *pipeline = &seen->pipelines[seen->pipeline_count++];
    *pipeline =
        (struct pipeline){.revision = revision,
                          .began_ms = site->now_ms,
                          .earlier_attempts = seen->attempt_count - (seen->running != NULL)};
    wait_timer_start(&pipeline->timer, site->now_ms);
}

static void read_overview(struct site *site, struct rollout_overview *ret)
{
    struct kv_range range = {.key = BYTES_LITERAL(ROLLOUT_PREFIX),
                             .range_end = BYTES_LITERAL(ROLLOUT_END)};
    struct arena arena = {0};
    struct kv_range_result found;
    CHECK(store_range(site->store.store, &range, &arena, &found, &(kv_rev){0}, NULL) == ERR_OK);
    rollout_overview_set(ret, found.items, found.count);
    CHECK(ret->count == 1);
    arena_release(&arena);
}

static void check_outcome(struct site *site, kv_rev revision, enum verdict_outcome outcome)
{
    const struct observations *seen = site->seen;
    bool has_failed = false, has_ended_unconfirmed = false, is_confirmed = false;
    for (size_t i = 0; i < seen->attempt_count && !is_confirmed; i++) {
        const struct attempt *attempt = &seen->attempts[i];
        if (attempt->target < revision || attempt == seen->running)
            continue;
        is_confirmed = attempt->is_confirmed;
        has_failed |= attempt->has_failed && attempt->ended_ms > seen->retried_ms;
        has_ended_unconfirmed |= attempt->has_failed || attempt->has_ended_by_withdrawal;
    }
    if (outcome == VERDICT_APPLIED)
        promises_require(site, is_confirmed && !has_failed,
                         "P6: a wait succeeds although its change was not confirmed");
    else
        promises_require(site, has_ended_unconfirmed,
                         "P6: a wait fails although its change has not");
}

/* Returns true if the wait ends. */
static bool poll_rollout(struct site *site, struct pipeline *pipeline, struct staged_change *change)
{
    const struct rollout_record *record = &change->view.record;
    change->revision = pipeline->revision;
    verdict_judge_staged(change);
    if (change->state != STAGED_PENDING) {
        if (change->state != STAGED_UNTESTED) /* the command says so */
            check_outcome(site, pipeline->revision, verdict_of_staged(change, 1));
        return true;
    }
    (void)wait_timer_observe(&pipeline->timer, record, site->now_ms);
    if (site->now_ms >= pipeline->timer.deadline_ms) {
        site->totals[SITE_TIMEOUTS]++;
        promises_require(site, rollout_view_phase(&change->view) != ROLLOUT_PHASE_BAKING,
                         "P6: a wait gives up during a bake");
        /* A further attempt makes no progress until it has passed the ones before it. */
        promises_require(site,
                         site->seen->paced_ms < site->now_ms - WAVE_MAX_MS ||
                             site->seen->attempt_count > pipeline->earlier_attempts + 1,
                         "P6: a wait gives up while hosts change in waves");
        return true;
    }
    bool has_hosts = record->progress.admitted || record->progress.unaffected;
    uint64_t results = record->confirmed_total + record->failed_total + 1;
    if (has_hosts || record->state == ROLLOUT_UNDOING || rollout_is_going_back(record) ||
        pipeline->results != results)
        pipeline->active_ms = site->now_ms;
    if (record->state == ROLLOUT_RUNNING)
        pipeline->results = results;
    promises_require(site, site->now_ms - pipeline->active_ms < STALL_MAX_MS,
                     "P6: a wait goes on although no host is tried");
    promises_require(site, site->now_ms - pipeline->began_ms < WAIT_MAX_MS,
                     "P6: a wait does not end");
    return false;
}

void pipelines_tick(struct site *site)
{
    struct observations *seen = site->seen;
    struct rollout_overview overview = {0};
    if (!seen->pipeline_count || site->now_ms % POLL_MS)
        return;
    read_overview(site, &overview);
    struct staged_change change = {.view = overview.views[0]};
    for (size_t i = seen->pipeline_count; i-- > 0;) {
        if (poll_rollout(site, &seen->pipelines[i], &change)) {
            seen->pipelines[i] = seen->pipelines[--seen->pipeline_count];
            site->totals[SITE_WAITS]++;
        }
    }
    rollout_overview_release(&overview);
}
