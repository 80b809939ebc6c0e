/* concordfs undo: reverts what one command has changed, in one new revision. */
#include <inttypes.h>
#include <sys/stat.h>

#include "cluster/command/history/commands.h"
#include "cluster/command/history/describe.h"
#include "cluster/command/history/operands.h"
#include "cluster/command/history/output.h"
#include "cluster/command/history/restore_risks.h"
#include "cluster/command/history/undo.h"
#include "cluster/command/history/undo_notices.h"
#include "cluster/command/terminal.h"
#include "proto/when.h"

static const char help[] =
    "usage: concordfs undo [OPTION..] [REVISION] [PATH]\n"
    "\n"
    "Reverts the last command that changed PATH, or the one that made REVISION, in one new\n"
    "revision. It keeps what others have changed since. If that overlaps with the command, it\n"
    "changes nothing and names the files. A second undo reverts the first.\n"
    "\n"
    "Only changes at and below PATH are reverted, and moves into or out of it. PATH is the "
    "working\n"
    "directory by default, and with a REVISION the whole mount.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs undo\n"
    "  concordfs undo --dry-run app/app.conf\n"
    "  concordfs undo 812\n"
    "\n"
    "Exit status: 0 done, 1 failed or refused, 2 usage, 3 no such command.\n";

struct undo_command {
    struct invocation invocation;
    bool is_dry_run, is_forced;
    bool is_whole_mount;
    struct undo undo;
};

static const struct option_row options[] = {
    {"dry-run", 'n', NULL, "only list what would change",
     OPTION_FLAG(struct undo_command, is_dry_run)},
    {"force", 0, NULL, "undo even if a file is locked, or the quota has no space to undo this",
     OPTION_FLAG(struct undo_command, is_forced)},
    INVOCATION_OPTIONS(struct undo_command),
    {0},
};

/* ---- arguments ---- */

/* Returns 0 unless word is the number of a revision. */
static kv_rev revision_of(const char *word)
{
    /* "revision 812" is how log prints it, but "r812" may be a file. */
    struct when when =
        strchr(word, ' ') ? revision_argument_parse(word) : when_parse_name(bytes_of_text(word));
    return when.kind == WHEN_REVISION && !kv_is_pin(when.revision) ? when.revision : 0;
}

static int open_mount(struct undo_command *command)
{
    struct invocation *invocation = &command->invocation;
    int status = invocation_open_anywhere(invocation);
    const char *prefix = invocation->location.prefix;
    command->is_whole_mount = true;
    command->undo.scope = history_scope_of_directory(prefix ? bytes_of_text(prefix) : BYTES_EMPTY);
    return status;
}

static int open_arguments(struct undo_command *command)
{
    struct invocation *invocation = &command->invocation;
    int count = invocation->word_count, dash = invocation->dash_index;
    const char *first = count ? invocation->words[0] : "";
    bool is_time = dash < 0 && revision_argument_parse(first).kind == WHEN_TIME &&
                   !operands_is_known_path(invocation, first);
    bool has_revision = dash > 0 || count == 2 || is_time || (dash < 0 && revision_of(first));
    struct stat ignored;
    if (count > 2 || dash > 1)
        return cmd_usage("undo", "too many arguments");
    command->undo.containing = has_revision ? revision_of(first) : 0;
    if (has_revision && !command->undo.containing)
        return cmd_usage("undo",
                         "\"%s\" is not the number of a revision, which \"concordfs log\" shows; "
                         "to go back to a time, use \"concordfs restore\"",
                         first);
    if (has_revision && count == 1 && dash < 0 && !invocation->data && lstat(first, &ignored) == 0)
        return cmd_usage("undo",
                         "\"%s\" is both a revision and a file; write \"--\" after a revision, or "
                         "before a file",
                         first);
    if (has_revision && count == 1)
        return open_mount(command);
    int status = invocation_open(invocation, count ? invocation->words[count - 1] : NULL);
    command->undo.scope = invocation->location.scope;
    return status;
}

/* ---- output ---- */

/* Appends "revisions 12 to 42 (root@a  rm) in "app"". */
static void format_command(struct undo_command *command, struct buf *ret)
{
    const struct undo *undo = &command->undo;
    if (undo->first < undo->last)
        buf_append_format(ret, "revisions %" PRId64 " to %" PRId64, undo->first, undo->last);
    else
        buf_append_format(ret, "revision %" PRId64, undo->last);
    if (undo->has_note) {
        buf_append(ret, BYTES_LITERAL(" ("));
        describe_author(&undo->note, ret);
        buf_append_u8(ret, ')');
    }
    if (!command->is_whole_mount)
        buf_append_format(ret, " in \"%s\"", invocation_path(&command->invocation));
    buf_append_u8(ret, '\0');
}

