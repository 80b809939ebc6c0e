#include "cluster/command/options.h"

#include <getopt.h>
#include <stdio.h>
#include <sys/param.h>

#include "proto/base/check.h"
#include "proto/base/suggestion.h"
#include "proto/base/units.h"

#define TIME_MAX_MS (UINT64_C(24) * 3600 * 1000)
#define FIRST_ROW 256 /* getopt_long returns this plus the index of a long option's row */
#define LABEL_SIZE 64
#define HELP_COLUMN_MIN 22
#define HELP_WIDTH 100

/* ---- values ---- */

int option_ignore(const struct option_use *use)
{
    (void)use;
    return CMD_OK;
}

int option_take_flag(const struct option_use *use)
{
    *(bool *)use->field = true;
    return CMD_OK;
}

int option_take_text(const struct option_use *use)
{
    *(const char **)use->field = use->value;
    return CMD_OK;
}

int option_take_number(const struct option_use *use)
{
    const struct option_row *row = use->row;
    if (cmd_parse_number(use->value, row->minimum, row->maximum, use->field) == ERR_OK)
        return CMD_OK;
    if (row->minimum == 0 && row->maximum == INT64_MAX)
        return cmd_usage(use->command, "%s is not a number: \"%s\"", use->name, use->value);
    return cmd_usage(use->command, "%s is no number from %lld to %lld: \"%s\"", use->name,
                     row->minimum, row->maximum, use->value);
}

int option_take_time(const struct option_use *use)
{
    struct bytes text = bytes_of_text(use->value);
    uint64_t ms;
    if (!units_ms(text, 1000, &ms) || ms > TIME_MAX_MS)
        return cmd_usage(use->command, "%s is no time such as 5s, up to 1d: \"%s\"%s", use->name,
                         use->value, units_time_hint(text));
    *(int *)use->field = (int)ms;
    return CMD_OK;
}

int option_take_timeout(const struct option_use *use)
{
    int status = option_take_time(use), *ms = use->field;
    if (status == CMD_OK && !*ms)
        *ms = -1;
    return status;
}

/* ---- shared options ---- */

/* Without a value, the option is --json. */
static int take_format(const struct option_use *use)
{
    enum cmd_format *format = use->field;
    if (!use->value || strcmp(use->value, "json") == 0)
        *format = CMD_JSON;
    else if (strcmp(use->value, "plain") == 0 || strcmp(use->value, "simple") == 0)
        *format = CMD_PLAIN;
    else if (strcmp(use->value, "fields") == 0)
        *format = CMD_FIELDS;
    else
        return cmd_usage(use->command, "unknown format: \"%s\"", use->value);
    return CMD_OK;
}

static int take_json(const struct option_use *use)
{
    enum cmd_format format = CMD_PLAIN;
    int status = take_format(
        &(struct option_use){.command = use->command, .value = use->value, .field = &format});
    if (format == CMD_FIELDS)
        return cmd_usage(use->command, "this command prints plain or json, not fields");
    *(bool *)use->field = format == CMD_JSON;
    return status;
}

const struct option_row option_data_rows[] = {
    {"data", 'd', "DIR", "the member: its data folder, or a folder of its mount",
     .take = option_take_text},
    {0},
};

const struct option_row option_json_rows[] = {
    {"json", 0, NULL, "print JSON", .take = take_json},
    {"write-out", 'w', "F", "plain (default), or json: the same as --json", .take = take_json,
     .choices = "plain json", .since = 4},
    {0},
};

const struct option_row option_format_rows[] = {
    {"write-out", 'w', "F", "plain or simple (default), json or fields", .take = take_format,
     .choices = "plain json fields"},
    {"json", 0, NULL, "the same as -w json", .take = take_format, .since = 4},
    {0},
};

/* ---- the list ---- */

static int take_help(const struct option_use *use)
{
    (void)use;
    return CMD_HELPED;
}

static bool begins_with(const struct option_row *row, struct bytes start)
{
    return row->name && bytes_starts_with(bytes_of_text(row->name), start);
}

static void add_row(struct option_list *list, const struct option_row *row)
{
    CHECK(list->count < OPTION_ROWS_MAX);
    CHECK(!row->take == !(row->name || row->letter));
    CHECK(row->take != option_take_flag || !row->value);
    CHECK(row->value || (row->take != option_take_text && row->take != option_take_number &&
                         row->take != option_take_time && row->take != option_take_timeout));
    CHECK(!option_list_find_letter(list, row->letter));
    for (const struct option_row *other = list->rows; other < list->rows + list->count; other++) {
        if (!row->name || !other->name)
            continue;
        CHECK(strcmp(row->name, other->name) != 0);
        CHECK(row->since <= other->since || !begins_with(other, bytes_of_text(row->name)));
        CHECK(other->since <= row->since || !begins_with(row, bytes_of_text(other->name)));
    }
    list->rows[list->count++] = *row;
}

