#include "fs/host/one_shot.h"

#include <inttypes.h>

static void describe_failure(const struct hook_status *failure, struct err *ret)
{
    struct buf text = {0};
    hook_failure_format(failure, &text);
    err_set(ret, ERR_CONFLICT, "revision %" PRId64 ": %s%.*s", failure->first,
            failure->command == HOOK_ON_CHANGE ? "--on-change failed: " : "", (int)text.size,
            (const char *)text.data);
    buf_release(&text);
}

/* Returns why the source will not confirm the copy, or NULL. */
static const char *find_obstacle(const struct host *host, const struct mirror_state *state,
                                 bool has_stalled)
{
    if (state->fault)
        return state->fault->text;
    if (host->outage.code)
        return host->outage.text;
    if (!has_stalled)
        return NULL;
    return state->problem ? state->problem : "the source is not sending any data";
}

int64_t one_shot_turn(struct one_shot *shot, const struct host *host, struct engine *engine)
{
    const struct gate_state gate = host_gate_state(host);
    int64_t now_ns = clock_monotonic_ns(host->options.clock);
    struct hook_status hook;
    hook_status_get(engine_hook(engine), &hook);
    shot->has_run_hook |= hook.is_running;
    if (shot->has_verdict)
        return INT64_MAX;
    bool is_working = gate.is_checking || !engine_may_check(engine);
    if (!shot->stall_ns || is_working || gate.mirror.seed_bytes > shot->seed_bytes) {
        shot->stall_ns = now_ns + HOST_STALL_MS * NS_PER_MS;
        shot->seed_bytes = gate.mirror.seed_bytes;
    }
    const char *obstacle = find_obstacle(host, &gate.mirror, now_ns >= shot->stall_ns);
    shot->has_verdict = host_has_verdict(host);
    if (gate.rejection.outcome == HOOK_FAILED)
        describe_failure(&gate.rejection, &shot->failure);
    else if (obstacle && !shot->has_verdict && !gate.is_checking)
        err_set(&shot->failure, ERR_NO_LEADER, "the files may be out of date: %s", obstacle);
    shot->has_verdict |= shot->failure.code != ERR_OK;
    return shot->stall_ns;
}

bool one_shot_is_over(struct one_shot *shot, const struct engine_state *state, struct hook *hook,
                      struct err *ret)
{
    struct hook_status status;
    if (!shot->has_verdict || !(state->is_settled || state->is_stuck))
        return false;
    if (state->is_stuck && !shot->failure.code)
        err_set(&shot->failure, ERR_IO, "the files are out of date: cannot save the local copy");
    if (state->problem) {
        *ret = *state->problem;
        return true;
    }
    hook_status_get(hook, &status);
    if (hook && (status.is_running || status.last < state->installed.revision))
        return false;
    if (hook_needs_standstill(hook)) /* the next start may follow at once */
        return false;
    if (!shot->has_run_hook && hook_retry(hook, NULL) == ERR_OK) {
        shot->has_run_hook = true;
        return false;
    }
    *ret = shot->failure;
    if (!ret->code && status.outcome == HOOK_FAILED)
        describe_failure(&status, ret);
    return true;
}
