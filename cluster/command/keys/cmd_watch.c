/* concordfs watch: changes as they happen.
 *
 * The watch knows which revision comes next. When a connection breaks, it begins there again on the
 * next server, so no event is left out and none comes twice. While a command runs, nothing is read:
 * the server holds the place. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cluster/api/gateway/json.h"
#include "cluster/client/kv_fields.h"
#include "cluster/client/login.h"
#include "cluster/command/process/child.h"
#include "cluster/command/keys/cmd_print.h"
#include "cluster/command/arguments/flags.h"
#include "cluster/command/arguments/mount_path.h"
#include "cluster/command/arguments/revision_argument.h"
#include "cluster/command/process/signals.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/file_io.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"
#include "proto/kv.h"

#define AGAIN_MS 200                  /* between two attempts to reach a server */
#define VARIABLE_SIZE_MAX (100 * KIB) /* Linux allows 128 KiB for one variable */

static const char help[] =
    "usage: concordfs watch [OPTION..] KEY [END] [-- COMMAND..]\n"
    "\n"
    "Prints each change of a key, or of the keys from KEY up to END (exclusive), until Ctrl-C: PUT "
    "or DELETE, the\n"
    "key, and the value. With COMMAND it also runs that for each change, one after the other.\n"
    "\n" OPTIONS_HELP "\n" REVISION_ARGUMENT_HELP "\n"
    "COMMAND has the variables ETCD_WATCH_REVISION, and as quoted strings ETCD_WATCH_EVENT_TYPE, "
    "ETCD_WATCH_KEY\n"
    "and ETCD_WATCH_VALUE. CONCORDFS_WATCH_KEY and CONCORDFS_WATCH_VALUE are the same without "
    "quotes.\n"
    "\n"
    "Examples:\n"
    "  concordfs watch --prefix /app/\n"
    "  concordfs watch /app/nginx.conf -- systemctl reload nginx\n"
    "\n"
    "Exit status: 0 ended by a signal, 1 failed, or COMMAND did, 2 usage.\n";

struct watch {
    struct flags flags;
    enum cmd_format format;
    struct cmd_keys keys;
    bool wants_previous, wants_progress, is_batch;
    const char *first_revision;
    long long next_revision; /* 0: the next change */
    struct bytes key;
    struct buf end;
    char **command; /* NULL: none */

    struct remote *remote;
    struct remote_stream stream;
    /* How often the server has rejected the login token since its last other response. */
    int rejections;
    struct buf batch;
};

static const struct option_row options[] = {
    {"prefix", 0, NULL, "every key that starts with KEY",
     OPTION_FLAG(struct watch, keys.is_prefix)},
    {"rev", 0, "WHEN", "begin with this revision; without it with the next change",
     OPTION_REVISION(struct watch, first_revision, 0)},
    {"prev-kv", 0, NULL, "also print the key and value before the change",
     OPTION_FLAG(struct watch, wants_previous)},
    {"progress-notify", 0, NULL, "print the current revision periodically while nothing changes",
     OPTION_FLAG(struct watch, wants_progress)},
    {"batch", 0, NULL,
     "run COMMAND once for all pending changes, with one JSON object for each on its standard "
     "input",
     OPTION_FLAG(struct watch, is_batch)},
    {OPTION_FORMAT(struct watch, format)},
    FLAGS(struct watch, flags),
    {0},
};

/* ---- printing ---- */

static const char *type_of(struct bytes event)
{
    return wire_find_u64(event, EVENT_TYPE) == KV_EVENT_DELETE ? "DELETE" : "PUT";
}

static void print_event(const struct watch *watch, struct bytes event)
{
    struct bytes previous = wire_find_bytes(event, EVENT_PREV_KV);
    if (watch->format == CMD_FIELDS) {
        answer_print(schema_event, event, CMD_FIELDS);
        return;
    }
    puts(type_of(event));
    if (previous.size)
        answer_print_pair(previous);
    answer_print_pair(wire_find_bytes(event, EVENT_KV));
}

