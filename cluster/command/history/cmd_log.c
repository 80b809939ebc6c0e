/* concordfs log: who changed a file or folder, and when. */
#include <inttypes.h>

#include "cluster/command/history/commands.h"
#include "cluster/command/history/describe.h"
#include "cluster/command/history/erased.h"
#include "cluster/command/history/history_json.h"
#include "cluster/command/history/invocation.h"
#include "cluster/command/history/merged_log.h"
#include "cluster/command/history/operands.h"
#include "cluster/command/history/output.h"
#include "cluster/command/history/patch.h"
#include "cluster/command/output/terminal.h"

/* ---- printing entries ---- */

/* Prints the entries of "concordfs log" on standard output. */

struct log_printer {
    struct invocation *invocation;
    enum log_unit unit;
    bool wants_patch, wants_one_line;
    bool wants_files;              /* a large command has all its changes, not only a summary */
    long long count;               /* of printed entries */
    struct patch_writer writer;    /* zeroed; patch_writer_release ends it */
    struct erasure_cache erasures; /* likewise with erasure_cache_release */
};

#define LISTED_CHANGES_MAX 5 /* a command with more gets a summary instead */
#define INDENT "    "

/* Returns what has erased the version of change; NULL if it is not erased. */
static const struct log_entry *find_erasure(struct log_printer *printer,
                                            const struct file_change *change)
{
    const struct history_state *version = erased_version_of(change);
    return version ? erasure_find(&printer->erasures, &printer->invocation->client, version) : NULL;
}

/* ---- text ---- */

/* Appends who has erased the version of a single change, or how many of several are erased. */
static void append_erased(struct log_printer *printer, const struct file_change *changes,
                          size_t count, struct buf *ret)
{
    size_t erased_count = 0;
    for (size_t i = 0; i < count; i++)
        erased_count += erased_version_of(&changes[i]) != NULL;
    if (!erased_count)
        return;
    buf_append(ret, BYTES_LITERAL("  ("));
    if (count > 1)
        buf_append_format(ret, "%zu erased", erased_count);
    else
        erasure_describe(find_erasure(printer, changes), ret);
    buf_append_u8(ret, ')');
}

static void append_summary(const struct log_printer *printer, const struct log_entry *entry,
                           struct buf *ret)
{
    command_summarize(&printer->invocation->location, entry->changes, entry->change_count, ret);
}

static void print_revisions(const struct log_printer *printer, const struct command_entry *command)
{
    struct buf text = {0};
    if (!printer->wants_one_line)
        buf_append_format(&text, "revision%s ", command->revision_count > 1 ? "s" : "");
    if (command->revision_count > 1)
        buf_append_format(&text, "%" PRId64 " to ", command->revisions[0]);
    buf_append_format(&text, "%" PRId64, command->net.revision);
    output_text(printer->invocation, COLOR_YELLOW, buf_bytes(&text));
    buf_release(&text);
}

static void print_heading(struct log_printer *printer, const struct command_entry *command)
{
    char time[LOCAL_TIME_SIZE];
    const struct log_entry *entry = &command->net;
    const struct note *note = &entry->note;
    struct buf text = {0}, action = {0};
    print_revisions(printer, command);
    buf_append_format(&text, "  %s  ", local_time_format(entry->time, time));
    describe_author(entry->has_note ? note : NULL, &text);
    describe_action(note, &action);
    if (action.size)
        buf_append(&text, BYTES_LITERAL("  "));
    buf_append(&text, buf_bytes(&action));
    if (note->message.size) {
        buf_append(&text, BYTES_LITERAL(": "));
        terminal_escape(note->message, TERMINAL_NAME, &text);
    }
    if (printer->wants_one_line) {
        /* One space joins a program and its summary into a sentence: "sed modified app.conf".
         * Otherwise the summary is a column of its own. */
        buf_append(&text, bytes_of_text(action.size || !note->author.program[0] ? "  " : " "));
        append_summary(printer, entry, &text);
        append_erased(printer, entry->changes, entry->change_count, &text);
    }
    if (command->is_partial)
        buf_append(&text, BYTES_LITERAL("  (part of a longer command)"));
    output_text(printer->invocation, COLOR_NONE, buf_bytes(&text));
    putchar('\n');
    buf_release(&action);
    buf_release(&text);
}

