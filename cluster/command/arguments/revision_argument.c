#include "cluster/command/arguments/revision_argument.h"

#include <inttypes.h>
#include <time.h>

#include "cluster/command/cmd.h"
#include "cluster/command/output/terminal.h"
#include "cluster/command/arguments/wrong_clock.h"
#include "proto/base/limits.h"

#define FORMS                                                                                      \
    "use a revision (812), a time (15m, \"yesterday 09:00\", 2026-12-24T09:00), or a pin that "    \
    "\"concordfs pin --list\" prints"

struct resolution {
    struct client *client;
    const char *text;
    const struct history_scope *scope; /* may be NULL */
    enum revision_use use;
    bool is_local; /* for revision_argument_find: needs no quorum */
    struct revision_argument result;
    struct err message; /* the error, or else the result in words; then its code means nothing */
    bool is_misused, is_unknown_pin;
};

const char *local_time_format(kv_time time, char ret[LOCAL_TIME_SIZE])
{
    struct tm civil;
    time_t seconds = time / NS_PER_S;
    if (!localtime_r(&seconds, &civil) || !strftime(ret, LOCAL_TIME_SIZE, "%F %T %z", &civil))
        snprintf(ret, LOCAL_TIME_SIZE, "@%lld", (long long)seconds);
    return ret;
}

struct history_scope revision_argument_scope(struct bytes key)
{
    if (key.size == 0 || key.data[key.size - 1] == '/')
        return history_scope_of_directory(key);
    return (struct history_scope){HISTORY_TREE, key};
}

static kv_time current_time(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (kv_time)now.tv_sec * NS_PER_S + now.tv_nsec;
}

struct when revision_argument_parse(const char *text)
{
    return when_parse_argument(bytes_of_text(text), current_time());
}

bool revision_argument_is_number(const char *text, kv_rev *ret)
{
    long long number;
    if (cmd_parse_number(text, 0, INT64_MAX, &number) != ERR_OK)
        return false;
    *ret = number;
    return true;
}

int revision_argument_check(const char *command, const char *name, const char *text, int minimum)
{
    kv_rev number;
    if (revision_argument_is_number(text, &number)
            ? number >= minimum
            : revision_argument_parse(text).kind != WHEN_INVALID)
        return CMD_OK;
    const char *digits = text + (text[0] == '-');
    if (digits[strspn(digits, "0123456789")] == '\0')
        return cmd_usage(command, "%s is not a number%s: \"%s\"", name, minimum ? " above 0" : "",
                         text);
    return cmd_usage(command, "%s is not valid: \"%s\"; " FORMS, name, text);
}

int revision_argument_take(const struct option_use *use)
{
    *(const char **)use->field = use->value;
    return revision_argument_check(use->command, use->name, use->value, (int)use->row->minimum);
}

static void report(struct resolution *resolution, const char *meaning)
{
    char made[LOCAL_TIME_SIZE];
    const struct revision_argument *result = &resolution->result;
    err_set(&resolution->message, ERR_INVALID, "\"%s\"%s%s%s is revision %" PRId64 "%s%s",
            resolution->text, *meaning ? " (" : "", meaning, *meaning ? ")" : "", result->source,
            result->time ? " of " : "", result->time ? local_time_format(result->time, made) : "");
}

/* ---- times ---- */

static enum err_code resolve_now(struct resolution *resolution)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_RANGE,
                                     .range = {.key = BYTES_LITERAL("/"),
                                               .keys_only = true,
                                               .serializable = resolution->is_local}};
    enum err_code code = client_call(resolution->client, &request, &response, &resolution->message);
    if (code != ERR_OK)
        return code;
    resolution->result.revision = resolution->result.source = response.revision;
    report(resolution, "");
    return ERR_OK;
}

