#include "cluster/command/fleet/wait_output.h"

#include <inttypes.h>

#include "cluster/command/arguments/revision_argument.h"
#include "cluster/command/cmd.h"
#include "cluster/command/fleet/fleet_json.h"
#include "cluster/command/fleet/rollout_format.h"
#include "cluster/command/hosts/survey_format.h"
#include "cluster/command/output/terminal.h"
#include "cluster/platform/clock.h"

/* Prints output if it is of the kind that the user wants, JSON or text, and releases it. So callers
 * can produce text without checking for --json. */
static void print(const struct host_wait *wait, struct buf *output, enum terminal_kind kind)
{
    if (wait->is_json && kind == TERMINAL_JSON)
        terminal_write(stdout, buf_bytes(output), kind);
    else if (!wait->is_json && kind == TERMINAL_TEXT)
        terminal_write_for_ci(stdout, buf_bytes(output));
    (void)fflush(stdout);
    buf_release(output);
}

static void print_heading(const struct host_wait *wait, const struct wait_heading *heading,
                          const char *end)
{
    struct buf text = {0};
    if (!heading)
        return;
    buf_append(&text, heading->text);
    buf_append(&text, bytes_of_text(end));
    print(wait, &text, TERMINAL_TEXT);
}

/* Prints the result of the hosts in survey, which may be NULL. The line begins with the revision
 * and words, or continues a heading if words is NULL. After staged changes, "no host is concerned"
 * is left out. */
static void print_hosts(const struct host_wait *wait, const struct survey *survey,
                        const char *words)
{
    struct buf text = {0};
    if (!survey || (wait->result.staged_count && !survey->verdict.counts.concerned))
        return;
    if (words)
        buf_append_format(&text, "revision %" PRId64 ": %s", survey->options.revision, words);
    wait_format_summary(survey, &text);
    if (survey == wait->result.rollback)
        wait_format_folder(wait, wait->result.undone, &text);
    buf_append_u8(&text, '\n');
    wait_format_details(survey, &text);
    print(wait, &text, TERMINAL_TEXT);
}

/* With a heading, the result continues the object that the publish has opened. */
static void print_json(const struct host_wait *wait, const struct wait_heading *heading)
{
    struct buf json = {0};
    if (!wait->is_json)
        return;
    struct json_t *result = fleet_json_wait(wait);
    if (heading) {
        buf_append_u8(&json, ',');
        result = pack("{so so*}", heading->json_name, result, "rollback",
                      fleet_json_concerned(wait->result.rollback));
    }
    pack_format(result, heading ? PACK_MEMBERS : PACK_LINE, &json);
    print(wait, &json, TERMINAL_JSON);
}

/* before completes the sentence "revision A was superseded by revision B before". */
static void print_successor(const struct host_wait *wait, const char *before)
{
    if (wait->result.superseded_by)
        terminal_print_line(
            stderr,
            "concordfs %s: revision %" PRId64 " was superseded by revision %" PRId64 " before %s",
            wait->command, wait->result.revision, wait->result.superseded_by, before);
}

static int status_of(const struct host_wait *wait)
{
    return wait->result.outcome == VERDICT_APPLIED ? CMD_OK : CMD_FAILED;
}

static int run_staged(struct host_wait *wait, const struct wait_heading *heading)
{
    struct wait_result *result = &wait->result;
    bool is_pending = false, is_paused = false;
    print_heading(wait, heading, "\n");
    for (size_t i = 0; i < result->staged_count && !wait->code; i++) {
        struct buf text = {0};
        host_wait_for_rollout(wait, &result->staged[i]);
        is_pending |= result->staged[i].state == STAGED_PENDING;
        is_paused |= result->staged[i].state == STAGED_PENDING &&
                     rollout_view_phase(&result->staged[i].view) == ROLLOUT_PHASE_PAUSED;
        wait_format_staged(wait, &result->staged[i], &text);
        print(wait, &text, TERMINAL_TEXT);
    }
    host_wait_finish(wait);
    print_successor(wait, "its rollout had ended; hosts get the folder as it is after both");
    print_hosts(wait, result->rollback, "rolled back to the confirmed state; ");
    print_hosts(wait, result->hosts, "");
    if (result->staged_count)
        print_json(wait, heading);
    host_wait_print_warnings(wait);
    if (!wait->is_json)
        host_wait_print_advice(wait);
    if (is_pending)
        terminal_print_line(
            stderr,
            "concordfs %s: %s; the cluster continues the rollout%s, and \"concordfs "
            "rollout status\" shows it",
            wait->command, wait->code ? wait->err.text : "the wait has timed out",
            is_paused ? " after the pause" : "");
    else if (wait->code)
        (void)cmd_fail_reading(wait->command, wait->code, &wait->err);
    return status_of(wait);
}