static void print_summary(struct log_printer *printer, const struct log_entry *entry)
{
    const char *program = entry->note.author.program;
    struct buf text = {0};
    buf_append_format(&text, INDENT "%s%s", program, program[0] ? " " : "");
    append_summary(printer, entry, &text);
    append_erased(printer, entry->changes, entry->change_count, &text);
    output_text(printer->invocation, COLOR_BOLD, buf_bytes(&text));
    puts("  (--files lists them)");
    buf_release(&text);
}

static void print_change(struct log_printer *printer, const struct file_change *change)
{
    struct buf remark = {0};
    append_erased(printer, change, 1, &remark);
    output_change(printer->invocation, INDENT, change, buf_bytes(&remark));
    buf_release(&remark);
}

/* Lists the changes, or else prints a summary. With --oneline, the heading has the summary already.
 * Otherwise only a command with many changes gets one, unless its patches follow. */
static void print_changes(struct log_printer *printer, const struct log_entry *entry)
{
    bool is_listed =
        printer->wants_files ||
        (!printer->wants_one_line && (printer->unit == LOG_OF_REVISIONS || printer->wants_patch ||
                                      entry->change_count <= LISTED_CHANGES_MAX));
    for (size_t i = 0; i < entry->change_count && is_listed; i++)
        print_change(printer, &entry->changes[i]);
    if (!is_listed && !printer->wants_one_line)
        print_summary(printer, entry);
}

/* ---- JSON ---- */

/* Prints the entry's object up to the "[" of its changes. print_details streams these, and
 * log_printer_print closes the object. */
static void print_heading_json(const struct log_printer *printer,
                               const struct command_entry *command)
{
    struct json_t *json = history_json_entry(&command->net);
    if (printer->unit == LOG_OF_COMMANDS) {
        struct json_t *revisions = pack("[]");
        struct buf summary = {0};
        for (size_t i = 0; i < command->revision_count; i++)
            pack_element(revisions, pack("I", (long long)command->revisions[i]));
        append_summary(printer, &command->net, &summary);
        pack_add(json, "{so so}", "revisions", revisions, "summary", pack_take(&summary));
        if (command->is_partial)
            pack_add(json, "{sb}", "partial", true);
    }
    pack_add(json, "{s[]}", "changes");
    pack_print(json, PACK_OPEN_LIST);
}

static void print_change_json(struct log_printer *printer, const struct file_change *change,
                              const struct buf *patch, bool is_first)
{
    const struct log_entry *erasure = find_erasure(printer, change);
    struct json_t *json = history_json_change(&printer->invocation->location, change,
                                              printer->wants_patch ? patch : NULL);
    if (erasure)
        pack_add(json, "{so}", "erasure", history_json_erasure(erasure));
    output_element(json, is_first);
}

/* ---- both ---- */

/* Prints the patches of entry, or in JSON its changes with their patches. */
static enum err_code print_details(struct log_printer *printer, const struct log_entry *entry,
                                   struct err *err)
{
    struct invocation *invocation = printer->invocation;
    struct patch_writer *writer = &printer->writer;
    struct buf patch = {0};
    enum err_code code = ERR_OK;
    writer->client = &invocation->client;
    writer->location = &invocation->location;
    writer->expected = entry->expected;
    writer->expected_count = entry->expected_count;
    patch_writer_restart(writer);
    for (size_t i = 0; i < entry->change_count && code == ERR_OK && !ferror(stdout); i++) {
        buf_clear(&patch);
        if (printer->wants_patch)
            code = patch_append(writer, entry->changes, entry->change_count, i, &patch, err);
        if (code == ERR_OK && invocation->is_json)
            print_change_json(printer, &entry->changes[i], &patch, i == 0);
        else if (code == ERR_OK)
            output_patch(invocation, buf_bytes(&patch));
    }
    buf_release(&patch);
    return code;
}

