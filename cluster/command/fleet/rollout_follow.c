#include "cluster/command/fleet/rollout_follow.h"

#include <inttypes.h>
#include <unistd.h>

#include "cluster/client/patience.h"
#include "cluster/command/cmd.h"
#include "cluster/command/describe_json.h"
#include "cluster/command/fleet/rollout_format.h"
#include "cluster/command/survey.h"
#include "cluster/command/terminal.h"

#define POLL_MS 50

enum fate {
    FATE_UNSTAGED, /* hosts get it at once: it is an undo, or was made without a policy */
    FATE_PENDING,
    FATE_DECIDED,   /* it has a result */
    FATE_FORGOTTEN, /* the record has dropped its result, and failures */
};

/* The change of one folder. */
struct change {
    struct rollout_view view;
    kv_rev revision;
    enum fate fate;
    struct rollout_result result; /* DECIDED */
};

struct follower {
    struct client *client;
    const struct rollout_follow *follow;
    struct rollout_overview overview;
    kv_rev revision;
    struct change *changes;
    size_t count;
    int64_t until_ms;
    bool is_terminal;
    struct buf shown;  /* the progress, as it was printed last */
    struct buf stage;  /* changes with each step */
    uint32_t applied;  /* at the last poll */
    struct buf output; /* text that is not printed yet, or the fields of the JSON object */
    struct err err;
};

/* ---- finding the changes ---- */

static bool has_dropped_failure(const struct rollout_record *record, kv_rev revision)
{
    uint64_t failures = 0;
    for (size_t i = 0; i < record->result_count; i++)
        failures += record->results[i].outcome >= ROLLOUT_UNDONE;
    return record->result_count == ROLLOUT_RESULTS_MAX && failures < record->failed_total &&
           revision < record->results[ROLLOUT_RESULTS_MAX - 1].first;
}

/* Returns the folder's last change, or 0 if all is confirmed. */
static kv_rev last_unconfirmed(const struct rollout_view *view)
{
    if (view->waiting_last || !rollout_view_base(view))
        return view->waiting_last;
    return rollout_has_target(&view->record) ? view->record.target : view->record.results[0].target;
}

static void judge(struct change *change)
{
    const struct rollout_record *record = &change->view.record;
    const struct rollout_result *result = rollout_result_of(record, change->revision);
    if (result)
        change->result = *result;
    if (result)
        change->fate = FATE_DECIDED;
    else if (change->revision <= change->view.create_revision)
        change->fate = FATE_UNSTAGED;
    else if (change->revision > record->confirmed &&
             change->revision <= last_unconfirmed(&change->view))
        change->fate = FATE_PENDING;
    else
        change->fate =
            has_dropped_failure(record, change->revision) ? FATE_FORGOTTEN : FATE_UNSTAGED;
}

static bool has_outcome(const struct change *change, enum rollout_outcome outcome)
{
    return change->fate == FATE_DECIDED && change->result.outcome == outcome;
}

static bool concerns_host(const struct survey *survey, struct bytes folder)
{
    for (size_t i = 0; i < survey->host_count; i++)
        if (!survey->hosts[i].member_id && rollout_overlaps(folder, survey->hosts[i].prefix->key))
            return true;
    return false;
}

/* Sets change->revision to the change of its folder that the wait is for, or to 0. */
static enum err_code find_revision(struct follower *follower, struct change *change)
{
    const struct host_wait_options *options = &follower->follow->options;
    struct history_query query = {
        .kind = HISTORY_LOG, .scope = history_scope_of_directory(change->view.folder), .limit = 1};
    struct history_result found = {.next = follower->revision};
    if (options->folder && !history_scope_contains(options->folder, query.scope.key)) {
        if (!history_scope_contains(&query.scope, options->folder->key))
            return ERR_OK;
        query.scope = *options->folder;
    }
    do {
        query.revision = found.next;
        enum err_code code = client_query_history(follower->client, &query, &found, &follower->err);
        if (code)
            return code;
    } while (!found.count && found.next && options->target == HOST_WAIT_STATE);
    kv_rev last = found.count ? found.points[0].revision : 0;
    kv_rev unconfirmed = last_unconfirmed(&change->view);
    /* The log lacks what is compacted, and has a key with the folder's name, which is not staged.
     */
    if (options->target == HOST_WAIT_STATE && unconfirmed && (!last || unconfirmed < last))
        last = unconfirmed;
    if (options->target == HOST_WAIT_STATE ? last <= follower->revision
                                           : last == follower->revision)
        change->revision = last;
    return ERR_OK;
}

