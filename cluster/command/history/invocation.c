#include "cluster/command/history/invocation.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/command/audit_command.h"
#include "cluster/command/history/erased.h"
#include "cluster/command/process/pager.h"
#include "cluster/command/arguments/publisher_join.h"
#include "cluster/command/output/style.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/mem.h"

/* ---- the command line ---- */

static int take_color(const struct option_use *use)
{
    const char *mode = use->value ? use->value : "always";
    bool *has_color = use->field;
    if (strcmp(mode, "auto") == 0)
        *has_color = style_has_color();
    else if (strcmp(mode, "always") == 0 || strcmp(mode, "never") == 0)
        *has_color = mode[0] == 'a';
    else
        return cmd_usage(use->command, "--color must be always, never or auto, not \"%s\"", mode);
    return CMD_OK;
}

const struct option_row invocation_color_rows[] = {
    {"color", 0, "MODE", "always, never or auto (on a terminal, unless NO_COLOR is set)",
     OPTION_CALL(struct invocation, has_color, take_color), .is_value_optional = true,
     .choices = "always never auto"},
    {0},
};

const struct option_row invocation_rows[] = {
    {.group = invocation_color_rows},
    {OPTION_JSON(struct invocation, is_json)},
    OPTION_DATA(struct invocation, data, INVOCATION_DATA_HELP),
    {0},
};

int invocation_parse(void *state, struct command_line *line, int argc, char **argv)
{
    struct invocation *invocation = state;
    *invocation = (struct invocation){
        .command = line->command->name, .has_color = style_has_color(), .dash_index = -1};
    signal(SIGPIPE, SIG_DFL); /* a closed pipe ends the command quietly */
    signal(SIGCHLD, SIG_DFL); /* the exit statuses of git and of a check are needed */
    int end = 1;
    for (; end < argc && strcmp(argv[end], "--") != 0; end++)
        if (argv[end][0] == '-' && revision_argument_parse(argv[end]).kind == WHEN_TIME)
            /* drop the dash of a time such as "-15m", so that it is not read as an option */
            argv[end]++;
    int status = options_parse(state, line, end, argv);
    if (end < argc) {
        invocation->dash_index = line->count;
        line->count += argc - end - 1;
        memmove(argv + end, argv + end + 1, (size_t)(argc - end - 1) * sizeof(*argv));
    }
    invocation->words = line->words;
    invocation->word_count = line->count;
    return status;
}

/* ---- the member ---- */

static int connect_member(struct invocation *invocation)
{
    struct err err = {0};
    const struct location *location = &invocation->location;
    enum err_code code;
    if (invocation->join)
        return publisher_join(&invocation->client, invocation->command, invocation->join,
                              invocation->data);
    if (location->path && !location->whole)
        code = err_set(&err, ERR_INVALID,
                       "the root of the filesystem is not mounted here, so its member is unknown; "
                       "use --data and the key \"%.*s\"",
                       (int)location->scope.key.size, (const char *)location->scope.key.data);
    else
        code = client_open(&invocation->client, location->path ? location->whole : invocation->data,
                           &err);
    if (code == ERR_DENIED)
        err_set(&err, code,
                "only root and the user that runs the member can use this command; others find "
                "earlier revisions with \"ls .snapshot\", and the versions of a file with "
                "\"ls .snapshot/@history/FILE\"");
    return code == ERR_OK ? CMD_OK : cmd_fail_reading(invocation->command, code, &err);
}

static enum err_code locate(struct invocation *invocation, const char *path, struct err *err)
{
    location_release(&invocation->location);
    client_close(&invocation->client);
    enum err_code code = ERR_OK;
    if (invocation->data || invocation->join)
        location_of_key(bytes_of_text(path ? path : "/"), &invocation->location);
    else
        code = location_of_path(path ? path : ".", &invocation->location, err);
    if (code == ERR_OK)
        audit_command_resolve(path, invocation->location.scope.key);
    return code;
}