/* Errors: those of patch_append. */
static enum err_code log_printer_print(struct log_printer *printer,
                                       const struct command_entry *command, struct err *err)
{
    bool is_first = printer->count++ == 0;
    if (printer->invocation->is_json) {
        print_heading_json(printer, command);
        enum err_code code = print_details(printer, &command->net, err);
        /* After an error the object stays open, so it cannot be taken for a complete entry. */
        puts(code == ERR_OK ? "]}" : "");
        return code;
    }
    if (printer->wants_patch && !is_first)
        putchar('\n');
    print_heading(printer, command);
    print_changes(printer, &command->net);
    return printer->wants_patch ? print_details(printer, &command->net, err) : ERR_OK;
}

/* ---- the command ---- */

static const char help[] =
    "usage: concordfs log [OPTION..] [PATH..]\n"
    "\n"
    "Lists the changes of files or folders, newest first: revision, time, user, host, program and\n"
    "paths. PATH may have been deleted; the default is the working directory. The log follows\n"
    "renames. On a terminal it has an entry for each command, otherwise for each revision.\n"
    "\n" OPTIONS_HELP "\n" REVISION_ARGUMENT_HELP "\n"
    "Examples:\n"
    "  concordfs log -p app.conf\n"
    "  concordfs log --oneline --since yesterday --author alice ~/cfg\n"
    "  concordfs log --deleted -5\n"
    "\n"
    "Exit status: 0 listed, 1 failed, 2 usage, 3 PATH is not in the history.\n";

struct log_command {
    struct invocation invocation;
    struct log_printer printer;
    bool wants_commands, wants_revisions;
    long long limit;
    const char *since, *until;
    struct command_query query;
    struct arena arena; /* of the query, and of rewritten arguments */
};

static const struct option_row options[] = {
    {"patch", 'p', NULL, "also print the diff of each change",
     OPTION_FLAG(struct log_command, printer.wants_patch)},
    {"max-count", 'n', "N", "at most N entries; -3 is short for -n 3",
     OPTION_NUMBER(struct log_command, limit, 0, INT64_MAX)},
    {"since", 0, "WHEN", "only changes after this revision",
     OPTION_REVISION(struct log_command, since, 0)},
    {"until", 0, "WHEN", "only changes up to this revision",
     OPTION_REVISION(struct log_command, until, 1)},
    {"author", 0, "WORDS", "only changes whose user@host or program has these words",
     OPTION_TEXT(struct log_command, query.author), .since = 4},
    {"deleted", 0, NULL, "only deletions", OPTION_FLAG(struct log_command, query.only_deletions)},
    {"oneline", 0, NULL, "one line for each command",
     OPTION_FLAG(struct log_command, printer.wants_one_line), .since = 4},
    {"files", 0, NULL, "list all files of each command",
     OPTION_FLAG(struct log_command, printer.wants_files), .since = 4},
    {"commands", 0, NULL, "an entry for each command, also in a pipe and in JSON",
     OPTION_FLAG(struct log_command, wants_commands), .since = 4},
    {"revisions", 0, NULL, "an entry for each revision, also on a terminal",
     OPTION_FLAG(struct log_command, wants_revisions), .since = 4},
    INVOCATION_PAGER(struct log_command),
    INVOCATION_OPTIONS(struct log_command),
    {0},
};

/* ---- the command line ---- */

static bool is_short_count(const char *word)
{
    return word[0] == '-' && word[1] && !word[1 + strspn(word + 1, "0123456789")];
}

/* Returns true if the word after word is its value. */
static bool awaits_value(const struct option_list *list, const char *word)
{
    if (word[0] != '-' || !word[1])
        return false;
    const struct option_row *row = word[1] == '-'
                                       ? option_list_find(list, bytes_of_text(word + 2))
                                       : option_list_find_letter(list, word[strlen(word) - 1]);
    return row && row->value && !row->is_value_optional;
}

