#include "cluster/command/history/invocation.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/command/publisher_join.h"
#include "cluster/command/terminal.h"
#include "proto/base/mem.h"
#include "proto/when.h"

/* ---- the command line ---- */

static enum when_kind kind_of(const char *word)
{
    return when_parse_argument(bytes_of_text(word), 0).kind;
}

static bool is_color_automatic(void)
{
    const char *no_color = getenv("NO_COLOR"), *terminal = getenv("TERM");
    return isatty(STDOUT_FILENO) && !(no_color && no_color[0]) &&
           !(terminal && strcmp(terminal, "dumb") == 0);
}

static int take_color(const struct option_use *use)
{
    const char *mode = use->value ? use->value : "always";
    bool *has_color = use->field;
    if (strcmp(mode, "auto") == 0)
        *has_color = is_color_automatic();
    else if (strcmp(mode, "always") == 0 || strcmp(mode, "never") == 0)
        *has_color = mode[0] == 'a';
    else
        return cmd_usage(use->command, "--color is always, never or auto, not \"%s\"", mode);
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
        .command = line->command->name, .has_color = is_color_automatic(), .dash_index = -1};
    signal(SIGPIPE, SIG_DFL); /* a closed pipe ends the command quietly */
    signal(SIGCHLD, SIG_DFL); /* the status of diff(1) is needed */
    int end = 1;
    for (; end < argc && strcmp(argv[end], "--") != 0; end++)
        if (argv[end][0] == '-' && kind_of(argv[end]) == WHEN_TIME)
            argv[end]++; /* "-15m" is no option */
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
    if (!invocation->data && !invocation->join)
        return location_of_path(path ? path : ".", &invocation->location, err);
    location_of_key(bytes_of_text(path ? path : "/"), &invocation->location);
    return ERR_OK;
}

int invocation_open(struct invocation *invocation, const char *path)
{
    struct err err = {0};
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

/* Returns true if the working directory has a pin of this name. */
static bool is_pin(struct invocation *invocation, const char *name)
{
    struct history_result result;
    struct err ignored; /* invocation_open reports these errors again */
    if (locate(invocation, NULL, &ignored) != ERR_OK)
        return false;
    const char *place = invocation->data ? invocation->data : invocation->location.whole;
    struct history_query query = {
        .kind = HISTORY_PINS, .scope = invocation->location.scope, .name = bytes_of_text(name)};
    return place && client_open(&invocation->client, place, &ignored) == ERR_OK &&
           client_query_history(&invocation->client, &query, &result, &ignored) == ERR_OK &&
           result.count > 0;
}

static bool is_when(struct invocation *invocation, const char *word)
{
    enum when_kind kind = kind_of(word);
    return kind == WHEN_PIN ? is_pin(invocation, word) : kind != WHEN_INVALID;
}

int invocation_open_when_and_path(struct invocation *invocation, const char **ret_when)
{
    char **words = invocation->words + 1;
    int count = invocation->word_count - 1;
    /* In "-- FIRST ...", the dashes only end the options. */
    int when_count = invocation->dash_index > 0 ? invocation->dash_index - 1 : count / 2;
    if (invocation->dash_index <= 0 && count == 1 && is_when(invocation, words[0])) {
        struct stat ignored;
        if (!invocation->data && lstat(words[0], &ignored) == 0)
            return cmd_usage(invocation->command,
                             "\"%s\" is both a revision and a file; write \"--\" after a revision, "
                             "or before a file",
                             words[0]);
        when_count = 1;
    }
    if (when_count > 1 || count - when_count > 1)
        return cmd_usage(invocation->command, "too many arguments");
    *ret_when = when_count ? words[0] : NULL;
    int status = when_count
                     ? revision_argument_check(invocation->command, "the revision", words[0], 1)
                     : CMD_OK;
    return status == CMD_OK
               ? invocation_open(invocation, count > when_count ? words[when_count] : NULL)
               : status;
}

static void explain_limit(const struct err *cause, struct err *ret)
{
    static const char *const settings[] = {"rename_keys", "rename_bytes"};
    for (size_t i = 0; i < ARRAY_COUNT(settings); i++)
        if (strstr(cause->text, settings[i]))
            err_set(ret, ERR_TOO_WIDE,
                    "%s; nothing was changed. Choose a smaller folder, or raise the limit with "
                    "\"concordfs put " KV_CONFIG_PREFIX "%s NUMBER\"",
                    cause->text, settings[i]);
}

int invocation_fail(struct invocation *invocation, enum err_code code, const struct err *err)
{
    char time[LOCAL_TIME_SIZE];
    struct err explained = *err, ignored;
    struct history_result result;
    struct history_query query = {
        .kind = HISTORY_TIMES, .serializable = true, .times = &(kv_time){1}, .time_count = 1};
    if (code == ERR_TOO_WIDE)
        explain_limit(err, &explained);
    if (code == ERR_NO_SPACE)
        err_set(&explained, code,
                "%s; if \"concordfs status\" shows that the quota is full, raise it with "
                "\"concordfs put " KV_CONFIG_PREFIX "quota SIZE\"",
                err->text[0] ? err->text : err_text(code));
    bool is_compacted = code == ERR_COMPACTED && !strstr(err->text, "pin");
    if ((!is_compacted && code != ERR_FUTURE) ||
        client_query_history(&invocation->client, &query, &result, &ignored) != ERR_OK)
        return cmd_fail_history(invocation->command, code, &explained);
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
    return cmd_finish(invocation->command, status);
}
