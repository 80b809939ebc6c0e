/* Checks --max-parallel against the restarts of services (promise P8 of README.md), and tells the
 * other checks what a limit or a pause may delay. */
#include "tests/sim/service/observations.h"

/* The leader decides on old reports, and hosts follow it late. So a host counts as healthy only
 * after so long without trouble, and a limit still applies so long after it was changed. */
#define LAG_MS SECONDS(20)
#define REPORT_MS SECONDS(2)       /* until the leader has acted on a report */
#define LOST_PLACE_MS SECONDS(150) /* so long, a host in trouble may hold up its wave */

static bool is_healthy(const struct machine *machine)
{
    return is_fit(machine) && history_of(machine)->troubled_ms < machine->site->now_ms - LAG_MS;
}

static bool was_connected(const struct machine *machine)
{
    return machine->contact_ms >= machine->site->now_ms - LAG_MS;
}

/* Returns how many hosts the operator now allows to change at once. */
static size_t current_limit(struct site *site)
{
    const struct rollout_policy *policy = &site->policy;
    size_t connected = 0;
    if (!policy->max_parallel_percent)
        return policy->max_parallel ? policy->max_parallel : MACHINES_MAX;
    FOR_EACH_MACHINE(machine, site)
        connected += was_connected(machine);
    size_t limit = connected * policy->max_parallel_percent / 100;
    return limit ? limit : 1;
}

static bool is_restarting(const struct machine *machine)
{
    return machine->site->now_ms <= history_of(machine)->changed_ms + machine->start_delay_ms;
}

void waves_note_change(struct machine *machine)
{
    struct site *site = machine->site;
    struct observations *seen = site->seen;
    size_t limit = MACHINES_MAX, restarting = 0;
    history_of(machine)->changed_ms = seen->changed_ms = site->now_ms;
    while (limit > 1 && seen->allowed_ms[limit] < site->now_ms - LAG_MS)
        limit--;
    if (limit == MACHINES_MAX || !is_healthy(machine))
        return;
    FOR_EACH_MACHINE(other, site)
        restarting += is_healthy(other) && is_restarting(other);
    promises_require(site, restarting <= limit,
                     "P8: more healthy services restart at once than the limit");
    seen->paced_ms = site->now_ms;
    site->totals[history_of(machine)->attempt ? SITE_PACED_RETURNS : SITE_PACED_CHANGES]++;
}

void waves_note_admission(const struct machine *admitted, const struct attempt *attempt)
{
    struct site *site = admitted->site;
    const struct observations *seen = site->seen;
    promises_require(site, !site->is_paused, "P9: a host was admitted during a pause");
    if (seen->allowed_ms[MACHINES_MAX] >= attempt->began_ms || attempt->had_no_choice ||
        later(seen->member_down_ms, seen->elected_ms) > attempt->began_ms - RECOVERY_MS)
        return;
    FOR_EACH_MACHINE(machine, site) {
        const struct host_history *host = history_of(machine);
        bool is_cut_off = host->attempt == attempt && machine->state == MACHINE_RUNNING &&
                          machine->contact_ms <= host->changed_ms &&
                          host->changed_ms < site->now_ms - REPORT_MS;
        promises_require(site, !is_cut_off, "P8: a wave follows one whose host is cut off");
    }
}

void waves_follow_attempt(struct site *site, struct attempt *attempt)
{
    bool is_last = site->record.step + 1 == site->policy.step_count;
    bool is_held = later(site->seen->limited_ms, site->seen->paused_ms) >= attempt->began_ms;
    attempt->is_in_last_step = attempt->has_reached_all = is_last;
    FOR_EACH_MACHINE(machine, site) {
        if (!is_held || attempt->admitted[machine->number])
            continue;
        attempt->is_in_last_step &= !is_healthy(machine);
        attempt->has_reached_all &= !was_connected(machine);
    }
}

bool waves_may_hold(const struct machine *held)
{
    struct site *site = held->site;
    const struct observations *seen = site->seen;
    const struct attempt *attempt = history_of(held)->attempt;
    int64_t patience_ms = LAG_MS;
    bool has_failed = history_of(held)->unfailed_ms < attempt->ended_ms - REPORT_MS;
    if (has_failed || seen->limited_ms < later(attempt->ended_ms, site->now_ms - LAG_MS))
        return false;
    FOR_EACH_MACHINE(machine, site)
        if (attempt->admitted[machine->number] &&
            history_of(machine)->troubled_ms >= attempt->ended_ms)
            patience_ms = LAG_MS + LOST_PLACE_MS;
    int64_t progress_ms = later(later(attempt->ended_ms, seen->changed_ms),
                                later(seen->elected_ms, seen->member_down_ms));
    return site->now_ms - progress_ms <= patience_ms;
}

void waves_tick(struct site *site)
{
    struct observations *seen = site->seen;
    size_t limit = current_limit(site);
    seen->allowed_ms[limit] = site->now_ms;
    if (limit < MACHINES_MAX)
        seen->limited_ms = site->now_ms;
    if (site->is_paused)
        seen->paused_ms = site->now_ms;
    FOR_EACH_MACHINE(machine, site) {
        struct host_history *host = history_of(machine);
        if (!machine->daemon) {
            host->troubled_ms = site->now_ms;
            continue;
        }
        const struct host_report *report = daemon_report(machine->daemon);
        bool has_failed = host_report_result(report)->outcome == HOOK_FAILED;
        if (!has_failed || !host->attempt ||
            host_report_result(report)->last < host->attempt->target)
            host->unfailed_ms = site->now_ms;
        if (has_failed || report->problem[0] || report->is_one_shot || !is_fit(machine))
            host->troubled_ms = site->now_ms;
    }
}