/* Rewrites "-3" as "-n3" before parsing, unless it is the value of an option. */
static int log_parse(void *state, struct command_line *line, int argc, char **argv)
{
    struct log_command *command = state;
    struct option_list list;
    option_list_init(&list, line->command);
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (!is_short_count(argv[i]) || awaits_value(&list, argv[i - 1]))
            continue;
        size_t size = strlen(argv[i]) + 2;
        char *option = arena_alloc(&command->arena, size);
        snprintf(option, size, "-n%s", argv[i] + 1);
        argv[i] = option;
    }
    int status = invocation_parse(state, line, argc, argv);
    if (status != CMD_OK)
        arena_release(&command->arena);
    return status;
}

static int choose_form(struct log_command *command)
{
    struct log_printer *printer = &command->printer;
    bool is_json = command->invocation.is_json;
    if (command->wants_commands && command->wants_revisions)
        return cmd_usage("log", "--commands and --revisions cannot be used together");
    if (is_json && printer->wants_one_line)
        return cmd_usage("log", "--oneline and --json cannot be used together");
    bool wants_commands = command->wants_commands || printer->wants_one_line ||
                          printer->wants_files || (!is_json && terminal_is_shown(stdout));
    printer->unit =
        wants_commands && !command->wants_revisions ? LOG_OF_COMMANDS : LOG_OF_REVISIONS;
    printer->invocation = &command->invocation;
    return CMD_OK;
}

/* ---- remarks on standard error ---- */

/* Says why the log ends, unless it has reached --since or the creation of the path. */
static void explain_end(const struct change_log *log)
{
    char text[LOCAL_TIME_SIZE];
    kv_time time;
    kv_rev floor = change_log_floor(log, &time);
    fflush(stdout);
    if (floor)
        terminal_print_line(stderr,
                            "concordfs log: the history begins with revision %" PRId64
                            "%s%s; earlier changes were compacted",
                            floor, time ? " of " : "", time ? local_time_format(time, text) : "");
}

/* Says if the log has followed a rename away from a path that has an earlier history. */
static enum err_code explain_rename(const struct invocation *invocation, struct history_scope scope,
                                    const struct change_log *log, struct err *err)
{
    kv_rev until;
    struct buf path = {0};
    enum err_code code = change_log_find_omitted(log, scope, &until, err);
    location_append_path(&invocation->location, scope.key, &path);
    fflush(stdout);
    if (until)
        terminal_print_line(stderr,
                            "concordfs log: this log follows a rename in revision %" PRId64
                            ", and omits what was at \"%.*s\" until revision %" PRId64
                            "; \"concordfs diff %" PRId64 " PATH\" compares with that",
                            change_log_renamed(log), (int)path.size, (const char *)path.data, until,
                            until - 1);
    buf_release(&path);
    return code;
}

/* ---- the paths ---- */

/* Fails unless the invocation's path exists, or has a log. */
static int check_path(struct invocation *invocation)
{
    struct history_scope scope = invocation->location.scope;
    struct err err = {0};
    bool exists = false;
    enum err_code code = reader_exists(&invocation->client, scope, 0, &exists, &err);
    if (code == ERR_OK && !exists) {
        const struct log_step *step = NULL;
        struct change_log *log = change_log_new(&invocation->client, scope, 0, INT64_MAX);
        code = change_log_next_step(log, &step, &err);
        if (code == ERR_OK && !step) {
            explain_end(log);
            code = err_set(&err, ERR_NOT_FOUND, "no such file or folder in the history: \"%s\"",
                           invocation_path(invocation));
        }
        change_log_free(log);
    }
    return code == ERR_OK ? CMD_OK : invocation_fail(invocation, code, &err);
}

static int open_path(struct invocation *invocation, int index)
{
    return invocation_open(invocation, invocation->word_count ? invocation->words[index] : NULL);
}

static int check_paths(struct invocation *invocation)
{
    int status = CMD_OK;
    for (int i = 0; (i == 0 || i < invocation->word_count) && status == CMD_OK; i++)
        if ((status = open_path(invocation, i)) == CMD_OK)
            status = check_path(invocation);
    return status;
}

