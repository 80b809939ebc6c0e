/* concordfs host: the options, and the choice of the action. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/client/client.h"
#include "cluster/command/arguments/revision_argument.h"
#include "cluster/command/cmd.h"
#include "cluster/command/fleet/cmd_host.h"
#include "cluster/command/fleet/fleet_json.h"
#include "cluster/command/hosts/survey_format.h"
#include "cluster/command/output/table.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/readable.h"

/* ---- host list ---- */

/* concordfs host list: the hosts with their latest reports. */

struct host_list_options {
    const char *group;   /* NULL: all */
    uint64_t invitation; /* only the hosts that have enrolled with it; 0: all */
    bool is_long, is_json;
};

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

/* Prints the list and its errors, and returns an exit status (cmd.h). */
static int host_list(struct client *client, const struct host_list_options *options)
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

/* ---- the command ---- */

static const char help[] =
    "usage: concordfs host invite GROUP --prefix PREFIX [--uses N] [--ttl TIME] [--ephemeral]\n"
    "       concordfs host invite NAME --prefix PREFIX --publish [--read-only] [--ttl TIME]\n"
    "       concordfs host invitations [--json]\n"
    "       concordfs host list [--group GROUP] [--invitation ID] [--long] [--json]\n"
    "       concordfs host revoke HOST [--keep-invitation]\n"
    "       concordfs host revoke --group GROUP | --invitation ID [--with-hosts]\n"
    "       concordfs host forget HOST | --absent TIME [--group GROUP]\n"
    "       concordfs host adopt [DIR]\n"
    "       concordfs host retry [--force] [DIR] | HOST | --group GROUP | --all\n"
    "       concordfs host rekey [--finish]\n"
    "\n"
    "Manages hosts: read-only client mounts of one prefix. A member with --listen-hosts serves\n"
    "them. Run the command on a member, as root or the member's user.\n"
    "\n"
    "  invite              print an invitation, for \"concordfs mount --join FILE DIR\"\n"
    "  invitations         list the invitations\n"
    "  list                print each host's revision, lag, version and last result\n"
    "  revoke              send nothing more to hosts, and end their invitations; they keep\n"
    "                      their copies\n"
    "  forget              remove absent hosts from the list; they can enrol again\n"
    "  adopt               let all hosts accept the state of a restored or recovered cluster;\n"
    "                      with DIR, on a host: let that client mount accept its source\n"
    "  retry               run a failed command again: that of a mount on this machine, or\n"
    "                      from a member, those of the selected hosts\n"
    "  rekey               announce a new fleet key to the hosts\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  (umask 077; concordfs host invite web --prefix /nginx/ --uses 1000 --ttl 90d > web.inv)\n"
    "  concordfs host revoke web17\n"
    "\n"
    "Exit status: 0 done, 1 failed or refused, 2 usage, 3 no such host, group or invitation.\n";

