#include "cluster/command/fleet/host_wait.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "cluster/client/patience.h"
#include "cluster/command/signals.h"
#include "cluster/command/survey_format.h"

#define FIRST_POLL_MS 2 /* the pause doubles up to SURVEY_POLL_MS */
#define REASONS_MAX 5   /* lines for each standing */
#define NAMES_MAX 10    /* on each line */

/* ---- waiting ---- */

bool host_wait_would_ignore(const struct survey *survey, const struct survey_host *host)
{
    return !host->presence.is_connected &&
           !presence_is_in_doubt(&host->presence, &survey->members, survey->polled_ms);
}

/* A host that went offline after the change may be its victim, and is not ignored. */
static bool was_offline_before(const struct survey *survey, const struct survey_host *host)
{
    const struct presence *presence = &host->presence;
    if (!host_wait_would_ignore(survey, host))
        return false;
    if (!survey->options.only_changed)
        return presence->seen_ms < survey->begun_ms;
    return survey_last_seen(survey, host) < host->prefix->changes[0].time;
}

/* The successors are read after the reports, so a confirmed host cannot have seen any of them. */
static enum err_code confirm_hosts(struct host_wait_successors *successors, struct survey *survey,
                                   struct err *err)
{
    bool has_result = false;
    for (size_t i = 0; i < survey->host_count; i++) {
        const struct survey_host *host = &survey->hosts[i];
        has_result |= host->standing == STANDING_APPLIED && !host->is_confirmed;
    }
    enum err_code code = successors->update(successors, has_result, err);
    for (size_t i = 0; i < survey->host_count && !code; i++) {
        struct survey_host *host = &survey->hosts[i];
        if (host->is_confirmed)
            continue;
        host->later_revision = successors->find(successors, host->prefix->key);
        host->is_confirmed = host->standing == STANDING_APPLIED && !host->later_revision;
        if (host->later_revision && host->standing != STANDING_FAILED)
            host->standing = STANDING_SUPERSEDED;
    }
    return code;
}

static void find_later_states(struct survey *survey)
{
    for (size_t i = 0; i < survey->host_count; i++)
        if (survey->hosts[i].standing == STANDING_APPLIED)
            survey->hosts[i].later_revision = survey_find_later_change(survey, &survey->hosts[i]);
}

static void count_hosts(const struct host_wait_options *options, struct host_wait_result *result)
{
    struct survey *survey = result->survey;
    size_t counts[STANDING_COUNT] = {0};
    result->ignored = 0;
    result->awaits_bake = false;
    result->superseded_by = 0;
    for (size_t i = 0; i < survey->host_count; i++) {
        struct survey_host *host = &survey->hosts[i];
        host->is_ignored = (options->ignores_absent || host->has_policy) &&
                           host->standing != STANDING_APPLIED && was_offline_before(survey, host);
        result->ignored += host->is_ignored;
        result->awaits_bake |= host->awaits_bake;
        counts[host->standing] += !host->is_ignored;
        if (host->later_revision && !host->is_ignored &&
            (!result->superseded_by || host->later_revision < result->superseded_by))
            result->superseded_by = host->later_revision;
    }
    result->excused = options->excuses ? options->excuses->count(options->excuses, survey) : 0;
    result->concerned = survey->host_count - result->ignored;
    result->applied = counts[STANDING_APPLIED];
    result->failed = counts[STANDING_FAILED];
    result->superseded = counts[STANDING_SUPERSEDED];
    result->held = counts[STANDING_HELD];
    result->late = counts[STANDING_LATE] + result->held;
    result->absent = counts[STANDING_ABSENT];
    if (result->failed)
        result->outcome = HOST_WAIT_FAILED;
    else if (result->superseded)
        result->outcome = HOST_WAIT_SUPERSEDED;
    else if (result->late || result->absent)
        result->outcome = HOST_WAIT_LATE;
    else
        result->outcome = result->concerned ? HOST_WAIT_APPLIED : HOST_WAIT_NO_HOSTS;
}