/* Prints a response as etcdctl does, whose JSON has the field names of a Go struct. */
static void print_json(struct bytes answer)
{
    struct buf text = {0};
    struct cursor cursor = cursor_of(answer);
    struct wire_field field;
    const char *between = "";
    buf_append(&text, BYTES_LITERAL("{\"Header\":"));
    json_write(schema_header, wire_find_bytes(answer, RESPONSE_HEADER), JSON_ETCDCTL, &text);
    buf_append(&text, BYTES_LITERAL(",\"Events\":["));
    while (wire_next(&cursor, &field))
        if (field.number == WATCH_RESPONSE_EVENTS) {
            buf_append_format(&text, "%s", between);
            json_write(schema_event, field.bytes, JSON_ETCDCTL, &text);
            between = ",";
        }
    buf_append_format(&text, "],\"CompactRevision\":%" PRIu64 ",\"Canceled\":%s,\"Created\":%s}\n",
                      wire_find_u64(answer, WATCH_RESPONSE_COMPACT_REVISION),
                      wire_find_u64(answer, WATCH_RESPONSE_CANCELED) ? "true" : "false",
                      wire_find_u64(answer, WATCH_RESPONSE_CREATED) ? "true" : "false");
    print_bytes(buf_bytes(&text));
    buf_release(&text);
}

/* ---- the command ---- */

static char *variable(const char *name, struct bytes value, bool is_quoted)
{
    struct buf text = {0};
    buf_append_format(&text, "%s=", name);
    if (is_quoted)
        answer_quote(value, &text);
    else
        buf_append(&text, value);
    buf_append_u8(&text, 0);
    return (char *)text.data;
}

/* Runs the command to its end. A signal is passed on to it, and then ends the watch too. */
static int run_command(const struct watch *watch, char *const *environment, int input)
{
    struct child child = {0};
    struct err err = {0};
    int number = 0;
    if (!child_start(&child, watch->command, environment, input))
        return cmd_fail_reading(
            "watch",
            err_set_errno(&err, errno, "cannot start a process for \"%s\"", watch->command[0]),
            &err);
    while (!child_has_ended(&child)) {
        signals_wait(-1);
        int next = signals_end();
        if (next && child.pid)
            signals_pass_on(child.pid, next);
        number = next ? next : number;
    }
    if (number)
        signals_keep(number);
    if (!child.status || number)
        return CMD_OK;
    err_set(&err, ERR_INVALID, "\"%s\" ended with status %d", watch->command[0], child.status);
    return cmd_fail_reading("watch", ERR_INVALID, &err);
}

static int run_for_event(const struct watch *watch, struct bytes event, uint64_t revision)
{
    struct bytes pair = wire_find_bytes(event, EVENT_KV),
                 key = wire_find_bytes(pair, KEY_VALUE_KEY),
                 value = wire_find_bytes(pair, KEY_VALUE_VALUE);
    char *environment[7] = {mem_xformat("ETCD_WATCH_REVISION=%" PRIu64, revision),
                            variable("ETCD_WATCH_EVENT_TYPE", bytes_of_text(type_of(event)), true),
                            variable("ETCD_WATCH_KEY", key, true),
                            variable("CONCORDFS_WATCH_KEY", key, false)};
    if (value.size <= VARIABLE_SIZE_MAX / 4) { /* a byte may take four in quotes */
        environment[4] = variable("ETCD_WATCH_VALUE", value, true);
        environment[5] = variable("CONCORDFS_WATCH_VALUE", value, false);
    }
    int status = run_command(watch, environment, -1);
    for (size_t i = 0; i < ARRAY_COUNT(environment); i++)
        free(environment[i]);
    return status;
}

static int run_for_batch(struct watch *watch)
{
    struct err err = {0};
    int fd = memfd_create("events", MFD_CLOEXEC), status;
    if (fd < 0 || file_io_write_all(fd, buf_bytes(&watch->batch)) || lseek(fd, 0, SEEK_SET) != 0)
        status = cmd_fail_reading(
            "watch", err_set_errno(&err, errno, "cannot pass the events to the command"), &err);
    else
        status = run_command(watch, NULL, fd);
    if (fd >= 0)
        close(fd);
    buf_clear(&watch->batch);
    return status;
}

/* ---- events ---- */

static int take_event(struct watch *watch, struct bytes event, uint64_t revision)
{
    if (!watch->command)
        return CMD_OK;
    if (!watch->is_batch)
        return run_for_event(watch, event, revision);
    json_write(schema_event, event, JSON_ETCDCTL, &watch->batch);
    buf_append_u8(&watch->batch, '\n');
    return CMD_OK;
}

