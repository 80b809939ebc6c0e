/* concordfs txn: several operations at once, if all comparisons hold. */
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/api/gateway/json.h"
#include "cluster/client/kv_fields.h"
#include "cluster/command/arguments/ambiguity.h"
#include "cluster/command/arguments/flags.h"
#include "cluster/command/arguments/mount_path.h"
#include "cluster/command/cmd.h"
#include "cluster/command/keys/cmd_print.h"
#include "cluster/write/setting_units.h"
#include "proto/base/bytes.h"
#include "proto/base/check.h"
#include "proto/base/err.h"
#include "proto/base/limits.h"
#include "proto/base/text.h"
#include "proto/base/wire.h"
#include "proto/kv.h"

/* ---- the text of a transaction ---- */

/* Parses a transaction in etcdctl's text format: the comparisons, an empty line, the operations on
 * success, an empty line, and the operations on failure.
 *
 *     mod("/app/port") > "0"
 *
 *     put /app/port 8080
 *
 *     get /app/port
 */

#define WORDS_MAX 32

static enum err_code malformed(const char *what, const char *line, struct err *err)
{
    if (strchr(line, '\r'))
        return err_set(err, ERR_INVALID, "%s: a line contains a CR; end lines with LF or CR LF",
                       what);
    return err_set(err, ERR_INVALID, "%s: %.200s", what, line);
}

static void skip_blanks(const char **at)
{
    *at += strspn(*at, " \t");
}

/* ---- quoted strings, with Go's escapes ---- */

static bool take_hex(const char **at, int digits, struct buf *to)
{
    char text[3] = {0};
    for (int i = 0; i < digits; i++) {
        if (!isxdigit((unsigned char)**at))
            return false;
        text[i] = *(*at)++;
    }
    buf_append_u8(to, (uint8_t)strtoul(text, NULL, 16));
    return true;
}

static bool take_escape(const char **at, struct buf *to)
{
    static const char names[] = "abfnrtv\\\"'", values[] = "\a\b\f\n\r\t\v\\\"'";
    char escape = *(*at)++;
    const char *found = escape ? strchr(names, escape) : NULL;
    if (escape == 'x')
        return take_hex(at, 2, to);
    if (found)
        buf_append_u8(to, (uint8_t)values[found - names]);
    return found;
}

/* Appends what stands between the quotes. */
static bool take_quoted(const char **at, struct buf *to)
{
    if (*(*at)++ != '"')
        return false;
    while (**at && **at != '"') {
        char one = *(*at)++;
        if (one != '\\')
            buf_append_u8(to, (uint8_t)one);
        else if (!take_escape(at, to))
            return false;
    }
    return *(*at)++ == '"';
}

/* ---- comparisons ---- */

static const struct target {
    const char *name, *short_name;
    enum kv_compare_target target;
    uint32_t field; /* of Compare, with the value */
    int base;       /* 0: it is no number */
} targets[] = {
    {"version", "ver", KV_COMPARE_VERSION, COMPARE_VERSION, 10},
    {"create", "c", KV_COMPARE_CREATE, COMPARE_CREATE_REVISION, 10},
    {"mod", "m", KV_COMPARE_MOD, COMPARE_MOD_REVISION, 10},
    {"value", "val", KV_COMPARE_VALUE, COMPARE_VALUE, 0},
    {"lease", "lease", KV_COMPARE_LEASE, COMPARE_LEASE, 16},
};

static const struct target *take_target(const char **at)
{
    size_t size = strcspn(*at, "(");
    for (size_t i = 0; i < ARRAY_COUNT(targets); i++)
        if ((strncmp(*at, targets[i].name, size) == 0 && !targets[i].name[size]) ||
            (strncmp(*at, targets[i].short_name, size) == 0 && !targets[i].short_name[size])) {
            *at += size;
            return *(*at)++ == '(' ? &targets[i] : NULL;
        }
    return NULL;
}

static bool take_result(const char **at, enum kv_compare_result *ret)
{
    static const struct {
        const char *text;
        enum kv_compare_result result;
    } results[] = {{"!=", KV_NOT_EQUAL}, {"=", KV_EQUAL}, {">", KV_GREATER}, {"<", KV_LESS}};
    skip_blanks(at);
    for (size_t i = 0; i < ARRAY_COUNT(results); i++)
        if (strncmp(*at, results[i].text, strlen(results[i].text)) == 0) {
            *at += strlen(results[i].text);
            *ret = results[i].result;
            skip_blanks(at);
            return true;
        }
    return false;
}

