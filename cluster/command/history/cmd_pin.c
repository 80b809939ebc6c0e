/* concordfs pin: creates, lists and deletes pins. */
#include <inttypes.h>
#include <sys/stat.h>

#include "cluster/command/history/history_json.h"
#include "cluster/command/output/table.h"
#include "cluster/command/output/terminal.h"
#include "cluster/command/history/commands.h"
#include "cluster/command/history/operands.h"
#include "cluster/command/hosts/rollout_view.h"
#include "cluster/command/arguments/wrong_clock.h"
#include "proto/when.h"

static const char help[] =
    "usage: concordfs pin [OPTION..] NAME [WHEN] [--] [PATH]\n"
    "       concordfs pin [OPTION..] --list [PATH]\n"
    "       concordfs pin [OPTION..] --delete NAME [PATH]\n"
    "\n"
    "Keeps the folder PATH as it was at the revision WHEN, even after that revision is compacted.\n"
    "The pin is the directory PATH/.snapshot/NAME, and commands accept NAME as a revision. WHEN\n"
    "defaults to now, and PATH to the working directory.\n"
    "\n" OPTIONS_HELP "\n" REVISION_ARGUMENT_HELP "\n"
    "Examples:\n"
    "  concordfs pin before-upgrade\n"
    "  concordfs pin last-good \"yesterday 09:00\" /etc/app\n"
    "  concordfs pin --delete before-upgrade\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage, 3 no such folder or pin.\n";

struct pin_command {
    struct invocation invocation;
    bool lists, deletes, has_letter_d;
    const char *after_letter_d; /* the argument after -d; may be NULL */
};

static const struct option_row options[] = {
    {"list", 'l', NULL,
     "list the pins at and below PATH: name, folder, revision and its time, separated by tabs",
     OPTION_FLAG(struct pin_command, lists), .operands = "PATH"},
    {"delete", 'd', NULL, "release a pin", OPTION_FLAG(struct pin_command, deletes),
     .operands = "PIN PATH"},
    {OPTION_JSON(struct pin_command, invocation.is_json)},
    {"data", 0, "DIR", INVOCATION_DATA_HELP, OPTION_TEXT(struct pin_command, invocation.data)},
    {OPTION_GROUP(struct pin_command, invocation, struct invocation, invocation_color_rows),
     .is_hidden = true},
    {0},
};

/* ---- output ---- */

#define POLICY_NOTE "kept by the folder's rollout policy"

/* Escapes also in a pipe, where a tab or a newline would break the table. */
static void print_column(struct bytes text)
{
    struct buf escaped = {0};
    terminal_escape(text, TERMINAL_NAME, &escaped);
    printf("%.*s", (int)escaped.size, escaped.size ? (const char *)escaped.data : "");
    buf_release(&escaped);
}

static void print_row(const struct invocation *invocation, const struct history_pin *pin)
{
    char time[LOCAL_TIME_SIZE];
    struct buf path = {0};
    location_append_path(&invocation->location, pin->scope.key, &path);
    print_column(pin->name);
    putchar('\t');
    print_column(buf_bytes(&path));
    printf("\t%" PRId64 "\t%s%s\n", pin->source,
           pin->time ? local_time_format(pin->time, time) : "-",
           rollout_pin_revision(pin->name) ? "\t" POLICY_NOTE : "");
    buf_release(&path);
}

static void print_table(const struct invocation *invocation, const struct history_result *result)
{
    struct table table = TABLE("NAME", "FOLDER", "REVISION", "TIME", "NOTE");
    table.has_notes = true;
    for (size_t i = 0; i < result->count; i++) {
        const struct history_pin *pin = &result->pins[i];
        char time[LOCAL_TIME_SIZE];
        struct buf path = {0};
        location_append_path(&invocation->location, pin->scope.key, &path);
        table_add(&table, COLOR_NONE, pin->name);
        table_add(&table, COLOR_NONE, buf_bytes(&path));
        table_add_format(&table, COLOR_NONE, "%" PRId64, pin->source);
        table_add_format(&table, COLOR_NONE, "%s",
                         pin->time ? local_time_format(pin->time, time) : "");
        table_add_format(&table, COLOR_NONE, "%s",
                         rollout_pin_revision(pin->name) ? POLICY_NOTE : "");
        buf_release(&path);
    }
    table_print(&table);
}

static void print_outcome(struct invocation *invocation, const char *verb,
                          const struct history_pin *pin)
{
    if (invocation->is_json) {
        pack_print(history_json_pin(&invocation->location, pin), PACK_VALUE);
        putchar('\n');
        return;
    }
    terminal_print_line(stdout, "%s the pin \"%s\" of \"%s\" at revision %" PRId64, verb,
                        invocation->words[0], invocation_path(invocation), pin->source);
}

