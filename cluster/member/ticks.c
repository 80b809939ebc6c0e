#include "cluster/member/ticks.h"

#include "cluster/member/forming.h"
#include "cluster/member/transport.h"

#define TICKS_AT_ONCE_MAX 4 /* of a loop that was late */
#define BACKOFF_MAX_NS (5 * NS_PER_S)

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

/* Ends the back-off once there is a leader. Each turn checks, because one may lead for less than a
 * tick. */
static void note_leader(struct ticks *ticks)
{
    const struct raft *raft = ticks->common->raft;
    if (raft_leader(raft) == RAFT_NOBODY || MUTANT(SLOW_TIMEOUT_STAYS))
        return;
    ticks->elections = 0;
    ticks->has_seen_election = false;
    ticks->term = raft_current_term(raft);
}

/* Counts the terms that have begun since then. */
static void count_elections(struct ticks *ticks)
{
    const struct raft *raft = ticks->common->raft;
    if (raft_current_term(raft) != ticks->term) {
        ticks->elections += raft_is_electing(raft);
        ticks->has_seen_election = ticks->term != 0;
    }
    ticks->term = raft_current_term(raft);
}

/* Returns what is added to the election timeout in the member's present state. The cases are
 * those of the table in ticks.h: leader, saw a new term, follower, and last candidate or voter. */
static int64_t extension_ns(const struct ticks *ticks)
{
    const struct common *common = ticks->common;
    int64_t round_ns = common->election_ns + common->speed.election_delay_ns;
    if (MUTANT(SLOW_TIMEOUT_FIXED))
        return 0;
    if (raft_role(common->raft) == RAFT_LEADER)
        return common->election_ns / 2 + common->speed.election_delay_ns;
    if (ticks->has_seen_election && raft_role(common->raft) == RAFT_FOLLOWER &&
        !raft_is_electing(common->raft) && !MUTANT(SLOW_TIMEOUT_STAYS))
        return common->speed.election_delay_ns;
    if (!raft_is_electing(common->raft) && !MUTANT(SLOW_TIMEOUT_STAYS))
        return 2 * common->speed.round_trip_ns;
    for (unsigned i = 1; i < ticks->elections && 2 * round_ns <= BACKOFF_MAX_NS; i++)
        round_ns *= 2;
    return round_ns - common->election_ns;
}

/* Gives the core its timeouts, and returns the time of a tick. A cluster that cannot elect cannot
 * take a setting back, so the election timeout is at least the default, and has six heartbeats. A
 * tick is never longer than by default: leases.h counts on these turns. */
static int64_t set_timeouts(struct ticks *ticks)
{
    struct common *common = ticks->common;
    struct store_settings settings;
    store_settings_get(common->store, &settings);
    uint64_t election =
        settings.election_ms > ELECTION_DEFAULT_MS ? settings.election_ms : ELECTION_DEFAULT_MS;
    uint64_t heartbeat =
        settings.heartbeat_ms < election / 6 ? settings.heartbeat_ms : election / 6;
    uint64_t period = heartbeat < HEARTBEAT_DEFAULT_MS ? heartbeat : HEARTBEAT_DEFAULT_MS;
    common->election_ns = (int64_t)election * NS_PER_MS;
    count_elections(ticks);
    uint64_t extension = (uint64_t)(extension_ns(ticks) / NS_PER_MS);
    raft_set_timeouts(common->raft, (uint32_t)(heartbeat / period),
                      (uint32_t)((election + period - 1) / period + extension / period));
    return (int64_t)period * NS_PER_MS;
}

/* Tells the core of the peers whose large frames are still arriving, and a leader of those that
 * acknowledge its own. */
static void note_signs_of_life(struct ticks *ticks, int64_t now)
{
    struct common *common = ticks->common;
    bool leads = raft_role(common->raft) == RAFT_LEADER;
    for (size_t i = 0; common->peers && i < peers_count(common->peers); i++) {
        struct peer_status peer;
        peers_status(common->peers, i, &peer);
        bool is_receiving = peer.link.receiving_ns[PEER_RAFT] > ticks->ticked_ns;
        bool is_sending = leads && peer.link.sending_ns > ticks->ticked_ns;
        if ((is_receiving || is_sending) && !MUTANT(SLOW_BYTES_IGNORED))
            transport_note_alive(ticks->transport, peer.id);
    }
    ticks->ticked_ns = now;
}

static void tick(struct ticks *ticks, int64_t now)
{
    struct common *common = ticks->common;
    if (now < ticks->next_ns)
        return;
    int64_t period = set_timeouts(ticks);
    note_signs_of_life(ticks, now);
    /* The loop has stalled for longer than an election takes, so a leader steps down (ticks.h). */
    if (now - ticks->next_ns > 2 * common->election_ns)
        common_failed(common, raft_step_down(common->raft));
    for (int i = 0; i < TICKS_AT_ONCE_MAX && ticks->next_ns <= now; i++) {
        ticks->next_ns += period;
        common_failed(common, raft_tick(common->raft));
    }
    if (ticks->next_ns <= now)
        ticks->next_ns = now + period;
}

/* A sole member tries in each turn, because the core refuses until the membership changes in its
 * log are applied. */
static void campaign(struct ticks *ticks, int64_t now)
{
    struct common *common = ticks->common;
    if (!common->is_alone && (!ticks->campaign_ns || now < ticks->campaign_ns))
        return;
    ticks->campaign_ns = 0;
    if (raft_leader(common->raft) == RAFT_NOBODY && !raft_is_electing(common->raft))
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
    note_leader(ticks);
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
