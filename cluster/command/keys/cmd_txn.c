/* concordfs txn: several operations at once, if all comparisons hold. */
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "cluster/api/gateway/json.h"
#include "cluster/client/kv_fields.h"
#include "cluster/command/keys/cmd_print.h"
#include "cluster/command/arguments/flags.h"
#include "cluster/command/arguments/mount_path.h"
#include "cluster/command/keys/txn_text.h"
#include "proto/base/limits.h"
#include "proto/base/text.h"
#include "proto/base/wire.h"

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

struct txn {
    struct flags flags;
    enum cmd_format format;
    bool is_interactive;
    struct buf request, answer;
};

static const struct option_row options[] = {
    {"interactive", 'i', NULL, "prompt for each part; the default on a terminal",
     OPTION_FLAG(struct txn, is_interactive)},
    {OPTION_FORMAT(struct txn, format)},
    FLAGS(struct txn, flags),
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
static int read_part(struct txn *txn, uint32_t part)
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
static enum err_code check_paths(const struct txn *txn, struct err *err)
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

static int run(struct txn *txn)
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
    struct txn *txn = state;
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
        options, txn_main, CMD_STATE(struct txn), .operands_max = INT_MAX, .always_logs_in = true);
