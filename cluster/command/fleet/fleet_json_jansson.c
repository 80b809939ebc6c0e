/* Builds the JSON output for hosts, rollouts and waits (fleet_json.h), with the helpers of
 * pack.h. */
#include "cluster/command/fleet/fleet_json.h"

#include <inttypes.h>
#include <jansson.h>

#include "cluster/command/fleet/policy_text.h"
#include "cluster/command/fleet/rollout_format.h"
#include "cluster/command/hosts/survey_format.h"
#include "cluster/fleet/lockout.h"
#include "proto/base/limits.h"

static json_t *number_or_null(int64_t number)
{
    return number ? json_integer(number) : json_null();
}

static json_t *text_or_null(const char *text)
{
    return *text ? pack_bytes(bytes_of_text(text)) : json_null();
}

static json_t *escaped_or_null(const char *text)
{
    return *text ? pack_escaped(bytes_of_text(text)) : json_null();
}

/* ---- hosts ---- */

static void add_report(json_t *json, const struct host_report *report)
{
    static const char *const results[] = {
        [HOOK_NONE] = "", [HOOK_SUCCEEDED] = "succeeded", [HOOK_FAILED] = "failed"};
    const struct hook_status *hook = host_report_result(report);
    const char *failed = hook->outcome == HOOK_FAILED ? hook_command_word(hook->command) : "";
    pack_add(json, "{so? so so}", "revision", pack_number_if(report->cluster_id, report->revision),
             "output_changed", number_or_null(report->output_changed), "version",
             escaped_or_null(report->version));
    pack_add(json, "{so so? so so sb}", "result", text_or_null(results[hook->outcome]),
             "exit_status", pack_number_if(hook->outcome != HOOK_NONE, hook->exit_status),
             "message", escaped_or_null(hook->message), "failed_command", text_or_null(failed),
             "running", hook->is_running);
}

static json_t *warnings_of(const struct survey_host *host)
{
    struct cursor list = survey_warnings_of(host);
    json_t *warnings = json_array();
    for (struct host_warning warning; host_warnings_next(&list, &warning);) {
        struct buf text = {0};
        bool has_revision = warning.first <= warning.last && warning.last != HOST_WARNING_STANDING;
        host_warning_format(&warning, &text);
        pack_element(warnings, pack("{ss so? so}", "code", host_warning_word(warning.kind),
                                    "revision", pack_number_if(has_revision, warning.last),
                                    "message", pack_escaped(buf_bytes(&text))));
        buf_release(&text);
    }
    return warnings;
}

static json_t *host_of(const struct survey *survey, const struct survey_host *host)
{
    static const char *const places[] = {[WAY_BACK_NONE] = "",
                                         [WAY_BACK_KEEPS_CHANGE] = "keeps_change",
                                         [WAY_BACK_GOING] = "going_back"};
    const struct presence *presence = &host->presence;
    struct survey_lag lag = survey_lag_of(survey, host);
    kv_time seen = survey_last_seen(survey, host);
    char id[MEMBER_KEY_TEXT_SIZE];
    survey_format_id(host, id);
    json_t *json = pack("{so so so}", "name", pack_escaped(bytes_of_text(host->record.name)), "id",
                        text_or_null(id), "group", escaped_or_null(host->record.group));
    pack_add(json, "{so so so}", "prefix", pack_escaped(host->prefix->key), "mountpoint",
             escaped_or_null(host->record.mountpoint), "address",
             escaped_or_null(survey_address_of(host)));
    pack_add(json, "{so? so?}", "invitation",
             host->member_id ? NULL : json_sprintf("%016" PRIx64, host->record.invitation),
             "enrolled", pack_number_if(host->record.enrolled, host->record.enrolled / NS_PER_S));
    pack_add(json, "{ss}", "state", host->is_ignored ? "ignored" : standing_name(host->standing));
    pack_add(json, "{sb sb sb}", "connected", presence->is_connected, "ephemeral",
             host->record.is_ephemeral, "once", presence->is_one_shot);
    pack_add(json, "{so so?}", "member",
             escaped_or_null(presence->member ? presence->member->name : ""), "last_seen",
             pack_number_if(seen, seen / NS_PER_S));
    pack_add(json, "{so? so?}", "lag_changes", pack_number_if(lag.is_known, (int64_t)lag.changes),
             "lag_seconds", pack_number_if(lag.is_known, lag.seconds));
    add_report(json, presence->entry ? &presence->entry->report : &(struct host_report){0});
    const char *problem = host->is_locked_out ? LOCKOUT_PROBLEM : presence_problem(presence);
    pack_add(json, "{so so}", "problem", escaped_or_null(problem), "later_revision",
             number_or_null(host->later_revision));
    pack_add(json, "{so so}", "warnings", warnings_of(host), "way_back",
             text_or_null(places[host->way_back]));
    if (host->is_locked_out)
        pack_add(json, "{sb}", "locked_out", true);
    return json;
}