/* ---- actions ---- */

static int list_pins(struct invocation *invocation)
{
    struct err err = {0};
    struct history_result result;
    if (invocation->word_count > 1)
        return cmd_usage("pin", "too many arguments");
    int status = invocation_open(invocation, invocation->word_count ? invocation->words[0] : NULL);
    if (status != CMD_OK)
        return status;
    struct history_query query = {.kind = HISTORY_PINS, .scope = invocation->location.scope};
    enum err_code code = client_query_history(&invocation->client, &query, &result, &err);
    if (code != ERR_OK)
        return invocation_fail(invocation, code, &err);
    if (result.count == 0)
        invocation_warn_if_unknown(invocation);
    if (!invocation->is_json && terminal_is_shown(stdout)) {
        print_table(invocation, &result);
        return CMD_OK;
    }
    if (!invocation->is_json) {
        for (size_t i = 0; i < result.count; i++)
            print_row(invocation, &result.pins[i]);
        return CMD_OK;
    }
    putchar('[');
    for (size_t i = 0; i < result.count; i++) {
        fputs(i ? "," : "", stdout);
        pack_print(history_json_pin(&invocation->location, &result.pins[i]), PACK_VALUE);
    }
    puts("]");
    return CMD_OK;
}

/* Finds the pin that the first word names in the invocation's folder, but not in a folder above. */
static enum err_code find_pin(struct invocation *invocation, struct history_pin *ret,
                              struct err *err)
{
    struct history_result result;
    const char *name = invocation->words[0];
    struct history_query query = {
        .kind = HISTORY_PINS, .scope = invocation->location.scope, .name = bytes_of_text(name)};
    enum err_code code = client_query_history(&invocation->client, &query, &result, err);
    if (code != ERR_OK)
        return code;
    if (result.count == 0 || !history_scope_equal(&result.pins[0].scope, &query.scope))
        return err_set(err, ERR_NOT_FOUND,
                       "the folder \"%s\" has no pin \"%s\"; \"concordfs pin --list\" prints the "
                       "folder of each pin",
                       invocation_path(invocation), name);
    *ret = result.pins[0];
    ret->scope = query.scope; /* these outlive the response */
    ret->name = query.name;
    return ERR_OK;
}

/* For the pin of a rollout: fails while the folder still has a rollout policy. */
static enum err_code check_unused(struct invocation *invocation, struct err *err)
{
    struct rollout_view view;
    struct buf folder = {0};
    rollout_folder_of_scope(&invocation->location.scope, &folder);
    enum err_code code = rollout_view_read(&invocation->client, buf_bytes(&folder), &view, err);
    buf_release(&folder);
    if (code == ERR_OK && view.record.state != ROLLOUT_ENDED)
        return err_set(err, ERR_INVALID,
                       "the folder's policy needs this pin, and releases it by itself; "
                       "\"concordfs rollout unset\" removes the policy");
    return code;
}

/* In other commands, -d is --data. Returns true if the line also reads as "pin NAME --data DIR", so
 * that the user may not have meant to delete anything. */
static bool may_mean_data(const struct pin_command *command)
{
    struct stat status;
    return command->after_letter_d && command->invocation.word_count == 2 &&
           !command->invocation.data &&
           (command->after_letter_d == command->invocation.words[1] ||
            (stat(command->after_letter_d, &status) == 0 && S_ISDIR(status.st_mode)));
}

static int delete_pin(struct pin_command *command)
{
    struct invocation *invocation = &command->invocation;
    struct err err = {0};
    struct history_pin pin = {0};
    struct socket_response response;
    if (invocation->word_count > 2)
        return cmd_usage("pin", "too many arguments");
    int status =
        invocation_open(invocation, invocation->word_count == 2 ? invocation->words[1] : NULL);
    if (status != CMD_OK)
        return status;
    enum err_code code = find_pin(invocation, &pin, &err);
    if (code == ERR_OK && rollout_pin_revision(pin.name))
        code = check_unused(invocation, &err);
    if (code == ERR_OK && may_mean_data(command))
        code =
            err_set(&err, ERR_INVALID, "-d would delete the pin \"%s\"; write --delete or --data",
                    invocation->words[0]);
    struct history_change change = {.action = HISTORY_UNPIN, .scope = pin.scope, .name = pin.name};
    if (code == ERR_OK)
        code = invocation_change(invocation, &change, &response, &err);
    if (code != ERR_OK)
        return invocation_fail(invocation, code, &err);
    print_outcome(invocation, "deleted", &pin);
    return CMD_OK;
}

