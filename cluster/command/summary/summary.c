#include "cluster/command/summary/summary_internal.h"

#include <dirent.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/client/remote.h"
#include "cluster/command/admin/health_check.h"
#include "cluster/command/output/member_table.h"
#include "cluster/command/output/style.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/mem.h"
#include "proto/status.h"

#define LABEL_WIDTH 10

/* ---- the status ---- */

const char *summary_string(const struct summary *summary, struct bytes text)
{
    return arena_text(summary->status->arena, text);
}

/* The mount counts them, too; but only the member has answered. */
void summary_add_conflicts(const struct status_writer *status, const char *data)
{
    char *path = mem_xformat("%s/conflicts", data);
    size_t count = 0;
    DIR *dir = opendir(path);
    for (const struct dirent *entry; dir && (entry = readdir(dir)) != NULL;)
        count += entry->d_name[0] != '.';
    if (dir)
        closedir(dir);
    status_write_conflicts(status, count);
    free(path);
}

/* ---- paragraphs ---- */

/* Appends label in a column of LABEL_WIDTH, which it must not exceed, and the text wrapped beside
 * it. */
static void append_paragraph(const char *color, const char *label, const char *text,
                             struct buf *ret)
{
    style_append(color, bytes_of_text(label), ret);
    buf_append_format(ret, "%*s", LABEL_WIDTH - (int)strlen(label), "");
    style_append_wrapped(LABEL_WIDTH, bytes_of_text(text), ret);
}

static void append_problem(const struct summary_problem *problem, struct buf *ret)
{
    bool is_error = problem->level == SEVERITY_ERROR;
    append_paragraph(is_error ? COLOR_RED : COLOR_YELLOW, is_error ? "Error" : "Warning",
                     problem->text, ret);
    if (!problem->command || problem->is_remedy_in_text)
        return;
    append_paragraph(COLOR_NONE, "", problem->advice, ret);
    buf_append_format(ret, "%*s  ", LABEL_WIDTH, "");
    style_append(COLOR_CYAN, bytes_of_text(problem->command), ret);
    buf_append_u8(ret, '\n');
}

void summary_add_fact(struct summary *summary, const char *label, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    char *text = mem_xvformat(format, arguments);
    va_end(arguments);
    append_paragraph(COLOR_BOLD, label, text, &summary->facts);
    free(text);
}

void summary_add_problem(struct summary *summary, enum severity level, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    char *text = mem_xvformat(format, arguments);
    va_end(arguments);
    struct summary_problem **link = &summary->problems;
    while (*link && (*link)->level >= level)
        link = &(*link)->next;
    struct summary_problem *problem = ARENA_NEW(summary->status->arena, struct summary_problem);
    *problem = (struct summary_problem){
        .next = *link, .level = level, .text = summary_string(summary, bytes_of_text(text))};
    *link = summary->last_problem = problem;
    summary->problem_count++;
    free(text);
}

void summary_add_remedy(struct summary *summary, const char *advice, const char *words,
                        const char *operand)
{
    struct buf command = {0};
    buf_append_format(&command, "concordfs %s", words);
    if (operand)
        terminal_shell_word(operand, &command);
    buf_append(&command, buf_bytes(&summary->server_option));
    summary->last_problem->advice = summary_string(summary, bytes_of_text(advice));
    summary->last_problem->command = summary_string(summary, buf_bytes(&command));
    buf_release(&command);
}

void summary_repeat_remedy(struct summary *summary, const char *advice, const char *words)
{
    summary_add_remedy(summary, advice, words, NULL);
    summary->last_problem->is_remedy_in_text = true;
}

/* ---- the whole ---- */

/* Chooses the option that directs suggested commands to the same server. It names the data folder
 * even if the user has named the mount, because "recover" runs after the mount has ended. */
