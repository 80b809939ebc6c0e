#include "proto/sync_rules.h"

#include <ctype.h>
#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/base/readable.h"
#include "proto/base/text.h"

#define BLANKS " \t"
#define QUOTES "\"'"
#define OWNER_WORD "owner="
#define NOT_UTF8 "this is not UTF-8; save the file in that encoding"
#define LISTED_LINES_MAX 10

static void release_rule(struct sync_rule *rule)
{
    path_pattern_release(&rule->pattern);
    free(rule->user.name);
    free(rule->group.name);
}

void sync_rules_release(struct sync_rules *rules)
{
    for (size_t i = 0; i < rules->count; i++)
        release_rule(&rules->items[i]);
    free(rules->items);
    *rules = (struct sync_rules){0};
}

static bool has_owner(const struct sync_rule *rule)
{
    return rule->user.name || rule->group.name;
}

/* ---- characters ---- */

/* Returns what is wrong with the characters of text, or NULL. Messages may quote a text that has
 * passed. */
static const char *check_characters(const char *text)
{
    for (struct bytes rest = bytes_of_text(text); rest.size;) {
        size_t size = rest.data[0] < 0x80 ? 1 : bytes_utf8_size(rest);
        if (!size)
            return NOT_UTF8;
        if (rest.data[0] < ' ' || rest.data[0] == 0x7f ||
            (rest.data[0] == 0xc2 && rest.data[1] < 0xa0))
            return "there is a control character; delete it";
        rest = bytes_skip(rest, size);
    }
    return NULL;
}

/* Returns true if text has what word processors and web pages put for a space or a quote. */
static bool has_lookalike(const char *text)
{
    static const char *const lookalikes[] = {"\u00a0", "\u200b", "\u202f", "\u3000", "\ufeff",
                                             "\u2018", "\u2019", "\u201c", "\u201d", "\u201e"};
    for (size_t i = 0; i < sizeof lookalikes / sizeof *lookalikes; i++)
        if (strstr(text, lookalikes[i]))
            return true;
    return false;
}

/* ---- patterns ---- */

/* Returns the first of stops in text that no backslash escapes, or the end of text. */
static char *find_unescaped(char *text, const char *stops)
{
    while (*text && !strchr(stops, *text))
        text += text[0] == '\\' && text[1] ? 2 : 1;
    return text;
}

/* These two return what is wrong with a pattern, or NULL. Quotes say that it is meant so. */
static const char *check_unquoted(char *text)
{
    if (*find_unescaped(text, QUOTES))
        return "has a quote within; quote the whole pattern";
    if (has_lookalike(text))
        return "has a typographic space or quote; type a plain one, or quote the pattern";
    if (text[0] == '!')
        return "cannot be negated; quote it if the name begins with !";
    if (strchr(":,;=", text[strlen(text) - 1]))
        return "ends with a separator; use only spaces, or quote the pattern";
    return NULL;
}

static const char *check_glob(const char *glob)
{
    for (const char *slash = glob; (slash = strchr(slash, '\\')); slash += 2)
        if (!slash[1] || isalnum((unsigned char)slash[1]))
            return "has a backslash; write / between names, or \\\\ for a backslash in a name";
    if (strstr(glob, "**/"))
        return "has **, which is not supported; a pattern without / matches at any depth";
    for (const char *name = glob;; name++) {
        size_t size = strcspn(name, "/");
        if (size <= 2 && strspn(name, ".") == size)
            return "matches no path; write * for all files, and no empty name, . or ..";
        name += size;
        if (!*name)
            return NULL;
    }
}

/* Parses the pattern at *rest, and moves *rest behind it. */
static enum err_code parse_pattern(struct sync_rule *rule, char **rest, struct err *err)
{
    const char quote[] = {**rest, '\0'};
    bool is_quoted = strchr(QUOTES, quote[0]) != NULL;
    char *text = *rest + is_quoted, *end = find_unescaped(text, is_quoted ? quote : BLANKS);
    if (is_quoted && !*end)
        return err_set(err, ERR_INVALID, "the closing quote is missing");
    if (is_quoted && end[1] && !strchr(BLANKS, end[1]))
        return err_set(err, ERR_INVALID, "a space must follow the closing quote");
    *rest = end + (*end != '\0');
    *end = '\0';
    const char *mistake = check_characters(text);
    if (mistake)
        return err_set(err, ERR_INVALID, "%s", mistake);
    path_pattern_init(&rule->pattern, text);
    mistake = is_quoted ? NULL : check_unquoted(text);
    if (!mistake)
        mistake = check_glob(rule->pattern.glob);
    return mistake ? err_set(err, ERR_INVALID, "the pattern \"%.80s\" %s", text, mistake) : ERR_OK;
}

/* ---- words ---- */

static bool parse_account(struct bytes text, struct sync_rule_account *ret)
{
    char *name = ret->name = bytes_to_text(text);
    if (!name[0] || strchr("+-", name[0]) || strpbrk(name, QUOTES ":,;=/#") || has_lookalike(name))
        return false;
    ret->is_number = !name[strspn(name, "0123456789")];
    unsigned long long number = ret->is_number ? strtoull(name, NULL, 10) : 0;
    ret->number = (uint32_t)number;
    return number < UINT32_MAX; /* that one tells chown to change nothing */
}