static int run_unstaged(struct host_wait *wait, const struct wait_heading *heading)
{
    host_wait_finish(wait);
    print_heading(wait, heading, wait->code ? "\n" : "; ");
    if (wait->code && !heading)
        return cmd_fail_reading(wait->command, wait->code, &wait->err);
    if (wait->code) {
        terminal_print_line(stderr,
                            "concordfs %s: %s; revision %" PRId64
                            " stays in effect, and \"concordfs wait %" PRId64 "\" waits for it",
                            wait->command, wait->err.text, wait->options.revision,
                            wait->options.revision);
        return CMD_FAILED;
    }
    print_hosts(wait, wait->result.hosts, heading ? NULL : "");
    print_json(wait, heading);
    host_wait_print_warnings(wait);
    print_successor(wait, "all hosts had confirmed it");
    return status_of(wait);
}

int wait_output_run(struct host_wait *wait, const struct wait_heading *heading)
{
    host_wait_begin(wait);
    /* After an error, it is unknown whether a policy has staged the change. */
    bool may_be_staged = wait->code || wait->result.staged_count;
    return may_be_staged ? run_staged(wait, heading) : run_unstaged(wait, heading);
}

/* ---- the lines of a wait ---- */

#define REASONS_MAX 5 /* lines for each standing */
#define NAMES_MAX 10  /* on each line */

void wait_format_summary(const struct survey *survey, struct buf *ret)
{
    const struct verdict_counts *counts = &survey->verdict.counts;
    size_t held[WAY_BACK_PLACE_COUNT] = {0};
    for (size_t i = 0; i < survey->host_count; i++)
        held[survey->hosts[i].way_back] += survey->hosts[i].standing == STANDING_HELD;
    const struct {
        size_t count;
        const char *name;
    } rest[] = {{counts->by_standing[STANDING_FAILED], "failed"},
                {counts->by_standing[STANDING_SUPERSEDED], "superseded"},
                {counts->by_standing[STANDING_LATE], "late"},
                {held[WAY_BACK_KEEPS_CHANGE], "still with the stopped change"},
                {held[WAY_BACK_GOING], "going back"},
                {held[WAY_BACK_NONE], "held by a rollout"},
                {counts->by_standing[STANDING_ABSENT], "absent"},
                {counts->ignored, "offline and ignored"}};
    const char *separator = ";";
    if (counts->concerned)
        buf_append_format(ret, "applied on %zu of %zu host%s",
                          counts->by_standing[STANDING_APPLIED], counts->concerned,
                          counts->concerned == 1 ? "" : "s");
    else
        buf_append_format(ret, "no host is concerned");
    for (size_t i = 0; i < ARRAY_COUNT(rest); i++) {
        if (!rest[i].count)
            continue;
        buf_append_format(ret, "%s %zu %s", separator, rest[i].count, rest[i].name);
        separator = ",";
    }
}

/* Hosts of one standing that have the same reason. */
struct line {
    struct buf reason, names;
    size_t count;
};

static void line_add(struct line *line, const struct survey_host *host)
{
    if (line->count++ >= NAMES_MAX)
        return;
    buf_append_format(&line->names, "%s", line->count > 1 ? ", " : "");
    survey_format_name(host->record.name, &line->names);
}

static void line_finish(struct line *line, const char *state, struct buf *ret)
{
    buf_append_format(ret, "%s: ", state);
    buf_append(ret, buf_bytes(&line->names));
    if (line->count > NAMES_MAX)
        buf_append_format(ret, " and %zu more", line->count - NAMES_MAX);
    buf_append_format(ret, "%s", line->reason.size ? ": " : "");
    buf_append(ret, buf_bytes(&line->reason));
    buf_append_u8(ret, '\n');
    buf_release(&line->reason);
    buf_release(&line->names);
}

/* Appends a line for each reason among the hosts of standing. One more line takes the hosts whose
 * reasons exceed REASONS_MAX. Applied hosts are named only if they have a later state. */
static void format_standing(const struct survey *survey, enum standing standing, struct buf *ret)
{
    struct line lines[REASONS_MAX + 1] = {0};
    struct buf reason = {0};
    for (size_t i = 0; i < survey->host_count; i++) {
        const struct survey_host *host = &survey->hosts[i];
        if (host->standing != standing || host->is_ignored ||
            (standing == STANDING_HELD && host->way_back) ||
            (standing == STANDING_APPLIED && !host->later_revision))
            continue;
        buf_clear(&reason);
        survey_format_reason(host, &reason);
        struct line *line = lines;
        while (line < lines + REASONS_MAX && line->count &&
               !bytes_equal(buf_bytes(&line->reason), buf_bytes(&reason)))
            line++;
        if (line == lines + REASONS_MAX)
            buf_assign(&reason, BYTES_LITERAL("other reasons; see \"concordfs host list\""));
        buf_assign(&line->reason, buf_bytes(&reason));
        line_add(line, host);
    }
    for (size_t i = 0; i < ARRAY_COUNT(lines) && lines[i].count; i++)
        line_finish(&lines[i], standing_name(standing), ret);
    buf_release(&reason);
}

