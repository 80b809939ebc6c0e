/* What the commands share: failing with a sentence, numbers, the table. */
#include "cluster/command/cmd.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/command/audit_command.h"
#include "cluster/command/options.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "proto/base/proc_self.h"
#include "proto/base/suggestion.h"
#include "proto/kv.h"

const char *cmd_failure_hint(void)
{
    return proc_self_exists() ? "" : "; /proc is not mounted, which most commands need";
}

void cmd_print_failure(const char *command, const char *text, const char *note)
{
    fflush(stdout);
    bool may_need_proc = strcmp(command, "sync") != 0;
    terminal_print_line(stderr, "concordfs %s: %s%s%s", command, text, note, may_need_proc ? cmd_failure_hint() : "");
}

static int fail(const char *command, enum err_code code, const struct err *err, const char *note)
{
    const char *text = err && err->text[0] ? err->text : err_text(code);
    bool lacks_cause = (code == ERR_TIMEOUT || code == ERR_NO_LEADER) && strcmp(text, err_text(code)) == 0;
    char notes[ERR_TEXT_SIZE];
    snprintf(notes, sizeof notes, "%s%s", note,
             lacks_cause ? "; the cluster may have no quorum, which \"concordfs status\" shows" : "");
    cmd_print_failure(command, text, notes);
    return code == ERR_NOT_FOUND ? CMD_NOT_FOUND : CMD_FAILED;
}

int cmd_fail(const char *command, enum err_code code, const struct err *err)
{
    return fail(command, code, err, err_kind(code) == ERR_KIND_UNKNOWN ? " (it may have happened)" : "");
}

int cmd_fail_reading(const char *command, enum err_code code, const struct err *err)
{
    return fail(command, code, err, "");
}

int cmd_usage(const char *command, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    char *text = mem_xvformat(format, arguments);
    va_end(arguments);
    terminal_print_line(stderr, "concordfs %s: %s; see \"concordfs %s --help\"", command, text, command);
    free(text);
    return CMD_USAGE;
}

void cmd_warn(const char *command, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    char *text = mem_xvformat(format, arguments);
    va_end(arguments);
    terminal_print_line(stderr, "concordfs %s: warning: %s", command, text);
    free(text);
}

int cmd_parse_keys(const char *command, struct cmd_keys keys, int count, char **words,
                   struct bytes *ret_key, struct buf *ret_end)
{
    if (count < 1 || count > 2)
        return cmd_usage(command, count ? "too many arguments" : "KEY is missing");
    if (keys.is_prefix + keys.is_from_key + (count == 2) > 1)
        return cmd_usage(command, "give only one of END, --prefix and --from-key");
    *ret_key = bytes_of_text(words[0]);
    bool is_all = ret_key->size == 0 && (keys.is_prefix || keys.is_from_key);
    if (count == 2)
        buf_append(ret_end, bytes_of_text(words[1]));
    else if (is_all || keys.is_from_key)
        buf_append_u8(ret_end, 0);
    else if (keys.is_prefix)
        kv_prefix_end(ret_end, *ret_key);
    if (is_all)
        *ret_key = bytes_of("", 1);
    return CMD_OK;
}

enum err_code cmd_parse_number(const char *text, long long minimum, long long maximum,
                               long long *ret_number)
{
    if (!*text || text[strspn(text, "0123456789")])
        return ERR_INVALID;
    errno = 0;
    long long number = strtoll(text, NULL, 10);
    if (errno || number < minimum || number > maximum)
        return ERR_INVALID;
    *ret_number = number;
    return ERR_OK;
}

int cmd_parse_lease(const char *command, const char *text, int64_t *ret)
{
    errno = 0;
    unsigned long long id = strtoull(text, NULL, 16);
    if (!*text || errno || text[strspn(text, "0123456789abcdefABCDEF")])
        return cmd_usage(command, "a lease id must be a hexadecimal number, not \"%s\"", text);
    *ret = (int64_t)id;
    return CMD_OK;
}

int cmd_finish(const char *command, int status)
{
    if (fflush(stdout) == 0 && !ferror(stdout))
        return status;
    fprintf(stderr, "concordfs %s: cannot write the output: %s\n", command, strerror(errno));
    return CMD_FAILED;
}

