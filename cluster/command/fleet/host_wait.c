/* All waiting is done by await(), which calls a poll function until that has a decision, or the
 * time is up. There are two such functions:
 *
 *     poll_rollout   follows the record of a folder with a policy, in which the leader decides
 *     poll_hosts     judges the reports of the hosts (cluster/fleet/rollout/verdict.h)
 *
 * A change without a policy needs only the second. A staged change needs the first, and then the
 * second: for the hosts of its undo (await_undo), or for those that its rollout has not confirmed
 * (await_others).
 */
#include "cluster/command/fleet/host_wait.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "cluster/client/patience.h"
#include "cluster/command/cmd.h"
#include "cluster/command/fleet/publish_successors.h"
#include "cluster/command/fleet/rollout_format.h"
#include "cluster/command/fleet/wait_output.h"
#include "cluster/command/hosts/rollout_view.h"
#include "cluster/command/output/progress.h"
#include "cluster/command/output/terminal.h"
#include "cluster/command/process/signals.h"
#include "proto/base/backoff.h"

/* ---- the search for staged changes ---- */

/* Finds the changes of a wait that policies have staged. Blocks. */

static bool concerns_host(const struct survey *survey, struct bytes folder)
{
    for (size_t i = 0; i < survey->host_count; i++)
        if (!survey->hosts[i].member_id && rollout_overlaps(folder, survey->hosts[i].prefix->key))
            return true;
    return false;
}

/* Sets change->revision to the change of its folder that the wait is for, or to 0. */
static enum err_code find_revision(struct host_wait *wait, struct staged_change *change)
{
    const struct host_wait_options *options = &wait->options;
    struct history_query query = {
        .kind = HISTORY_LOG, .scope = history_scope_of_directory(change->view.folder), .limit = 1};
    struct history_result found = {.next = wait->result.revision};
    if (options->folder && !history_scope_contains(options->folder, query.scope.key)) {
        if (!history_scope_contains(&query.scope, options->folder->key))
            return ERR_OK;
        query.scope = *options->folder;
    }
    do {
        query.revision = found.next;
        enum err_code code = client_query_history(wait->client, &query, &found, &wait->err);
        if (code)
            return code;
    } while (!found.count && found.next && options->target == HOST_WAIT_STATE);
    kv_rev last = found.count ? found.points[0].revision : 0;
    kv_rev unconfirmed = verdict_last_unconfirmed(&change->view);
    /* The log lacks what is compacted, and has a key with the folder's name, which is not staged.
     */
    if (options->target == HOST_WAIT_STATE && unconfirmed && (!last || unconfirmed < last))
        last = unconfirmed;
    if (options->target == HOST_WAIT_STATE ? last <= wait->result.revision
                                           : last == wait->result.revision)
        change->revision = last;
    return ERR_OK;
}

/* Returns true if the wait takes its result from the rollout of change. A wait for one change
 * always does, if that was staged. A wait for the hosts' state usually asks the hosts themselves,
 * once that state is confirmed. */
static bool is_followed(const struct host_wait_options *options, const struct staged_change *change)
{
    if (change->state == STAGED_NEVER || options->target == HOST_WAIT_CHANGE)
        return change->state != STAGED_NEVER;
    if (staged_change_has_outcome(change, ROLLOUT_CONFIRMED))
        return options->folder != NULL;
    if (staged_change_has_outcome(change, ROLLOUT_UNDONE))
        return change->result.undo != change->revision;
    return change->state == STAGED_PENDING || change->state == STAGED_UNTESTED ||
           staged_change_has_outcome(change, ROLLOUT_FAILED) ||
           staged_change_has_outcome(change, ROLLOUT_WITHDRAWN);
}

/* The wait for an undo may succeed, but its user may mean the change before. */
static void warn_of_undo(const struct host_wait *wait, const struct staged_change *change)
{
    const struct rollout_record *record = &change->view.record;
    struct rollout_result last = record->results[0];
    struct buf text = {0};
    if (record->way_back.undo) { /* its result is stored only after the last wave */
        last = rollout_result_so_far(record);
        last.outcome = ROLLOUT_UNDONE;
        last.undo = record->way_back.undo;
    }
    if (!change->revision || last.undo != change->revision || last.undo == last.target)
        return;
    rollout_format_result(&last, &text);
    progress_clear();
    cmd_warn(wait->command, "%.*s", (int)text.size, (const char *)text.data);
    buf_release(&text);
}