/* Fills in the scopes of the query. The invocation stays open for the last path. */
static int open_paths(struct log_command *command)
{
    struct invocation *invocation = &command->invocation;
    bool has_several = invocation->word_count > 1;
    int status = check_paths(invocation);
    if (status == CMD_OK)
        status =
            operands_reduce_paths(invocation, invocation->words, &invocation->word_count, NULL);
    int count = has_several ? invocation->word_count : 1;
    struct history_scope *scopes =
        ARENA_NEW_ARRAY(&command->arena, struct history_scope, (size_t)count);
    command->query.scopes = scopes;
    command->query.scope_count = (size_t)count;
    for (int i = 0; i < count && status == CMD_OK; i++) {
        if (has_several && (status = open_path(invocation, i)) != CMD_OK)
            break;
        scopes[i] = invocation->location.scope;
        scopes[i].key = arena_copy(&command->arena, scopes[i].key);
        invocation_warn_of_link(invocation);
    }
    return status;
}

/* ---- the log ---- */

/* Prints the changes of entry that the options select, if there are any. */
static enum err_code print_entry(struct log_command *command, struct command_entry entry,
                                 struct err *err)
{
    struct buf deletions = {0};
    if (command->query.only_deletions) {
        for (size_t i = 0; i < entry.net.change_count; i++)
            if (entry.net.changes[i].kind == CHANGE_DELETED)
                buf_append(&deletions, bytes_of(&entry.net.changes[i], sizeof(struct file_change)));
        entry.net.changes = (const void *)deletions.data;
        entry.net.change_count = deletions.size / sizeof(struct file_change);
    }
    enum err_code code =
        entry.net.change_count ? log_printer_print(&command->printer, &entry, err) : ERR_OK;
    fflush(stdout);
    buf_release(&deletions);
    return code;
}

static enum err_code print_log(struct log_command *command, struct err *err)
{
    const struct command_query *query = &command->query;
    struct merged_log *log =
        merged_log_new(&command->invocation.client, query, command->printer.unit);
    enum err_code code = ERR_OK;
    while (code == ERR_OK && command->printer.count < command->limit && !ferror(stdout)) {
        const struct command_entry *entry = NULL;
        code = merged_log_next(log, &entry, err);
        if (code == ERR_OK && !entry) {
            explain_end(merged_log_source(log, 0));
            break;
        }
        if (code == ERR_OK)
            code = print_entry(command, *entry, err);
    }
    for (size_t i = 0; i < query->scope_count && code == ERR_OK; i++)
        code =
            explain_rename(&command->invocation, query->scopes[i], merged_log_source(log, i), err);
    merged_log_free(log);
    patch_writer_release(&command->printer.writer);
    erasure_cache_release(&command->printer.erasures);
    return code;
}

static int run(struct log_command *command)
{
    struct invocation *invocation = &command->invocation;
    struct revision_argument since = {0}, until = {.revision = INT64_MAX};
    struct err err = {0};
    int status = choose_form(command);
    if (status == CMD_OK)
        status = open_paths(command);
    if (status == CMD_OK && command->since)
        status = invocation_resolve(invocation, command->since, REVISION_SINCE, &since);
    if (status == CMD_OK && command->until)
        status = invocation_resolve(invocation, command->until, REVISION_BOUND, &until);
    if (status != CMD_OK || since.revision >= until.revision)
        return status;
    command->query.since = since.revision;
    command->query.until = until.revision;
    command->query.is_read_to_end = command->limit == INT64_MAX;
    invocation_page(invocation);
    enum err_code code = print_log(command, &err);
    return code == ERR_OK ? CMD_OK : invocation_fail(invocation, code, &err);
}

static int log_main(void *state, struct command_line *line)
{
    struct log_command *command = state;
    (void)line;
    int status = invocation_finish(&command->invocation, run(command));
    arena_release(&command->arena);
    return status;
}

COMMAND(log, CMD_GROUP_HISTORY, "[-p] [PATH..]", "list who changed a file or folder, and when",
        help, options, log_main, CMD_DEFAULTS(struct log_command, .limit = INT64_MAX),
        CMD_OPERANDS("PATH", INT_MAX), .parse = log_parse);