/* Names the hosts that are on a way back from a change of folder, which is empty for all. */
static void format_way_back(const struct survey *survey, struct bytes folder, struct buf *ret)
{
    struct line lines[WAY_BACK_PLACE_COUNT] = {0};
    for (size_t i = 0; i < survey->host_count; i++) {
        const struct survey_host *host = &survey->hosts[i];
        if (host->way_back && rollout_overlaps(folder, host->prefix->key))
            line_add(&lines[host->way_back], host);
    }
    for (enum way_back_place place = 0; place < WAY_BACK_PLACE_COUNT; place++)
        if (lines[place].count)
            line_finish(&lines[place], survey_place_name(place), ret);
}

void wait_format_details(const struct survey *survey, struct buf *ret)
{
    format_way_back(survey, BYTES_EMPTY, ret);
    for (enum standing standing = 0; standing < STANDING_COUNT; standing++)
        format_standing(survey, standing, ret);
    survey_format_silent_members(survey, ret);
}

void wait_format_folder(const struct host_wait *wait, const struct staged_change *change,
                        struct buf *ret)
{
    struct bytes key = history_scope_of_directory(change->view.folder).key;
    struct buf path = {0};
    if (wait->result.staged_count < 2)
        return;
    if (wait->location)
        location_append_path(wait->location, key, &path);
    buf_append(ret, BYTES_LITERAL(" (in "));
    terminal_escape(wait->location ? buf_bytes(&path) : key, TERMINAL_NAME, ret);
    buf_append_u8(ret, ')');
    buf_release(&path);
}

void wait_format_progress(const struct staged_change *change, struct buf *ret)
{
    const struct rollout_record *record = &change->view.record;
    if (!rollout_has_target(record) && rollout_is_going_back(record)) {
        buf_append_format(ret, "revision %" PRId64 ": first, ", change->revision);
        rollout_format_way_back(record, ret);
        return;
    }
    /* Behind another attempt, this gives "revision 9: waiting for revision 7: step 1 of 3..". */
    if (!rollout_has_target(record) || change->revision > record->target)
        buf_append_format(ret, "revision %" PRId64 ": waiting for %s", change->revision,
                          rollout_has_target(record) ? "" : "its rollout");
    if (rollout_has_target(record))
        rollout_format_progress(record, clock_wall_ns(clock_system()), ret);
}

/* Tells a pipeline whom to ask. */
static void format_action(const struct rollout_action *action, struct buf *ret)
{
    if (!action->author[0] || action->kind == ROLLOUT_ACTION_HURRY)
        return;
    buf_append_format(ret, " (by ");
    terminal_escape(bytes_of_text(action->author), TERMINAL_NAME, ret);
    buf_append_format(ret, "%s", action->reason[0] ? ": " : "");
    terminal_escape(bytes_of_text(action->reason), TERMINAL_NAME, ret);
    buf_append_u8(ret, ')');
}

static void end_line(const struct host_wait *wait, const struct staged_change *change,
                     struct buf *ret)
{
    wait_format_folder(wait, change, ret);
    buf_append_u8(ret, '\n');
}

void wait_format_staged(const struct host_wait *wait, const struct staged_change *change,
                        struct buf *ret)
{
    if (change->state == STAGED_PENDING) {
        wait_format_progress(change, ret);
        end_line(wait, change, ret);
        rollout_format_hosts(&change->view.record.progress, ret);
        format_way_back(wait->survey, change->view.folder, ret);
    } else if (change->state == STAGED_UNTESTED) {
        rollout_format_untested(&change->result, ret);
        end_line(wait, change, ret);
    } else if (change->state == STAGED_FORGOTTEN) {
        buf_append_format(ret,
                          "revision %" PRId64 ": only the last %d results are kept; \"concordfs "
                          "log\" shows whether it was undone",
                          change->revision, ROLLOUT_RESULTS_MAX);
        end_line(wait, change, ret);
    } else if (change->state == STAGED_DECIDED) {
        rollout_format_result(&change->result, ret);
        format_action(&change->result.action, ret);
        end_line(wait, change, ret);
    }
    /* If later saves have withdrawn an attempt with this change, the confirmation covers only what
     * was left of it, so the withdrawal is shown too. */
    const struct rollout_result *withdrawn = &change->view.record.withdrawn;
    if (staged_change_has_outcome(change, ROLLOUT_CONFIRMED) &&
        withdrawn->first <= change->revision && change->revision <= withdrawn->target) {
        rollout_format_withdrawal(withdrawn, ret);
        end_line(wait, change, ret);
    }
    if (staged_change_has_outcome(change, ROLLOUT_FAILED))
        buf_append_format(ret, "the change stays in the folder, and the next rollout includes it; "
                               "see \"concordfs rollout status\"\n");
}