/* Sets the survey of wait, and the revision and staged changes of its result, unless the cluster
 * has no policy. Warns if the wanted state is an undo. Errors: those of survey_open. */
static enum err_code staged_search(struct host_wait *wait, const struct survey_options *wanted)
{
    const struct host_wait_options *options = &wait->options;
    struct rollout_overview *overview = &wait->overview;
    enum err_code code = rollout_overview_read(wait->client, false, overview, &wait->err);
    if (code || overview->count == 0)
        return code;
    /* The records must be as new as the survey's revision. */
    code = survey_open(&wait->survey, wait->client, wanted, &wait->err);
    if (!code)
        code = rollout_overview_read(wait->client, false, overview, &wait->err);
    wait->result.revision = wait->survey->options.revision;
    wait->result.staged = ARENA_NEW_ARRAY(&overview->arena, struct staged_change, overview->count);
    for (size_t i = 0; i < overview->count && !code; i++) {
        struct staged_change *change = &wait->result.staged[wait->result.staged_count];
        *change = (struct staged_change){.view = overview->views[i]};
        if (concerns_host(wait->survey, change->view.folder))
            code = find_revision(wait, change);
        verdict_judge_staged(change);
        if (options->target == HOST_WAIT_STATE)
            warn_of_undo(wait, change);
        wait->result.staged_count += change->revision && is_followed(options, change);
    }
    return code;
}

/* ---- waiting ---- */

#define FIRST_POLL_MS 2 /* the pause doubles up to SURVEY_POLL_MS */

/* What one poll has found. */
struct round {
    enum { ROUND_INCOMPLETE, ROUND_WAITING, ROUND_DECIDED } state;
    bool has_progress;
    bool is_logged;     /* the line is printed even without a terminal */
    struct buf line;    /* WAITING */
    struct bytes notes; /* whole lines, which stay on a terminal too */
};

typedef enum err_code poll_function(struct host_wait *wait, void *subject, struct round *ret);

/* ---- the loop ---- */

static void extend_default_timeout(struct host_wait *wait)
{
    if (!wait->options.timeout_ms)
        wait->until_ms = deadline_after_ms(HOST_WAIT_TIMEOUT_MS);
}

static enum err_code pause_for(struct host_wait *wait, int pause_ms)
{
    if (!wait->options.is_interruptible) {
        (void)poll(NULL, 0, pause_ms);
        return ERR_OK;
    }
    if (!signals_are_kept())
        signals_wait(pause_ms);
    return signals_are_kept()
               ? err_set(&wait->err, ERR_CANCELED, "the wait for hosts was interrupted")
               : ERR_OK;
}

/* A terminal gets one line that changes. */
static void show_progress(const struct round *round)
{
    struct buf escaped = {0};
    terminal_escape_ci_commands(buf_bytes(&round->line), &escaped);
    struct bytes line = buf_bytes(&escaped);
    if (round->is_logged && !progress_is_shown())
        (void)fprintf(stderr, "%.*s\n", (int)line.size, (const char *)line.data);
    if (round->notes.size)
        progress_clear();
    terminal_write_for_ci(stderr, round->notes);
    progress_show(line);
    buf_release(&escaped);
}

static void await(struct host_wait *wait, poll_function *poll_subject, void *subject)
{
    for (int pause_ms = FIRST_POLL_MS; !wait->code;) {
        struct round round = {0};
        wait->code = poll_subject(wait, subject, &round);
        if (round.has_progress)
            extend_default_timeout(wait);
        if (round.state == ROUND_WAITING)
            show_progress(&round);
        buf_release(&round.line);
        bool has_timed_out = round.state == ROUND_WAITING && !deadline_left_ms(wait->until_ms);
        if (wait->code || round.state == ROUND_DECIDED || has_timed_out)
            break;
        wait->code = pause_for(wait, pause_ms);
        pause_ms = (int)backoff_next(FIRST_POLL_MS, SURVEY_POLL_MS, pause_ms);
    }
    progress_clear();
}