/* A wait for the hosts' state asks the hosts themselves, once that state is confirmed. */
static bool is_followed(const struct host_wait_options *options, const struct change *change)
{
    if (change->fate == FATE_UNSTAGED || options->target == HOST_WAIT_CHANGE)
        return change->fate != FATE_UNSTAGED;
    if (has_outcome(change, ROLLOUT_CONFIRMED))
        return options->folder != NULL;
    if (has_outcome(change, ROLLOUT_UNDONE))
        return change->result.undo != change->revision;
    return change->fate == FATE_PENDING || has_outcome(change, ROLLOUT_FAILED);
}

/* The undo is confirmed, so the wait may succeed, but its user may mean the change before. */
static void warn_of_undo(const struct follower *follower, const struct change *change)
{
    const struct rollout_result *last = &change->view.record.results[0];
    struct buf text = {0};
    if (!change->revision || last->undo != change->revision || last->undo == last->target)
        return;
    rollout_format_result(last, &text);
    terminal_print_line(stderr, "concordfs %s: warning: %.*s", follower->follow->command,
                        (int)text.size, (const char *)text.data);
    buf_release(&text);
}

static enum err_code find_changes(struct follower *follower)
{
    const struct host_wait_options *options = &follower->follow->options;
    struct rollout_overview *overview = &follower->overview;
    struct survey_options wanted = host_wait_survey_options(options);
    struct survey *survey = NULL;
    enum err_code code = rollout_overview_read(follower->client, false, overview, &follower->err);
    if (code || overview->count == 0)
        return code;
    /* The records must be as new as the survey's revision. */
    code = survey_open(&survey, follower->client, &wanted, &follower->err);
    if (!code)
        code = rollout_overview_read(follower->client, false, overview, &follower->err);
    follower->revision = survey->options.revision;
    follower->changes = ARENA_NEW_ARRAY(&overview->arena, struct change, overview->count);
    for (size_t i = 0; i < overview->count && !code; i++) {
        struct change *change = &follower->changes[follower->count];
        *change = (struct change){.view = overview->views[i]};
        if (concerns_host(survey, change->view.folder))
            code = find_revision(follower, change);
        judge(change);
        if (options->target == HOST_WAIT_STATE)
            warn_of_undo(follower, change);
        follower->count += change->revision && is_followed(options, change);
    }
    survey_free(survey);
    return code;
}

/* ---- progress ---- */

static void format_progress(const struct change *change, struct buf *ret)
{
    const struct rollout_record *record = &change->view.record;
    if (!rollout_has_target(record) || change->revision > record->target)
        buf_append_format(ret, "revision %" PRId64 ": waiting for %s", change->revision,
                          rollout_has_target(record) ? "" : "its rollout");
    if (rollout_has_target(record))
        rollout_format_progress(record, clock_wall_ns(clock_system()), ret);
}

/* A terminal gets one line that changes, and a log a line for each stage. */
static void show_progress(struct follower *follower, const struct change *change, bool is_new_stage)
{
    struct buf line = {0};
    format_progress(change, &line);
    if (follower->is_terminal && !bytes_equal(buf_bytes(&line), buf_bytes(&follower->shown)))
        (void)fprintf(stderr, HOST_WAIT_ERASE_LINE "%.*s", (int)line.size, (const char *)line.data);
    else if (is_new_stage && !follower->is_terminal && !follower->follow->is_json &&
             change->view.record.state == ROLLOUT_RUNNING)
        (void)fprintf(stderr, "%.*s\n", (int)line.size, (const char *)line.data);
    buf_release(&follower->shown);
    follower->shown = line;
}