static bool put_value(const struct target *target, struct buf *value, struct buf *to)
{
    char *end;
    if (!target->base) {
        wire_put_bytes(to, target->field, buf_bytes(value));
        return true;
    }
    buf_append_u8(value, 0);
    errno = 0;
    long long number = strtoll((char *)value->data, &end, target->base);
    if (errno || end == (char *)value->data || end != (char *)value->data + value->size - 1)
        return false;
    wire_put_u64(to, target->field, (uint64_t)number);
    return true;
}

/* Appends the comparison in line to a TxnRequest (proto/schema/kv.proto). Errors: INVALID the line
 * is malformed; the message quotes it. */
static enum err_code txn_text_compare(const char *line, struct buf *request, struct err *err)
{
    struct buf key = {0}, value = {0}, compare = {0};
    enum kv_compare_result result = KV_EQUAL;
    const char *at = line;
    skip_blanks(&at);
    const struct target *target = take_target(&at);
    bool is_good = target && take_quoted(&at, &key) && *at++ == ')' && take_result(&at, &result) &&
                   take_quoted(&at, &value);
    if (is_good) {
        skip_blanks(&at);
        wire_put_some_u64(&compare, COMPARE_RESULT, result);
        wire_put_some_u64(&compare, COMPARE_TARGET, target->target);
        wire_put_some_bytes(&compare, COMPARE_KEY, buf_bytes(&key));
        is_good = !*at && put_value(target, &value, &compare);
    }
    if (is_good)
        wire_put_bytes(request, TXN_COMPARE, buf_bytes(&compare));
    buf_release(&key);
    buf_release(&value);
    buf_release(&compare);
    return is_good ? ERR_OK : malformed("malformed comparison", line, err);
}

/* ---- operations: words, as a shell has them ---- */

struct words {
    struct buf text;
    size_t begins[WORDS_MAX]; /* in text; each ends with a NUL */
    size_t sizes[WORDS_MAX];
    bool is_damaged_json[WORDS_MAX]; /* it began with a bare "{" or "[", and has lost quotes */
    size_t count, next;
};

static bool take_word(struct words *words, const char **at)
{
    if (words->count == WORDS_MAX)
        return false;
    size_t begin = words->begins[words->count] = words->text.size;
    bool is_json = **at == '{' || **at == '[';
    while (**at && **at != ' ' && **at != '\t') {
        words->is_damaged_json[words->count] |= is_json && (**at == '"' || **at == '\'');
        if (**at == '"') {
            if (!take_quoted(at, &words->text))
                return false;
        } else if (**at == '\'') {
            size_t size = strcspn(*at + 1, "'");
            if (!(*at)[size + 1])
                return false;
            buf_append(&words->text, bytes_of(*at + 1, size));
            *at += size + 2;
        } else {
            buf_append_u8(&words->text, (uint8_t) * (*at)++);
        }
    }
    words->sizes[words->count++] = words->text.size - begin;
    buf_append_u8(&words->text, 0);
    return true;
}

static bool split(struct words *words, const char *line)
{
    skip_blanks(&line);
    while (*line) {
        if (!take_word(words, &line))
            return false;
        skip_blanks(&line);
    }
    return words->count > 0;
}

static const char *word_at(const struct words *words, size_t number)
{
    return (const char *)words->text.data + words->begins[number];
}

struct operation {
    bool is_prefix, is_from_key, is_previous, is_keys_only, is_count_only, is_value_ignored,
        is_lease_ignored, is_range;
    bool loses_quotes; /* the second place does; see words.is_damaged_json */
    int64_t limit, revision, lease;
    int64_t order, target;
    struct bytes places[2]; /* KEY and VALUE, or KEY and END */
    size_t place_count;
};

enum verb { VERB_GET, VERB_PUT, VERB_DELETE };

/* The options of operations. kind is "b" for a switch, "d" for a decimal number, "x" for a
 * hexadecimal one, or else the possible words, separated by '|'; the index of the word is then
 * stored. */