/* ---- hosts ---- */

static struct survey_options survey_options_of(const struct host_wait_options *options)
{
    return (struct survey_options){.group = options->group,
                                   .folder = options->folder,
                                   .revision = options->revision,
                                   .only_changed = options->target == HOST_WAIT_CHANGE,
                                   .change_limit = 1};
}

/* After a rollout, success with a later state counts. */
static struct publish_successors *successors_for_hosts(const struct host_wait *wait)
{
    return wait->result.staged_count ? NULL : wait->options.successors;
}

/* Returns true if a host waits for a rollout with a limit, and that makes progress. */
static bool follows_waves(struct host_wait *wait, const struct survey *survey)
{
    for (size_t i = 0; i < survey->host_count; i++) {
        const struct survey_host *host = &survey->hosts[i];
        const struct rollout_view *holder =
            survey->verdict.hosts[i].standing == STANDING_HELD
                ? rollout_overview_policy(&survey->rollouts, host->prefix->key)
                : NULL;
        if (holder && rollout_policy_has_limit(&holder->record.policy))
            return wait_timer_observe(&wait->timer, &holder->record, deadline_now_ms());
    }
    return false;
}

/* The successors are read after the reports, so a confirmed host cannot have seen any of them. */
static enum err_code poll_hosts(struct host_wait *wait, void *subject, struct round *ret)
{
    struct survey *survey = subject;
    struct publish_successors *successors = successors_for_hosts(wait);
    enum err_code code = survey_fetch(survey, &wait->err);
    if (!code && successors) {
        bool is_strict = verdict_needs_successors(&survey->verdict, &survey->view, &survey->change);
        code = publish_successors_update(successors, is_strict, &wait->err);
    }
    if (code)
        return code;
    for (size_t i = 0; successors && i < survey->host_count; i++) {
        struct survey_prefix *prefix = survey->hosts[i].prefix;
        prefix->judged.successor = publish_successors_find(successors, prefix->key);
    }
    survey_judge(survey);
    if (survey_is_complete(survey))
        ret->state = survey->verdict.is_decided ? ROUND_DECIDED : ROUND_WAITING;
    ret->has_progress = follows_waves(wait, survey) || survey->verdict.awaits_bake;
    wait_format_summary(survey, &ret->line);
    return ERR_OK;
}

/* Returns NULL after an error. */
static struct survey *await_hosts(struct host_wait *wait, const struct survey_options *wanted,
                                  bool ignores_absent)
{
    struct survey *survey;
    extend_default_timeout(wait);
    wait_timer_start(&wait->timer, deadline_now_ms());
    wait->code = survey_open(&survey, wait->client, wanted, &wait->err);
    survey->change.ignores_absent = ignores_absent;
    survey->verdict.guard = wait->options.guard;
    await(wait, poll_hosts, survey);
    if (wait->code) {
        survey_free(survey);
        return NULL;
    }
    for (size_t i = 0; i < survey->host_count; i++) {
        struct survey_host *host = &survey->hosts[i];
        host->is_ignored = survey->verdict.hosts[i].reason == VERDICT_HOST_IGNORED;
        host->later_revision = survey->verdict.hosts[i].successor;
        if (host->standing == STANDING_APPLIED && !successors_for_hosts(wait))
            host->later_revision = survey_find_later_change(survey, host);
    }
    survey_sort(survey);
    return survey;
}

/* ---- warnings ---- */

/* A publish that has changed nothing waits for an earlier change, whose warnings are old. */
static void note_warnings(struct host_wait *wait, const struct survey_host *host, kv_rev revision)
{
    bool is_old = wait->options.target == HOST_WAIT_STATE && wait->options.folder;
    wait_warnings_note(&wait->result.warnings, host, is_old ? 0 : revision);
}

static void note_staged_warnings(struct host_wait *wait, const struct staged_change *change)
{
    for (size_t i = 0; i < wait->survey->host_count; i++)
        if (rollout_overlaps(change->view.folder, wait->survey->hosts[i].prefix->key))
            note_warnings(wait, &wait->survey->hosts[i], change->revision);
}