static enum err_code explain_too_early(const char *text, const char *local,
                                       const struct history_result *history, struct err *err)
{
    char begin[LOCAL_TIME_SIZE];
    return err_set(err, ERR_COMPACTED,
                   "\"%s\" (%s) is before the history, which begins with revision %" PRId64 "%s%s",
                   text, local, history->floor ? history->floor : 1,
                   history->floor_time ? " of " : "",
                   history->floor_time ? local_time_format(history->floor_time, begin) : "");
}

static bool is_bound(const struct resolution *resolution)
{
    return resolution->use == REVISION_BOUND || resolution->use == REVISION_SINCE ||
           resolution->use == REVISION_TO_SCRUB;
}

static enum err_code find_time(struct resolution *resolution, kv_time time, bool must_be_final,
                               struct history_point *ret, struct err *err)
{
    char local[LOCAL_TIME_SIZE];
    struct history_result history;
    struct history_query query = {.kind = HISTORY_TIMES,
                                  .times = &time,
                                  .time_count = 1,
                                  .must_be_final = must_be_final && !resolution->is_local,
                                  .serializable = true};
    local_time_format(time, local);
    enum err_code code = client_query_history(resolution->client, &query, &history, err);
    if (code == ERR_FUTURE)
        return err_set(err, code, "\"%s\" (%s) is in the future", resolution->text, local);
    if (code == ERR_OK && (history.count == 0 || history.points[0].revision == 0))
        return explain_too_early(resolution->text, local, &history, err);
    if (code == ERR_OK)
        *ret = history.points[0];
    return code;
}

/* Finds the last revision of a printed time, which includes its whole second. If that second is not
 * over, no result can be final. It then makes sure that the second has begun, and takes the last
 * revision so far. */
static enum err_code find_end(struct resolution *resolution, const struct when *when,
                              struct history_point *ret, struct err *err)
{
    enum err_code code = ERR_FUTURE;
    if (when->end < current_time())
        code = find_time(resolution, when->end, true, ret, err);
    if (code != ERR_FUTURE)
        return code;
    code = find_time(resolution, when->time, true, ret, err);
    return code && code != ERR_COMPACTED ? code : find_time(resolution, when->end, false, ret, err);
}

/* Adds to the message if the scope has a change in the second of when that the user may have meant
 * instead. This is advice, so errors are ignored. */
static void mention_same_second(struct resolution *resolution, const struct when *when,
                                bool is_end_used)
{
    struct err ignored, message = resolution->message;
    struct history_point last = {0};
    struct history_result log;
    if (find_time(resolution, when->end, false, &last, &ignored) != ERR_OK ||
        last.time < when->time)
        return;
    struct history_query query = {.kind = HISTORY_LOG,
                                  .scope = resolution->scope
                                               ? *resolution->scope
                                               : (struct history_scope){.kind = HISTORY_EVERYTHING},
                                  .serializable = true,
                                  .revision = last.revision,
                                  .limit = 2};
    size_t other = is_end_used ? 1 : 0;
    if (client_query_history(resolution->client, &query, &log, &ignored) != ERR_OK ||
        log.count <= other || log.points[other].time < when->time ||
        log.points[other].time > when->end)
        return;
    err_set(&resolution->message, ERR_INVALID,
            is_end_used
                ? "%s, the last of several changes in that second; the one before is %" PRId64
                : "%s, before the changes of that second; to include them, use %" PRId64,
            message.text, log.points[other].revision);
}

static enum err_code spare_younger(struct resolution *resolution, kv_time time,
                                   struct history_point *point, struct err *err)
{
    kv_rev selected = point->revision;
    enum err_code code = wrong_clock_spare_younger(resolution->client, time, point, err);
    if (code || point->revision == selected)
        return code;
    resolution->result.is_lowered = true;
    cmd_warn(
        "compact",
        "a clock was wrong, so some versions that may be older than \"%s\" are NOT deleted; to "
        "delete them, and perhaps younger ones, give revision %" PRId64,
        resolution->text, selected);
    return point->revision ? ERR_OK : err_set(err, ERR_COMPACTED, "nothing was deleted");
}