static void print_text(struct undo_command *command, struct bytes again)
{
    const struct undo *undo = &command->undo;
    struct buf text = {0};
    format_command(command, &text);
    const char *what = (const char *)text.data;
    for (size_t i = 0; i < undo->changes.count && !undo->overlap_count; i++)
        output_change(&command->invocation, "", &undo->changes.items[i]);
    if (undo->overlap_count) {
        terminal_print_line(stderr,
                            "concordfs undo: cannot undo %s; nothing was changed. Undo the other "
                            "changes first, or name a PATH without these files",
                            what);
    } else if (undo->revision) {
        terminal_print_line(stdout, "undid %s, as revision %" PRId64, what, undo->revision);
        terminal_print_line(stdout, "to undo: %.*s", (int)again.size, (const char *)again.data);
    } else if (undo->changes.count) {
        terminal_print_line(stdout, "dry run: nothing was changed; this would undo %s", what);
    } else {
        terminal_print_line(stdout, "nothing to undo of %s: %s", what,
                            undo->obstacles.count ? "only keys with a lease differ"
                                                  : "the files are as before, except for times");
    }
    buf_release(&text);
}

static void print_json(struct undo_command *command, struct bytes again)
{
    struct invocation *invocation = &command->invocation;
    const struct undo *undo = &command->undo;
    struct buf json = {0};
    buf_append_format(&json, "{\"command\":{\"first_revision\":%" PRId64 ",\"revision\":%" PRId64,
                      undo->first, undo->last);
    describe_json_time("time", undo->time, &json);
    describe_author_json(&undo->note, &json);
    buf_append_format(&json, "},\"dry_run\":%s", command->is_dry_run ? "true" : "false");
    if (undo->revision) {
        buf_append_format(&json, ",\"revision\":%" PRId64, undo->revision);
        describe_json_text("undo", again, &json);
    }
    notice_obstacles_json(invocation, &undo->obstacles, &json);
    buf_append(&json, BYTES_LITERAL(",\"changes\":["));
    output_json(&json);
    for (size_t i = 0; i < undo->changes.count && !undo->overlap_count; i++)
        output_change_json(invocation, &undo->changes.items[i], NULL, i == 0);
    puts("]}");
}

static void print_result(struct undo_command *command)
{
    const struct undo *undo = &command->undo;
    struct buf again = {0};
    notice_obstacles(&command->invocation, &undo->obstacles);
    if (undo->is_partial)
        fputs("concordfs undo: this is only a part of what the process has changed; \"concordfs "
              "log\" shows the others\n",
              stderr);
    if (undo->is_cut)
        fputs("concordfs undo: earlier changes of this process are compacted, and stay\n", stderr);
    if (!command->is_whole_mount)
        invocation_warn_of_link(&command->invocation);
    notice_undo_command(&command->invocation, undo->revision, NULL, &again);
    if (command->invocation.is_json)
        print_json(command, buf_bytes(&again));
    else
        print_text(command, buf_bytes(&again));
    buf_release(&again);
}

/* ---- running ---- */

static int explain_failure(struct undo_command *command, enum err_code code, struct err *err)
{
    struct err cause = *err;
    if (code == ERR_NOT_FOUND && !command->is_whole_mount) {
        err_set(err, code, "%s in \"%s\"", cause.text, invocation_path(&command->invocation));
        invocation_warn_of_link(&command->invocation);
    }
    return invocation_fail(&command->invocation, code, err);
}

static int run(struct undo_command *command)
{
    struct undo *undo = &command->undo;
    struct err err = {0};
    size_t risk_count = 0;
    int status = open_arguments(command);
    if (status != CMD_OK)
        return status;
    undo->client = &command->invocation.client;
    enum err_code code = undo_prepare(undo, &err);
    bool has_work = !code && !undo->overlap_count && undo->changes.count;
    if (has_work && (command->is_dry_run || !command->is_forced))
        code = restore_risks_print(&command->invocation, &undo->changes, HISTORY_UNDO, &risk_count,
                                   &err);
    if (has_work && !code && !command->is_dry_run)
        code = risk_count
                   ? err_set(&err, ERR_CONFLICT, "nothing was changed; --force undoes anyway")
                   : undo_apply(undo, &err);
    if (code && !undo->overlap_count)
        return explain_failure(command, code, &err);
    print_result(command);
    return undo->overlap_count ? CMD_FAILED : CMD_OK;
}

static int undo_main(void *state, struct command_line *line)
{
    struct undo_command *command = state;
    (void)line;
    int status = run(command);
    undo_release(&command->undo);
    return invocation_finish(&command->invocation, status);
}

COMMAND(undo, CMD_GROUP_HISTORY, "[REVISION] [PATH]", "revert what one command has changed", help,
        options, undo_main, CMD_STATE(struct undo_command), CMD_OPERANDS("PATH", INT_MAX),
        .parse = invocation_parse);
