#include "cluster/command/fleet/host_list.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/command/cmd.h"
#include "cluster/command/fleet/fleet_json.h"
#include "cluster/command/arguments/revision_argument.h"
#include "cluster/command/hosts/survey_format.h"
#include "cluster/command/output/table.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/readable.h"

#define ID_DIGITS 12

enum column {
    NAME,
    ID,
    GROUP,
    STATE,
    REVISION,
    LAG,
    RELEASE,
    RESULT,
    SEEN,
    MEMBER,
    ADDRESS, /* from here to NOTE, only in the long form */
    INVITATION,
    ENROLLED,
    MOUNTPOINT,
    NOTE,
    COLUMNS
};

static void format_lag(const struct survey *survey, const struct survey_host *host, struct buf *ret)
{
    struct survey_lag lag = survey_lag_of(survey, host);
    if (lag.changes)
        survey_format_age(lag.seconds, ret);
    else if (lag.is_known)
        buf_append_u8(ret, '0');
}

static void format_seen(const struct survey *survey, const struct survey_host *host,
                        struct buf *ret)
{
    kv_time seen = survey_last_seen(survey, host);
    if (host->presence.is_connected)
        buf_append_format(ret, "now");
    else if (seen)
        survey_format_age((survey->polled - seen) / NS_PER_S, ret);
}

static void format_report(const struct host_report *report, struct buf *row)
{
    const struct hook_status *result = host_report_result(report);
    if (report->cluster_id)
        buf_append_format(&row[REVISION], "%" PRId64, report->revision);
    survey_format_name(report->version, &row[RELEASE]);
    if (result->is_running)
        buf_append_format(&row[RESULT], report->has_stopped ? "stopped" : "running");
    else if (result->outcome == HOOK_FAILED)
        buf_append_format(&row[RESULT], "exit=%d", result->exit_status);
    else if (result->outcome == HOOK_SUCCEEDED)
        buf_append_format(&row[RESULT], "ok");
}

static void format_origin(const struct survey_host *host, struct buf *row)
{
    if (host->member_id)
        return;
    survey_format_name(survey_address_of(host), &row[ADDRESS]);
    buf_append_format(&row[INVITATION], "%016" PRIx64, host->record.invitation);
    buf_append_format(&row[ENROLLED], "%s", readable_utc(host->record.enrolled / NS_PER_S).text);
    survey_format_name(host->record.mountpoint, &row[MOUNTPOINT]);
}

static void format_row(const struct survey *survey, const struct survey_host *host, struct buf *row)
{
    char id[MEMBER_KEY_TEXT_SIZE];
    survey_format_id(host, id);
    survey_format_name(host->record.name, &row[NAME]);
    buf_append_format(&row[ID], "%.*s", ID_DIGITS, id);
    survey_format_name(host->record.group, &row[GROUP]);
    buf_append_format(&row[STATE], "%s", survey_listed_state_of(host));
    format_lag(survey, host, &row[LAG]);
    format_seen(survey, host, &row[SEEN]);
    if (host->presence.entry)
        format_report(&host->presence.entry->report, row);
    if (host->presence.member)
        survey_format_name(host->presence.member->name, &row[MEMBER]);
    format_origin(host, row);
    survey_format_reason(host, &row[NOTE]);
    if (!row[NOTE].size && roster_view_is_disconnected(&survey->view, &host->presence))
        buf_append_format(&row[NOTE], "disconnected");
    if (!row[NOTE].size && host->standing != STANDING_APPLIED && survey_has_stopped(host))
        buf_append_format(&row[NOTE], "stopped");
}

static bool is_shown(size_t column, bool is_long)
{
    return is_long || column < ADDRESS || column == NOTE;
}

static const char *color_of(const struct survey *survey, const struct survey_host *host)
{
    if (host->standing == STANDING_FAILED || host->is_locked_out)
        return COLOR_RED;
    if (host->standing == STANDING_HELD && !host->way_back)
        return COLOR_CYAN;
    return strcmp(survey_state_of(survey, host), "applied") == 0 ? COLOR_GREEN : COLOR_YELLOW;
}