static int take_events(struct watch *watch, struct bytes answer)
{
    uint64_t revision = wire_find_u64(wire_find_bytes(answer, RESPONSE_HEADER), HEADER_REVISION);
    struct cursor cursor = cursor_of(answer);
    struct wire_field field;
    int status = CMD_OK;
    if (watch->format == CMD_FIELDS)
        answer_print(schema_header_response, answer, CMD_FIELDS);
    else if (watch->format == CMD_JSON)
        print_json(answer);
    while (watch->format != CMD_JSON && wire_next(&cursor, &field))
        if (field.number == WATCH_RESPONSE_EVENTS)
            print_event(watch, field.bytes);
    (void)fflush(stdout);
    cursor = cursor_of(answer);
    while (status == CMD_OK && !signals_are_kept() && wire_next(&cursor, &field))
        if (field.number == WATCH_RESPONSE_EVENTS) {
            status = take_event(watch, field.bytes, revision);
            watch->next_revision = (long long)wire_find_u64(wire_find_bytes(field.bytes, EVENT_KV),
                                                            KEY_VALUE_MOD_REVISION) +
                                   1;
        }
    return status;
}

static int refused(struct bytes answer)
{
    struct bytes reason = wire_find_bytes(answer, WATCH_RESPONSE_CANCEL_REASON);
    struct err err = {0};
    uint64_t compacted = wire_find_u64(answer, WATCH_RESPONSE_COMPACT_REVISION);
    if (compacted)
        err_set(&err, ERR_COMPACTED,
                "the revision has been compacted; the oldest that can be watched is %" PRIu64,
                compacted);
    else
        err_set(&err, ERR_INVALID, "the server has ended the watch%s%.*s", reason.size ? ": " : "",
                (int)reason.size, reason.size ? (const char *)reason.data : "");
    return cmd_fail_reading("watch", err.code, &err);
}

/* A watch that was canceled for its token continues on a new connection, which logs in. */
static int take_cancellation(struct watch *watch, struct bytes answer)
{
    if (!watch->flags.remote.user || watch->rejections == LOGIN_RETRIES_MAX ||
        !login_is_needed(wire_find_bytes(answer, WATCH_RESPONSE_CANCEL_REASON)))
        return refused(answer);
    watch->rejections++;
    remote_move_on(watch->remote);
    return CMD_OK;
}

static int take_answer(struct watch *watch, struct bytes answer)
{
    long long revision =
        (long long)wire_find_u64(wire_find_bytes(answer, RESPONSE_HEADER), HEADER_REVISION);
    if (wire_find_u64(answer, WATCH_RESPONSE_CANCELED))
        return take_cancellation(watch, answer);
    watch->rejections = 0;
    if (wire_count(answer, WATCH_RESPONSE_EVENTS))
        return take_events(watch, answer);
    bool is_created = wire_find_u64(answer, WATCH_RESPONSE_CREATED);
    if (!is_created && watch->wants_progress) {
        printf("progress notify: %lld\n", revision);
        (void)fflush(stdout);
    }
    /* A progress notification says that all events up to its revision were sent. The response to
     * the creation does not, so its revision counts only for a watch that begins with the next
     * change. */
    if (!is_created || !watch->next_revision)
        watch->next_revision =
            watch->next_revision > revision + 1 ? watch->next_revision : revision + 1;
    return CMD_OK;
}

/* ---- the stream ---- */

static enum err_code begin(struct watch *watch, struct err *err)
{
    struct buf create = {0}, request = {0};
    enum err_code code =
        remote_stream_open(watch->remote, &watch->stream, "/etcdserverpb.Watch/Watch", err);
    if (code != ERR_OK)
        return code;
    wire_put_some_bytes(&create, WATCH_CREATE_KEY, watch->key);
    wire_put_some_bytes(&create, WATCH_CREATE_RANGE_END, buf_bytes(&watch->end));
    wire_put_some_u64(&create, WATCH_CREATE_START_REVISION, (uint64_t)watch->next_revision);
    wire_put_some_u64(&create, WATCH_CREATE_PROGRESS_NOTIFY, watch->wants_progress);
    wire_put_some_u64(&create, WATCH_CREATE_PREV_KV, watch->wants_previous);
    wire_put_bytes(&request, WATCH_REQUEST_CREATE, buf_bytes(&create));
    remote_stream_send(&watch->stream, buf_bytes(&request), false);
    buf_release(&create);
    buf_release(&request);
    return ERR_OK;
}

static bool may_go_on(enum err_code code)
{
    return code == ERR_OK || remote_is_transient(code);
}

/* Begins again where it was, on another server if there is one. */
static int resume(struct watch *watch)
{
    struct err err = {0};
    enum err_code code = watch->stream.code;
    if (!may_go_on(code))
        return cmd_fail_reading("watch", code, &watch->stream.err);
    remote_move_on(watch->remote);
    code = begin(watch, &err);
    if (code == ERR_OK)
        return CMD_OK;
    if (!may_go_on(code))
        return cmd_fail_reading("watch", code, &err);
    watch->stream.has_ended = true;
    signals_wait(AGAIN_MS);
    return CMD_OK;
}

