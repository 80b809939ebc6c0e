#include "cluster/command/fleet/publish_wait.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/command/fleet/rollout_follow.h"
#include "cluster/command/signals.h"
#include "cluster/command/survey.h"
#include "cluster/command/terminal.h"
#include "cluster/command/history/output.h"
#include "cluster/command/fleet/publish_successors.h"

/* ---- before the publish ---- */

enum err_code publish_wait_check(struct publish_wait *wait, struct err *err)
{
    const char *group = wait->options.group;
    struct survey_options wanted = {.folder = &wait->plan->location->scope, .change_limit = 1};
    struct survey *survey;
    bool has_host = false;
    if (!group && !wait->rolls_back)
        return ERR_OK;
    enum err_code code = survey_open(&survey, wait->plan->client, &wanted, err);
    if (!code)
        code = survey_complete(survey, err);
    for (size_t i = 0; !code && !has_host && i < survey->host_count; i++) {
        const struct survey_host *host = &survey->hosts[i];
        has_host = (!group || strcmp(group, host->record.group) == 0) &&
                   !(wait->options.ignores_absent && host_wait_would_ignore(survey, host)) &&
                   publish_plan_affects(wait->plan, host->prefix->key);
    }
    publish_rollback_release(&wait->rollback); /* of an earlier attempt */
    if (has_host && wait->rolls_back && wait->plan->changes.count && !wait->is_staged)
        code = publish_rollback_prepare(&wait->rollback, wait->plan, survey, &wait->options, err);
    survey_free(survey);
    if (code || has_host)
        return code;
    return err_set(
        err, ERR_INVALID,
        "no %shost%s%s%s is concerned; nothing was changed. \"concordfs host list\" shows "
        "the hosts and their groups",
        wait->options.ignores_absent ? "connected " : "", group ? " of the group \"" : "",
        group ? group : "", group ? "\"" : "");
}

/* ---- after the publish ---- */

static void print_result(const struct invocation *invocation, const char *name,
                         struct bytes heading, const struct host_wait_result *result)
{
    struct buf text = {0};
    if (invocation->is_json) {
        buf_append_format(&text, ",\"%s\":", name);
        host_wait_format_json(result, &text);
        text.size--; /* the line end */
        output_json(&text);
        return;
    }
    buf_append(&text, heading);
    buf_append(&text, BYTES_LITERAL("; "));
    host_wait_format_summary(result, &text);
    buf_append_u8(&text, '\n');
    host_wait_format_details(result, &text);
    terminal_write(stdout, buf_bytes(&text), TERMINAL_TEXT);
    fflush(stdout);
    buf_release(&text);
}

enum ending {
    ENDING_APPLIED,
    ENDING_FAILED,
    ENDING_EXCUSED,     /* hosts have failed, but the previous state is no better */
    ENDING_UNCONFIRMED, /* late, absent, superseded, or no hosts */
    ENDING_UNKNOWN,     /* the wait has ended with an error or a signal */
};

static enum ending ending_of(const struct host_wait_result *result)
{
    if (result->outcome == HOST_WAIT_FAILED)
        return result->failed > result->excused ? ENDING_FAILED : ENDING_EXCUSED;
    return result->outcome == HOST_WAIT_APPLIED ? ENDING_APPLIED : ENDING_UNCONFIRMED;
}

/* Waits, and prints the result or the error. */
static enum ending wait_and_print(struct invocation *invocation, struct publish_plan *plan,
                                  struct host_wait_options options, const char *name,
                                  struct bytes heading)
{
    struct host_wait_result result = {0};
    struct err err = {0};
    struct publish_successors successors;
    publish_successors_init(&successors, plan, options.revision);
    options.successors = &successors.interface;
    options.shows_progress = options.is_interruptible = true;
    enum err_code code = host_wait(&invocation->client, &options, &result, &err);
    if (!code)
        print_result(invocation, name, heading, &result);
    else if (!invocation->is_json)
        printf("%.*s\n", (int)heading.size, (const char *)heading.data);
    fflush(stdout);
    if (code)
        terminal_print_line(stderr,
                            "concordfs publish: %s; revision %" PRId64
                            " stays in effect, and \"concordfs wait %" PRId64 "\" waits for it",
                            err.text, options.revision, options.revision);
    else if (result.superseded_by)
        terminal_print_line(stderr,
                            "concordfs publish: revision %" PRId64
                            " was superseded by revision %" PRId64
                            " before all hosts had confirmed it",
                            options.revision, result.superseded_by);
    publish_successors_release(&successors);
    enum ending ending = code ? ENDING_UNKNOWN : ending_of(&result);
    host_wait_result_release(&result);
    return ending;
}

