#include "cluster/command/fleet/wait_output.h"

#include <inttypes.h>

#include "cluster/command/cmd.h"
#include "cluster/command/fleet/fleet_json.h"
#include "cluster/command/fleet/wait_format.h"
#include "cluster/command/arguments/revision_argument.h"
#include "cluster/command/output/terminal.h"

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
