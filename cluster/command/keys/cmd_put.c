/* concordfs put: one value. */
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/command/keys/cmd_print.h"
#include "cluster/command/arguments/ambiguity.h"
#include "cluster/command/arguments/flags.h"
#include "cluster/command/arguments/mount_path.h"
#include "cluster/write/setting_units.h"
#include "proto/base/limits.h"

static const char help[] =
    "usage: concordfs put [OPTION..] KEY [VALUE]\n"
    "\n"
    "Stores VALUE at KEY. If VALUE is missing or \"-\", the value is read from standard input. Exit\n"
    "status 0 means that the value is durable on a majority. Client mounts and mounts with reads=local\n"
    "may show it later. Put \"--\" before a KEY or VALUE that begins with '-'.\n"
    "\n"
    OPTIONS_HELP
    "\n"
    "Examples:\n"
    "  concordfs put /app/port 8080\n"
    "  concordfs put /app/motd < motd.txt\n"
    "  concordfs put /app/offset -- -5\n"
    "\n"
    "Exit status: 0 stored, 1 failed, 2 usage.\n";

struct put {
    struct flags flags;
    bool want_previous, ignore_value, ignore_lease;
    int64_t lease;
    enum cmd_format format;
    struct bytes key, value;
    struct buf input;
};

static int take_lease(const struct option_use *use)
{
    return cmd_parse_lease(use->command, use->value, use->field);
}

static const struct option_row options[] = {
    {"prev-kv", 0, NULL, "also print the previous key and value",
     OPTION_FLAG(struct put, want_previous)},
    {"lease", 0, "LEASE", "delete the key with this lease; see \"concordfs lease --help\"",
     OPTION_CALL(struct put, lease, take_lease)},
    {"ignore-value", 0, NULL, "keep the value, for example to change the lease",
     OPTION_FLAG(struct put, ignore_value)},
    {"ignore-lease", 0, NULL, "keep the lease that the key has",
     OPTION_FLAG(struct put, ignore_lease)},
    {OPTION_FORMAT(struct put, format)},
    FLAGS(struct put, flags),
    {0},
};

static enum err_code put_read_input(struct buf *ret, struct err *err)
{
    for (;;) {
        buf_reserve(ret, 65536);
        ssize_t got = read(STDIN_FILENO, ret->data + ret->size, 65536);
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0)
            return err_set_errno(err, errno, "cannot read standard input");
        if (got == 0)
            return ERR_OK;
        ret->size += (size_t)got;
        if (ret->size > REQUEST_SIZE_MAX)
            return err_set(err, ERR_TOO_BIG, "standard input is longer than %d bytes",
                           REQUEST_SIZE_MAX);
    }
}

static int put_arguments(struct put *put, int count, char **words)
{
    if (count < 1)
        return cmd_usage("put", "KEY is missing");
    put->key = bytes_of_text(words[0]);
    if (put->ignore_value)
        return count == 1 ? CMD_OK : cmd_usage("put", "--ignore-value cannot be used with VALUE");
    if (count == 2 && strcmp(words[1], "-")) {
        put->value = bytes_of_text(words[1]);
        return CMD_OK;
    }
    struct err err = {0};
    enum err_code code = put_read_input(&put->input, &err);
    put->value = buf_bytes(&put->input);
    /* As in "put KEY $UNSET". An empty file that is redirected is meant. */
    struct stat input;
    if (code == ERR_OK && count == 1 && !put->value.size &&
        !(fstat(STDIN_FILENO, &input) == 0 && S_ISREG(input.st_mode)))
        return cmd_usage("put", "VALUE is missing and standard input is empty; write '' for an "
                                "empty value, or - for input that may be empty");
    return code == ERR_OK ? CMD_OK : cmd_fail("put", code, &err);
}

static enum err_code put_call(struct put *put, struct client *client,
                              struct socket_response *response, struct err *err)
{
    struct kv_op op = {.kind = KV_OP_PUT,
                       .put = {.key = put->key, .value = put->value,
                               .lease = put->lease, .want_previous = put->want_previous,
                               .ignore_value = put->ignore_value, .ignore_lease = put->ignore_lease}};
    struct socket_request request = {.kind = SOCKET_TXN,
                                     .txn = {.success = &op, .success_count = 1}};
    struct arena arena = {0};
    enum err_code code = ambiguity_check_setting(&op.put, err);
    if (code == ERR_OK)
        code = setting_units_convert_put(&op.put, &arena, err);
    if (code == ERR_OK)
        code = client_call(client, &request, response, err);
    arena_release(&arena);
    if (code != ERR_OK)
        return code;
    if (response->result.txn.count != 1 || response->result.txn.results[0].kind != KV_OP_PUT)
        return err_set(err, ERR_CORRUPT, "the member sent an unexpected response to the put request");
    return ERR_OK;
}

static void put_print(const struct put *put, const struct socket_response *response)
{
    const struct kv_op_result *result = &response->result.txn.results[0];
    struct client_header header = print_header_of(response);
    if (put->format == CMD_FIELDS) {
        print_fields_header(&header);
        if (result->put.has_previous)
            print_fields_item("Prev", &result->put.previous);
        return;
    }
    if (put->format == CMD_JSON) {
        putchar('{');
        print_json_header(&header);
        if (result->put.has_previous) {
            fputs(",\"prev_kv\":", stdout);
            print_json_item(&result->put.previous);
        }
        fputs("}\n", stdout);
        return;
    }
    puts("OK");
    if (result->put.has_previous) {
        print_name_line(result->put.previous.key);
        print_line(result->put.previous.value);
    }
}

static int put_run(struct put *put)
{
    struct client client = {0};
    struct socket_response response;
    struct err err = {0};
    enum err_code code = client_open_at(&client, &put->flags.remote, &err);
    if (code == ERR_OK)
        code = mount_path_check(&client, "put", put->key, &err);
    if (code == ERR_OK)
        code = put_call(put, &client, &response, &err);
    if (code == ERR_OK)
        put_print(put, &response);
    client_close(&client);
    return code == ERR_OK ? cmd_finish("put", CMD_OK) : cmd_fail("put", code, &err);
}

static int put_main(void *state, struct command_line *line)
{
    struct put *put = state;
    int status = put_arguments(put, line->count, line->words);
    if (status == CMD_OK)
        status = flags_complete(&put->flags, line);
    if (status == CMD_OK)
        status = put_run(put);
    buf_release(&put->input);
    return status;
}

COMMAND(put, CMD_GROUP_KEYS, "KEY [VALUE]", "store a value, or the data from standard input", help,
        options, put_main, CMD_STATE(struct put), CMD_OPERANDS("KEY", 2));
