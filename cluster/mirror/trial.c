/* Lets a host that a change has cut off return to the confirmed files by itself. A copy is on trial
 * while it has unconfirmed files of a rollout. Before that, it stores the confirmed ones as its
 * fallback:
 *
 *     revision 10   confirmed
 *     BEGIN 14      has the reserved revision 15, so the files of 10 become the fallback
 *     revision 14   on trial, until the feed brings a state that is not
 *     silence       the fallback replaces the copy, as revision 15
 *
 * A reload that cuts the host off does so at once. So after one answer, silence is more likely an
 * outage of the members, which should not revert every host, and the limit is longer. */
#include "cluster/mirror/mirror_internal.h"
#include "mvcc/mirror/fallback.h"
#include "proto/base/hash.h"
#include "proto/base/mutant.h"

#define RETRY_NS (30 * NS_PER_S)

/* ---- the fallback ---- */

void trial_open(struct mirror *mirror)
{
    struct trial *trial = &mirror->trial;
    struct err err;
    enum err_code code = fallback_find(mirror->options.slots, mirror->current, &trial->span, &err);
    trial->fallback = !code                   ? FALLBACK_STORED
                      : code == ERR_NOT_FOUND ? FALLBACK_NONE
                                              : FALLBACK_OBSOLETE;
    trial->heard_ns = trial->retry_ns = mirror_now(mirror);
    if (mirror->current)
        trial->answered = copy_label(mirror->current)->answered;
}

void trial_discard_fallback(struct mirror *mirror)
{
    if (mirror->trial.fallback != FALLBACK_NONE)
        mirror->trial.fallback = FALLBACK_OBSOLETE;
}

void trial_note_scrub(struct mirror *mirror, kv_rev scrubbed)
{
    struct trial *trial = &mirror->trial;
    if (trial->scrubbed != scrubbed)
        mirror_wake(mirror);
    trial->scrubbed = scrubbed;
}

/* The next trial can begin before the host has heard that the last one was confirmed. */
static bool has_confirmed_files(const struct mirror *mirror, const struct feed_trial *next)
{
    return !trial_is_running(mirror) ||
           copy_label(mirror->current)->point.revision == next->confirmed;
}

void trial_note_item(struct mirror *mirror, const struct feed_item *item)
{
    struct trial *trial = &mirror->trial;
    trial->confirmed = item->trial.confirmed;
    trial->reconnect_odds = item->trial.reconnect_odds;
    if (trial->fallback != FALLBACK_NONE)
        mirror_wake(mirror);
    if (!item->trial.reserved ||
        item->point.revision <= copy_label(mirror->current)->point.revision ||
        !has_confirmed_files(mirror, &item->trial))
        return;
    trial->arriving_stream = mirror->intake.number;
    trial->arriving_count = mirror->change_count;
    trial->fallback = FALLBACK_WANTED;
    trial->span = (struct fallback_span){0};
    if (mirror->job_kind == JOB_NONE)
        mirror_start_job(mirror, JOB_STORE_FALLBACK);
}

static bool is_fallback_needed(const struct mirror *mirror)
{
    const struct trial *trial = &mirror->trial;
    bool is_arriving = mirror->intake.feeder && trial->arriving_stream == mirror->intake.number &&
                       trial->arriving_count == mirror->change_count;
    if (trial->fallback != FALLBACK_STORED)
        return false;
    /* A crash would bring the trial back. */
    bool has_unsaved_return =
        mirror->has_unsaved_change && copy_label(mirror->current)->source.returned_to;
    return is_arriving || has_unsaved_return || trial_is_running(mirror);
}

void trial_finish_job(struct mirror *mirror, enum mirror_job kind)
{
    struct trial *trial = &mirror->trial;
    enum err_code code = mirror->job_code;
    const char *failure = "cannot return to the confirmed files";
    bool writes_fallback = kind == JOB_STORE_FALLBACK || kind == JOB_SCRUB_FALLBACK;
    trial->retry_ns = mirror_now(mirror) + (code && !writes_fallback ? RETRY_NS : 0);
    if (writes_fallback) {
        trial->fallback = code ? FALLBACK_OBSOLETE : FALLBACK_STORED;
        trial->span = code ? (struct fallback_span){0} : trial->job_span;
        trial->heard_ns = mirror_now(mirror); /* the stream may have been paused */
        failure = "only a member can take this change back";
    } else if (kind == JOB_ERASE_FALLBACK) {
        trial->fallback = code ? FALLBACK_OBSOLETE : FALLBACK_NONE;
        failure = "cannot erase the files from before a rollout";
    }
    if (!code)
        return;
    err_wrap(&mirror->job_err, code, "%s", failure);
    if (kind == JOB_RETURN && code == ERR_NO_SPACE)
        mirror->fault = mirror->job_err;
    mirror_say(mirror, LOG_LEVEL_WARNING, mirror->job_err.text);
}

/* ---- answers ---- */

static bool has_reloaded(const struct host_report *report, const struct copy_label *label)
{
    const struct hook_status *hook = &report->hook;
    bool has_succeeded = hook->outcome == HOOK_SUCCEEDED && hook->last >= report->revision;
    return report->through >= label->point.revision &&
           (has_succeeded || hook->outcome == HOOK_NONE);
}