static const struct option_row options[] = {
    {"prefix", 0, "PREFIX", "the keys that the hosts get, such as /nginx/",
     OPTION_TEXT(struct host_admin, prefix), .actions = "invite", .is_once = true},
    {"uses", 0, "N", "how many hosts can enrol with it; default: 1",
     OPTION_TEXT(struct host_admin, uses), .actions = "invite", .is_once = true},
    {"ttl", 0, "TIME", "how long the invitation is valid; default: 1d",
     OPTION_TEXT(struct host_admin, ttl), .actions = "invite", .is_once = true},
    {"ephemeral", 0, NULL, "remove its hosts after ten minutes of absence, and return their uses",
     OPTION_FLAG(struct host_admin, is_ephemeral), .actions = "invite", .since = 5},
    {"publish", 0, NULL,
     "print a credential for \"concordfs publish --join\" instead; without --ttl it lasts until it "
     "is revoked",
     OPTION_FLAG(struct host_admin, publishes), .actions = "invite", .since = 4},
    {"read-only", 0, NULL,
     "with --publish: the credential can preview changes and read all files of PREFIX, but not "
     "publish",
     OPTION_FLAG(struct host_admin, is_read_only), .actions = "invite", .since = 20},
    {"group", 0, "GROUP", "all hosts of the group; revoke also removes its invitations",
     OPTION_TEXT(struct host_admin, group), .actions = "list revoke forget retry", .is_once = true},
    {"invitation", 0, "ID", "list its hosts, or revoke it; its hosts stay",
     OPTION_TEXT(struct host_admin, invitation), .actions = "list revoke", .is_once = true},
    {"with-hosts", 0, NULL, "also revoke the hosts that have used the invitation",
     OPTION_FLAG(struct host_admin, includes_hosts), .actions = "revoke", .is_once = true},
    {"keep-invitation", 0, NULL, "spare the invitation of HOST, with which it can enrol again",
     OPTION_FLAG(struct host_admin, keeps_invitation), .actions = "revoke", .since = 20},
    {"absent", 0, "TIME", "all hosts that have been absent for this long; 0: for any time",
     OPTION_TEXT(struct host_admin, absent), .actions = "forget", .is_once = true},
    {"all", 0, NULL, "all hosts whose command has failed",
     OPTION_FLAG(struct host_admin, selects_all), .actions = "retry", .is_once = true},
    {"force", 0, NULL, "run a local mount's --on-change for all files, even if it has not failed",
     OPTION_FLAG(struct host_admin, forces), .actions = "retry", .since = 5},
    {"long", 'l', NULL, "add address, invitation, time of enrolment and mount point",
     OPTION_FLAG(struct host_admin, is_long), .actions = "list", .is_once = true},
    {"finish", 0, NULL, "use the announced key, and drop the old one",
     OPTION_FLAG(struct host_admin, finishes), .actions = "rekey", .is_once = true},
    {.help = "print the list as one JSON object",
     OPTION_JSON(struct host_admin, is_json),
     .actions = "list invitations",
     .is_once = true},
    OPTION_DATA(struct host_admin, flags.remote.data, NULL),
    {FLAGS_REMOTE(struct host_admin, flags), .is_hidden = true},
    {0},
};

static int list(struct host_admin *admin)
{
    struct host_list_options wanted = {
        .group = admin->group, .is_long = admin->is_long, .is_json = admin->is_json};
    int status = host_admin_parse_invitation(admin, &wanted.invitation);
    if (status != CMD_OK)
        return status;
    enum err_code code = host_admin_connect(admin);
    if (code)
        return host_admin_finish(admin, code);
    return cmd_finish("host", host_list(&admin->client, &wanted));
}

static const struct action {
    const char *name;
    int operands_max;
    int (*run)(struct host_admin *admin);
} actions[] = {
    {"invite", 1, cmd_host_invite},
    {"invitations", 0, cmd_host_invitations},
    {"list", 0, list},
    {"revoke", 1, cmd_host_revoke},
    {"forget", 1, cmd_host_forget},
    {"adopt", 1, cmd_host_adopt},
    {"retry", 1, cmd_host_retry},
    {"rekey", 0, cmd_host_rekey},
};

static int parse(void *state, struct command_line *line, int argc, char **argv)
{
    /* With this variable, parsing would stop at the first operand. That is the action, and its
     * options follow it. */
    unsetenv("POSIXLY_CORRECT");
    return options_parse(state, line, argc, argv);
}

static int host_main(void *state, struct command_line *line)
{
    struct host_admin *admin = state;
    if (line->action < 0)
        return cmd_usage("host", "an action is missing");
    if (line->count > actions[line->action].operands_max)
        return cmd_usage("host", "too many arguments");
    admin->word = line->count ? line->words[0] : NULL;
    int status = flags_complete(&admin->flags, line);
    if (status == CMD_OK)
        status = actions[line->action].run(admin);
    client_close(&admin->client);
    return status;
}

COMMAND(host, CMD_GROUP_HOSTS, "invite|list|revoke|..", "invite, list or revoke client mounts",
        help, options, host_main, CMD_STATE(struct host_admin), CMD_ACTIONS(actions),
        .operands_max = 1, .parse = parse);