static void add_rows(struct option_list *list, const struct option_row *including)
{
    for (const struct option_row *at = including->group; at->take || at->group || at->help; at++) {
        struct option_row row = *at;
        row.offset += including->offset;
        row.help = at == including->group && including->help ? including->help : row.help;
        row.actions = including->actions ? including->actions : row.actions;
        row.is_once |= including->is_once;
        row.is_hidden |= including->is_hidden;
        if (row.group)
            add_rows(list, &row);
        else
            add_row(list, &row);
    }
}

void option_list_init(struct option_list *list, const struct command *command)
{
    list->count = 0;
    add_rows(list, &(struct option_row){.group = command->options});
    add_row(list, &(struct option_row){"help", 'h', .take = take_help});
}

const struct option_row *option_list_find(const struct option_list *list, struct bytes name)
{
    const struct option_row *oldest = NULL;
    bool is_ambiguous = false;
    for (const struct option_row *row = list->rows; row < list->rows + list->count; row++) {
        if (!begins_with(row, name))
            continue;
        if (strlen(row->name) == name.size)
            return row;
        if (oldest && row->since > oldest->since)
            continue;
        is_ambiguous = oldest && row->since == oldest->since;
        oldest = row;
    }
    return is_ambiguous ? NULL : oldest;
}

const struct option_row *option_list_find_letter(const struct option_list *list, int letter)
{
    for (size_t i = 0; letter && i < list->count; i++)
        if (list->rows[i].letter == letter)
            return &list->rows[i];
    return NULL;
}

bool option_goes_with(const struct option_row *row, const char *action)
{
    size_t size = 0;
    for (const char *at = row->actions; at && *at; at += size + (at[size] == ' ')) {
        size = strcspn(at, " ");
        if (bytes_equal(bytes_of(at, size), bytes_of_text(action)))
            return true;
    }
    return !row->actions;
}

/* ---- help ---- */

/* Formats "  -n, --max-count N", and returns its length. */
static int format_label(const struct option_row *row, char label[LABEL_SIZE])
{
    const char letter[] = {row->letter ? '-' : '\0', row->letter, '\0'};
    const char *dashes = row->letter ? ", --" : "--";
    const char *separator = row->is_value_optional ? "[=" : " ";
    return snprintf(label, LABEL_SIZE, "  %s%s%s%s%s%s", letter, row->name ? dashes : "",
                    row->name ? row->name : "", row->value ? separator : "",
                    row->value ? row->value : "", row->is_value_optional ? "]" : "");
}

/* Continues a line that has reached column, and indents further lines to it. */
static void print_wrapped(const char *text, int column)
{
    size_t width = (size_t)(HELP_WIDTH - column);
    for (const char *end; strlen(text) > width && (end = memrchr(text, ' ', width + 1));) {
        printf("%.*s\n%*s", (int)(end - text), text, column, "");
        text = end + 1;
    }
    puts(text);
}

static void print_help(const char *help, const struct option_list *list)
{
    const struct option_row *end = list->rows + list->count;
    const char *mark = strstr(help, OPTIONS_HELP);
    char label[LABEL_SIZE];
    int column = HELP_COLUMN_MIN;
    CHECK(mark);
    for (const struct option_row *row = list->rows; row < end; row++) {
        int size = row->help && !row->is_hidden ? format_label(row, label) : 0;
        column = MAX(column, size + 2);
    }
    printf("%.*s", (int)(mark - help), help);
    for (const struct option_row *row = list->rows; row < end; row++) {
        if (!row->take) {
            puts(row->help);
        } else if (row->help && !row->is_hidden) {
            format_label(row, label);
            printf("%-*s", column, label);
            print_wrapped(row->help, column);
        }
    }
    (void)fputs(mark + strlen(OPTIONS_HELP), stdout);
}

/* ---- parsing ---- */

struct parser {
    const struct command *command;
    char *state;
    struct option_list list;
    bool is_given[OPTION_ROWS_MAX];
    char letters[3 * OPTION_ROWS_MAX + 2]; /* these two are for getopt_long */
    struct buf names;                      /* struct option */
    struct arena *arena;                   /* of the names */
};

/* Lists every abbreviation as a name of its own, because getopt_long does not know which option is
 * older. Any other prefix fits several rows, so getopt_long refuses it. */
static void describe_row(struct parser *parser, size_t index)
{
    const struct option_row *row = &parser->list.rows[index];
    int colons = (row->value != NULL) + row->is_value_optional;
    const int kinds[] = {no_argument, required_argument, optional_argument};
    size_t used = strlen(parser->letters);
    if (row->letter)
        (void)snprintf(parser->letters + used, sizeof parser->letters - used, "%c%.*s", row->letter,
                       colons, "::");
    for (size_t size = row->name ? strlen(row->name) : 0; size > 0; size--) {
        if (option_list_find(&parser->list, bytes_of(row->name, size)) != row)
            continue;
        const char *name = arena_text(parser->arena, bytes_of(row->name, size));
        struct option option = {name, kinds[colons], NULL, FIRST_ROW + (int)index};
        buf_append(&parser->names, bytes_of(&option, sizeof option));
    }
}