void host_wait_print_warnings(const struct host_wait *wait)
{
    struct buf lines = {0};
    if (!wait->options.omits_warnings)
        wait_warnings_format(&wait->result.warnings, wait->command, &lines);
    terminal_write(stderr, buf_bytes(&lines), TERMINAL_TEXT);
    buf_release(&lines);
}

/* ---- rollouts ---- */

/* Returns true if a client mount reports a failure on change. That result stays in its report while
 * its command runs again for the undo. */
static bool has_failed_on(const struct survey_host *host, const struct staged_change *change)
{
    if (host->member_id || !host->presence.entry)
        return false;
    const struct hook_status *failure = host_report_result(&host->presence.entry->report);
    kv_rev target =
        change->state == STAGED_DECIDED ? change->result.target : change->view.record.target;
    return failure->outcome == HOOK_FAILED &&
           rollout_overlaps(change->view.folder, host->prefix->key) &&
           failure->first >= change->revision && failure->first <= target;
}

/* Copies the reports of failures, which an undo soon replaces. A copied host is marked as ignored,
 * so that it is copied only once. */
static void keep_failures(struct host_wait *wait, const struct staged_change *change)
{
    for (size_t i = 0; i < wait->survey->host_count; i++) {
        struct survey_host *host = &wait->survey->hosts[i];
        if (host->is_ignored || !has_failed_on(host, change))
            continue;
        struct survey_host copy = *host;
        struct report_entry *entry = ARENA_NEW(&wait->overview.arena, struct report_entry);
        *entry = *host->presence.entry;
        copy.presence.entry = entry;
        copy.standing = STANDING_FAILED;
        buf_append(&wait->result.failed, bytes_of(&copy, sizeof copy));
        host->is_ignored = true;
    }
}

static void keep_reports(struct host_wait *wait, const struct staged_change *change)
{
    note_staged_warnings(wait, change);
    if (wait->is_json)
        keep_failures(wait, change);
}

/* Moves text to kept, and returns true if that has changed. */
static bool replace_text(struct buf *kept, struct buf *text)
{
    bool is_new = !bytes_equal(buf_bytes(kept), buf_bytes(text));
    buf_release(kept);
    *kept = *text;
    return is_new;
}

/* Advice costs requests, so it is not read at each poll. */
static void note_advice(struct host_wait *wait, const struct rollout_view *view, struct round *ret)
{
    const struct rollout_record *record = &view->record;
    struct buf situation = {0}, notes = {0};
    struct rollout_advice advice;
    buf_append_format(&situation, "%d %d %" PRIu32 " %" PRIu32 " %d %d", record->state,
                      record->progress.wait, record->progress.silent, record->losses.lost,
                      view->is_paused, rollout_is_going_back(record));
    if (!replace_text(&wait->situation, &situation))
        return;
    advice_read(wait->client, wait->location, view, NULL, &advice);
    rollout_advice_format(&advice, ADVICE_NOTABLE, &notes);
    rollout_advice_release(&advice);
    if (notes.size && replace_text(&wait->notes, &notes))
        ret->notes = buf_bytes(&wait->notes);
}

static void note_progress(struct host_wait *wait, const struct staged_change *change,
                          struct round *ret)
{
    const struct rollout_record *record = &change->view.record;
    enum rollout_phase phase = rollout_view_phase(&change->view);
    struct buf stage = {0};
    bool awaits_file = record->progress.wait == ROLLOUT_WAIT_NEW_FILE;
    if (phase == ROLLOUT_PHASE_RUNNING && !record->progress.concerned && !awaits_file)
        phase = ROLLOUT_PHASE_PENDING; /* the leader has not counted the hosts yet */
    buf_append_format(&stage, "%" PRId64 " %" PRIu32 " %d", record->target, record->step, phase);
    bool is_new_stage = replace_text(&wait->stage, &stage);
    ret->has_progress = wait_timer_observe(&wait->timer, record, deadline_now_ms());
    bool is_under_way = record->state == ROLLOUT_RUNNING ? phase != ROLLOUT_PHASE_PENDING
                                                         : phase == ROLLOUT_PHASE_GOING_BACK;
    ret->is_logged = is_new_stage && is_under_way && !wait->is_json;
    wait_format_progress(change, &ret->line);
    wait_format_folder(wait, change, &ret->line);
    if (!wait->is_json)
        note_advice(wait, &change->view, ret);
}