static const struct flag {
    const char *name;
    unsigned verbs;
    const char *kind;
    size_t offset;
} known[] = {
#define ALLOWS(verb) (1U << (verb))
#define AT(field) offsetof(struct operation, field)
    {"--prefix", ALLOWS(VERB_GET) | ALLOWS(VERB_DELETE), "b", AT(is_prefix)},
    {"--from-key", ALLOWS(VERB_GET) | ALLOWS(VERB_DELETE), "b", AT(is_from_key)},
    {"--range", ALLOWS(VERB_DELETE), "b", AT(is_range)},
    {"--prev-kv", ALLOWS(VERB_PUT) | ALLOWS(VERB_DELETE), "b", AT(is_previous)},
    {"--keys-only", ALLOWS(VERB_GET), "b", AT(is_keys_only)},
    {"--count-only", ALLOWS(VERB_GET), "b", AT(is_count_only)},
    {"--ignore-value", ALLOWS(VERB_PUT), "b", AT(is_value_ignored)},
    {"--ignore-lease", ALLOWS(VERB_PUT), "b", AT(is_lease_ignored)},
    {"--limit", ALLOWS(VERB_GET), "d", AT(limit)},
    {"--rev", ALLOWS(VERB_GET), "d", AT(revision)},
    {"--lease", ALLOWS(VERB_PUT), "x", AT(lease)},
    {"--order", ALLOWS(VERB_GET), "NONE|ASCEND|DESCEND", AT(order)},
    {"--sort-by", ALLOWS(VERB_GET), "KEY|VERSION|CREATE|MODIFY|VALUE", AT(target)},
#undef AT
#undef ALLOWS
};

static bool find_choice(const char *list, const char *word, int64_t *ret)
{
    for (*ret = 0; *list; ++*ret) {
        size_t size = strcspn(list, "|");
        if (strlen(word) == size && strncmp(list, word, size) == 0)
            return true;
        list += size + (list[size] == '|');
    }
    return false;
}

static bool take_value(const struct flag *flag, const char *value, struct operation *ret)
{
    int64_t *number = (int64_t *)(void *)((char *)ret + flag->offset);
    char *end;
    if (flag->kind[0] != 'd' && flag->kind[0] != 'x')
        return find_choice(flag->kind, value, number);
    errno = 0;
    *number = (int64_t)strtoull(value, &end, flag->kind[0] == 'd' ? 10 : 16);
    return *value && !*end && !errno;
}

/* "--name", "--name value" or "--name=value". */
static bool take_flag(struct words *words, enum verb verb, struct operation *ret)
{
    const char *word = word_at(words, words->next++);
    size_t size = strcspn(word, "=");
    for (size_t i = 0; i < ARRAY_COUNT(known); i++) {
        const struct flag *flag = &known[i];
        if (strlen(flag->name) != size || strncmp(flag->name, word, size) != 0 ||
            !(flag->verbs & 1U << verb))
            continue;
        if (flag->kind[0] == 'b') {
            *(bool *)((char *)ret + flag->offset) = true;
            return !word[size];
        }
        if (!word[size] && words->next == words->count)
            return false;
        return take_value(flag, word[size] ? word + size + 1 : word_at(words, words->next++), ret);
    }
    return false;
}

static bool take_words(struct words *words, enum verb verb, struct operation *ret)
{
    bool are_flags_over = false;
    while (words->next < words->count) {
        const char *word = word_at(words, words->next);
        if (!are_flags_over && strcmp(word, "--") == 0) {
            are_flags_over = true;
            words->next++;
        } else if (!are_flags_over && word[0] == '-' && word[1]) {
            if (!take_flag(words, verb, ret))
                return false;
        } else {
            if (ret->place_count == 2)
                return false;
            ret->loses_quotes = ret->place_count && words->is_damaged_json[words->next];
            ret->places[ret->place_count++] = bytes_of(word, words->sizes[words->next++]);
        }
    }
    return true;
}

/* Encodes KEY and END, which have the same field numbers in a range and in a delete request.
 * Returns false if more than one of END, --prefix and --from-key is given. One NUL stands for the
 * first key, or for no end. */
static bool put_range(const struct operation *operation, struct buf *to)
{
    struct buf end = {0};
    struct bytes key = operation->places[0];
    if (operation->is_prefix + operation->is_from_key + (operation->place_count == 2) > 1)
        return false;
    if (operation->place_count == 2)
        buf_append(&end, operation->places[1]);
    else if (operation->is_from_key || (operation->is_prefix && !key.size))
        buf_append_u8(&end, 0);
    else if (operation->is_prefix)
        kv_prefix_end(&end, key);
    wire_put_some_bytes(to, RANGE_KEY, key.size || !end.size ? key : BYTES_LITERAL("\0"));
    wire_put_some_bytes(to, RANGE_END, buf_bytes(&end));
    buf_release(&end);
    return true;
}