static void note_progress(struct follower *follower, const struct change *change)
{
    const struct rollout_record *record = &change->view.record;
    enum rollout_phase phase = rollout_view_phase(&change->view);
    struct buf stage = {0};
    if (phase == ROLLOUT_PHASE_RUNNING && !record->progress.concerned)
        phase = ROLLOUT_PHASE_PENDING; /* the leader has not counted the hosts yet */
    buf_append_format(&stage, "%" PRId64 " %" PRIu32 " %d", record->target, record->step, phase);
    bool is_new_stage = !bytes_equal(buf_bytes(&stage), buf_bytes(&follower->stage));
    if (!follower->follow->options.timeout_ms && (is_new_stage || phase == ROLLOUT_PHASE_BAKING ||
                                                  record->progress.applied > follower->applied))
        follower->until_ms = deadline_after_ms(HOST_WAIT_TIMEOUT_MS);
    follower->applied = record->progress.applied;
    buf_release(&follower->stage);
    follower->stage = stage;
    show_progress(follower, change, is_new_stage && phase != ROLLOUT_PHASE_PENDING);
}

/* The reads need no leader. After a change of members, a view may be older than the change. */
static enum err_code await_fate(struct follower *follower, struct change *change)
{
    enum err_code code = ERR_OK;
    while (!code && change->fate == FATE_PENDING) {
        struct rollout_view view;
        note_progress(follower, change);
        if (!deadline_left_ms(follower->until_ms))
            break;
        code = host_wait_pause(&follower->follow->options, POLL_MS, &follower->err);
        if (!code)
            code = rollout_view_poll(follower->client, change->view.folder, &view, &follower->err);
        if (!code && view.revision >= change->revision) {
            change->view = view;
            judge(change);
        }
    }
    if (follower->is_terminal && follower->shown.size)
        (void)fputs(HOST_WAIT_ERASE_LINE, stderr);
    buf_clear(&follower->shown);
    return code;
}

/* ---- results ---- */

static void flush_text(struct follower *follower)
{
    if (follower->follow->is_json)
        return;
    terminal_write(stdout, buf_bytes(&follower->output), TERMINAL_TEXT);
    (void)fflush(stdout);
    buf_clear(&follower->output);
}

static void format_fate(const struct change *change, struct buf *ret)
{
    if (change->fate == FATE_PENDING) {
        format_progress(change, ret);
        buf_append_u8(ret, '\n');
        rollout_format_hosts(&change->view.record.progress, ret);
    } else if (change->fate == FATE_FORGOTTEN) {
        buf_append_format(ret,
                          "revision %" PRId64 ": only the last %d results are kept; \"concordfs "
                          "log\" shows whether it was undone\n",
                          change->revision, ROLLOUT_RESULTS_MAX);
    } else if (change->fate == FATE_DECIDED) {
        rollout_format_result(&change->result, ret);
        buf_append_u8(ret, '\n');
    }
    if (has_outcome(change, ROLLOUT_FAILED))
        buf_append_format(ret, "the change stays in the folder, and the next rollout includes it; "
                               "see \"concordfs rollout status\"\n");
}

/* A rollout takes all changes that wait, so hosts may never have had the state of a publish.
 * Returns the first change that came between it and the end of its rollout, or 0. */
static kv_rev find_successor(struct follower *follower)
{
    struct host_wait_successors *successors = follower->follow->successors;
    for (size_t i = 0; successors && i < follower->count; i++) {
        const struct change *change = &follower->changes[i];
        /* After a compaction it is unknown, and the rollout's result stands. */
        if (change->fate != FATE_DECIDED || change->result.target <= change->revision ||
            successors->update(successors, true, &(struct err){0}) != ERR_OK)
            continue;
        kv_rev later = successors->find(successors, change->view.folder);
        if (later && later <= change->result.target)
            return later;
    }
    return 0;
}

static enum host_wait_outcome outcome_of(const struct follower *follower)
{
    enum host_wait_outcome outcome = HOST_WAIT_APPLIED;
    for (size_t i = 0; i < follower->count; i++) {
        const struct change *change = &follower->changes[i];
        if (has_outcome(change, ROLLOUT_UNDONE) || has_outcome(change, ROLLOUT_FAILED))
            return HOST_WAIT_FAILED;
        if (change->fate == FATE_PENDING || change->fate == FATE_FORGOTTEN)
            outcome = HOST_WAIT_LATE;
    }
    return outcome;
}