/* The reads need no leader. After a change of members, a view may be older than the change. */
static enum err_code poll_rollout(struct host_wait *wait, void *subject, struct round *ret)
{
    struct staged_change *change = subject;
    struct rollout_view view;
    enum err_code code = rollout_view_poll(wait->client, change->view.folder, &view, &wait->err);
    if (code)
        return code;
    if (view.revision >= change->revision) {
        change->view = view;
        verdict_judge_staged(change);
    }
    /* The outcome does not depend on the reports. */
    if (survey_poll(wait->survey, &(struct err){0}) == ERR_OK)
        keep_reports(wait, change);
    ret->state = change->state == STAGED_PENDING ? ROUND_WAITING : ROUND_DECIDED;
    if (ret->state == ROUND_WAITING)
        note_progress(wait, change, ret);
    return ERR_OK;
}

void host_wait_for_rollout(struct host_wait *wait, struct staged_change *change)
{
    buf_clear(&wait->stage);
    wait_timer_start(&wait->timer, deadline_now_ms());
    if (change->state == STAGED_PENDING)
        await(wait, poll_rollout, change);
    /* The reports on which the leader has decided may not have reached this member yet. */
    wait->survey->change.begun_ms = deadline_now_ms();
    if (!wait->code && survey_complete(wait->survey, &(struct err){0}) == ERR_OK)
        keep_reports(wait, change);
}

/* A rollout takes all changes that wait, so hosts may never have had the state of a publish.
 * Returns the first change that came between it and the end of its rollout, or 0. */
static kv_rev find_successor(struct host_wait *wait)
{
    struct publish_successors *successors = wait->options.successors;
    for (size_t i = 0; successors && i < wait->result.staged_count; i++) {
        const struct staged_change *change = &wait->result.staged[i];
        /* After a compaction it is unknown, and the rollout's result stands. */
        if (!staged_change_has_result(change) || change->result.target <= change->revision ||
            publish_successors_update(successors, true, &(struct err){0}) != ERR_OK)
            continue;
        kv_rev later = publish_successors_find(successors, change->view.folder);
        if (later && later <= change->result.target)
            return later;
    }
    return 0;
}

/* Waits until the hosts have the undo of a failed rollout. Several undos are rare; only the last
 * one is awaited. An undo that is not confirmed reaches no host yet, and is left out. */
static void await_undo(struct host_wait *wait)
{
    struct survey_options wanted = survey_options_of(&wait->options);
    wanted.only_changed = true;
    wanted.revision = 0;
    for (size_t i = 0; i < wait->result.staged_count; i++) {
        const struct staged_change *change = &wait->result.staged[i];
        kv_rev undo = staged_change_has_outcome(change, ROLLOUT_UNDONE) ? change->result.undo : 0;
        if (undo > change->result.target && undo <= change->view.record.confirmed &&
            undo > wanted.revision) {
            wanted.revision = undo;
            wait->result.undone = change;
        }
    }
    if (wanted.revision)
        wait->result.rollback = await_hosts(wait, &wanted, true);
}

static enum verdict_outcome await_others(struct host_wait *wait)
{
    struct wait_result *result = &wait->result;
    struct survey_options wanted = survey_options_of(&wait->options);
    struct survey_settled *settled =
        ARENA_NEW_ARRAY(&wait->overview.arena, struct survey_settled, result->staged_count);
    wanted.revision = result->revision;
    wanted.settled = settled;
    for (size_t i = 0; i < result->staged_count; i++)
        if (staged_change_has_outcome(&result->staged[i], ROLLOUT_CONFIRMED) ||
            result->staged[i].state == STAGED_UNTESTED)
            settled[wanted.settled_count++] = (struct survey_settled){
                result->staged[i].view.folder, result->staged[i].result.target};
    result->hosts = await_hosts(wait, &wanted, wait->options.ignores_absent);
    /* A long rollout has outlived the history, which no longer tells which hosts it concerns. */
    if (wait->code == ERR_COMPACTED)
        wait->code = ERR_OK;
    if (result->hosts && result->hosts->verdict.counts.concerned)
        return result->hosts->verdict.outcome;
    return wait->code ? VERDICT_LATE : VERDICT_APPLIED;
}