static bool put_get(const struct operation *operation, struct buf *to)
{
    bool is_good = put_range(operation, to);
    wire_put_some_u64(to, RANGE_LIMIT, (uint64_t)operation->limit);
    wire_put_some_u64(to, RANGE_REVISION, (uint64_t)operation->revision);
    wire_put_some_u64(to, RANGE_SORT_ORDER,
                      operation->target && !operation->order ? KV_SORT_ASCEND
                                                             : (uint64_t)operation->order);
    wire_put_some_u64(to, RANGE_SORT_TARGET, (uint64_t)operation->target);
    wire_put_some_u64(to, RANGE_KEYS_ONLY, operation->is_keys_only);
    wire_put_some_u64(to, RANGE_COUNT_ONLY, operation->is_count_only);
    return is_good;
}

static bool put_put(const struct operation *operation, struct buf *to)
{
    wire_put_some_bytes(to, PUT_KEY, operation->places[0]);
    wire_put_some_bytes(to, PUT_VALUE, operation->places[1]);
    wire_put_some_u64(to, PUT_LEASE, (uint64_t)operation->lease);
    wire_put_some_u64(to, PUT_PREV_KV, operation->is_previous);
    wire_put_some_u64(to, PUT_IGNORE_VALUE, operation->is_value_ignored);
    wire_put_some_u64(to, PUT_IGNORE_LEASE, operation->is_lease_ignored);
    return operation->place_count == (operation->is_value_ignored ? 1 : 2);
}

static bool put_delete(const struct operation *operation, struct buf *to)
{
    bool is_good = put_range(operation, to);
    wire_put_some_u64(to, DELETE_PREV_KV, operation->is_previous);
    return is_good && operation->is_range == (operation->place_count == 2);
}

static const struct {
    const char *name;
    bool (*put)(const struct operation *operation, struct buf *to);
    uint32_t field; /* of RequestOp */
} verbs[] = {[VERB_GET] = {"get", put_get, OPERATION_RANGE},
             [VERB_PUT] = {"put", put_put, OPERATION_PUT},
             [VERB_DELETE] = {"del", put_delete, OPERATION_DELETE}};

static enum err_code prepare_put(struct operation *operation, struct arena *arena, struct err *err)
{
    if (operation->loses_quotes)
        return err_set(err, ERR_DENIED,
                       "the value of \"%s\" would lose its quotes, as in a shell; put the whole "
                       "value in single quotes",
                       (const char *)operation->places[0].data);
    struct kv_put put = {.key = operation->places[0],
                         .value = operation->places[1],
                         .ignore_value = operation->place_count < 2};
    enum err_code code = ambiguity_check_setting(&put, err);
    if (code == ERR_OK)
        code = setting_units_convert_put(&put, arena, err);
    operation->places[1] = put.value;
    return code == ERR_OK ? ERR_OK : ERR_DENIED;
}

static enum err_code check_delete(const struct operation *operation, struct err *err)
{
    if (operation->is_prefix && !operation->places[0].size)
        return err_set(err, ERR_DENIED, CMD_EMPTY_PREFIX);
    if (operation->place_count == 2 && !operation->is_range)
        return err_set(err, ERR_DENIED, CMD_TWO_KEYS);
    return ERR_OK;
}

static enum err_code put_operation(struct words *words, uint32_t field, struct buf *request,
                                   struct err *err)
{
    struct operation operation = {0};
    struct buf inner = {0}, outer = {0};
    struct arena arena = {0};
    size_t verb = 0;
    while (verb < ARRAY_COUNT(verbs) && strcmp(verbs[verb].name, word_at(words, 0)) != 0)
        verb++;
    words->next = 1;
    if (verb == ARRAY_COUNT(verbs) || !take_words(words, (enum verb)verb, &operation) ||
        !operation.place_count)
        return ERR_INVALID;
    enum err_code code = verb == VERB_PUT      ? prepare_put(&operation, &arena, err)
                         : verb == VERB_DELETE ? check_delete(&operation, err)
                                               : ERR_OK;
    if (code == ERR_OK && !verbs[verb].put(&operation, &inner))
        code = ERR_INVALID;
    if (code == ERR_OK) {
        wire_put_bytes(&outer, verbs[verb].field, buf_bytes(&inner));
        wire_put_bytes(request, field, buf_bytes(&outer));
    }
    arena_release(&arena);
    buf_release(&inner);
    buf_release(&outer);
    return code;
}