/* A failure needs no new connection: the old one reports it, and brings the return. */
bool mirror_note_report(struct mirror *mirror, const struct host_report *report)
{
    struct trial *trial = &mirror->trial;
    if (!trial_is_running(mirror))
        return false;
    const struct copy_label *label = copy_label(mirror->current);
    if (trial->reloaded == label->reserved || !has_reloaded(report, label))
        return false;
    bool is_unaffected = report->output_changed && (report->output_changed <= trial->confirmed ||
                                                    report->output_changed <= trial->span.revision);
    /* One of reconnect_odds hosts, chosen at random, tests that a new connection still works. Only
     * a message on that next stream then counts as an answer. */
    bool reconnects = report->hook.outcome != HOOK_NONE && !is_unaffected &&
                      trial->reconnect_odds &&
                      hash_u64((uint64_t)mirror_now(mirror)) % trial->reconnect_odds == 0;
    trial->reloaded = label->reserved;
    trial->answer_stream = mirror->intake.number + reconnects;
    return reconnects;
}

void trial_note_message(struct mirror *mirror)
{
    struct trial *trial = &mirror->trial;
    trial->heard_ns = mirror_now(mirror);
    if (trial->reloaded && mirror->intake.number >= trial->answer_stream)
        trial->answered = trial->reloaded;
}

static void store_answer(struct mirror *mirror)
{
    struct copy_label label = *copy_label(mirror->current);
    struct err err = {0};
    if (label.answered == mirror->trial.answered || mirror->is_broken)
        return;
    label.answered = mirror->trial.answered;
    if (copy_relabel(mirror->current, &label, &err) != ERR_OK)
        mirror_break(mirror, &err);
    mirror->has_unsaved_label = mirror->has_unsaved_progress = true;
}

/* ---- the return ---- */

int64_t trial_earliest_return(const struct mirror *mirror)
{
    bool is_possible = trial_is_running(mirror) && mirror->trial.fallback == FALLBACK_STORED &&
                       mirror->job_kind == JOB_NONE && !mirror->is_stopping;
    return is_possible ? mirror->trial.retry_ns : INT64_MAX;
}

void trial_begin_return(struct mirror *mirror)
{
    const struct copy_label *old = copy_label(mirror->current);
    struct copy_label label = {.generation = old->generation + 1,
                               .source = old->source,
                               .point.revision = old->reserved,
                               .seeded = old->reserved,
                               .confirmed = mirror->confirmed};
    label.source.is_pinned = true;
    label.source.returned_to = mirror->trial.span.revision;
    /* The keys that differ between the two copies get new revisions. If neither is from a pin, the
     * source's history names them, and the time shows that it is the same history. */
    bool takes_jump = !mirror->trial.span.needs_seed && !old->source.is_pinned && old->point.time;
    label.source.returned_from = takes_jump ? old->point : (struct feed_point){0};
    mirror_begin_return(mirror, &label);
}

static int64_t return_if_silent(struct mirror *mirror)
{
    struct trial *trial = &mirror->trial;
    bool is_answered = trial->answered == copy_label(mirror->current)->reserved;
    int64_t limit_ms = is_answered ? MIRROR_TRIAL_LATER_MS : MIRROR_TRIAL_FIRST_MS;
    if (!list_is_empty(&mirror->intake.messages)) /* the feeder may have stopped reading */
        trial->heard_ns = mirror_now(mirror);
    int64_t due_ns = trial->heard_ns + limit_ms * NS_PER_MS;
    if (mirror_now(mirror) < due_ns)
        return due_ns;
    if (MUTANT(RETURN_NEEDS_MEMBER))
        return INT64_MAX;
    intake_fail(mirror,
                &(struct err){
                    .code = ERR_CANCELED,
                    .text = "no member answers after an unconfirmed change, so it is taken back"});
    trial_begin_return(mirror);
    return INT64_MAX;
}

int64_t trial_turn(struct mirror *mirror)
{
    const struct trial *trial = &mirror->trial;
    CHECK(mirror->job_kind == JOB_NONE);
    trial_note_scrub(mirror, trial->is_gated ? trial->scrubbed : mirror->intake.scrubbed);
    if (trial->fallback == FALLBACK_NONE || mirror->is_stopping)
        return INT64_MAX;
    if (trial->fallback == FALLBACK_WANTED) {
        mirror_start_job(mirror, JOB_STORE_FALLBACK);
    } else if (mirror_now(mirror) < trial->retry_ns) {
        return trial->retry_ns;
    } else if (!is_fallback_needed(mirror)) {
        mirror_start_job(mirror, JOB_ERASE_FALLBACK);
    } else if (trial->span.oldest < trial->scrubbed && trial->span.oldest < trial->span.revision) {
        mirror_start_job(mirror, JOB_SCRUB_FALLBACK);
    } else if (trial_is_running(mirror) && !trial->is_gated) {
        store_answer(mirror);
        return return_if_silent(mirror);
    }
    return INT64_MAX;
}
