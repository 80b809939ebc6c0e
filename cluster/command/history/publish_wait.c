#include "cluster/command/history/publish_wait.h"

#include <inttypes.h>

#include "cluster/command/signals.h"
#include "cluster/command/survey.h"
#include "cluster/command/terminal.h"
#include "cluster/command/history/output.h"
#include "cluster/command/history/publish_rollback.h"
#include "cluster/command/history/publish_successors.h"

/* ---- before the publish ---- */

static bool is_affected(const struct survey_host *host, const struct change_list *changes)
{
    struct history_scope mounted = history_scope_of_directory(host->prefix->key);
    for (size_t i = 0; i < changes->count; i++)
        if (history_scope_contains(&mounted, changes->items[i].difference.key))
            return true;
    return changes->count == 0;
}

enum err_code publish_wait_check(const struct publish_wait *wait, struct err *err)
{
    const char *group = wait->options.group;
    struct survey_options wanted = {
        .group = group, .folder = &wait->plan->location->scope, .change_limit = 1};
    struct survey *survey;
    bool has_host = false;
    if (!group && !wait->rolls_back)
        return ERR_OK;
    enum err_code code = survey_open(&survey, wait->plan->client, &wanted, err);
    if (!code)
        code = survey_complete(survey, err);
    for (size_t i = 0; !code && !has_host && i < survey->host_count; i++) {
        const struct survey_host *host = &survey->hosts[i];
        has_host = !(wait->options.ignores_absent && rollout_would_ignore(survey, host)) &&
                   is_affected(host, &wait->plan->changes);
    }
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
                         struct bytes heading, const struct rollout_result *result)
{
    struct buf text = {0};
    if (invocation->is_json) {
        buf_append_format(&text, ",\"%s\":", name);
        rollout_format_json(result, &text);
        text.size--; /* the line end */
        output_json(&text);
        return;
    }
    buf_append(&text, heading);
    buf_append(&text, BYTES_LITERAL("; "));
    rollout_format_summary(result, &text);
    buf_append_u8(&text, '\n');
    rollout_format_details(result, &text);
    terminal_write(stdout, buf_bytes(&text), TERMINAL_TEXT);
    fflush(stdout);
    buf_release(&text);
}

/* Waits, and prints the result or the error. An error counts as late. */
static enum rollout_outcome wait_and_print(struct invocation *invocation, struct publish_plan *plan,
                                           struct rollout_options options, const char *name,
                                           struct bytes heading)
{
    struct rollout_result result = {0};
    struct err err = {0};
    struct publish_successors successors;
    publish_successors_init(&successors, plan, options.revision);
    options.successors = &successors.interface;
    options.shows_progress = options.is_interruptible = true;
    enum err_code code = rollout_wait(&invocation->client, &options, &result, &err);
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
    enum rollout_outcome outcome = code ? ROLLOUT_LATE : result.outcome;
    rollout_result_release(&result);
    return outcome;
}

static void roll_back(struct invocation *invocation, struct publish_plan *plan,
                      struct rollout_options options)
{
    struct buf text = {0};
    struct err err = {0};
    kv_rev published = options.revision;
    enum err_code code = publish_rollback(invocation, plan, published, &options.revision, &err);
    if (code) {
        terminal_print_line(stderr, "concordfs publish: %s: %s",
                            code == ERR_TIMEOUT ? "rollback" : "not rolled back", err.text);
    } else {
        options.stops_at_failure = false;
        buf_append_format(&text, "revision %" PRId64 ": rolled back to revision %" PRId64,
                          options.revision, published - 1);
        wait_and_print(invocation, plan, options, "rollback", buf_bytes(&text));
    }
    buf_release(&text);
}

int publish_wait(struct invocation *invocation, const struct publish_wait *wait, kv_rev revision,
                 bool is_new, struct bytes heading)
{
    struct rollout_options options = wait->options;
    options.target = is_new ? ROLLOUT_CHANGE : ROLLOUT_STATE;
    options.revision = revision;
    options.folder = &invocation->location.scope;
    options.stops_at_failure = wait->rolls_back && is_new;
    signals_catch();
    signal(SIGPIPE, SIG_IGN); /* a closed pipe must not prevent the rollback */
    enum rollout_outcome outcome =
        wait_and_print(invocation, wait->plan, options, "hosts", heading);
    if (outcome == ROLLOUT_FAILED && options.stops_at_failure)
        roll_back(invocation, wait->plan, options);
    else if (outcome == ROLLOUT_FAILED && wait->rolls_back)
        invocation_warn(invocation, invocation->location.scope.key,
                        "was not changed, so there is nothing to roll back; find a good revision "
                        "with \"concordfs log\", and use \"concordfs restore REVISION DIR\"");
    return outcome == ROLLOUT_APPLIED ? CMD_OK : CMD_FAILED;
}