static int follow(struct watch *watch)
{
    struct bytes answer;
    int status = CMD_OK;
    while (status == CMD_OK && !signals_end()) {
        if (watch->stream.has_ended)
            status = resume(watch);
        else
            remote_turn(watch->remote, -1);
        while (status == CMD_OK && remote_stream_take(&watch->stream, &answer))
            status = take_answer(watch, answer);
        if (status == CMD_OK && watch->batch.size)
            status = run_for_batch(watch);
        if (ferror(stdout))
            break; /* cmd_finish reports the error */
    }
    return status;
}

static int resolve_first_revision(struct watch *watch)
{
    struct client client = {0};
    struct err err = {0};
    struct revision_argument when = {0};
    struct history_scope scope = revision_argument_scope(watch->key);
    enum err_code code = revision_argument_is_number(watch->first_revision, &when.revision)
                             ? ERR_OK
                             : client_open_at(&client, &watch->flags.remote, &err);
    int status = code != ERR_OK ? cmd_fail_reading("watch", code, &err)
                                : revision_argument_resolve(&client, "watch", watch->first_revision,
                                                            &scope, REVISION_NUMBER, &when);
    client_close(&client);
    watch->next_revision = when.revision;
    return status;
}

/* Tells a person why nothing may ever appear. To wait for a key or a revision is no error. */
static void explain_silence(struct watch *watch)
{
    struct client client = {0};
    struct err ignored;
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_RANGE,
                                     .range = {.key = watch->key,
                                               .range_end = buf_bytes(&watch->end),
                                               .limit = 1,
                                               .keys_only = true,
                                               .any_total = true,
                                               .serializable = true}};
    bool is_shown = terminal_is_shown(stderr);
    if ((is_shown || (!watch->flags.remote.endpoints && mount_path_is_possible(watch->key))) &&
        client_open_at(&client, &watch->flags.remote, &ignored) == ERR_OK &&
        client_call(&client, &request, &response, &ignored) == ERR_OK) {
        if (is_shown && watch->first_revision && watch->next_revision > response.revision + 1)
            terminal_print_line(stderr,
                                "concordfs watch: waiting for revision %lld; the newest is %lld",
                                (long long)watch->next_revision, (long long)response.revision);
        if (response.result.range.count == 0 && !mount_path_warn(&client, "watch", watch->key) &&
            is_shown)
            terminal_print_line(stderr,
                                "concordfs watch: waiting for \"%.*s\", which does not exist now%s",
                                (int)watch->key.size, (const char *)watch->key.data,
                                watch->end.size ? "" : "; --prefix watches a folder");
    }
    client_close(&client);
}

static int run(struct watch *watch)
{
    struct err err = {0};
    signals_catch();
    enum err_code code = remote_open(&watch->remote, &watch->flags.remote, &err);
    if (code == ERR_OK) {
        remote_set_mask(watch->remote, signals_mask());
        remote_want_leader(watch->remote);
        code = begin(watch, &err);
    }
    if (code == ERR_OK)
        explain_silence(watch);
    int status = code == ERR_OK ? follow(watch) : cmd_fail_reading("watch", code, &err);
    remote_stream_close(&watch->stream);
    remote_close(watch->remote);
    return cmd_finish("watch", status);
}

/* Words behind "--" are the command. */
static int parse(void *state, struct command_line *line, int argc, char **argv)
{
    struct watch *watch = state;
    int start = 1;
    while (start < argc && strcmp(argv[start++], "--") != 0)
        continue;
    watch->command = start < argc ? argv + start : NULL;
    int status = options_parse(state, line, argc, argv);
    line->count -= argc - start;
    return status;
}

static int watch_main(void *state, struct command_line *line)
{
    struct watch *watch = state;
    if (watch->is_batch && !watch->command)
        return cmd_usage("watch", "--batch needs \"-- COMMAND\"");
    int status =
        cmd_parse_keys("watch", watch->keys, line->count, line->words, &watch->key, &watch->end);
    if (status == CMD_OK)
        status = flags_complete(&watch->flags, line);
    if (status == CMD_OK && watch->first_revision)
        status = resolve_first_revision(watch);
    if (status == CMD_OK)
        status = run(watch);
    buf_release(&watch->end);
    buf_release(&watch->batch);
    return status;
}

COMMAND(watch, CMD_GROUP_KEYS, "KEY [END] [-- COMMAND..]",
        "print changes, or run a command for each", help, options, watch_main,
        CMD_STATE(struct watch), CMD_OPERANDS("KEY KEY FILE", INT_MAX), .parse = parse,
        .always_logs_in = true);