/* Returns the word in which getopt_long has found an error. Within "-abc", it has not passed it. */
static const char *find_bad_word(char **argv)
{
    const char *last = argv[optind - 1];
    bool is_letter = optopt != 0 && optopt < FIRST_ROW;
    return is_letter && (last[0] != '-' || last[strlen(last) - 1] != (char)optopt) ? argv[optind]
                                                                                   : last;
}

static int refuse_option(const struct parser *parser, const char *word)
{
    const struct option_list *list = &parser->list;
    const char *name = word + strspn(word, "-");
    struct suggestion suggestion = {.typed = bytes_of(name, strcspn(name, "=")), .prefix = "--"};
    for (size_t i = 0; i < list->count; i++)
        if (list->rows[i].name && !list->rows[i].is_hidden)
            suggestion_consider(&suggestion, list->rows[i].name);
    bool is_format = optopt == 'w' || bytes_equal(suggestion.typed, BYTES_LITERAL("json")) ||
                     bytes_equal(suggestion.typed, BYTES_LITERAL("write-out"));
    return cmd_usage(parser->command->name, "unknown option: \"%s\"%s", word,
                     is_format && !option_list_find_letter(list, 'w')
                         ? " (this command has only one output format)"
                         : suggestion_text(&suggestion));
}

static int take_row(struct parser *parser, const struct option_row *row, const char *value)
{
    bool *is_given = &parser->is_given[row - parser->list.rows];
    if (row->is_once && *is_given)
        return cmd_usage(parser->command->name, "--%s is given twice", row->name);
    *is_given = true;
    char name[LABEL_SIZE] = {'-', row->letter};
    if (!row->letter)
        (void)snprintf(name, sizeof name, "--%s", row->name);
    return row->take(
        &(struct option_use){parser->command->name, row, name, value, parser->state + row->offset});
}

/* option is a result of getopt_long. */
static int take_option(struct parser *parser, int option, char **argv)
{
    if (option == ':')
        return cmd_usage(parser->command->name, "option needs a value: \"%s\"", argv[optind - 1]);
    const struct option_row *row = option >= FIRST_ROW
                                       ? &parser->list.rows[option - FIRST_ROW]
                                       : option_list_find_letter(&parser->list, option);
    return row ? take_row(parser, row, row->value ? optarg : NULL)
               : refuse_option(parser, find_bad_word(argv));
}

static int take_action(const struct parser *parser, struct command_line *line)
{
    const struct command *command = parser->command;
    const char *word = *line->words++;
    struct suggestion suggestion = {.typed = bytes_of_text(word)};
    line->count--;
    for (size_t i = 0; i < command->actions.count; i++) {
        suggestion_consider(&suggestion, cmd_action_name(command, i));
        if (strcmp(cmd_action_name(command, i), word) == 0)
            line->action = (int)i;
    }
    if (line->action < 0)
        return cmd_usage(command->name, "%s: \"%s\"%s",
                         command->unknown_action ? command->unknown_action : "unknown action", word,
                         suggestion_text(&suggestion));
    for (size_t i = 0; i < parser->list.count; i++)
        if (parser->is_given[i] && !option_goes_with(&parser->list.rows[i], word))
            return cmd_usage(command->name, "--%s does not go with %s", parser->list.rows[i].name,
                             word);
    return CMD_OK;
}

static int take_operands(struct parser *parser, struct command_line *line)
{
    const struct command *command = parser->command;
    const struct option_row *data = option_list_find(&parser->list, BYTES_LITERAL("data"));
    int status = command->actions.count && line->count ? take_action(parser, line) : CMD_OK;
    CHECK(data || !command->takes_place);
    if (status == CMD_OK && command->takes_place && line->count &&
        !parser->is_given[data - parser->list.rows]) {
        status = take_row(parser, data, *line->words++);
        line->count--;
    }
    if (status == CMD_OK && line->count > command->operands_max)
        return cmd_usage(command->name, "too many arguments");
    return status;
}

int options_parse(void *state, struct command_line *line, int argc, char **argv)
{
    struct parser parser = {line->command, state, .letters = ":", .arena = &line->arena};
    option_list_init(&parser.list, line->command);
    for (size_t i = 0; i < parser.list.count; i++)
        describe_row(&parser, i);
    buf_append(&parser.names, bytes_of(&(struct option){0}, sizeof(struct option)));
    const struct option *names = (const void *)parser.names.data;
    int status = CMD_OK, option;
    optind = 0;
    while (status == CMD_OK &&
           (option = getopt_long(argc, argv, parser.letters, names, NULL)) != -1)
        status = take_option(&parser, option, argv);
    buf_release(&parser.names);
    if (status == CMD_HELPED)
        print_help(line->command->help, &parser.list);
    line->action = -1;
    line->count = argc - optind;
    line->words = argv + optind;
    return status == CMD_OK ? take_operands(&parser, line) : status;
}