/* field: TXN_SUCCESS or TXN_FAILURE. Settings are converted to decimal numbers. Errors:
 * INVALID as above; DENIED the line is valid, but puts a setting that cannot be read, or may not
 * mean what was intended. */
static enum err_code txn_text_operation(const char *line, uint32_t field, struct buf *request,
                                        struct err *err)
{
    struct words words = {0};
    enum err_code code =
        split(&words, line) ? put_operation(&words, field, request, err) : ERR_INVALID;
    buf_release(&words.text);
    return code == ERR_INVALID ? malformed("invalid txn request", line, err) : code;
}

/* ---- the command ---- */

/* Twice what the largest request takes if each of its bytes is written as "\xff". */
#define LINE_SIZE_MAX (8 * (size_t)REQUEST_SIZE_MAX)

static const char help[] =
    "usage: concordfs txn [OPTION..] < TXN\n"
    "\n"
    "Reads comparisons, operations for the case that all of them hold, and operations for the "
    "other case; an\n"
    "empty line ends each part. All operations take effect in one revision, or none does.\n"
    "\n"
    "  comparisons   value|version|create|mod|lease(\"KEY\") =|!=|<|> \"VALUE\"\n"
    "  operations    put KEY VALUE, get KEY [END], del KEY, with the options of these "
    "commands\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs txn < change\n"
    "\n"
    "where \"change\" creates a key unless it is there:\n"
    "  create(\"/owner\") = \"0\"\n"
    "\n"
    "  put /owner me\n"
    "\n"
    "  get /owner\n"
    "\n"
    "Exit status: 0 done, even if a comparison is false; 1 failed; 2 usage or an invalid line.\n";

struct txn_command {
    struct flags flags;
    enum cmd_format format;
    bool is_interactive;
    struct buf request, answer;
};

static const struct option_row options[] = {
    {"interactive", 'i', NULL, "prompt for each part; the default on a terminal",
     OPTION_FLAG(struct txn_command, is_interactive)},
    {OPTION_FORMAT(struct txn_command, format)},
    FLAGS(struct txn_command, flags),
    {0},
};

/* ---- the text ---- */

/* Replaces ret with the next line and its newline; it is empty at the end of the input. */
static enum err_code read_line(struct buf *ret, struct err *err)
{
    buf_clear(ret);
    for (int byte = 0; byte != '\n' && (byte = getchar_unlocked()) != EOF;) {
        if (ret->size == LINE_SIZE_MAX)
            return err_set(err, ERR_TOO_BIG, "a line of the transaction is longer than %zu bytes",
                           LINE_SIZE_MAX);
        buf_append_u8(ret, (uint8_t)byte);
    }
    if (ferror(stdin))
        return err_set(err, ERR_IO, "cannot read standard input: %s", strerror(errno));
    return ERR_OK;
}

/* Reads up to an empty line, or the end. part is the field of TxnRequest: 1 for the comparisons, 2
 * for the operations on success, and 3 for those on failure. */
static int read_part(struct txn_command *txn, uint32_t part)
{
    static const char *const prompts[] = {
        "compares:", "success requests (get, put, del):", "failure requests (get, put, del):"};
    struct err err = {0};
    struct buf line = {0};
    enum err_code code = ERR_OK;
    if (txn->is_interactive)
        puts(prompts[part - 1]);
    while (code == ERR_OK && (code = read_line(&line, &err)) == ERR_OK && line.size) {
        buf_reserve(&line, 1);
        struct bytes stripped = text_strip_line(buf_bytes(&line));
        char *text = (char *)line.data + (stripped.data - line.data);
        text[stripped.size] = '\0';
        if (text_is_binary(stripped))
            code = err_set(
                &err, ERR_INVALID,
                "the transaction is UTF-16 or binary; save it as UTF-8, and NUL as \"\\x00\"");
        else if (!text[strspn(text, " \t\r")])
            break;
        else
            code = part == TXN_COMPARE ? txn_text_compare(text, &txn->request, &err)
                                       : txn_text_operation(text, part, &txn->request, &err);
        if (code == ERR_OK && txn->request.size > REQUEST_SIZE_MAX)
            code = err_set(&err, ERR_TOO_BIG, "the transaction is larger than %d bytes",
                           REQUEST_SIZE_MAX);
    }
    buf_release(&line);
    if (code == ERR_OK)
        return CMD_OK;
    (void)cmd_fail_reading("txn", code, &err);
    return code == ERR_DENIED || code == ERR_IO ? CMD_FAILED : CMD_USAGE;
}