static enum err_code parse_owner(struct sync_rule *rule, const char *value, struct err *err)
{
    if (has_owner(rule))
        return err_set(err, ERR_INVALID, "give " OWNER_WORD " only once");
    const char *colon = strchr(value, ':');
    if ((colon == value || parse_account(bytes_of(value, strcspn(value, ":")), &rule->user)) &&
        (!colon || parse_account(bytes_of_text(colon + 1), &rule->group)))
        return ERR_OK;
    return err_set(err, ERR_INVALID, OWNER_WORD " needs USER, USER:GROUP or :GROUP, not \"%.80s\"",
                   value);
}

static enum err_code parse_word(struct sync_rule *rule, const char *word, struct err *err)
{
    const char *mistake = check_characters(word);
    if (mistake)
        return err_set(err, ERR_INVALID, "%s", mistake);
    if (strncmp(word, OWNER_WORD, strlen(OWNER_WORD)) == 0)
        return parse_owner(rule, word + strlen(OWNER_WORD), err);
    bool is_seed = strcmp(word, "seed") == 0;
    if (!is_seed && strcmp(word, "override") != 0)
        return err_set(err, ERR_INVALID,
                       "unknown word \"%.80s\"; write " OWNER_WORD "USER:GROUP, override or seed, "
                       "and quote a pattern that has spaces",
                       word);
    if (rule->fate)
        return err_set(err, ERR_INVALID, "give only one of override and seed");
    rule->fate = is_seed ? FATE_SEED : FATE_OVERRIDE;
    return ERR_OK;
}

/* ---- lines ---- */

static enum err_code parse_rule(struct sync_rule *rule, char *text, struct err *err)
{
    enum err_code code = parse_pattern(rule, &text, err);
    for (char *word; !code && (word = strsep(&text, BLANKS)) && word[0] != '#';)
        code = word[0] ? parse_word(rule, word, err) : ERR_OK;
    if (code || rule->fate || has_owner(rule))
        return code;
    return err_set(err, ERR_INVALID,
                   "no word follows \"%.80s\"; add " OWNER_WORD "USER:GROUP, override or seed",
                   rule->pattern.glob);
}

/* Appends the rule of line to items, if it has one. */
static enum err_code parse_line(struct bytes line, unsigned number, struct buf *items,
                                struct err *err)
{
    if (text_is_binary(line))
        return err_set(err, ERR_INVALID, NOT_UTF8);
    char *copy = bytes_to_text(text_skip_bom(line)), *text = copy + strspn(copy, BLANKS);
    enum err_code code = ERR_OK;
    if (text[0] && text[0] != '#') {
        struct sync_rule rule = {.line = number};
        code = parse_rule(&rule, text, err);
        buf_append(items, bytes_of(&rule, sizeof rule));
    }
    free(copy);
    return code;
}

/* A lone CR ends a line too. Otherwise a first comment would hide all rules of such a file. */
static struct bytes take_line(struct bytes *rest)
{
    size_t size = 0;
    while (size < rest->size && rest->data[size] != '\r' && rest->data[size] != '\n')
        size++;
    struct bytes line = bytes_of(rest->data, size), end = bytes_skip(*rest, size);
    *rest = bytes_skip(end, bytes_starts_with(end, BYTES_LITERAL("\r\n")) ? 2 : 1);
    return line;
}

enum err_code sync_rules_check_size(uint64_t size, struct err *err)
{
    if (size <= SYNC_RULES_SIZE_MAX)
        return ERR_OK;
    return err_set(err, ERR_INVALID, SYNC_RULES_NAME " is larger than %s; use wider patterns",
                   readable_size(SYNC_RULES_SIZE_MAX).text);
}

enum err_code sync_rules_parse(struct bytes text, struct sync_rules *ret, struct err *err)
{
    if (sync_rules_check_size(text.size, err))
        return ERR_INVALID;
    struct buf items = {0}, message = {0};
    unsigned mistakes = 0;
    for (unsigned number = 1; text.size; number++) {
        struct err mistake;
        if (!parse_line(take_line(&text), number, &items, &mistake))
            continue;
        if (++mistakes == 1)
            buf_append_format(&message, "line %u: %s", number, mistake.text);
        else if (mistakes <= LISTED_LINES_MAX)
            buf_append_format(&message, "%s line %u", mistakes == 2 ? "; also wrong:" : ",",
                              number);
    }
    if (mistakes > LISTED_LINES_MAX)
        buf_append_format(&message, " and %u more", mistakes - LISTED_LINES_MAX);
    struct sync_rules rules = {(void *)items.data, items.size / sizeof(struct sync_rule)};
    if (!mistakes) {
        *ret = rules;
        return ERR_OK;
    }
    err_set(err, ERR_INVALID, SYNC_RULES_NAME ", %.*s", (int)message.size, message.data);
    buf_release(&message);
    sync_rules_release(&rules);
    return ERR_INVALID;
}

/* ---- matching ---- */

struct sync_rules_match sync_rules_match(const struct sync_rules *rules, const char *path,
                                         bool is_folder)
{
    const struct sync_rule *fate = NULL, *owner = NULL;
    char *part = mem_xstrdup(path);
    for (bool is_above = false;; is_above = true) {
        for (size_t i = 0; i < rules->count; i++) {
            const struct sync_rule *rule = &rules->items[i];
            if (!path_pattern_matches(&rule->pattern, part, is_folder || is_above))
                continue;
            if (rule->fate && (!fate || rule > fate))
                fate = rule;
            if (has_owner(rule) && (!owner || rule > owner))
                owner = rule;
        }
        char *slash = strrchr(part, '/');
        if (!slash)
            break;
        *slash = '\0';
    }
    free(part);
    return (struct sync_rules_match){fate && !is_folder ? fate->fate : FATE_PLAIN, owner};
}
