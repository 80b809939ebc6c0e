/* concordfs log: who changed a file or folder, and when. */
#include <inttypes.h>

#include "cluster/command/terminal.h"
#include "cluster/command/history/change_log.h"
#include "cluster/command/history/commands.h"
#include "cluster/command/history/describe.h"
#include "cluster/command/history/output.h"
#include "cluster/command/history/patch.h"

static const char help[] =
    "usage: concordfs log [OPTION..] [PATH]\n"
    "\n"
    "Lists the changes of a file or folder, newest first: revision, time, user, host, program and\n"
    "paths. PATH may have been deleted; the default is the working directory. The log follows\n"
    "renames, and shows an editor's save by rename as a change of the file.\n"
    "\n" OPTIONS_HELP "\n" REVISION_ARGUMENT_HELP "\n"
    "Examples:\n"
    "  concordfs log -p app.conf\n"
    "  concordfs log --since yesterday ~/cfg\n"
    "  concordfs log --deleted -n 5\n"
    "\n"
    "Exit status: 0 listed, 1 failed, 2 usage, 3 PATH is not in the history.\n";

struct log_command {
    struct invocation invocation;
    bool wants_patch, wants_deleted;
    long long limit;
    const char *since, *until;
    long long found_count, printed_count;
};

static const struct option_row options[] = {
    {"patch", 'p', NULL, "also print the diff of each change",
     OPTION_FLAG(struct log_command, wants_patch)},
    {"max-count", 'n', "N", "at most N revisions",
     OPTION_NUMBER(struct log_command, limit, 0, INT64_MAX)},
    {"since", 0, "WHEN", "only changes after this revision",
     OPTION_REVISION(struct log_command, since, 0)},
    {"until", 0, "WHEN", "only changes up to this revision",
     OPTION_REVISION(struct log_command, until, 1)},
    {"deleted", 0, NULL, "only deletions", OPTION_FLAG(struct log_command, wants_deleted)},
    INVOCATION_OPTIONS(struct log_command),
    {0},
};

/* ---- one entry ---- */

static bool is_wanted(const struct log_command *command, const struct file_change *change)
{
    return !command->wants_deleted || change->kind == CHANGE_DELETED;
}

static bool has_wanted_change(const struct log_command *command, const struct log_entry *entry)
{
    for (size_t i = 0; i < entry->change_count; i++)
        if (is_wanted(command, &entry->changes[i]))
            return true;
    return false;
}

static void print_heading(const struct invocation *invocation, const struct log_entry *entry)
{
    char time[LOCAL_TIME_SIZE];
    const struct note *note = &entry->note;
    struct buf text = {0};
    buf_append_format(&text, "revision %" PRId64, entry->revision);
    output_text(invocation, COLOR_YELLOW, buf_bytes(&text));
    buf_clear(&text);
    buf_append_format(&text, "  %s  ", local_time_format(entry->time, time));
    if (entry->has_note)
        describe_author(note, &text);
    else
        buf_append(&text, BYTES_LITERAL("unknown"));
    if (note->action == HISTORY_RESTORE || note->action == HISTORY_PUBLISH)
        buf_append(&text, BYTES_LITERAL("  "));
    describe_action(note, &text);
    if (note->message.size) {
        /* Also in a pipe, where a second line could pass for a revision or a patch. */
        buf_append(&text, BYTES_LITERAL(": "));
        terminal_escape(note->message, TERMINAL_NAME, &text);
    }
    output_text(invocation, COLOR_NONE, buf_bytes(&text));
    putchar('\n');
    buf_release(&text);
}

static void print_heading_json(const struct log_entry *entry)
{
    const struct note *note = &entry->note;
    struct buf json = {0};
    buf_append_format(&json, "{\"revision\":%" PRId64, entry->revision);
    describe_json_time("time", entry->time, &json);
    describe_author_json(note, &json);
    if (note->action == HISTORY_RESTORE)
        buf_append_format(&json, ",\"restored_revision\":%" PRId64, note->source);
    if (note->action == HISTORY_RESTORE && note->pin.size)
        describe_json_text("restored_pin", note->pin, &json);
    if (note->action == HISTORY_PUBLISH)
        buf_append(&json, BYTES_LITERAL(",\"published\":true"));
    if (note->message.size)
        describe_json_text("message", note->message, &json);
    buf_append(&json, BYTES_LITERAL(",\"changes\":["));
    output_json(&json);
}

/* Prints the patches of entry, or in JSON its changes with their patches. */
static enum err_code print_details(struct log_command *command, const struct log_entry *entry,
                                   struct err *err)
{
    struct invocation *invocation = &command->invocation;
    struct patch_writer writer = {.client = &invocation->client, .location = &invocation->location};
    struct buf patch = {0};
    enum err_code code = ERR_OK;
    bool is_first = true;
    for (size_t i = 0; i < entry->change_count && code == ERR_OK; i++) {
        if (!is_wanted(command, &entry->changes[i]))
            continue;
        buf_clear(&patch);
        if (command->wants_patch)
            code = patch_append(&writer, entry->changes, entry->change_count, i, &patch, err);
        if (code == ERR_OK && invocation->is_json)
            output_change_json(invocation, &entry->changes[i], command->wants_patch ? &patch : NULL,
                               is_first);
        else if (code == ERR_OK)
            output_patch(invocation, buf_bytes(&patch));
        is_first = false;
    }
    buf_release(&patch);
    patch_writer_release(&writer);
    return code;
}