static bool is_decided(const struct host_wait_options *options,
                       const struct host_wait_result *result)
{
    return (!result->late && !result->absent) ||
           (options->stops_at_failure && result->failed > result->excused);
}

/* shown is the line on the terminal. */
static void show_progress(const struct host_wait_result *result, struct buf *shown)
{
    struct buf line = {0};
    host_wait_format_summary(result, &line);
    if (!bytes_equal(buf_bytes(&line), buf_bytes(shown)))
        (void)fprintf(stderr, HOST_WAIT_ERASE_LINE "%.*s", (int)line.size, (const char *)line.data);
    buf_release(shown);
    *shown = line;
}

enum err_code host_wait_pause(const struct host_wait_options *options, int pause_ms,
                              struct err *err)
{
    if (!options->is_interruptible) {
        (void)poll(NULL, 0, pause_ms);
        return ERR_OK;
    }
    if (!signals_are_kept())
        signals_wait(pause_ms);
    return signals_are_kept() ? err_set(err, ERR_CANCELED, "the wait for hosts was interrupted")
                              : ERR_OK;
}

struct survey_options host_wait_survey_options(const struct host_wait_options *options)
{
    return (struct survey_options){.group = options->group,
                                   .folder = options->folder,
                                   .revision = options->revision,
                                   .only_changed = options->target == HOST_WAIT_CHANGE,
                                   .change_limit = 1,
                                   .settled = options->settled,
                                   .settled_count = options->settled_count};
}

enum err_code host_wait(struct client *client, const struct host_wait_options *options,
                        struct host_wait_result *ret, struct err *err)
{
    int64_t until_ms =
        deadline_after_ms(options->timeout_ms ? options->timeout_ms : HOST_WAIT_TIMEOUT_MS);
    bool shows_progress = options->shows_progress && isatty(STDERR_FILENO);
    struct survey_options wanted = host_wait_survey_options(options);
    struct buf shown = {0};
    *ret = (struct host_wait_result){.outcome = HOST_WAIT_LATE};
    enum err_code code = survey_open(&ret->survey, client, &wanted, err);
    ret->revision = ret->survey->options.revision;
    for (int pause_ms = FIRST_POLL_MS; !code && !(code = survey_poll(ret->survey, err));) {
        if (options->successors && (code = confirm_hosts(options->successors, ret->survey, err)))
            break;
        count_hosts(options, ret);
        if (ret->awaits_bake && !options->timeout_ms)
            until_ms = deadline_after_ms(HOST_WAIT_TIMEOUT_MS);
        bool is_complete = survey_is_complete(ret->survey);
        if (is_complete && (is_decided(options, ret) || !deadline_left_ms(until_ms)))
            break;
        if (is_complete && shows_progress)
            show_progress(ret, &shown);
        code = host_wait_pause(options, pause_ms, err);
        pause_ms = 2 * pause_ms < SURVEY_POLL_MS ? 2 * pause_ms : SURVEY_POLL_MS;
    }
    if (shown.size)
        (void)fputs(HOST_WAIT_ERASE_LINE, stderr);
    buf_release(&shown);
    if (!code && !options->successors)
        find_later_states(ret->survey);
    survey_sort(ret->survey);
    return code;
}

void host_wait_result_release(struct host_wait_result *result)
{
    survey_free(result->survey);
    result->survey = NULL;
}

/* ---- results ---- */

void host_wait_format_summary(const struct host_wait_result *result, struct buf *ret)
{
    const struct {
        size_t count;
        const char *name;
    } rest[] = {{result->failed, "failed"},
                {result->superseded, "superseded"},
                {result->late - result->held, "late"},
                {result->held, "held by a rollout"},
                {result->absent, "absent"},
                {result->ignored, "offline and ignored"}};
    const char *separator = ";";
    if (result->concerned)
        buf_append_format(ret, "applied on %zu of %zu host%s", result->applied, result->concerned,
                          result->concerned == 1 ? "" : "s");
    else
        buf_append_format(ret, "no host is concerned");
    for (size_t i = 0; i < ARRAY_COUNT(rest); i++) {
        if (!rest[i].count)
            continue;
        buf_append_format(ret, "%s %zu %s", separator, rest[i].count, rest[i].name);
        separator = ",";
    }
}