static json_t *with_hosts(json_t *json, const struct survey *survey)
{
    json_t *hosts = json_array(), *silent = json_array();
    for (size_t i = 0; i < survey->host_count; i++)
        pack_element(hosts, host_of(survey, &survey->hosts[i]));
    for (size_t i = 0; i < survey->members.source_count; i++)
        if (report_source_is_silent(&survey->members.sources[i], survey->view.now_ms))
            pack_element(silent, pack_escaped(bytes_of_text(survey->members.sources[i].name)));
    pack_add(json, "{so so}", "hosts", hosts, "silent_members", silent);
    return json;
}

json_t *fleet_json_hosts(const struct survey *survey)
{
    return with_hosts(pack("{sI}", "revision", (json_int_t)survey->options.revision), survey);
}

/* ---- rollouts ---- */

/* Adds the members that a result and the progress have in common. */
static json_t *with_rollout(json_t *json, const struct rollout_result *rollout)
{
    pack_add(json, "{sI sI sI}", "first", (json_int_t)rollout->first, "target",
             (json_int_t)rollout->target, "step", (json_int_t)rollout->step + 1);
    pack_add(json, "{sI sI sI sI sI sI so}", "concerned", (json_int_t)rollout->concerned,
             "admitted", (json_int_t)rollout->admitted, "applied", (json_int_t)rollout->applied,
             "failed", (json_int_t)rollout->failed, "not_counted", (json_int_t)rollout->excused,
             "unaffected", (json_int_t)rollout->unaffected, "cause", text_or_null(rollout->cause));
    pack_add(json, "{sI}", "silent", (json_int_t)rollout->silent);
    return json;
}

static json_t *result_of(const struct rollout_result *result)
{
    static const char *const outcomes[] = {[ROLLOUT_CONFIRMED] = "confirmed",
                                           [ROLLOUT_PROMOTED] = "promoted",
                                           [ROLLOUT_UNDONE] = "undone",
                                           [ROLLOUT_FAILED] = "failed",
                                           [ROLLOUT_WITHDRAWN] = "withdrawn"};
    struct buf summary = {0};
    rollout_format_result(result, &summary);
    json_t *json = with_rollout(pack("{ss}", "outcome", outcomes[result->outcome]), result);
    pack_add(json, "{so so? so}", "undo", number_or_null(result->undo), "time",
             pack_time_if(result->time, result->time), "summary", pack_take(&summary));
    pack_add(json, "{sb}", "inconclusive", result->is_inconclusive);
    pack_add(json, "{sb so so}", "aborted", result->action.kind == ROLLOUT_ACTION_ABORT, "author",
             text_or_null(result->action.author), "reason", text_or_null(result->action.reason));
    return json;
}

static json_t *progress_of(const struct rollout_record *record, kv_time now)
{
    static const char *const waits[] = {[ROLLOUT_WAIT_RESULTS] = "results",
                                        [ROLLOUT_WAIT_BAKE] = "bake",
                                        [ROLLOUT_WAIT_HOSTS] = "hosts",
                                        [ROLLOUT_WAIT_SPACE] = "space",
                                        [ROLLOUT_WAIT_TESTS] = "tests",
                                        [ROLLOUT_WAIT_OUTAGE] = "outage",
                                        [ROLLOUT_WAIT_LOST] = "lost_hosts",
                                        [ROLLOUT_WAIT_DELAY] = "delay",
                                        [ROLLOUT_WAIT_JOB] = "job",
                                        [ROLLOUT_WAIT_NEW_FILE] = "new_file",
                                        [ROLLOUT_WAIT_REPLACEMENT] = "replacement",
                                        [ROLLOUT_WAIT_VANISHED] = "absent_hosts",
                                        [ROLLOUT_WAIT_PAUSED] = "pause",
                                        [ROLLOUT_WAIT_WAVE] = "wave",
                                        [ROLLOUT_WAIT_WAY_BACK] = "way_back"};
    const struct rollout_progress *progress = &record->progress;
    struct rollout_result so_far = rollout_result_so_far(record);
    json_int_t left_s = progress->wait == ROLLOUT_WAIT_BAKE ? rollout_bake_left_s(record, now) : 0;
    struct buf summary = {0};
    rollout_format_progress(record, now, &summary);
    json_t *json = with_rollout(json_object(), &so_far);
    pack_add(json, "{ss sI}", "waits_for", waits[progress->wait], "bake_left_seconds", left_s);
    pack_add(json, "{sI sb}", "queued", (json_int_t)progress->queued, "promoted",
             record->is_promoted);
    pack_add(json, "{so so so so}", "failed_hosts", text_or_null(progress->failed_hosts),
             "late_hosts", text_or_null(progress->late_hosts), "not_counted_hosts",
             text_or_null(progress->excused_hosts), "summary", pack_take(&summary));
    return json;
}

