/* concordfs restore: makes a file or folder what it was, in one new revision. */
#include <inttypes.h>

#include "cluster/command/terminal.h"
#include "cluster/command/history/change_log.h"
#include "cluster/command/history/commands.h"
#include "cluster/command/history/describe.h"
#include "cluster/command/history/output.h"
#include "cluster/command/history/restore_risks.h"

static const char help[] =
    "usage: concordfs restore [OPTION..] WHEN PATH\n"
    "\n"
    "Makes a file or folder what it was at the revision WHEN, with its attributes, in one new\n"
    "revision. Files that were created since then are deleted. It lists what it changes, and "
    "prints\n"
    "the command that undoes it.\n"
    "\n" OPTIONS_HELP "\n" REVISION_ARGUMENT_HELP "\n"
    "Examples:\n"
    "  concordfs restore 15m app.conf\n"
    "  concordfs restore --dry-run \"yesterday 09:00\" .\n"
    "  concordfs restore before-upgrade /etc/app\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage, 3 PATH did not exist at WHEN.\n";

struct restore_command {
    struct invocation invocation;
    bool is_dry_run, is_forced;
    struct revision_argument when;
    kv_rev revision; /* that the restore has made; 0: none */
    struct change_list changes;
    struct buf undo;
};

static const struct option_row options[] = {
    {"dry-run", 'n', NULL, "only list what would change",
     OPTION_FLAG(struct restore_command, is_dry_run)},
    {"force", 0, NULL,
     "delete PATH if it did not exist at WHEN; restore even if a file is locked, a hard link would "
     "be split, or the quota has no space to undo",
     OPTION_FLAG(struct restore_command, is_forced)},
    INVOCATION_OPTIONS(struct restore_command),
    {0},
};

/* ---- the command that undoes it ---- */

/* Appends a space and word, quoted for the shell. Control characters and bytes that are not UTF-8
 * need $'..', because a terminal would show them escaped. */
static void format_undo(struct restore_command *command, bool needs_force)
{
    struct invocation *invocation = &command->invocation;
    const char *path = invocation_path(invocation);
    buf_append(&command->undo, BYTES_LITERAL("concordfs restore"));
    if (invocation->data) {
        terminal_shell_word("--data", &command->undo);
        terminal_shell_word(invocation->data, &command->undo);
    }
    buf_append_format(&command->undo, "%s %" PRId64 "%s", needs_force ? " --force" : "",
                      command->revision - 1, path[0] == '-' ? " --" : "");
    terminal_shell_word(path, &command->undo);
}

/* ---- requests ---- */

static enum err_code plan(struct restore_command *command, struct err *err)
{
    struct history_result result;
    struct history_query query = {.kind = HISTORY_PLAN,
                                  .scope = command->invocation.location.scope,
                                  .revision = command->when.revision,
                                  .may_be_empty = command->is_forced};
    enum err_code code = client_query_history(&command->invocation.client, &query, &result, err);
    for (size_t i = 0; code == ERR_OK && i < result.count; i++)
        change_list_add(&command->changes, &result.differences[i], result.newest, query.revision);
    return code;
}

/* Plans the restore and prints its risks. A dry run goes on in spite of them. */
static enum err_code check(struct restore_command *command, struct err *err)
{
    size_t count = 0;
    enum err_code code = plan(command, err);
    if (code == ERR_OK)
        code = restore_risks_print(&command->invocation, &command->changes, HISTORY_RESTORE, &count,
                                   err);
    if (code != ERR_OK || command->is_dry_run)
        return code;
    change_list_clear(&command->changes);
    return count ? err_set(err, ERR_CONFLICT, "nothing was changed; --force restores anyway")
                 : ERR_OK;
}

static enum err_code restore(struct restore_command *command, struct err *err)
{
    struct socket_response response;
    struct history_change change = {.action = HISTORY_RESTORE,
                                    .scope = command->invocation.location.scope,
                                    .revision = command->when.revision,
                                    .may_be_empty = command->is_forced};
    enum err_code code = invocation_change(&command->invocation, &change, &response, err);
    if (code == ERR_OK && response.result.txn.succeeded)
        command->revision = response.revision;
    return code;
}

/* Reads all changes of the new revision, which include the folders that it made above the path. */
static enum err_code read_outcome(struct restore_command *command, struct err *err)
{
    struct invocation *invocation = &command->invocation;
    struct history_scope everything = {.kind = HISTORY_EVERYTHING};
    kv_rev previous = command->revision - 1;
    bool existed = false;
    enum err_code code = reader_compare(&invocation->client, everything, previous,
                                        command->revision, &command->changes, err);
    if (code == ERR_OK)
        code =
            reader_exists(&invocation->client, invocation->location.scope, previous, &existed, err);
    format_undo(command, !existed);
    return code;
}

