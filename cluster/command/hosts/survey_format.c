#include "cluster/command/hosts/survey_format.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/command/output/terminal.h"
#include "cluster/fleet/lockout.h"
#include "proto/base/limits.h"
#include "proto/base/readable.h"

struct survey_lag survey_lag_of(const struct survey *survey, const struct survey_host *host)
{
    const struct survey_prefix *prefix = host->prefix;
    const struct report_entry *entry = host->presence.entry;
    struct survey_lag lag = {.is_known =
                                 host->standing == STANDING_APPLIED ||
                                 presence_has_change(&host->presence, &prefix->judged.wanted)};
    if (lag.is_known || !entry || entry->report.cluster_id != survey->view.cluster_id)
        return lag;
    while (lag.changes < prefix->change_count &&
           prefix->changes[lag.changes].revision > entry->report.through)
        lag.changes++;
    lag.is_known = lag.changes > 0;
    if (lag.is_known && prefix->changes[lag.changes - 1].time < survey->polled)
        lag.seconds = (survey->polled - prefix->changes[lag.changes - 1].time) / NS_PER_S;
    return lag;
}

struct cursor survey_warnings_of(const struct survey_host *host)
{
    const struct report_entry *entry = host->presence.entry;
    return cursor_of(entry ? host_warnings_bytes(&entry->report.warnings) : BYTES_EMPTY);
}

/* ---- text ---- */

/* Shortens the result of readable_duration to its number and the first letter of its unit. */
void survey_format_age(int64_t seconds, struct buf *ret)
{
    struct readable age = readable_duration(seconds);
    int digits = (int)strcspn(age.text, " ");
    buf_append_format(ret, "%.*s%c", digits, age.text, age.text[digits + 1]);
}

bool survey_has_stopped(const struct survey_host *host)
{
    return host->presence.stop != FLEET_STOP_NONE && !host->presence.is_one_shot;
}

const char *survey_place_name(enum way_back_place place)
{
    CHECK(place != WAY_BACK_NONE);
    return place == WAY_BACK_GOING ? "going-back" : "keeps-change";
}

/* The other standings name trouble, which the place must not hide. A host is applied on a way back
 * if the folder still has the stopped change. */
static bool is_named_by_place(const struct survey_host *host)
{
    return host->way_back && host->presence.is_connected &&
           (host->standing == STANDING_HELD || host->standing == STANDING_APPLIED);
}

/* A stopped mount shows no files. */
const char *survey_listed_state_of(const struct survey_host *host)
{
    if (host->standing == STANDING_APPLIED && survey_has_stopped(host))
        return "stopped";
    if (host->may_reconnect)
        return "reconnecting";
    return is_named_by_place(host) ? survey_place_name(host->way_back)
                                   : standing_name(host->standing);
}

/* The success of a disconnected host may be outdated. */
const char *survey_state_of(const struct survey *survey, const struct survey_host *host)
{
    if (host->is_locked_out)
        return "locked-out";
    bool is_disconnected =
        !host->member_id && roster_view_is_disconnected(&survey->view, &host->presence);
    return host->standing == STANDING_APPLIED && is_disconnected ? "disconnected"
                                                                 : survey_listed_state_of(host);
}

const char *survey_address_of(const struct survey_host *host)
{
    const struct report_entry *entry = host->presence.entry;
    return entry && entry->address[0] ? entry->address : host->record.address;
}

void survey_format_name(const char *name, struct buf *ret)
{
    terminal_escape(bytes_of_text(name), TERMINAL_NAME, ret);
}

void survey_format_id(const struct survey_host *host, char ret[MEMBER_KEY_TEXT_SIZE])
{
    ret[0] = '\0';
    if (!host->member_id)
        member_key_format(&host->record.id, ret);
}

static void format_cause(const struct survey_host *host, struct buf *ret)
{
    if (host->is_locked_out) {
        buf_append_format(ret, LOCKOUT_PROBLEM);
        return;
    }
    if (host->later_revision && host->standing != STANDING_FAILED) {
        buf_append_format(ret, "%s revision %" PRId64,
                          host->standing == STANDING_APPLIED ? "as part of a later state, with"
                                                             : "by",
                          host->later_revision);
        return;
    }
    if (host->standing == STANDING_ABSENT && host->presence.has_left) {
        buf_append_format(ret, "it %s, and is not awaited",
                          host->presence.is_one_shot ? "runs with --once" : "has stopped");
        return;
    }
    if (host->may_reconnect) {
        buf_append_format(ret, "a member has just started or failed");
        return;
    }
    if (!host->presence.entry)
        return;
    const char *problem = presence_problem(&host->presence);
    const struct host_report *report = &host->presence.entry->report;
    if (host->standing == STANDING_FAILED) {
        struct buf text = {0};
        hook_failure_format(host_report_result(report), &text);
        terminal_escape(buf_bytes(&text), TERMINAL_NAME, ret);
        buf_release(&text);
    } else if (problem[0]) {
        survey_format_name(problem, ret);
    } else if (host->standing != STANDING_LATE) {
        return;
    } else if (report->hook.is_running || report->rejection.is_running) {
        buf_append_format(ret, "the command is running");
    } else if (report->cluster_id != host->prefix->judged.wanted.cluster_id) {
        buf_append_format(ret, "%s",
                          report->cluster_id ? "the copy is of another cluster"
                                             : "there is no copy yet");
    } else if (presence_has_change(&host->presence, &host->prefix->judged.wanted)) {
        buf_append_format(ret, "the command has not run yet");
    }
}

void survey_format_reason(const struct survey_host *host, struct buf *ret)
{
    size_t start = ret->size;
    format_cause(host, ret);
    if (!host->way_back || is_named_by_place(host))
        return;
    buf_append_format(ret, "%s%s", ret->size > start ? "; " : "",
                      !host->presence.is_connected       ? "it had not gone back when last seen"
                      : host->way_back == WAY_BACK_GOING ? "it is going back"
                                                         : "it still has the stopped change");
}

void survey_format_silent_members(const struct survey *survey, struct buf *ret)
{
    for (size_t i = 0; i < survey->members.source_count; i++) {
        const struct report_source *member = &survey->members.sources[i];
        if (!report_source_is_silent(member, survey->view.now_ms))
            continue;
        buf_append_format(ret, "member ");
        survey_format_name(member->name, ret);
        buf_append_format(ret, " does not respond; its reports are missing\n");
    }
}