static json_t *policy_of(const struct rollout_policy *policy)
{
    struct buf text = {0};
    json_t *steps = json_array();
    for (size_t i = 0; i < policy->step_count; i++) {
        policy_format_step(&policy->steps[i], &text);
        pack_element(steps, pack_take(&text));
    }
    policy_format(policy, &text);
    json_t *json =
        pack("{so sI sI sb sI so}", "steps", steps, "bake_ms", (json_int_t)policy->bake_ms,
             "max_failures", (json_int_t)policy->max_failures, "once", policy->is_once,
             "max_failures_percent", (json_int_t)policy->max_failures_percent, "summary",
             pack_take(&text));
    pack_add(json, "{sI sI}", "max_parallel", (json_int_t)policy->max_parallel,
             "max_parallel_percent", (json_int_t)policy->max_parallel_percent);
    return json;
}

json_t *fleet_json_rollout(const struct rollout_view *view, struct bytes path, kv_time now)
{
    const struct rollout_record *record = &view->record;
    json_t *results = json_array();
    for (size_t i = 0; i < record->result_count; i++)
        pack_element(results, result_of(&record->results[i]));
    json_t *json = pack("{ss so so so?}", "state", rollout_phase_name(rollout_view_phase(view)),
                        "path", pack_bytes(path), "prefix", pack_bytes(view->folder), "policy",
                        record->state == ROLLOUT_ENDED ? NULL : policy_of(&record->policy));
    pack_add(json, "{so so so}", "confirmed", number_or_null(record->confirmed), "waiting_first",
             number_or_null(view->waiting_first), "waiting_last",
             number_or_null(view->waiting_last));
    pack_add(json, "{sI so so?}", "lost", (json_int_t)record->losses.lost, "lost_hosts",
             text_or_null(record->losses.lost_hosts), "rollout",
             rollout_has_target(record) ? progress_of(record, now) : NULL);
    pack_add(json, "{so so so}", "results", results, "confirmed_total",
             pack_unsigned(record->confirmed_total), "failed_total",
             pack_unsigned(record->failed_total));
    pack_add(json, "{sI}", "going_back", (json_int_t)record->way_back.left);
    return json;
}

json_t *fleet_json_pause(const struct rollout_pause *pause)
{
    return pack("{so so so so}", "prefix", pack_bytes(pause->folder), "author",
                pack_bytes(pause->author), "since", pack_time_if(true, pause->since), "reason",
                pack_bytes(pause->reason));
}

json_t *fleet_json_actions(struct bytes list, struct bytes folder)
{
    json_t *actions = json_array();
    struct cursor cursor = cursor_of(list);
    struct rollout_action action;
    for (struct bytes found; rollout_actions_next(&cursor, folder, &found, &action);)
        pack_element(actions,
                     pack("{ss so so so so}", "action", rollout_action_name(action.kind), "prefix",
                          pack_bytes(found), "time", pack_time_if(true, action.time), "author",
                          text_or_null(action.author), "reason", text_or_null(action.reason)));
    return actions;
}

json_t *fleet_json_advice(const struct rollout_advice *advice)
{
    json_t *notes = json_array();
    for (size_t i = 0; i < advice->count; i++) {
        const struct advice_note *note = &advice->notes[i];
        json_t *remedies = json_array();
        for (size_t k = 0; k < note->remedy_count; k++)
            pack_element(remedies,
                         pack("{so so}", "purpose", text_or_null(note->remedies[k].purpose),
                              "command", text_or_null(note->remedies[k].command)));
        pack_element(notes, pack("{ss so so}", "code", note->code, "reason",
                                 text_or_null(note->reason), "remedies", remedies));
    }
    return notes;
}

/* ---- waits ---- */