static bool try_path(struct invocation *invocation, const char *path)
{
    struct err ignored;
    if (invocation->join || locate(invocation, path, &ignored) != ERR_OK)
        return false;
    const char *place = invocation->data ? invocation->data : invocation->location.whole;
    return place && client_open(&invocation->client, place, &ignored) == ERR_OK;
}

/* Returns true if the history knows the open path, and also if the member cannot tell. */
static bool has_existed(struct invocation *invocation)
{
    struct err ignored;
    bool is_known = false;
    return reader_has_existed(&invocation->client, invocation->location.scope, false, &is_known,
                              &ignored) != ERR_OK ||
           is_known;
}

/* Opens the file that a terminal shows as path, if only that one has existed. */
static bool try_unescaped(struct invocation *invocation, const char *path)
{
    struct buf plain = {0};
    if (!path || !strstr(path, "\\x") || !try_path(invocation, path) || has_existed(invocation))
        return false;
    terminal_unescape(bytes_of_text(path), &plain);
    buf_append_u8(&plain, '\0');
    bool is_open = try_path(invocation, (const char *)plain.data) && has_existed(invocation);
    buf_release(&plain);
    return is_open;
}

bool invocation_try_open(struct invocation *invocation, const char *path)
{
    return try_unescaped(invocation, path) || try_path(invocation, path);
}

bool invocation_try_open_key(struct invocation *invocation, const char *name)
{
    struct err ignored;
    if (invocation->data || invocation->join || locate(invocation, name, &ignored) != ERR_NOT_FOUND)
        return false;
    bool is_open =
        try_path(invocation, NULL) || client_open(&invocation->client, NULL, &ignored) == ERR_OK;
    location_release(&invocation->location);
    location_of_key(bytes_of_text(name), &invocation->location);
    audit_command_resolve(name, invocation->location.scope.key);
    return is_open;
}

int invocation_open(struct invocation *invocation, const char *path)
{
    struct err err = {0};
    if (try_unescaped(invocation, path))
        return CMD_OK;
    if (locate(invocation, path, &err) != ERR_OK)
        return cmd_fail_reading(invocation->command, ERR_INVALID, &err);
    return connect_member(invocation);
}

int invocation_open_anywhere(struct invocation *invocation)
{
    struct err err = {0};
    enum err_code code = locate(invocation, NULL, &err);
    if (code == ERR_IO)
        return cmd_fail_reading(invocation->command, code, &err);
    if (code != ERR_OK)
        location_of_key(BYTES_LITERAL("/"), &invocation->location);
    return connect_member(invocation);
}

int invocation_resolve(struct invocation *invocation, const char *text, enum revision_use use,
                       struct revision_argument *ret)
{
    return revision_argument_resolve(&invocation->client, invocation->command, text,
                                     &invocation->location.scope, use, ret);
}

/* ---- output ---- */

void invocation_page(const struct invocation *invocation)
{
    if (!invocation->has_no_pager)
        pager_start();
}

/* Appends the path of what the link at the invocation's path leads to. */
static void append_link_target(struct invocation *invocation, struct buf *ret)
{
    const struct location *link = &invocation->location;
    struct location target = {0};
    struct err ignored;
    char *followed = link->path ? mem_xformat("%s/", link->path) : NULL;
    if (followed && location_of_path(followed, &target, &ignored) == ERR_OK)
        location_append_path(&target, target.scope.key, ret);
    else if (reader_content(&invocation->client, link->scope.key, 0, ret, &ignored) != ERR_OK)
        buf_clear(ret);
    location_release(&target);
    free(followed);
}

void invocation_warn_of_link(struct invocation *invocation)
{
    struct bytes key = invocation->location.scope.key;
    struct history_state state;
    struct err ignored;
    struct buf target = {0};
    if (key.size == 0 ||
        reader_find_file(&invocation->client, key, 0, &state, &ignored) != ERR_OK ||
        !state.exists || state.meta.type != META_SYMLINK)
        return;
    append_link_target(invocation, &target);
    char *text =
        mem_xformat("means the symbolic link itself; for the content, name its target \"%.*s\"",
                    (int)target.size, target.size ? (const char *)target.data : "");
    invocation_warn(invocation, key, text);
    free(text);
    buf_release(&target);
}

