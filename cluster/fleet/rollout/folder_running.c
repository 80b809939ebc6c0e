/* Runs an attempt: stores what steps.h decides, unless the change is withdrawn or must wait. */
#include <stdio.h>

#include "cluster/fleet/rollout/folder_internal.h"
#include "cluster/fleet/rollout/losses.h"
#include "cluster/fleet/rollout/repeats.h"

#define PROGRESS_PAUSE_MS 1000
#define NEW_FILE_WAIT_MS 60000 /* it may be a log, which is never finished */
#define REVIEW_PAUSE_MS 1000   /* and 1 ms for each host, since their records are read again */

/* roster is NULL if no view is ready. */
static struct steps_input input_of(const struct work *work)
{
    const struct rollout_folder *folder = work->folder;
    const struct folder_stored *stored = work->stored;
    struct steps_input input = {.folder = buf_bytes(&folder->name),
                                .folders = stored->folders ? stored->folders->value : BYTES_EMPTY,
                                .record = &work->record,
                                .extent = &folder->change.extent,
                                .roster = roster_view(work->turn->roster, work->turn->now_ms),
                                .now = clock_wall_ns(folder->options->clock),
                                .revision = stored->revision,
                                .has_safeguards = work->has_safeguards};
    if (!stored->admitted || !rollout_admitted_decode(stored->admitted->value, &input.admitted) ||
        input.admitted.target != work->record.target)
        input.admitted = (struct rollout_admitted){0};
    return input;
}

bool folder_end_attempt(struct work *work)
{
    struct steps_input input = input_of(work);
    CHECK(work->record.state == ROLLOUT_RUNNING);
    if (!work->has_safeguards)
        return false;
    bool may_have_shown = census_may_have_shown(&input); /* it reads the earlier return */
    losses_add(&work->record.losses, &input);
    if (input.admitted.hosts.size)
        work->record.returned = rollout_reserved_revision(&work->record);
    return may_have_shown || work->folder->clock.has_revoked;
}

static void restart(struct work *work)
{
    (void)folder_end_attempt(work);
    folder_start_attempt(work);
}

/* ---- steps ---- */

/* A pin serves only hosts that have nothing but the folder, and none of 0.3. */
static bool is_target_lost(const struct work *work, const struct roster_view *roster)
{
    struct bytes name = buf_bytes(&work->folder->name);
    if (!folder_is_compacted(work, folder_unchanged_through(work)))
        return false;
    for (size_t i = 0; i < roster->count; i++) {
        const struct roster_host *host = &roster->hosts[i];
        const struct report_entry *entry = host->presence.entry;
        bool is_old =
            entry && bytes_starts_with(bytes_of_text(entry->report.version), BYTES_LITERAL("0.3."));
        if (host->number && rollout_overlaps(name, host->prefix) &&
            (is_old || host->prefix.size < name.size))
            return true;
    }
    return !kept_states_find(&work->folder->kept, work->record.target);
}

static bool is_stored(const struct work *work)
{
    struct buf value = {0};
    rollout_record_encode(&work->record, &value);
    bool is_equal = bytes_equal(buf_bytes(&value), work->stored->record->value);
    buf_release(&value);
    return is_equal;
}

static void continue_rollout(struct work *work, const struct steps_decision *decision,
                             bool has_advanced)
{
    struct buf value = {0};
    if (decision->is_admitted_changed) {
        rollout_admitted_encode(&(struct rollout_admitted){.target = work->record.target,
                                                           .hosts = buf_bytes(&decision->hosts),
                                                           .test = decision->test},
                                &value);
        folder_put(work->folder, ROLLOUT_ADMITTED_PREFIX, &value);
    }
    if (decision->is_admitted_changed || has_advanced ||
        (work->turn->now_ms - work->folder->written_ms >= PROGRESS_PAUSE_MS && !is_stored(work)))
        folder_write_record(work);
    buf_release(&value);
}

/* Returns true if the attempt cannot proceed, or tells nothing, and later changes may help. */
static bool wants_later_changes(const struct work *work, const struct roster_view *roster)
{
    const struct extent *change = &work->folder->change.extent;
    enum rollout_phase phase = rollout_phase_of(&work->record, true);
    /* A correction does not wait for the remains of the change that it corrects. */
    const struct extent *later = &work->folder->later.extent;
    if (work->record.step == 0 && !extent_has_edits(change) && later->is_complete &&
        extent_has_edits(later))
        return true;
    bool is_held =
        phase == ROLLOUT_PHASE_BLOCKED || work->record.progress.wait == ROLLOUT_WAIT_NEW_FILE;
    if (is_held && (work->edits.last > work->record.target || !extent_has_edits(change)))
        return true;
    return phase == ROLLOUT_PHASE_NO_HOSTS || phase == ROLLOUT_PHASE_UNTESTED ||
           change->kind == EXTENT_SCRATCH || is_target_lost(work, roster);
}

/* Returns true if it has ended the turn. */
static bool try_later_changes(struct work *work, const struct roster_view *roster)
{
    if (!wants_later_changes(work, roster)) {
        work->folder->postponed = (struct observed){0};
        return false;
    }
    enum readiness readiness = folder_examine_waiting(work);
    /* An untested attempt may never end, so nothing can wait behind it. */
    bool is_untested = work->record.progress.wait == ROLLOUT_WAIT_VANISHED;
    bool takes = readiness == READINESS_READY ||
                 (readiness == READINESS_SCRATCH && (is_untested || is_target_lost(work, roster)));
    if (takes)
        restart(work);
    return takes || readiness == READINESS_UNKNOWN;
}