static json_t *counts_of(kv_rev revision, enum verdict_outcome outcome,
                         const struct verdict_counts *counts)
{
    static const char *const outcomes[] = {[VERDICT_LATE] = "late",
                                           [VERDICT_APPLIED] = "applied",
                                           [VERDICT_FAILED] = "failed",
                                           [VERDICT_EXCUSED] = "failed",
                                           [VERDICT_SUPERSEDED] = "superseded",
                                           [VERDICT_NO_HOSTS] = "no_hosts"};
    const size_t *hosts = counts->by_standing;
    size_t late = hosts[STANDING_LATE] + hosts[STANDING_HELD];
    return pack("{sI ss sI sI sI sI sI sI sI}", "revision", (json_int_t)revision, "outcome",
                outcomes[outcome], "concerned", (json_int_t)counts->concerned, "applied",
                (json_int_t)hosts[STANDING_APPLIED], "failed", (json_int_t)hosts[STANDING_FAILED],
                "late", (json_int_t)late, "absent", (json_int_t)hosts[STANDING_ABSENT], "ignored",
                (json_int_t)counts->ignored, "superseded", (json_int_t)hosts[STANDING_SUPERSEDED]);
}

static json_t *judged_hosts(const struct survey *survey)
{
    return with_hosts(
        counts_of(survey->options.revision, survey->verdict.outcome, &survey->verdict.counts),
        survey);
}

json_t *fleet_json_concerned(const struct survey *survey)
{
    return survey && survey->verdict.counts.concerned ? judged_hosts(survey) : NULL;
}

static struct verdict_counts count_staged(const struct wait_result *result)
{
    enum standing success =
        result->outcome == VERDICT_SUPERSEDED ? STANDING_SUPERSEDED : STANDING_APPLIED;
    struct verdict_counts sum = {0};
    for (size_t i = 0; i < result->staged_count; i++) {
        const struct staged_change *change = &result->staged[i];
        struct rollout_result rollout = staged_change_has_result(change)
                                            ? change->result
                                            : rollout_result_so_far(&change->view.record);
        sum.concerned += rollout.concerned + rollout.unaffected;
        sum.by_standing[success] += rollout.applied + rollout.unaffected;
        sum.by_standing[STANDING_FAILED] += rollout.failed;
        sum.by_standing[STANDING_LATE] += rollout.concerned - rollout.applied - rollout.failed;
        sum.ignored += rollout.excused;
    }
    return sum;
}

static json_t *staged_of(const struct staged_change *change, const struct rollout_advice *advice)
{
    json_t *held_for =
        change->state == STAGED_UNTESTED ? pack_bytes(bytes_of_text(change->result.cause)) : NULL;
    return pack("{sI so so* so? so}", "revision", (json_int_t)change->revision, "prefix",
                pack_bytes(change->view.folder), "held_for", held_for, "result",
                change->state == STAGED_DECIDED ? result_of(&change->result) : NULL, "notes",
                fleet_json_advice(advice));
}

static json_t *way_back_hosts_of(const struct host_wait *wait)
{
    json_t *hosts = json_array();
    for (size_t i = 0; i < wait->survey->host_count; i++) {
        struct survey_host host = wait->survey->hosts[i];
        host.is_ignored = false; /* in this survey, it only marks a copied failure */
        if (host.way_back)
            pack_element(hosts, host_of(wait->survey, &host));
    }
    return hosts;
}

json_t *fleet_json_wait(const struct host_wait *wait)
{
    const struct wait_result *result = &wait->result;
    if (!result->staged_count)
        return judged_hosts(result->hosts);
    struct verdict_counts counts = count_staged(result);
    const struct survey_host *failed = (const void *)result->failed.data;
    size_t failed_count =
        counts.by_standing[STANDING_FAILED] ? result->failed.size / sizeof *failed : 0;
    json_t *hosts = json_array(), *rollouts = json_array();
    for (size_t i = 0; i < failed_count; i++)
        pack_element(hosts, host_of(wait->survey, &failed[i]));
    for (size_t i = 0; i < result->staged_count; i++)
        pack_element(rollouts, staged_of(&result->staged[i], &result->advice[i]));
    json_t *json = counts_of(result->revision, result->outcome, &counts);
    pack_add(json, "{so s[] so}", "hosts", hosts, "silent_members", "rollouts", rollouts);
    pack_add(json, "{so* so*}", "rollback", fleet_json_concerned(result->rollback), "other_hosts",
             fleet_json_concerned(result->hosts));
    if (result->outcome == VERDICT_LATE)
        pack_add(json, "{so}", "way_back_hosts", way_back_hosts_of(wait));
    return json;
}