static const char *repair_advice(const struct invocation *invocation)
{
    return invocation->join ? "publish a good source"
                            : "find a good revision with \"concordfs log\", and use \"concordfs "
                              "restore REVISION DIR\"";
}

/* Rolls back, or ends the guard. Returns the revision of the rollback, which may be the leader's,
 * or 0. After an interruption or a passing error, the guard stays. */
static kv_rev conclude(struct invocation *invocation, const struct publish_wait *wait,
                       enum ending ending)
{
    const struct publish_rollback *rollback = &wait->rollback;
    struct err err = {0}, end_err = {0};
    kv_rev undo = 0;
    enum err_code code = ERR_OK;
    if (ending == ENDING_FAILED &&
        !(code = publish_rollback_run(rollback, invocation, wait->plan, &undo, &err)))
        return undo;
    bool stays = ending == ENDING_UNKNOWN || (code && err_kind(code) != ERR_KIND_RESULT) ||
                 publish_rollback_end(rollback, invocation, &undo, &end_err) != ERR_OK;
    if (undo)
        return undo;
    if (code)
        terminal_print_line(stderr, "concordfs publish: %s: %s",
                            code == ERR_TIMEOUT ? "rollback" : "not rolled back", err.text);
    else if (ending == ENDING_EXCUSED)
        terminal_print_line(stderr,
                            "concordfs publish: not rolled back: hosts have also failed with the "
                            "previous state, so revision %" PRId64 " stays in effect; %s",
                            rollback->record.revision, repair_advice(invocation));
    if (stays && rollback->guard.size && ending != ENDING_APPLIED)
        terminal_print_line(stderr,
                            "concordfs publish: the cluster still rolls revision %" PRId64
                            " back if a host fails",
                            rollback->record.revision);
    return 0;
}

static bool follow_policy(struct invocation *invocation, struct publish_plan *plan,
                          const struct host_wait_options *options, struct bytes heading,
                          int *ret_status)
{
    struct publish_successors successors;
    publish_successors_init(&successors, plan, options->revision);
    struct rollout_follow follow = {.command = "publish",
                                    .options = *options,
                                    .successors = &successors.interface,
                                    .is_json = invocation->is_json,
                                    .heading = invocation->is_json ? BYTES_LITERAL(",\"hosts\":")
                                                                   : heading};
    follow.options.shows_progress = follow.options.is_interruptible = true;
    bool is_handled = rollout_follow(&invocation->client, &follow, ret_status);
    publish_successors_release(&successors);
    return is_handled;
}

static int wait_or_roll_back(struct invocation *invocation, struct publish_wait *wait,
                             struct host_wait_options options, struct bytes heading)
{
    struct buf text = {0};
    publish_rollback_begin(&wait->rollback, wait->plan, options.revision);
    options.stops_at_failure = true;
    options.excuses = &wait->rollback.excuses;
    enum ending ending = wait_and_print(invocation, wait->plan, options, "hosts", heading);
    options.revision = conclude(invocation, wait, ending);
    if (!options.revision)
        return ending == ENDING_APPLIED ? CMD_OK : CMD_FAILED;
    options.stops_at_failure = false;
    options.excuses = NULL;
    buf_append_format(&text, "revision %" PRId64 ": rolled back to revision %" PRId64,
                      options.revision, wait->rollback.record.base);
    wait_and_print(invocation, wait->plan, options, "rollback", buf_bytes(&text));
    buf_release(&text);
    return CMD_FAILED;
}

int publish_wait(struct invocation *invocation, struct publish_wait *wait, kv_rev revision,
                 bool is_new, struct bytes heading)
{
    struct host_wait_options options = wait->options;
    options.target = is_new ? HOST_WAIT_CHANGE : HOST_WAIT_STATE;
    options.revision = revision;
    options.folder = &invocation->location.scope;
    signals_catch();
    signal(SIGPIPE, SIG_IGN); /* a closed pipe must not prevent the rollback */
    if (wait->rolls_back && is_new && !wait->is_staged)
        return wait_or_roll_back(invocation, wait, options, heading);
    int status;
    if (follow_policy(invocation, wait->plan, &options, heading, &status))
        return status;
    enum ending ending = wait_and_print(invocation, wait->plan, options, "hosts", heading);
    if (ending == ENDING_FAILED && wait->rolls_back && !is_new) {
        char *text = mem_xformat("was not changed, so there is nothing to roll back; %s",
                                 repair_advice(invocation));
        invocation_warn(invocation, invocation->location.scope.key, text);
        free(text);
    }
    return ending == ENDING_APPLIED ? CMD_OK : CMD_FAILED;
}