/* Appends the path that the scope had at the source revision, if it was renamed since. */
static void find_former_path(struct restore_command *command, struct buf *ret)
{
    struct invocation *invocation = &command->invocation;
    struct history_scope scope = invocation->location.scope;
    struct change_log *log =
        change_log_new(&invocation->client, scope, command->when.source, INT64_MAX);
    const struct log_entry *entry = NULL;
    struct err ignored;
    bool existed = false;
    enum err_code code;
    do
        code = change_log_next(log, &entry, &ignored);
    while (code == ERR_OK && entry);
    scope.key = change_log_name(log);
    if (code == ERR_OK && change_log_renamed(log) &&
        reader_exists(&invocation->client, scope, command->when.source, &existed, &ignored) ==
            ERR_OK &&
        existed)
        location_append_path(&invocation->location, scope.key, ret);
    change_log_free(log);
}

static int explain_failure(struct restore_command *command, enum err_code code, struct err *err)
{
    struct invocation *invocation = &command->invocation;
    struct buf former = {0};
    if (code != ERR_NOT_FOUND || command->is_forced)
        return invocation_fail(invocation, code, err);
    find_former_path(command, &former);
    if (former.size)
        err_set(err, code,
                "\"%s\" was named \"%.*s\" at revision %" PRId64
                "; restore that path, and move it here",
                invocation_path(invocation), (int)former.size, (const char *)former.data,
                command->when.source);
    else if (invocation->location.scope.key.size == 0)
        err_set(err, code, "\"%s\" was empty at revision %" PRId64 "; --force deletes all files",
                invocation_path(invocation), command->when.source);
    else
        err_set(err, code, "\"%s\" did not exist at revision %" PRId64 "; --force deletes it",
                invocation_path(invocation), command->when.source);
    buf_release(&former);
    return invocation_fail(invocation, code, err);
}

/* ---- output ---- */

static void print_text(struct restore_command *command)
{
    struct invocation *invocation = &command->invocation;
    const char *path = invocation_path(invocation);
    for (size_t i = 0; i < command->changes.count; i++)
        output_change(invocation, "", &command->changes.items[i]);
    if (command->revision) {
        terminal_print_line(stdout, "restored \"%s\" to revision %" PRId64 ", as revision %" PRId64,
                            path, command->when.source, command->revision);
        terminal_print_line(stdout, "to undo: %.*s", (int)command->undo.size,
                            (const char *)command->undo.data);
    } else if (command->changes.count) {
        puts("dry run: nothing was changed");
    } else {
        terminal_print_line(stdout, "nothing to restore: \"%s\" is as it was at revision %" PRId64,
                            path, command->when.source);
    }
}

static void print_json(struct restore_command *command)
{
    struct invocation *invocation = &command->invocation;
    struct buf json = {0};
    buf_append_format(&json, "{\"source\":%" PRId64 ",\"dry_run\":%s", command->when.source,
                      command->is_dry_run ? "true" : "false");
    describe_json_text("path", bytes_of_text(invocation_path(invocation)), &json);
    if (command->revision) {
        buf_append_format(&json, ",\"revision\":%" PRId64, command->revision);
        describe_json_text("undo", buf_bytes(&command->undo), &json);
    }
    buf_append(&json, BYTES_LITERAL(",\"changes\":["));
    output_json(&json);
    for (size_t i = 0; i < command->changes.count; i++)
        output_change_json(invocation, &command->changes.items[i], NULL, i == 0);
    puts("]}");
}

static int run(struct restore_command *command)
{
    struct invocation *invocation = &command->invocation;
    struct err err = {0};
    if (invocation->word_count != 2)
        return cmd_usage("restore",
                         invocation->word_count > 2
                             ? "too many arguments"
                             : "WHEN and PATH are needed; \".\" is the working directory");
    int status = revision_argument_check("restore", "WHEN", invocation->words[0], 1);
    if (status == CMD_OK)
        status = invocation_open(invocation, invocation->words[1]);
    if (status == CMD_OK)
        status =
            invocation_resolve(invocation, invocation->words[0], REVISION_TO_READ, &command->when);
    if (status != CMD_OK)
        return status;
    enum err_code code = command->is_dry_run || !command->is_forced ? check(command, &err) : ERR_OK;
    if (code == ERR_OK && !command->is_dry_run)
        code = restore(command, &err);
    if (code != ERR_OK)
        return explain_failure(command, code, &err);
    if (command->revision && read_outcome(command, &err) != ERR_OK)
        terminal_print_line(stderr, "concordfs restore: done, but cannot list all changes: %s",
                            err.text);
    if (invocation->is_json)
        print_json(command);
    else
        print_text(command);
    return CMD_OK;
}

static int restore_main(void *state, struct command_line *line)
{
    struct restore_command *command = state;
    (void)line;
    int status = run(command);
    change_list_release(&command->changes);
    buf_release(&command->undo);
    return invocation_finish(&command->invocation, status);
}

COMMAND(restore, CMD_GROUP_HISTORY, "WHEN PATH", "make a file or folder what it was", help, options,
        restore_main, CMD_STATE(struct restore_command), CMD_OPERANDS("WHEN PATH", INT_MAX),
        .parse = invocation_parse);