static void set_server_option(struct summary *summary, const struct remote_options *where)
{
    const char *data = where->data ? status_report_text(summary->status, STATUS_DATA) : NULL;
    if (!where->endpoints && !data)
        return;
    terminal_shell_word(where->endpoints ? "--endpoints" : "--data", &summary->server_option);
    terminal_shell_word(where->endpoints ? where->endpoints : data, &summary->server_option);
}

/* Collects the facts and problems. Returns true if the server is healthy. */
static bool gather(struct summary *summary, struct client *client,
                   const struct remote_options *where)
{
    struct health_verdict verdict;
    struct err err = {0};
    bool is_member = status_is_of_member(summary->status);
    set_server_option(summary, where);
    if (is_member && member_table_read(client, summary->status, summary->status->arena,
                                       &summary->members, &err) != ERR_OK)
        summary_add_problem(summary, SEVERITY_WARNING, "Cannot list the members: %s", err.text);
    summary_find_facts(summary);
    summary_find_problems(summary);
    /* A status alone does not prove that reads work, and the verdict must be that of "health". */
    const struct health_demands demands = {.timeout_ms = HEALTH_TIMEOUT_MS,
                                           .age_max_ms = HEALTH_AGE_MAX_MS};
    if (health_check(where, &demands, &verdict, &err) != ERR_OK) {
        summary_add_problem(summary, SEVERITY_ERROR, "%s", err.text);
        return false;
    }
    bool has_error = summary->problems && summary->problems->level == SEVERITY_ERROR;
    if (!verdict.is_healthy && !has_error)
        summary_add_problem(summary, SEVERITY_ERROR, "The health check fails: %s", verdict.reason);
    if (verdict.is_healthy && summary->members)
        summary_read_hosts(summary, client);
    buf_release(&verdict.fields);
    return verdict.is_healthy;
}

static void format_summary(const struct summary *summary, bool is_healthy, struct buf *ret)
{
    style_append(is_healthy ? COLOR_GREEN : COLOR_RED,
                 bytes_of_text(is_healthy ? "healthy" : "unhealthy"), ret);
    if (is_healthy && summary->problem_count)
        buf_append_format(ret, ", with %zu warning%s", summary->problem_count,
                          summary->problem_count == 1 ? "" : "s");
    buf_append_format(ret, summary->problem_count ? "\n\n" : "\n");
    for (const struct summary_problem *each = summary->problems; each; each = each->next)
        append_problem(each, ret);
    buf_append_u8(ret, '\n');
    buf_append(ret, buf_bytes(&summary->facts));
    buf_append_u8(ret, '\n');
}

static size_t count_lines(struct bytes text)
{
    size_t count = 0;
    for (size_t i = 0; i < text.size; i++)
        count += text.data[i] == '\n';
    return count;
}

const struct summary_problem *summary_list_problems(const struct status_report *status,
                                                    const struct status_member *members,
                                                    const char *data)
{
    struct summary summary = {.status = status, .members = members};
    terminal_shell_word("--data", &summary.server_option);
    terminal_shell_word(data, &summary.server_option);
    summary_find_problems(&summary);
    buf_release(&summary.server_option);
    return summary.problems;
}

void summary_print(struct client *client, const struct remote_options *where,
                   const struct status_writer *status, bool is_long)
{
    struct summary summary = {.status = status->report};
    struct bytes text = buf_bytes(status->text);
    struct buf output = {0};
    bool is_healthy = gather(&summary, client, where);
    format_summary(&summary, is_healthy, &output);
    size_t rows = count_lines(buf_bytes(&output)) + count_lines(text);
    if (is_long || rows < style_screen_of(STDOUT_FILENO).rows)
        terminal_escape(text, TERMINAL_TEXT, &output);
    else
        buf_append_format(&output, "Add --long to see all values.\n");
    (void)fwrite(output.data, 1, output.size, stdout);
    buf_release(&output);
    buf_release(&summary.facts);
    buf_release(&summary.server_option);
}