static enum verdict_outcome finish_rollouts(struct host_wait *wait)
{
    enum verdict_outcome outcome =
        verdict_of_staged(wait->result.staged, wait->result.staged_count);
    if (outcome == VERDICT_FAILED && !wait->code)
        await_undo(wait);
    if (outcome != VERDICT_APPLIED)
        return outcome;
    CHECK(!wait->code); /* an error leaves its change pending */
    wait->result.superseded_by = find_successor(wait);
    return wait->result.superseded_by ? VERDICT_SUPERSEDED : await_others(wait);
}

/* The wait for an undo has taken time, so the records are read again. */
static void read_advice(struct host_wait *wait)
{
    struct wait_result *result = &wait->result;
    result->advice =
        ARENA_NEW_ARRAY(&wait->overview.arena, struct rollout_advice, result->staged_count);
    for (size_t i = 0; i < result->staged_count && !wait->code; i++) {
        const struct staged_change *change = &result->staged[i];
        struct rollout_view view;
        bool has_succeeded = staged_change_has_outcome(change, ROLLOUT_CONFIRMED) ||
                             staged_change_has_outcome(change, ROLLOUT_PROMOTED);
        if (!has_succeeded &&
            rollout_view_poll(wait->client, change->view.folder, &view, &(struct err){0}) == ERR_OK)
            advice_read(wait->client, wait->location, &view, NULL, &result->advice[i]);
    }
}

void host_wait_print_advice(const struct host_wait *wait)
{
    const struct wait_result *result = &wait->result;
    struct buf notes = {0};
    for (size_t i = 0; i < result->staged_count; i++)
        rollout_advice_format(
            &result->advice[i],
            result->staged[i].state == STAGED_PENDING ? ADVICE_ROUTINE : ADVICE_NOTABLE, &notes);
    if (!bytes_equal(buf_bytes(&notes), buf_bytes(&wait->notes)))
        terminal_write_for_ci(stderr, buf_bytes(&notes));
    buf_release(&notes);
}

/* ---- life ---- */

void host_wait_begin(struct host_wait *wait)
{
    struct survey_options wanted = survey_options_of(&wait->options);
    wait->until_ms = deadline_after_ms(wait->options.timeout_ms);
    extend_default_timeout(wait);
    enum err_code code = wait->options.is_unstaged ? ERR_OK : staged_search(wait, &wanted);
    /* These errors would recur, so they are left for the wait for hosts to report. Any other error
     * ends the wait here: without the rollouts, it might count an undone change as applied. */
    bool is_lasting = code == ERR_COMPACTED || code == ERR_FUTURE || code == ERR_DENIED ||
                      code == ERR_NOT_CAPABLE;
    wait->code = is_lasting ? ERR_OK : code;
    if (code)
        wait->result.staged_count = 0;
}

void host_wait_finish(struct host_wait *wait)
{
    struct wait_result *result = &wait->result;
    struct survey_options wanted = survey_options_of(&wait->options);
    if (result->staged_count) {
        result->outcome = finish_rollouts(wait);
        read_advice(wait);
    } else if (!wait->code &&
               (result->hosts = await_hosts(wait, &wanted, wait->options.ignores_absent))) {
        result->outcome = result->hosts->verdict.outcome;
        result->revision = result->hosts->options.revision;
        result->superseded_by = result->hosts->verdict.superseded_by;
    }
    for (size_t i = 0; result->hosts && i < result->hosts->host_count; i++) {
        const struct survey_host *host = &result->hosts->hosts[i];
        note_warnings(wait, host, host->prefix->judged.wanted.revision);
    }
}

void host_wait_release(struct host_wait *wait)
{
    for (size_t i = 0; wait->result.advice && i < wait->result.staged_count; i++)
        rollout_advice_release(&wait->result.advice[i]);
    wait_warnings_release(&wait->result.warnings);
    survey_free(wait->result.hosts);
    survey_free(wait->result.rollback);
    survey_free(wait->survey);
    rollout_overview_release(&wait->overview);
    buf_release(&wait->result.failed);
    buf_release(&wait->notes);
    buf_release(&wait->situation);
    buf_release(&wait->stage);
}