void invocation_warn_if_unknown(struct invocation *invocation)
{
    if (!has_existed(invocation))
        invocation_warn(invocation, invocation->location.scope.key,
                        "is not a file or folder, now or in the history");
}

int invocation_fail(struct invocation *invocation, enum err_code code, const struct err *err)
{
    char time[LOCAL_TIME_SIZE];
    struct err explained = *err, ignored;
    struct history_result result;
    /* The time is arbitrary: only the floor and the newest revision of the result are needed. */
    struct history_query query = {
        .kind = HISTORY_TIMES, .serializable = true, .times = &(kv_time){1}, .time_count = 1};
    if (err->cause == ERR_CAUSE_RENAME_KEYS || err->cause == ERR_CAUSE_RENAME_BYTES)
        err_set(&explained, code,
                "%s; nothing was changed. Choose a smaller folder, or raise the limit with "
                "\"concordfs config set %s NUMBER\"",
                err->text, err->cause == ERR_CAUSE_RENAME_KEYS ? "rename_keys" : "rename_bytes");
    if (code == ERR_NO_SPACE)
        err_set(&explained, code,
                "%s; if \"concordfs status\" shows that the quota is full, raise it with "
                "\"concordfs config set quota SIZE\"",
                err->text[0] ? err->text : err_text(code));
    if ((err->cause != ERR_CAUSE_BELOW_FLOOR && code != ERR_FUTURE) ||
        client_query_history(&invocation->client, &query, &result, &ignored) != ERR_OK)
        return cmd_fail_reading(invocation->command, code, &explained);
    if (code == ERR_FUTURE)
        err_set(&explained, code, "the revision is in the future; the newest is %" PRId64,
                result.newest);
    else
        err_set(&explained, code,
                "the revision has been compacted; the history begins with revision %" PRId64 "%s%s",
                result.floor, result.floor_time ? " of " : "",
                result.floor_time ? local_time_format(result.floor_time, time) : "");
    return cmd_fail_reading(invocation->command, code, &explained);
}

enum err_code invocation_change(struct invocation *invocation, const struct history_change *change,
                                struct socket_response *ret, struct err *err)
{
    struct socket_request request = {.kind = SOCKET_HISTORY_CHANGE, .change = *change};
    enum err_code code = client_call(&invocation->client, &request, ret, err);
    if (err_kind(code) != ERR_KIND_UNKNOWN && err_kind(code) != ERR_KIND_FAULT)
        return code;
    bool is_pin_change = change->action == HISTORY_PIN || change->action == HISTORY_UNPIN;
    return err_wrap(err, ERR_TIMEOUT, "the outcome is unknown; check it with \"concordfs %s\"",
                    is_pin_change ? "pin --list" : "log");
}

void invocation_warn(const struct invocation *invocation, struct bytes key, const char *text)
{
    struct buf path = {0};
    location_append_path(&invocation->location, key, &path);
    fflush(stdout);
    terminal_print_line(stderr, "concordfs %s: \"%.*s\" %s", invocation->command, (int)path.size,
                        (const char *)path.data, text);
    buf_release(&path);
}

const char *invocation_path(struct invocation *invocation)
{
    buf_clear(&invocation->shown_path);
    location_append_path(&invocation->location, invocation->location.scope.key,
                         &invocation->shown_path);
    buf_append_u8(&invocation->shown_path, '\0');
    return (const char *)invocation->shown_path.data;
}

int invocation_finish(struct invocation *invocation, int status)
{
    client_close(&invocation->client);
    location_release(&invocation->location);
    buf_release(&invocation->shown_path);
    status = cmd_finish(invocation->command, status);
    pager_finish();
    return status;
}
