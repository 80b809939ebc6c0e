#include "cluster/command/completion.h"

#include <stdio.h>

#include "cluster/command/options.h"
#include "cluster/command/output/terminal.h"
#include "mvcc/index/setting_info.h"

struct completion {
    const struct command *command;
    struct option_list list;
    const struct option_row *pending; /* the option whose value is the next word */
    const char *action, *operands, *data, *first_operand;
    int position; /* of the next operand */
    bool has_dashes;

    struct bytes kinds;
    struct buf candidates; /* separated by spaces */
    size_t kept_size;      /* of the start of the last word, which stays before a candidate */
};

/* Returns the option of word that takes a value, or NULL. *ret_value is that value, or NULL if word
 * does not contain it. */
static const struct option_row *read_option(struct completion *completion, const char *word,
                                            const char **ret_value)
{
    const struct option_row *row = NULL;
    const char *at = word + 1;
    bool is_long = *at == '-';
    while (*at && !(row && row->value)) {
        size_t size = is_long ? strcspn(at, "=") : 1;
        row = is_long ? option_list_find(&completion->list, bytes_of(at + 1, size - 1))
                      : option_list_find_letter(&completion->list, *at);
        at += size;
        if (row && row->operands)
            completion->operands = row->operands;
        if (!row || is_long)
            break;
    }
    *ret_value = *at ? at + is_long : NULL;
    return row && row->value ? row : NULL;
}

/* "-15m" is a time. */
static bool is_option(const struct completion *completion, const char *word)
{
    return !completion->has_dashes && word[0] == '-' && (word[1] < '0' || word[1] > '9');
}

static void read_word(struct completion *completion, const char *word)
{
    const struct option_row *row = completion->pending;
    const char *value = word;
    if (!row && !completion->has_dashes && strcmp(word, "--") == 0)
        completion->has_dashes = true;
    else if (!row && is_option(completion, word) && word[1])
        row = read_option(completion, word, &value);
    else if (!row && completion->command->actions.count && !completion->action)
        completion->action = word;
    else if (!row && completion->position++ == 0)
        completion->first_operand = word;
    completion->pending = row && !value && !row->is_value_optional ? row : NULL;
    if (row && row->name && strcmp(row->name, "data") == 0)
        completion->data = value;
}

static void offer_values(struct completion *completion, const struct option_row *row,
                         const char *word, const char *value)
{
    const char *comma = row->list_choices ? strrchr(value, ',') : NULL;
    const char *item = comma ? comma + 1 : value, *equals = strchr(item, '=');
    struct buf *candidates = &completion->candidates;
    completion->kinds = bytes_of_text(row->value);
    completion->kept_size = (size_t)(item - word);
    if (row->choices)
        buf_append(candidates, bytes_of_text(row->choices));
    if (!row->list_choices)
        return;
    row->list_choices(candidates);
    size_t size = equals ? (size_t)(equals + 1 - item) : 0;
    const char *choice = equals ? memmem(candidates->data, candidates->size, item, size) : NULL;
    if (choice && choice[size] == ' ') { /* "join=" takes any text */
        completion->kinds = BYTES_LITERAL("FILE");
        completion->kept_size += size;
        candidates->size = 0;
    }
}

static void offer_options(struct completion *completion)
{
    for (size_t i = 0; i < completion->list.count; i++) {
        const struct option_row *row = &completion->list.rows[i];
        if (row->is_hidden || (completion->action && !option_goes_with(row, completion->action)))
            continue;
        if (row->name)
            buf_append_format(&completion->candidates, "--%s ", row->name);
        else if (row->letter)
            buf_append_format(&completion->candidates, "-%c ", row->letter);
    }
}

/* Offers the operands of "config": a name, and after "set NAME" the words that it can be. */
static void offer_settings(struct completion *completion)
{
    bool wants_name = completion->position == 0 && strcmp(completion->action, "list") != 0;
    bool wants_value = completion->position == 1 && strcmp(completion->action, "set") == 0;
    const struct setting_info *setting;
    for (size_t i = 0; (setting = setting_info_at(i)); i++)
        if (wants_name)
            buf_append_format(&completion->candidates, "%s ", setting->name);
        else if (wants_value && setting->type == SETTING_WORD &&
                 strcmp(setting->name, completion->first_operand) == 0)
            buf_append_format(&completion->candidates, "%s %s", setting->words[0],
                              setting->words[1]);
}

static void offer_operands(struct completion *completion)
{
    const struct command *command = completion->command;
    const char *kinds = completion->operands;
    for (size_t i = 0; !completion->action && i < command->actions.count; i++)
        buf_append_format(&completion->candidates, "%s ", cmd_action_name(command, i));
    if (!kinds || completion->candidates.size)
        return;
    /* kinds has a word for each operand, and the last one repeats. After "--", the last applies. */
    for (int i = 0; (i < completion->position || completion->has_dashes) && strchr(kinds, ' '); i++)
        kinds = strchr(kinds, ' ') + 1;
    completion->kinds = bytes_of(kinds, strcspn(kinds, " "));
    if (completion->action && strcmp(kinds, "SETTING") == 0)
        offer_settings(completion);
}

static void offer_arguments(struct completion *completion, int count, char **words)
{
    const char *word = words[count - 1], *equals = strchr(word, '='), *ignored;
    option_list_init(&completion->list, completion->command);
    completion->operands = completion->command->operands;
    for (int i = 1; i < count - 1; i++)
        read_word(completion, words[i]);
    const struct option_row *row = equals && is_option(completion, word) && word[1] == '-'
                                       ? read_option(completion, word, &ignored)
                                       : NULL;
    if (completion->pending)
        offer_values(completion, completion->pending, word, word);
    else if (row)
        offer_values(completion, row, word, equals + 1);
    else if (is_option(completion, word))
        offer_options(completion);
    else
        offer_operands(completion);
}

static void print(struct completion *completion, const char *word)
{
    struct bytes typed = bytes_of_text(word + completion->kept_size);
    char *rest = NULL;
    printf("%.*s\n", (int)completion->kinds.size, (const char *)completion->kinds.data);
    terminal_print_line(stdout, "%s", completion->data ? completion->data : "");
    terminal_print_line(stdout, "%.*s", (int)completion->kept_size, word);
    buf_append_u8(&completion->candidates, '\0');
    for (const char *candidate = strtok_r((char *)completion->candidates.data, " ", &rest);
         candidate; candidate = strtok_r(NULL, " ", &rest))
        if (bytes_starts_with(bytes_of_text(candidate), typed))
            terminal_print_line(stdout, "%.*s%s", (int)completion->kept_size, word, candidate);
}

int completion_print(const struct command *const *table, int count, char **words)
{
    struct completion completion = {.kinds = BYTES_LITERAL("")};
    bool wants_command = count <= 1 || (count == 2 && strcmp(words[0], "help") == 0);
    for (; *table; table++)
        if (wants_command)
            buf_append_format(&completion.candidates, "%s ", (*table)->name);
        else if (strcmp((*table)->name, words[0]) == 0)
            completion.command = *table;
    if (count <= 1)
        buf_append(&completion.candidates, BYTES_LITERAL("help --help --version"));
    else if (wants_command)
        buf_append(&completion.candidates, BYTES_LITERAL("all"));
    else if (completion.command)
        offer_arguments(&completion, count, words);
    print(&completion, count ? words[count - 1] : "");
    buf_release(&completion.candidates);
    return cmd_finish(COMPLETION_WORD, CMD_OK);
}