/* Waits for hosts with the time that is left, and adds the result to the output under name. */
static enum err_code await_hosts(struct follower *follower, struct host_wait_options options,
                                 const char *name, const char *words,
                                 enum host_wait_outcome *ret_outcome)
{
    struct buf *output = &follower->output;
    struct host_wait_result result;
    int left_ms = deadline_left_ms(follower->until_ms);
    if (options.timeout_ms)
        options.timeout_ms = left_ms ? left_ms : 1;
    enum err_code code = host_wait(follower->client, &options, &result, &follower->err);
    if (!code && result.concerned && follower->follow->is_json) {
        buf_append_format(output, ",\"%s\":", name);
        host_wait_format_json(&result, output);
        output->size--; /* the line end */
    } else if (!code && result.concerned) {
        buf_append_format(output, "revision %" PRId64 ": %s", result.revision, words);
        host_wait_format_summary(&result, output);
        buf_append_u8(output, '\n');
        host_wait_format_details(&result, output);
    }
    flush_text(follower);
    *ret_outcome = result.outcome == HOST_WAIT_NO_HOSTS ? HOST_WAIT_APPLIED : result.outcome;
    host_wait_result_release(&result);
    return code;
}

/* Several undos are rare; the last one is awaited. */
static enum err_code await_undo(struct follower *follower)
{
    struct host_wait_options options = follower->follow->options;
    options.target = HOST_WAIT_CHANGE;
    options.revision = 0;
    options.ignores_absent = true;
    for (size_t i = 0; i < follower->count; i++) {
        const struct change *change = &follower->changes[i];
        if (has_outcome(change, ROLLOUT_UNDONE) && change->result.undo > change->result.target &&
            change->result.undo > options.revision)
            options.revision = change->result.undo;
    }
    if (!options.revision)
        return ERR_OK;
    return await_hosts(follower, options, "rollback", "rolled back to the confirmed state; ",
                       &(enum host_wait_outcome){0});
}

static enum err_code await_others(struct follower *follower, enum host_wait_outcome *ret_outcome)
{
    struct host_wait_options options = follower->follow->options;
    struct survey_settled *settled =
        ARENA_NEW_ARRAY(&follower->overview.arena, struct survey_settled, follower->count);
    options.revision = follower->revision;
    options.settled = settled;
    for (size_t i = 0; i < follower->count; i++)
        if (has_outcome(&follower->changes[i], ROLLOUT_CONFIRMED))
            settled[options.settled_count++] = (struct survey_settled){
                follower->changes[i].view.folder, follower->changes[i].result.target};
    enum err_code code = await_hosts(follower, options, "other_hosts", "", ret_outcome);
    if (code != ERR_COMPACTED)
        return code;
    /* A long rollout has outlived the history, which no longer tells which hosts it concerns. */
    *ret_outcome = HOST_WAIT_APPLIED;
    return ERR_OK;
}

/* The first fields are those of host_wait_format_json. */
static void print_json(struct follower *follower, enum host_wait_outcome outcome)
{
    struct host_wait_result sum = {.revision = follower->revision, .outcome = outcome};
    struct buf json = {0}, list = {0};
    for (size_t i = 0; i < follower->count; i++) {
        const struct change *change = &follower->changes[i];
        const struct rollout_progress *progress = &change->view.record.progress;
        bool is_decided = change->fate == FATE_DECIDED;
        sum.concerned += is_decided ? change->result.concerned : progress->concerned;
        sum.applied += is_decided ? change->result.applied : progress->applied;
        sum.failed += is_decided ? change->result.failed : progress->failed;
        sum.ignored += is_decided ? change->result.excused : progress->excused;
        buf_append_format(&list, "%s{\"revision\":%" PRId64, i ? "," : "", change->revision);
        describe_json_text("prefix", change->view.folder, &list);
        buf_append_format(&list, ",\"result\":%s", is_decided ? "" : "null");
        if (is_decided)
            rollout_format_result_json(&change->result, &list);
        buf_append_u8(&list, '}');
    }
    sum.late = sum.concerned - sum.applied - sum.failed;
    if (outcome == HOST_WAIT_SUPERSEDED) {
        sum.superseded = sum.applied;
        sum.applied = 0;
    }
    buf_append(&json, follower->follow->heading);
    host_wait_format_json_counts(&sum, &json);
    buf_append_format(&json, "\"hosts\":[],\"silent_members\":[],\"rollouts\":[");
    buf_append(&json, buf_bytes(&list));
    buf_append_u8(&json, ']');
    buf_append(&json, buf_bytes(&follower->output));
    buf_append_u8(&json, '}');
    if (!follower->follow->heading.size)
        buf_append_u8(&json, '\n');
    terminal_write(stdout, buf_bytes(&json), TERMINAL_JSON);
    buf_release(&json);
    buf_release(&list);
}