/* Later changes restart the attempt, but not this wait. */
static bool must_wait_for_fragment(const struct work *work, const struct extent *change)
{
    struct observed *fragments = &work->folder->fragments;
    folder_observe(work, fragments, change->fragment ? (uint64_t)work->record.base : 0);
    if (change->fragment == EXTENT_FRAGMENT_NEW)
        return folder_age_ms(work, fragments) < NEW_FILE_WAIT_MS;
    return change->fragment == EXTENT_FRAGMENT_REPLACEMENT;
}

static void decide(struct work *work, const struct steps_input *input, struct steps_decision *ret)
{
    struct rollout_record *record = &work->record;
    const struct extent *change = input->extent;
    bool may_wait = input->admitted.hosts.size == 0;
    record->cause[0] = '\0';
    if (may_wait && work->has_safeguards && must_wait_for_fragment(work, change)) {
        bool is_new = change->fragment == EXTENT_FRAGMENT_NEW;
        *ret = (struct steps_decision){.progress.wait = is_new ? ROLLOUT_WAIT_NEW_FILE
                                                               : ROLLOUT_WAIT_REPLACEMENT};
        (void)snprintf(record->cause, sizeof record->cause, "%.*s", (int)change->fragment_key.size,
                       (const char *)change->fragment_key.data);
    } else if (may_wait && repeats_must_wait(&record->repeats, change, input->now)) {
        *ret = (struct steps_decision){
            .progress = {.wait = ROLLOUT_WAIT_DELAY, .baked = record->repeats.until}};
    } else {
        steps_decide(input, &work->folder->clock, &work->folder->health, ret);
    }
}

/* Once a host tests the change, waits follow its result again. */
static void note_untested(struct rollout_record *record, const struct steps_decision *decision)
{
    const struct rollout_progress *progress = &record->progress;
    bool has_new_host = record->untested.target == record->target && progress->concerned;
    if (progress->wait == ROLLOUT_WAIT_VANISHED) {
        record->untested = rollout_result_so_far(record);
        memcpy(record->untested.cause, decision->cause, sizeof decision->cause);
    } else if (has_new_host || progress->applied || progress->failed) {
        record->untested = (struct rollout_result){0};
    }
}

static void fail_attempt(struct work *work, const struct steps_input *input,
                         const struct steps_decision *decision)
{
    struct rollout_record *record = &work->record;
    if (folder_end_attempt(work))
        repeats_add_failure(&record->repeats, input->extent, input->now);
    if (decision->verdict == STEPS_FAIL) {
        folder_start_undo(work, decision->cause);
        return;
    }
    /* These very files may be why no healthy host is left. */
    bool repeats_harm = record->repeats.count > 1 && rollout_result_shows_harm(&record->results[0]);
    memcpy(record->cause, decision->cause, sizeof record->cause);
    folder_add_result(work, ROLLOUT_FAILED, 0);
    record->results[0].is_inconclusive = true;
    record->results[0].repeats_harm = repeats_harm;
    folder_enter_idle(work);
    folder_write_record(work);
}

static void follow_decision(struct work *work, const struct steps_input *input,
                            const struct steps_decision *decision)
{
    struct rollout_record *record = &work->record;
    bool has_advanced =
        decision->step != record->step || (decision->progress.wait == ROLLOUT_WAIT_VANISHED &&
                                           record->untested.target != record->target);
    bool admits = decision->verdict == STEPS_CONTINUE && decision->is_admitted_changed &&
                  decision->hosts.size;
    bool has_failed = decision->verdict == STEPS_FAIL || decision->verdict == STEPS_INCONCLUSIVE;
    bool spreads = admits || decision->verdict == STEPS_CONFIRM;
    record->progress = decision->progress;
    note_untested(record, decision);
    if (decision->verdict == STEPS_CONTINUE && try_later_changes(work, input->roster))
        return;
    if (spreads && !folder_exclude_withdrawal(work))
        return;
    record->step = decision->step;
    record->shutdowns += decision->is_shutdown;
    if (has_failed || decision->verdict == STEPS_RESTART)
        record->departed += decision->departed;
    if (has_failed) {
        fail_attempt(work, input, decision);
    } else if (decision->verdict == STEPS_CONFIRM) {
        memcpy(record->cause, decision->cause, sizeof record->cause);
        folder_add_result(work, ROLLOUT_CONFIRMED, 0);
        folder_confirm(work, record->target, false);
    } else if (decision->verdict == STEPS_RESTART) {
        if (!work->stored->changed || folder_examine_waiting(work) >= READINESS_SCRATCH)
            restart(work);
    } else {
        continue_rollout(work, decision, has_advanced);
    }
}

void folder_work_running(struct work *work)
{
    struct steps_input input = input_of(work);
    struct steps_decision decision;
    if (!folder_compare_target(work))
        return;
    if (work->are_edits_recorded && !extent_has_edits(input.extent))
        work->record.reverted = work->record.target;
    if (folder_seek_withdrawal(work))
        return;
    if (!input.roster)
        return;
    losses_review(&work->record.losses, &input);
    decide(work, &input, &decision);
    follow_decision(work, &input, &decision);
    buf_release(&decision.hosts);
}

void folder_review_losses(struct work *work)
{
    if (!work->record.losses.count || work->turn->now_ms < work->folder->next_review_ms)
        return;
    struct steps_input input = input_of(work);
    work->turn->is_busy = true;
    if (!input.roster)
        return;
    work->folder->next_review_ms =
        work->turn->now_ms + REVIEW_PAUSE_MS + (int64_t)input.roster->count;
    losses_review(&work->record.losses, &input);
    if (!is_stored(work))
        folder_write_record(work);
}