/* Reads what follows the third part. Text there means that an extra empty line has shifted the
 * parts, so that operations would run in the wrong case. */
static int read_rest(void)
{
    for (int byte; (byte = getchar_unlocked()) != EOF;)
        if (!isspace(byte))
            return cmd_usage("txn", "text follows the third part, so nothing was run; each empty "
                                    "line ends a part, so put only one between two parts");
    return CMD_OK;
}

/* ---- the answer ---- */

static void print_pairs(struct bytes message, uint32_t number)
{
    struct cursor cursor = cursor_of(message);
    struct wire_field field;
    while (wire_next(&cursor, &field))
        if (field.number == number)
            answer_print_pair(field.bytes);
}

static void print_operation(const struct wire_field *answer)
{
    switch (answer->number) {
    case OPERATION_RANGE:
        print_pairs(answer->bytes, RANGE_RESPONSE_KVS);
        break;
    case OPERATION_PUT:
        puts("OK");
        print_pairs(answer->bytes, PUT_RESPONSE_PREV_KV);
        break;
    case OPERATION_DELETE:
        printf("%lld\n", (long long)wire_find_u64(answer->bytes, DELETE_RESPONSE_DELETED));
        print_pairs(answer->bytes, DELETE_RESPONSE_PREV_KVS);
        break;
    }
}

static void print_answer(struct bytes answer)
{
    struct cursor cursor = cursor_of(answer);
    struct wire_field field, inner;
    puts(wire_find_u64(answer, TXN_RESPONSE_SUCCEEDED) ? "SUCCESS" : "FAILURE");
    while (wire_next(&cursor, &field)) {
        struct cursor one = cursor_of(field.bytes);
        if (field.number != TXN_RESPONSE_RESPONSES || !wire_next(&one, &inner))
            continue;
        putchar('\n');
        print_operation(&inner);
    }
}

/* Checks the key of each put, in both branches (mount_path.h). */
static enum err_code check_paths(const struct txn_command *txn, struct err *err)
{
    struct cursor cursor = cursor_of(buf_bytes(&txn->request));
    struct client client = {0};
    enum err_code code = ERR_OK;
    if (txn->flags.remote.endpoints)
        return ERR_OK;
    for (struct wire_field field; !code && wire_next(&cursor, &field);) {
        struct bytes key = wire_find_bytes(wire_find_bytes(field.bytes, OPERATION_PUT), PUT_KEY);
        if (field.number == TXN_COMPARE || !mount_path_is_possible(key))
            continue;
        if (!client.path)
            code = client_open_at(&client, &txn->flags.remote, err);
        if (!code)
            code = mount_path_check(&client, "txn", key, err);
    }
    client_close(&client);
    return code;
}

static int run(struct txn_command *txn)
{
    struct remote *remote = NULL;
    struct err err = {0};
    int status = CMD_OK;
    txn->is_interactive |= isatty(STDIN_FILENO);
    for (uint32_t part = 1; part <= 3 && status == CMD_OK; part++)
        status = read_part(txn, part);
    if (status == CMD_OK && !txn->is_interactive)
        status = read_rest();
    if (status != CMD_OK)
        return status;
    enum err_code code = check_paths(txn, &err);
    if (code == ERR_OK)
        code = remote_open(&remote, &txn->flags.remote, &err);
    if (code == ERR_OK)
        code = remote_ask(remote, "/etcdserverpb.KV/Txn", buf_bytes(&txn->request), REMOTE_ONCE,
                          &txn->answer, &err);
    remote_close(remote);
    if (code != ERR_OK)
        return cmd_fail("txn", code, &err);
    if (txn->format == CMD_PLAIN)
        print_answer(buf_bytes(&txn->answer));
    else
        answer_print(schema_txn_response, buf_bytes(&txn->answer), txn->format);
    return cmd_finish("txn", CMD_OK);
}

static int txn_main(void *state, struct command_line *line)
{
    struct txn_command *txn = state;
    if (line->count)
        return cmd_usage("txn", "this command reads standard input, and takes no arguments");
    int status = flags_complete(&txn->flags, line);
    if (status == CMD_OK)
        status = run(txn);
    buf_release(&txn->request);
    buf_release(&txn->answer);
    return status;
}

COMMAND(txn, CMD_GROUP_KEYS, "< TXN", "run several operations atomically, if conditions hold", help,
        options, txn_main, CMD_STATE(struct txn_command), .operands_max = INT_MAX,
        .always_logs_in = true);