const char *cmd_action_name(const struct command *command, size_t index)
{
    CHECK(index < command->actions.count);
    const void *row = (const char *)command->actions.rows + index * command->actions.row_size;
    return *(const char *const *)row;
}

int cmd_execute(const struct command *command, int argc, char **argv)
{
    struct command_line line = {.command = command};
    void *state = mem_xzalloc(command->state_size);
    if (command->defaults)
        memcpy(state, command->defaults, command->state_size);
    int status = (command->parse ? command->parse : options_parse)(state, &line, argc, argv);
    if (status == CMD_OK) {
        audit_command_begin(&line);
        status = command->run(state, &line);
        audit_command_end();
    }
    arena_release(&line.arena);
    free(state);
    return status == CMD_HELPED ? cmd_finish(command->name, CMD_OK) : status;
}

/* Returns the hint for a word that other programs have as a command, or NULL. */
static const char *find_other_name(const char *word)
{
    static const char undo[] = " (\"concordfs undo PATH\" reverts the last change, and "
                               "\"concordfs restore WHEN PATH\" returns to an earlier state)";
    static const struct {
        const char *word, *hint;
    } names[] = {
        {"init", " (the first \"concordfs mount DIR\" creates a cluster)"},
        {"start", " (\"concordfs mount DIR\" starts a member, and \"concordfs serve\" one without "
                  "a mount)"},
        {"join", " (\"concordfs mount --join FILE DIR\" joins with the invitation in FILE)"},
        {"invite", " (\"concordfs member invite\" invites a member, and \"concordfs host invite "
                   "GROUP --prefix PREFIX\" a read-only host)"},
        {"backup", " (\"concordfs snapshot save FILE\" saves a backup)"},
        {"history", " (\"concordfs log PATH\" lists the changes)"},
        {"rollback", undo},
        {"revert", undo},
    };
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strcmp(names[i].word, word) == 0)
            return names[i].hint;
    return NULL;
}

int cmd_run(const struct command *const *table, int argc, char **argv)
{
    bool is_option = argv[0][0] == '-';
    struct suggestion suggestion = {.typed = bytes_of(argv[0], strcspn(argv[0], is_option ? "=" : ""))};
    for (; *table; table++) {
        if (!strcmp((*table)->name, argv[0]))
            return cmd_execute(*table, argc, argv);
        if (!is_option)
            suggestion_consider(&suggestion, (*table)->name);
    }
    suggestion_consider(&suggestion, "--help");
    suggestion_consider(&suggestion, "--version");
    const char *hint = find_other_name(argv[0]);
    if (!hint)
        hint = suggestion_text(&suggestion);
    terminal_print_line(stderr, "concordfs: unknown command: \"%.*s\"%s; \"concordfs help all\" lists them all",
                        (int)suggestion.typed.size, argv[0],
                        is_option && !*hint ? " (options follow the command)" : hint);
    return CMD_USAGE;
}

static const char *const group_titles[CMD_GROUP_COUNT] = {
    [CMD_GROUP_FILESYSTEM] = "Filesystem",
    [CMD_GROUP_HISTORY] = "History",
    [CMD_GROUP_MEMBERS] = "Members",
    [CMD_GROUP_HOSTS] = "Client mounts",
    [CMD_GROUP_RECOVERY] = "Backup and recovery",
    [CMD_GROUP_MONITORING] = "Monitoring",
    [CMD_GROUP_KEYS] = "Keys",
    [CMD_GROUP_COORDINATION] = "Coordination",
    [CMD_GROUP_ACCESS] = "Authentication",
    [CMD_GROUP_DIAGNOSIS] = "Diagnosis",
};

static void list_group(const struct command *const *table, enum cmd_group group)
{
    enum { NAME_WIDTH = 9, ARGUMENTS_WIDTH = 26 };
    bool has_title = false;
    for (const struct command *row; (row = *table); table++) {
        if (row->group != group)
            continue;
        if (!has_title)
            printf("%s:\n", group_titles[group]);
        has_title = true;
        printf("  %-*s  %-*s  %s\n", NAME_WIDTH, row->name, ARGUMENTS_WIDTH, row->arguments,
               row->summary);
    }
}

void cmd_list(const struct command *const *table, bool wants_all)
{
    for (enum cmd_group group = 0; group < (wants_all ? CMD_GROUP_COUNT : CMD_GROUP_KEYS); group++)
        list_group(table, group);
}