static enum err_code resolve_time(struct resolution *resolution, const struct when *when)
{
    char local[LOCAL_TIME_SIZE];
    struct err *err = &resolution->message;
    struct history_point point = {0};
    /* A time with seconds means the beginning of that second. If it has the form in which commands
     * print the time of a revision, it means the end, so that it includes that revision. */
    bool has_end = when->end && resolution->use != REVISION_SINCE;
    bool is_end_used = has_end && (when->is_printed || resolution->is_local);
    enum err_code code = is_end_used ? find_end(resolution, when, &point, err)
                                     : find_time(resolution, when->time, true, &point, err);
    kv_time asked = is_end_used ? when->end : when->time;
    if (!code && (resolution->use == REVISION_TO_COMPACT || resolution->use == REVISION_TO_SCRUB))
        code = spare_younger(resolution, asked, &point, err);
    if (is_bound(resolution) && (code == ERR_FUTURE || code == ERR_COMPACTED)) {
        resolution->result.revision = resolution->result.source =
            code == ERR_FUTURE ? INT64_MAX : 0;
        return ERR_OK;
    }
    if (code != ERR_OK)
        return code;
    resolution->result.revision = resolution->result.source = point.revision;
    resolution->result.time = point.time;
    resolution->result.asked = asked;
    report(resolution, local_time_format(when->time, local));
    if (has_end && !resolution->is_local)
        mention_same_second(resolution, when, is_end_used);
    return ERR_OK;
}

/* ---- numbers ---- */

bool revision_argument_resembles_time(const char *text, struct err *ret_warning)
{
    char time[WHEN_NAME_SIZE];
    if (!when_digits_resemble_time(bytes_of_text(text), current_time(), time))
        return false;
    err_set(ret_warning, ERR_INVALID, "\"%s\" is taken as a revision; for a time, write %s", text,
            time);
    return true;
}

static enum err_code resolve_number(struct resolution *resolution, kv_rev number)
{
    struct resolution now = {.client = resolution->client, .text = "now"};
    resolution->result.revision = resolution->result.source = number;
    /* A script may get any revision, but none with a leading zero, as in 0900. */
    if (revision_argument_resembles_time(resolution->text, &resolution->message))
        return resolution->text[0] == '0' ? ERR_INVALID : ERR_OK;
    if (is_bound(resolution) && !resolution->is_local && resolve_now(&now) == ERR_OK &&
        number > now.result.revision)
        err_set(&resolution->message, ERR_INVALID,
                "revision %" PRId64 " does not exist yet; the newest is %" PRId64, number,
                now.result.revision);
    return ERR_OK;
}

/* ---- pins ---- */

static enum err_code accept_pin(struct resolution *resolution, const struct history_pin *pin)
{
    kv_rev revision = resolution->use == REVISION_TO_READ ? pin->revision : pin->source;
    resolution->result =
        (struct revision_argument){.revision = revision, .source = pin->source, .time = pin->time};
    report(resolution, "a pin");
    return ERR_OK;
}

/* Handles a name that no pin of the scope has. all: the pins of the cluster. */
static enum err_code resolve_other_pin(struct resolution *resolution,
                                       const struct history_result *all)
{
    struct err *err = &resolution->message;
    const char *name = resolution->text;
    const struct history_pin *found = NULL;
    bool is_ambiguous = false;
    for (size_t i = 0; i < all->count; i++) {
        if (!bytes_equal(all->pins[i].name, bytes_of_text(name)))
            continue;
        is_ambiguous |= found && found->source != all->pins[i].source;
        found = &all->pins[i];
    }
    if (found && resolution->use != REVISION_TO_READ && !is_ambiguous)
        return accept_pin(resolution, found);
    resolution->is_misused = true;
    resolution->is_unknown_pin = !found;
    if (!found)
        return err_set(err, ERR_INVALID, "no pin is named \"%s\"; " FORMS, name);
    if (resolution->use == REVISION_TO_READ)
        return err_set(err, ERR_INVALID,
                       "the pin \"%s\" contains only the folder with the key \"%.*s/\"; name "
                       "that folder, or something in it",
                       name, (int)found->scope.key.size, (const char *)found->scope.key.data);
    return err_set(err, ERR_INVALID,
                   "several folders have a pin named \"%s\"; use the revision that "
                   "\"concordfs pin --list\" prints",
                   name);
}

