/* The client mounts, sync clients and rollouts in the summary of a member. */
#include "cluster/command/fleet/advice_reader.h"
#include "cluster/command/summary/summary_internal.h"
#include "cluster/command/hosts/survey_format.h"
#include "proto/base/limits.h"

#define NAMES_MAX 3
#define LATE_TOLERANCE_S 30
#define RECENT_FAILURE_S 3600

static const struct state {
    const char *name;    /* as survey_state_of returns it */
    const char *problem; /* precedes the names of the hosts; NULL: there is none */
} states[] = {
    {"applied", NULL},
    {"held", NULL},
    {"keeps-change", NULL},
    {"going-back", NULL},
    {"stopped", NULL},
    {"reconnecting", NULL},
    {"failed", "A change has failed on"},
    {"late", "The last change is overdue on"},
    {"disconnected", "There is no connection to"},
    {"absent", "The last change may be missing on"},
};

static bool is_within_tolerance(const struct survey *survey, const struct survey_host *host)
{
    struct survey_lag lag = survey_lag_of(survey, host);
    return host->standing == STANDING_LATE && lag.is_known && lag.seconds <= LATE_TOLERANCE_S;
}

/* Returns the number of hosts in state, and warns of them if that is a problem. The mounts of
 * members count only if a hook has failed, because problems.c warns of absent members. */
static size_t check_state(struct summary *summary, const struct survey *survey,
                          const struct state *state)
{
    struct buf names = {0};
    size_t count = 0, affected = 0;
    for (size_t i = 0; i < survey->host_count; i++) {
        const struct survey_host *host = &survey->hosts[i];
        bool is_counted = !host->member_id || host->standing == STANDING_FAILED;
        if (!is_counted || strcmp(survey_state_of(survey, host), state->name) != 0)
            continue;
        count++;
        if (!is_within_tolerance(survey, host) && affected++ < NAMES_MAX)
            buf_append_format(&names, "%s%s", names.size ? ", " : "", host->record.name);
    }
    if (affected > NAMES_MAX)
        buf_append_format(&names, " and %zu more", affected - NAMES_MAX);
    if (affected && state->problem)
        summary_add_problem(summary, SEVERITY_WARNING, "%s %s.", state->problem,
                            summary_string(summary, buf_bytes(&names)));
    buf_release(&names);
    return count;
}

static void add_hosts(struct summary *summary, const struct survey *survey)
{
    struct buf counts = {0};
    size_t earlier_problems = summary->problem_count;
    for (size_t i = 0; i < ARRAY_COUNT(states); i++) {
        size_t count = check_state(summary, survey, &states[i]);
        if (count)
            buf_append_format(&counts, "%s%zu %s", counts.size ? ", " : "", count, states[i].name);
    }
    if (summary->problem_count > earlier_problems)
        summary_add_remedy(summary, "To see the cause for each host:", "host list", NULL);
    if (counts.size)
        summary_add_fact(summary, "Hosts", "%s", summary_string(summary, buf_bytes(&counts)));
    buf_release(&counts);
}

static bool has_failed(const struct rollout_view *view, kv_time now)
{
    enum rollout_phase phase = rollout_view_phase(view);
    const struct rollout_result *last = &view->record.results[0];
    bool has_failed_recently = view->record.result_count && last->outcome >= ROLLOUT_UNDONE &&
                               now - last->time < RECENT_FAILURE_S * NS_PER_S;
    return view->record.state == ROLLOUT_UNDOING || phase == ROLLOUT_PHASE_FAILED ||
           has_failed_recently;
}

/* For a folder of which has_failed is true. */
static const char *describe_failure(const struct rollout_record *record)
{
    const struct rollout_result *last = &record->results[0];
    if (record->state == ROLLOUT_UNDOING)
        return record->ending.kind == ROLLOUT_ACTION_ABORT ? "was stopped" : "has failed";
    return last->outcome == ROLLOUT_WITHDRAWN          ? "was withdrawn"
           : last->action.kind == ROLLOUT_ACTION_ABORT ? "was stopped"
                                                       : "has failed";
}

static void add_rollout(struct summary *summary, const struct survey *survey,
                        const struct rollout_view *view)
{
    const char *folder = view->folder.size ? summary_string(summary, view->folder) : "all keys";
    enum rollout_phase phase = rollout_view_phase(view);
    size_t earlier_problems = summary->problem_count;
    struct rollout_advice advice;
    if (phase != ROLLOUT_PHASE_CONFIRMED && view->record.state != ROLLOUT_ENDED)
        summary_add_fact(summary, "Rollout", "%s: %s", folder, rollout_phase_name(phase));
    if (has_failed(view, survey->polled))
        summary_add_problem(summary, SEVERITY_WARNING, "A rollout of %s %s.", folder,
                            describe_failure(&view->record));
    advice_read(survey->client, NULL, view, survey, &advice);
    for (size_t i = 0; i < advice.count; i++)
        if (advice.notes[i].level >= ADVICE_BLOCKING)
            summary_add_problem(summary, SEVERITY_WARNING, "Rollouts of %s: %s.", folder,
                                advice.notes[i].reason);
    rollout_advice_release(&advice);
    if (summary->problem_count > earlier_problems)
        summary_add_remedy(summary, "To see the cause and what to do:", "rollout status", NULL);
}

void summary_read_hosts(struct summary *summary, struct client *client)
{
    struct survey_options options = {.change_limit = SURVEY_LAG_CHANGES_MAX};
    struct survey *survey;
    struct err err = {0};
    enum err_code code = survey_open(&survey, client, &options, &err);
    if (!code)
        code = survey_complete(survey, &err);
    if (!code) {
        survey_prepare_list(survey);
        add_hosts(summary, survey);
        for (size_t i = 0; i < survey->rollouts.count; i++)
            add_rollout(summary, survey, &survey->rollouts.views[i]);
    } else if (code != ERR_NOT_CAPABLE && code != ERR_DENIED) {
        summary_add_problem(summary, SEVERITY_WARNING, "Cannot list the hosts: %s", err.text);
    }
    survey_free(survey);
}