/* Reads "[WHEN] [--] [PATH]" after the name. *ret_when stays NULL if there is no WHEN. */
static int open_when_and_path(struct invocation *invocation, const char **ret_when)
{
    bool has_when = false;
    int status = operands_check_quoted(invocation, 1, 2);
    if (status == CMD_OK)
        status = operands_find_when(invocation, &has_when);
    int path_count = invocation->word_count - 1 - has_when;
    if (status != CMD_OK || path_count > 1)
        return status != CMD_OK ? status : cmd_usage("pin", "too many arguments");
    if (has_when)
        *ret_when = invocation->words[1];
    return invocation_open(invocation, path_count ? invocation->words[1 + has_when] : NULL);
}

/* Returns true for a word that selects an action in other commands. */
static bool reads_as_action(const char *name)
{
    static const char *const actions[] = {"list",   "ls",     "show", "status", "help", "add",
                                          "create", "delete", "del",  "remove", "rm"};
    for (size_t i = 0; i < ARRAY_COUNT(actions); i++)
        if (strcmp(name, actions[i]) == 0)
            return true;
    return false;
}

static int create_pin(struct invocation *invocation)
{
    struct err err = {0};
    struct history_pin pin = {0};
    struct socket_response response;
    struct revision_argument when = {0};
    const char *name = invocation->words[0], *when_text = NULL;
    if (!when_is_pin_name(bytes_of_text(name)))
        return cmd_usage("pin",
                         "\"%s\" cannot name a pin: use a file name that does not read as a "
                         "revision or a time, and does not begin with \"-\", \"@\" or \".\"; "
                         "give a date or a number a prefix, as in backup-2026-01-31",
                         name);
    if (rollout_pin_revision(bytes_of_text(name)))
        return cmd_usage("pin", "names such as \"%s\" are reserved for the pins of rollouts", name);
    if (reads_as_action(name))
        return cmd_usage("pin",
                         "\"%s\" is not an action, and cannot name a new pin; write --list, "
                         "--delete NAME, or another name",
                         name);
    int status = open_when_and_path(invocation, &when_text);
    if (status == CMD_OK && when_text)
        status = invocation_resolve(invocation, when_text, REVISION_TO_READ, &when);
    if (status != CMD_OK)
        return status;
    wrong_clock_warn(&invocation->client, "pin", when.asked, when.revision);
    struct history_change change = {.action = HISTORY_PIN,
                                    .scope = invocation->location.scope,
                                    .revision = when.revision,
                                    .name = bytes_of_text(name)};
    enum err_code code = invocation_change(invocation, &change, &response, &err);
    if (code == ERR_NOT_FOUND)
        err_set(&err, code, "\"%s\" is not a folder%s", invocation_path(invocation),
                when_text ? " at that revision" : "");
    else if (code == ERR_OK && (code = find_pin(invocation, &pin, &err)) != ERR_OK)
        err_wrap(&err, code, "the pin was created, but cannot be read");
    if (code != ERR_OK)
        return invocation_fail(invocation, code, &err);
    print_outcome(invocation, "created", &pin);
    return CMD_OK;
}

static int run(struct pin_command *command)
{
    struct invocation *invocation = &command->invocation;
    if (command->lists && command->deletes)
        return cmd_usage("pin", "give only one of --list and --delete");
    if (command->lists)
        return list_pins(invocation);
    if (invocation->word_count == 0 || !invocation->words[0][0])
        return cmd_usage("pin", "NAME is missing");
    return command->deletes ? delete_pin(command) : create_pin(invocation);
}

/* Notes whether the letter -d was typed, which the parser does not distinguish from --delete. */
static int parse(void *state, struct command_line *line, int argc, char **argv)
{
    struct pin_command *command = state;
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "-d") != 0)
            continue;
        command->has_letter_d = true;
        command->after_letter_d = i + 1 < argc ? argv[i + 1] : NULL;
    }
    return invocation_parse(state, line, argc, argv);
}

static int pin_main(void *state, struct command_line *line)
{
    struct pin_command *command = state;
    (void)line;
    int status = run(command);
    if (status != CMD_OK && command->deletes && command->has_letter_d)
        terminal_print_line(stderr, "concordfs pin: -d means --delete here, not --data");
    return invocation_finish(&command->invocation, status);
}

COMMAND(pin, CMD_GROUP_HISTORY, "NAME [WHEN] [PATH]", "keep a state of a folder beyond the history",
        help, options, pin_main, CMD_STATE(struct pin_command),
        CMD_OPERANDS("NAME WHEN,PATH PATH", INT_MAX), .parse = parse);