static enum err_code print_entry(struct log_command *command, const struct log_entry *entry,
                                 struct err *err)
{
    const struct invocation *invocation = &command->invocation;
    if (invocation->is_json) {
        print_heading_json(entry);
        enum err_code code = print_details(command, entry, err);
        puts(code == ERR_OK ? "]}" : "");
        return code;
    }
    if (command->wants_patch && command->printed_count)
        putchar('\n');
    print_heading(invocation, entry);
    for (size_t i = 0; i < entry->change_count; i++)
        if (is_wanted(command, &entry->changes[i]))
            output_change(invocation, "    ", &entry->changes[i]);
    return command->wants_patch ? print_details(command, entry, err) : ERR_OK;
}

/* ---- the log ---- */

/* Says why the log ends, unless it has reached --since or the creation of the path. */
static enum err_code explain_end(struct log_command *command, const struct change_log *log,
                                 struct err *err)
{
    struct invocation *invocation = &command->invocation;
    char text[LOCAL_TIME_SIZE];
    kv_time time;
    kv_rev floor = change_log_floor(log, &time);
    fflush(stdout);
    if (floor)
        terminal_print_line(stderr,
                            "concordfs log: the history begins with revision %" PRId64
                            "%s%s; earlier changes were compacted",
                            floor, time ? " of " : "", time ? local_time_format(time, text) : "");
    if (command->found_count || command->since || command->until)
        return ERR_OK;
    bool exists = false;
    enum err_code code =
        reader_exists(&invocation->client, invocation->location.scope, 0, &exists, err);
    if (code != ERR_OK || exists)
        return code;
    return err_set(err, ERR_NOT_FOUND, "no such file or folder in the history: \"%s\"",
                   invocation_path(invocation));
}

/* Says if the log has followed a rename away from a path that has an earlier history. */
static enum err_code explain_rename(struct invocation *invocation, const struct change_log *log,
                                    struct err *err)
{
    kv_rev until;
    enum err_code code = change_log_find_omitted(log, invocation->location.scope, &until, err);
    fflush(stdout);
    if (until)
        terminal_print_line(stderr,
                            "concordfs log: this log follows a rename in revision %" PRId64
                            ", and omits what was at \"%s\" until revision %" PRId64
                            "; \"concordfs diff %" PRId64 " PATH\" compares with that",
                            change_log_renamed(log), invocation_path(invocation), until, until - 1);
    return code;
}

static enum err_code print_log(struct log_command *command, struct change_log *log, struct err *err)
{
    while (command->printed_count < command->limit && !ferror(stdout)) {
        const struct log_entry *entry = NULL;
        enum err_code code = change_log_next(log, &entry, err);
        if (code != ERR_OK || !entry)
            return code == ERR_OK ? explain_end(command, log, err) : code;
        command->found_count++;
        if (!has_wanted_change(command, entry))
            continue;
        code = print_entry(command, entry, err);
        if (code != ERR_OK)
            return code;
        command->printed_count++;
        fflush(stdout);
    }
    return ERR_OK;
}

static int run(struct log_command *command)
{
    struct invocation *invocation = &command->invocation;
    struct revision_argument since = {0}, until = {.revision = INT64_MAX};
    struct err err = {0};
    if (invocation->word_count > 1)
        return cmd_usage("log", "too many arguments");
    int status = invocation_open(invocation, invocation->word_count ? invocation->words[0] : NULL);
    if (status == CMD_OK && command->since)
        status = invocation_resolve(invocation, command->since, REVISION_BOUND, &since);
    if (status == CMD_OK && command->until)
        status = invocation_resolve(invocation, command->until, REVISION_BOUND, &until);
    if (status != CMD_OK || since.revision >= until.revision)
        return status;
    struct change_log *log = change_log_new(&invocation->client, invocation->location.scope,
                                            since.revision, until.revision);
    enum err_code code = print_log(command, log, &err);
    if (code == ERR_OK)
        code = explain_rename(invocation, log, &err);
    change_log_free(log);
    return code == ERR_OK ? CMD_OK : invocation_fail(invocation, code, &err);
}

static int log_main(void *state, struct command_line *line)
{
    struct log_command *command = state;
    (void)line;
    return invocation_finish(&command->invocation, run(command));
}

COMMAND(log, CMD_GROUP_HISTORY, "[-p] [PATH]", "list who changed a file or folder, and when", help,
        options, log_main, CMD_DEFAULTS(struct log_command, .limit = INT64_MAX),
        CMD_OPERANDS("PATH", INT_MAX), .parse = invocation_parse);
