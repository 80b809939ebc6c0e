#include "cluster/command/history/log_printer.h"

#include <inttypes.h>

#include "cluster/command/history/command_summary.h"
#include "cluster/command/history/describe.h"
#include "cluster/command/history/history_json.h"
#include "cluster/command/history/output.h"
#include "cluster/command/output/terminal.h"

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

enum err_code log_printer_print(struct log_printer *printer, const struct command_entry *command,
                                struct err *err)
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