static void print_interruption(const struct follower *follower, const char *reason)
{
    (void)fflush(stdout);
    terminal_print_line(stderr,
                        "concordfs %s: %s; the cluster continues the rollout, and \"concordfs "
                        "rollout status\" shows it",
                        follower->follow->command, reason);
}

static int follow_changes(struct follower *follower)
{
    const struct rollout_follow *follow = follower->follow;
    enum err_code code = ERR_OK;
    bool is_pending = false;
    if (!follow->is_json && follow->heading.size)
        buf_append_format(&follower->output, "%.*s\n", (int)follow->heading.size,
                          (const char *)follow->heading.data);
    flush_text(follower);
    for (size_t i = 0; i < follower->count && !code; i++) {
        code = await_fate(follower, &follower->changes[i]);
        is_pending |= follower->changes[i].fate == FATE_PENDING;
        if (!follow->is_json)
            format_fate(&follower->changes[i], &follower->output);
        flush_text(follower);
    }
    enum host_wait_outcome outcome = outcome_of(follower);
    kv_rev successor = !code && outcome == HOST_WAIT_APPLIED ? find_successor(follower) : 0;
    if (successor) {
        outcome = HOST_WAIT_SUPERSEDED;
        terminal_print_line(stderr,
                            "concordfs %s: revision %" PRId64 " was superseded by revision %" PRId64
                            " before a host had it",
                            follow->command, follower->revision, successor);
    } else if (!code && outcome == HOST_WAIT_FAILED) {
        code = await_undo(follower);
    } else if (!code && outcome == HOST_WAIT_APPLIED) {
        code = await_others(follower, &outcome);
    }
    if (code && outcome == HOST_WAIT_APPLIED)
        outcome = HOST_WAIT_LATE;
    if (follow->is_json)
        print_json(follower, outcome);
    if (is_pending)
        print_interruption(follower, code ? follower->err.text : "the wait has timed out");
    else if (code)
        (void)cmd_fail_reading(follow->command, code, &follower->err);
    return outcome == HOST_WAIT_APPLIED ? CMD_OK : CMD_FAILED;
}

bool rollout_follow(struct client *client, const struct rollout_follow *follow, int *ret_status)
{
    int timeout_ms = follow->options.timeout_ms;
    struct follower follower = {
        .client = client,
        .follow = follow,
        .until_ms = deadline_after_ms(timeout_ms ? timeout_ms : HOST_WAIT_TIMEOUT_MS),
        .is_terminal = follow->options.shows_progress && isatty(STDERR_FILENO)};
    enum err_code code = find_changes(&follower);
    /* After other errors, host_wait might succeed, and count an undone change as applied. */
    bool is_lasting = code == ERR_COMPACTED || code == ERR_FUTURE || code == ERR_DENIED ||
                      code == ERR_NOT_CAPABLE;
    bool is_handled = code ? !is_lasting : follower.count > 0;
    if (is_handled && code) {
        if (!follow->is_json && follow->heading.size)
            printf("%.*s\n", (int)follow->heading.size, (const char *)follow->heading.data);
        (void)cmd_fail_reading(follow->command, code, &follower.err);
        *ret_status = CMD_FAILED;
    } else if (is_handled) {
        *ret_status = follow_changes(&follower);
    }
    rollout_overview_release(&follower.overview);
    buf_release(&follower.shown);
    buf_release(&follower.stage);
    buf_release(&follower.output);
    return is_handled;
}
