#include "cluster/fleet/rollout/waves.h"

#include "cluster/fleet/rollout/census.h"
#include "proto/base/mutant.h"

static size_t count_of(struct bytes list)
{
    return list.size / ROLLOUT_ADMISSION_SIZE;
}

static struct bytes entry_at(struct bytes list, size_t index)
{
    return bytes_of(list.data + index * ROLLOUT_ADMISSION_SIZE, ROLLOUT_ADMISSION_SIZE);
}

/* Returns NULL if the host is revoked. */
static const struct roster_host *host_at(const struct steps_input *input, struct bytes list,
                                         size_t index)
{
    return census_find_host(input->roster, rollout_host_number(entry_at(list, index)));
}

size_t waves_size(const struct steps_input *input)
{
    const struct rollout_policy *policy = &input->record->policy;
    size_t connected = 0;
    for (size_t i = 0; policy->max_parallel_percent && i < input->roster->count; i++) {
        const struct roster_host *host = &input->roster->hosts[i];
        connected += host->number && host->presence.is_connected && !host->presence.is_one_shot &&
                     rollout_overlaps(input->folder, host->prefix);
    }
    return rollout_wave_size(policy, connected);
}

/* ---- one host ---- */

/* Returns NULL if the host has reported nothing about this cluster's files. */
static const struct host_report *report_of(const struct steps_input *input,
                                           const struct roster_host *host)
{
    const struct report_entry *entry = host->presence.entry;
    return entry && entry->report.cluster_id == input->roster->cluster_id ? &entry->report : NULL;
}

static bool has_returned(const struct steps_input *input, const struct host_report *report)
{
    return report->returned_to && report->revision > input->admitted.target;
}

/* Returns true if the host does not show the target yet. It may be checking it, or never get it. */
static bool is_unreached(const struct steps_input *input, const struct roster_host *host)
{
    const struct host_report *report = host ? report_of(input, host) : NULL;
    return report && !has_returned(input, report) &&
           (report->returned_to || report->revision <= input->record->base);
}

/* Returns true if the host has finished its change. While the host is in the list of admitted
 * hosts, that is the change to the target. After its release, it is the change back. */
static bool has_result(const struct steps_input *input, const struct roster_host *host)
{
    const struct host_report *report = report_of(input, host);
    struct wanted_change change = {input->roster->cluster_id, input->admitted.target, false};
    if (!report)
        return false;
    if (has_returned(input, report))
        return report->hook.outcome == HOOK_NONE || report->hook.last >= report->revision;
    if (rollout_admitted_find(&input->admitted, host->number))
        return standing_of(&host->presence, &change) == STANDING_APPLIED ||
               census_failure(input, host, change.revision);
    bool rejects_return =
        report->rejection.outcome == HOOK_FAILED && report->rejection.last > change.revision;
    /* After a member's restart, an absent host's report may be an older one of another member. */
    return rejects_return || (host->presence.is_connected && is_unreached(input, host) &&
                              report->tested == input->admitted.test);
}

/* Returns true if the last report of an absent host may be lost (W7). */
static bool may_lack_reports(const struct steps_input *input, struct wave_times times)
{
    const struct report_page *members = input->roster->members;
    int64_t limit_ms = input->roster->now_ms - STEPS_PATIENCE_MS;
    for (size_t i = 0; i < members->source_count; i++)
        if (members->sources[i].started_ms >= limit_ms)
            return true;
    return times.watched_ms >= limit_ms;
}

static bool is_within_patience(const struct steps_input *input, struct wave_times times,
                               int64_t since_ms)
{
    return since_ms >= input->roster->now_ms - STEPS_PATIENCE_MS || may_lack_reports(input, times);
}

static bool is_silent(const struct steps_input *input, struct wave_times times,
                      const struct roster_host *host)
{
    const struct presence *presence = &host->presence;
    return !presence->is_connected && !is_within_patience(input, times, presence->seen_ms);
}

/* Returns true if the host may yet begin its change. A problem that a host has just reported may
 * only be the error that ended its last connection, so the host is still awaited. A lasting
 * problem, such as a full disk, ends the wait. It needs this separate check, because such a host
 * keeps reconnecting, and so never falls silent. */
static bool is_awaited(const struct steps_input *input, struct wave_times times,
                       const struct roster_host *host)
{
    bool has_lasting_problem = presence_problem(&host->presence)[0] &&
                               !is_within_patience(input, times, times.troubled_ms);
    return !is_silent(input, times, host) && !has_lasting_problem &&
           input->roster->now_ms - times.wave_ms <= WAVES_START_MS;
}

