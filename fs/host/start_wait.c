#include "fs/host/start_wait.h"

/* Returns when the start stops waiting for a verdict, unless the source says more. */
static int64_t find_deadline(const struct host *host, const struct mirror_state *source)
{
    int64_t last_ns = host->started_ns + START_WAIT_MAX_MS * NS_PER_MS;
    int64_t silent_ns = source->heard_ns + HOST_TRIAL_PATIENCE_MS * NS_PER_MS;
    if (!host->feeder || host->outage.code || source->fault)
        return 0;
    return source->is_connected || last_ns < silent_ns ? last_ns : silent_ns;
}

static int64_t advance(enum start_wait *wait, const struct host *host, struct engine *engine)
{
    if (*wait == START_AWAITS_VERDICT) {
        const struct gate_state gate = host_gate_state(host);
        int64_t deadline_ns = find_deadline(host, &gate.mirror);
        if (host_has_verdict(host))
            *wait = START_AWAITS_FILES;
        else if (clock_monotonic_ns(host->options.clock) < deadline_ns)
            return deadline_ns;
        else
            *wait = START_WAIT_IS_OVER;
    }
    struct engine_state state;
    engine_state_get(engine, &state);
    if (state.is_settled || state.is_stuck)
        *wait = START_WAIT_IS_OVER;
    return INT64_MAX;
}

/* While --on-change runs for the earlier files, no others can be installed. It may be waiting for
 * this start, as the reload of a service does that is ordered after it. */
int64_t start_wait_turn(enum start_wait *wait, const struct host *host, struct engine *engine)
{
    int64_t due_ns = advance(wait, host, engine);
    int64_t hook_ns = host->started_ns + HOST_TRIAL_PATIENCE_MS * NS_PER_MS;
    if (!hook_needs_standstill(engine_hook(engine)))
        return due_ns;
    if (clock_monotonic_ns(host->options.clock) < hook_ns)
        return hook_ns < due_ns ? hook_ns : due_ns;
    *wait = START_WAIT_IS_OVER;
    return INT64_MAX;
}
