#include "cluster/member/ticks.h"

#include "cluster/member/forming.h"
#include "cluster/member/transport.h"

#define TICKS_AT_ONCE_MAX 4 /* of a loop that was late */

void ticks_start(struct ticks *ticks)
{
    ticks->next_ns = common_now(ticks->common);
}

void ticks_campaign(struct ticks *ticks, int64_t at_ns)
{
    ticks->campaign_ns = at_ns;
}

static bool is_needed(const struct ticks *ticks)
{
    struct common *common = ticks->common;
    return !(common->is_alone && raft_role(common->raft) == RAFT_LEADER) &&
           !forming_is_on(ticks->forming);
}

/* Gives the core the settings heartbeat and election, and returns the time of a tick. A cluster
 * that cannot elect cannot take a setting back, so the election timeout is at least the default,
 * and has six heartbeats. A tick is never longer than by default: leases.h counts on these
 * turns. */
static int64_t follow_settings(struct common *common)
{
    struct store_settings settings;
    store_settings_get(common->store, &settings);
    uint64_t election =
        settings.election_ms > ELECTION_DEFAULT_MS ? settings.election_ms : ELECTION_DEFAULT_MS;
    uint64_t heartbeat =
        settings.heartbeat_ms < election / 6 ? settings.heartbeat_ms : election / 6;
    uint64_t period = heartbeat < HEARTBEAT_DEFAULT_MS ? heartbeat : HEARTBEAT_DEFAULT_MS;
    raft_set_timeouts(common->raft, (uint32_t)(heartbeat / period),
                      (uint32_t)((election + period - 1) / period));
    common->election_ns = (int64_t)election * NS_PER_MS;
    return (int64_t)period * NS_PER_MS;
}

static void tick(struct ticks *ticks, int64_t now)
{
    struct common *common = ticks->common;
    if (now < ticks->next_ns)
        return;
    int64_t period = follow_settings(common);
    if (now - ticks->next_ns > 2 * common->election_ns)
        common_failed(common, raft_step_down(common->raft));
    for (int i = 0; i < TICKS_AT_ONCE_MAX && ticks->next_ns <= now; i++) {
        ticks->next_ns += period;
        common_failed(common, raft_tick(common->raft));
    }
    if (ticks->next_ns <= now)
        ticks->next_ns = now + period;
}

static void campaign(struct ticks *ticks, int64_t now)
{
    struct common *common = ticks->common;
    if (!ticks->campaign_ns || now < ticks->campaign_ns)
        return;
    ticks->campaign_ns = 0;
    if (raft_leader(common->raft) == RAFT_NOBODY)
        common_failed(common, raft_campaign(common->raft));
}

static void begin(void *part)
{
    struct ticks *ticks = part;
    int64_t now = common_now(ticks->common);
    if (!is_needed(ticks)) {
        ticks->next_ns = now;
        ticks->campaign_ns = 0;
        return;
    }
    tick(ticks, now);
    campaign(ticks, now);
    transport_forget_leader(ticks->transport, now);
}

static int64_t next_wake_ns(const void *part)
{
    const struct ticks *ticks = part;
    int64_t next = is_needed(ticks) ? ticks->next_ns : INT64_MAX;
    return ticks->campaign_ns && ticks->campaign_ns < next ? ticks->campaign_ns : next;
}

const struct part_ops ticks_part = {.begin = begin, .next_wake_ns = next_wake_ns};