static bool is_changing(const struct steps_input *input, struct wave_times times,
                        const struct roster_host *host)
{
    if (!host || has_result(input, host) || is_silent(input, times, host))
        return false;
    const struct report_entry *entry = host->presence.entry;
    return is_awaited(input, times, host) || (entry && entry->report.hook.is_running);
}

size_t waves_count_changing(const struct steps_input *input, struct wave_times times)
{
    size_t count = 0;
    for (size_t i = 0; i < count_of(input->admitted.wave); i++)
        count += is_changing(input, times, host_at(input, input->admitted.wave, i));
    return count;
}

/* ---- the way back ---- */

static bool has_nothing_to_lose(const struct steps_input *input, const struct roster_host *host)
{
    if (!host || census_has_stopped(host) || census_failure(input, host, input->admitted.target))
        return true;
    const struct host_report *report = report_of(input, host);
    if (!report)
        return false;
    bool is_unaffected = report->revision >= input->admitted.target && report->output_changed &&
                         report->output_changed <= input->record->base;
    return is_unaffected || has_returned(input, report);
}

/* Returns true if the host leaves the list without waiting for a new wave. Besides the hosts of W3,
 * that applies to a host of the last wave that does not show the target yet. This host stays in the
 * stored wave, so the next wave still waits for its result (W6). */
static bool is_released_at_once(const struct steps_input *input, struct wave_times times,
                                const struct roster_host *host)
{
    struct rollout_admitted wave = {.hosts = input->admitted.wave};
    if (host && !host->presence.is_connected && may_lack_reports(input, times))
        return false;
    return has_nothing_to_lose(input, host) ||
           (is_unreached(input, host) && rollout_admitted_find(&wave, host->number));
}

static bool can_return(const struct roster_host *host)
{
    return host->presence.is_connected && !presence_problem(&host->presence)[0];
}

/* Divides the listed hosts into the next wave and the rest. */
static void begin_wave(const struct steps_input *input, struct wave_times times,
                       struct way_back_decision *ret)
{
    struct bytes listed = input->admitted.hosts;
    size_t size = MUTANT(ROLLOUT_RELEASES_ALL) ? SIZE_MAX : waves_size(input);
    bool awaits_host = false;
    for (size_t i = 0; i < count_of(listed); i++) {
        const struct roster_host *host = host_at(input, listed, i);
        bool is_released = can_return(host) && count_of(buf_bytes(&ret->wave)) < size;
        buf_append(is_released ? &ret->wave : &ret->hosts, entry_at(listed, i));
        if (is_released && is_unreached(input, host))
            ret->test = steps_next_test(input->revision);
        awaits_host |= !can_return(host) && is_awaited(input, times, host);
    }
    ret->is_over = !ret->wave.size && !awaits_host;
    ret->left = (uint32_t)count_of(listed);
}

/* While the current wave is still changing: keeps the list of hosts and the wave as they are. */
static void await_wave(const struct steps_input *input, struct wave_times times,
                       struct way_back_decision *ret)
{
    const struct rollout_admitted *list = &input->admitted;
    buf_append(&ret->hosts, list->hosts);
    buf_append(&ret->wave, list->wave);
    ret->left = (uint32_t)count_of(list->hosts);
    for (size_t i = 0; i < count_of(list->wave); i++) {
        const struct roster_host *host = host_at(input, list->wave, i);
        ret->left += is_changing(input, times, host) && !rollout_admitted_find(list, host->number);
    }
}

void waves_go_back(const struct steps_input *input, struct wave_times times,
                   struct way_back_decision *ret)
{
    struct bytes listed = input->admitted.hosts;
    struct steps_input rest = *input;
    struct buf kept = {0};
    CHECK(rollout_is_going_back(input->record));
    CHECK(input->admitted.target + 1 == input->record->returned);
    *ret = (struct way_back_decision){.is_over = !rollout_policy_has_limit(&input->record->policy)};
    if (ret->is_over)
        return;
    for (size_t i = 0; i < count_of(listed); i++) {
        const struct roster_host *host = host_at(input, listed, i);
        if (!is_released_at_once(input, times, host))
            buf_append(&kept, entry_at(listed, i));
        else if (is_unreached(input, host))
            rest.admitted.test = steps_next_test(input->revision);
    }
    rest.admitted.hosts = buf_bytes(&kept);
    ret->test = rest.admitted.test;
    if (waves_count_changing(&rest, times))
        await_wave(&rest, times, ret);
    else
        begin_wave(&rest, times, ret);
    buf_release(&kept);
}