static enum err_code resolve_pin(struct resolution *resolution)
{
    const struct history_scope *scope = resolution->scope;
    struct err *err = &resolution->message;
    struct history_result history = {0};
    struct history_query query = {.kind = HISTORY_PINS, .serializable = resolution->is_local};
    enum err_code code = ERR_OK;
    if (scope) {
        struct history_query nearest = query;
        nearest.scope = *scope;
        nearest.name = bytes_of_text(resolution->text);
        code = client_query_history(resolution->client, &nearest, &history, err);
    }
    if (code == ERR_OK && history.count)
        return accept_pin(resolution, &history.pins[0]);
    query.scope.kind = HISTORY_EVERYTHING;
    if (code == ERR_OK)
        code = client_query_history(resolution->client, &query, &history, err);
    if (code == ERR_NOT_CAPABLE) {
        struct err cause = *err;
        resolution->is_misused = true;
        return err_set(err, code, "\"%s\" is not a number, and %s", resolution->text, cause.text);
    }
    return code ? code : resolve_other_pin(resolution, &history);
}

static enum err_code resolve(struct resolution *resolution)
{
    struct when when = revision_argument_parse(resolution->text);
    /* A phrase such as "monday" is a pin if one has that name, and otherwise a time. */
    if (when.kind == WHEN_PIN || when.may_be_pin) {
        enum err_code code = resolve_pin(resolution);
        if (when.kind == WHEN_PIN || !(resolution->is_unknown_pin || code == ERR_NOT_CAPABLE))
            return code;
        resolution->is_misused = false;
        resolution->message = (struct err){0};
    }
    if (revision_argument_is_number(resolution->text, &when.revision) || when.kind == WHEN_REVISION)
        return resolve_number(resolution, when.revision);
    if (when.kind == WHEN_NOW)
        return resolve_now(resolution);
    if (when.kind == WHEN_TIME)
        return resolve_time(resolution, &when);
    return err_set(&resolution->message, ERR_INVALID, "\"%s\" is not valid; " FORMS,
                   resolution->text);
}

int revision_argument_resolve(struct client *client, const char *command, const char *text,
                              const struct history_scope *scope, enum revision_use use,
                              struct revision_argument *ret)
{
    struct resolution resolution = {.client = client, .text = text, .scope = scope, .use = use};
    int status = revision_argument_check(command, "the revision", text, 0);
    if (status != CMD_OK)
        return status;
    enum err_code code = resolve(&resolution);
    if (resolution.is_misused)
        return cmd_usage(command, "%s", resolution.message.text);
    if (code != ERR_OK)
        return cmd_fail_reading(command, code, &resolution.message);
    if (resolution.message.text[0])
        terminal_print_line(stderr, "concordfs %s: %s", command, resolution.message.text);
    *ret = resolution.result;
    return CMD_OK;
}

enum err_code revision_argument_find(struct client *client, const char *text,
                                     const struct history_scope *scope, enum revision_use use,
                                     struct revision_argument *ret, struct err *err)
{
    struct resolution resolution = {
        .client = client, .text = text, .scope = scope, .use = use, .is_local = true};
    enum err_code code = resolve(&resolution);
    *ret = resolution.result;
    if (code != ERR_OK)
        *err = resolution.message;
    return code;
}