/* Hosts of one standing that have the same reason. */
struct line {
    struct buf reason, names;
    size_t count;
};

static void line_add(struct line *line, const struct survey_host *host)
{
    if (line->count++ >= NAMES_MAX)
        return;
    buf_append_format(&line->names, "%s", line->count > 1 ? ", " : "");
    survey_format_name(host->record.name, &line->names);
}

static void line_finish(struct line *line, enum standing standing, struct buf *ret)
{
    buf_append_format(ret, "%s: ", standing_name(standing));
    buf_append(ret, buf_bytes(&line->names));
    if (line->count > NAMES_MAX)
        buf_append_format(ret, " and %zu more", line->count - NAMES_MAX);
    buf_append_format(ret, "%s", line->reason.size ? ": " : "");
    buf_append(ret, buf_bytes(&line->reason));
    buf_append_u8(ret, '\n');
    buf_release(&line->reason);
    buf_release(&line->names);
}

static void format_standing(const struct survey *survey, enum standing standing, struct buf *ret)
{
    struct line lines[REASONS_MAX + 1] = {0};
    struct buf reason = {0};
    for (size_t i = 0; i < survey->host_count; i++) {
        const struct survey_host *host = &survey->hosts[i];
        if (host->standing != standing || host->is_ignored ||
            (standing == STANDING_APPLIED && !host->later_revision))
            continue;
        buf_clear(&reason);
        survey_format_reason(host, &reason);
        struct line *line = lines;
        while (line < lines + REASONS_MAX && line->count &&
               !bytes_equal(buf_bytes(&line->reason), buf_bytes(&reason)))
            line++;
        if (line == lines + REASONS_MAX)
            buf_assign(&reason, BYTES_LITERAL("other reasons; see \"concordfs host list\""));
        buf_assign(&line->reason, buf_bytes(&reason));
        line_add(line, host);
    }
    for (size_t i = 0; i < ARRAY_COUNT(lines) && lines[i].count; i++)
        line_finish(&lines[i], standing, ret);
    buf_release(&reason);
}

void host_wait_format_details(const struct host_wait_result *result, struct buf *ret)
{
    for (enum standing standing = 0; standing < STANDING_COUNT; standing++)
        format_standing(result->survey, standing, ret);
    survey_format_silent_members(result->survey, ret);
}

void host_wait_format_json_counts(const struct host_wait_result *result, struct buf *ret)
{
    static const char *const outcomes[] = {[HOST_WAIT_APPLIED] = "applied",
                                           [HOST_WAIT_FAILED] = "failed",
                                           [HOST_WAIT_SUPERSEDED] = "superseded",
                                           [HOST_WAIT_LATE] = "late",
                                           [HOST_WAIT_NO_HOSTS] = "no_hosts"};
    buf_append_format(ret,
                      "{\"revision\":%" PRId64 ",\"outcome\":\"%s\",\"concerned\":%zu,"
                      "\"applied\":%zu,\"failed\":%zu,\"late\":%zu,\"absent\":%zu,\"ignored\":%zu,",
                      result->revision, outcomes[result->outcome], result->concerned,
                      result->applied, result->failed, result->late, result->absent,
                      result->ignored);
    buf_append_format(ret, "\"superseded\":%zu,", result->superseded);
}

void host_wait_format_json(const struct host_wait_result *result, struct buf *ret)
{
    host_wait_format_json_counts(result, ret);
    survey_format_json_fields(result->survey, ret);
    buf_append_format(ret, "}\n");
}