static void add_row(struct table *table, const struct survey *survey,
                    const struct survey_host *host, bool is_long)
{
    struct buf row[COLUMNS] = {0};
    format_row(survey, host, row);
    for (size_t i = 0; i < COLUMNS; i++) {
        if (is_shown(i, is_long))
            table_add(table, i == STATE ? color_of(survey, host) : COLOR_NONE, buf_bytes(&row[i]));
        buf_release(&row[i]);
    }
}

static void format_table(const struct survey *survey, bool is_long, struct buf *ret)
{
    static const char *const titles[COLUMNS] = {
        "NAME", "ID",     "GROUP",   "STATE",      "REVISION", "LAG",        "VERSION", "RESULT",
        "SEEN", "MEMBER", "ADDRESS", "INVITATION", "ENROLLED", "MOUNTPOINT", "PROBLEM"};
    static const char *const optional[] = {"MEMBER", "VERSION", "RESULT", "REVISION", "ID", NULL};
    struct table table = {.has_notes = true, .optional = is_long ? NULL : optional};
    for (size_t i = 0, count = 0; i < COLUMNS; i++)
        if (is_shown(i, is_long))
            table.titles[count++] = titles[i];
    for (size_t i = 0; i < survey->host_count; i++)
        add_row(&table, survey, &survey->hosts[i], is_long);
    table_format(&table, ret);
}

/* The other warnings reach users through the wait for their change. */
static void format_edits(const struct survey_host *host, struct buf *ret)
{
    const struct report_entry *entry = host->presence.entry;
    struct host_warning warning;
    struct buf text = {0};
    if (!entry || !host_warnings_find(&entry->report.warnings, HOST_WARNING_EDITED, &warning))
        return;
    buf_append_format(&text, "warning: %s: ", host->record.name);
    host_warning_format(&warning, &text);
    terminal_escape(buf_bytes(&text), TERMINAL_NAME, ret);
    buf_append_u8(ret, '\n');
    buf_release(&text);
}

static void print_hosts(const struct survey *survey, const struct host_list_options *options)
{
    struct buf text = {0}, warnings = {0};
    if (options->is_json) {
        pack_format(fleet_json_hosts(survey), PACK_LINE, &text);
    } else {
        format_table(survey, options->is_long, &text);
        for (size_t i = 0; i < survey->host_count; i++)
            format_edits(&survey->hosts[i], &warnings);
        survey_format_silent_members(survey, &warnings);
    }
    (void)fwrite(text.data, 1, text.size, stdout);
    (void)fflush(stdout);
    if (warnings.size)
        (void)fwrite(warnings.data, 1, warnings.size, stderr);
    buf_release(&text);
    buf_release(&warnings);
}

static void keep_invited(struct survey *survey, uint64_t invitation)
{
    size_t count = 0;
    for (size_t i = 0; i < survey->host_count; i++)
        if (survey->hosts[i].record.invitation == invitation)
            survey->hosts[count++] = survey->hosts[i];
    survey->host_count = count;
}

int host_list(struct client *client, const struct host_list_options *options)
{
    struct survey_options wanted = {.group = options->group,
                                    .change_limit = SURVEY_LAG_CHANGES_MAX};
    struct survey *survey;
    struct err err = {0};
    enum err_code code = survey_open(&survey, client, &wanted, &err);
    if (!code)
        code = survey_complete(survey, &err);
    if (!code)
        code = survey_add_locked_out(survey, &err);
    if (!code) {
        if (options->invitation)
            keep_invited(survey, options->invitation);
        survey_prepare_list(survey);
        survey_sort(survey);
        print_hosts(survey, options);
    }
    survey_free(survey);
    return code ? cmd_fail_reading("host", code, &err) : CMD_OK;
}
