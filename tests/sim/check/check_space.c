/* History is deleted for disks only if it can help, and within the first quota only if a majority
 * needs that. A member that has space again stops being low, and a leader then clears the alarm,
 * both within seconds. A member that is short of space hands the leadership over, and ends a
 * stalled backup. */
#include <inttypes.h>

#include "proto/kv_pb.h"
#include "tests/sim/check/checks_internal.h"

/* Time in which a member made no step counts only up to this: it was paused, or blocked. */
#define STEP_MAX_NS (100 * NS_PER_MS)
/* A measurement, a new log segment, and the opening of the store. */
#define LOW_MAX_NS (4 * NS_PER_S)
/* The report that a disk has space can be lost; the last one before it then expires. */
#define ALARM_MAX_NS (SPACE_MEMORY_NS + NS_PER_S)
/* The leader waits for the reports of the others, and then looks once a second. */
#define LEAD_MAX_NS (2 * SPACE_MEMORY_NS)
#define BACKUP_MAX_NS (BACKUP_STALL_NS + 3 * NS_PER_S) /* clocks are wrong */
#define REPORT_AGE_MAX_NS (2 * SPACE_MEMORY_NS)
#define COMPACT_ENTRY_SIZE_MAX 100

static uint64_t free_bytes(const struct sim_host *host)
{
    return host->memory ? home_estimate_free(host->home, 0) : host->is_full ? 0 : SPACE_ENOUGH;
}

/* Adds a step to a wait, or ends the wait. */
static int64_t waited_ns(int64_t *total_ns, bool waits, int64_t step_ns)
{
    *total_ns = waits ? *total_ns + (step_ns < STEP_MAX_NS ? step_ns : STEP_MAX_NS) : 0;
    return *total_ns;
}

/* ---- history ---- */

/* Returns true if the leader may believe that member id is short of space: it was so recently that
 * such a report may still count, or the leader has not heard from it for long. */
static bool may_lack_space(struct world *world, const struct sim_host *leader, raft_id id)
{
    const struct common *common = &leader->node->common;
    const struct checks *checks = checks_of(world);
    int64_t short_ns = checks->hosts[id - 1].space.short_ns;
    struct peer_status peer;
    if (short_ns && (world->now_ns < short_ns + REPORT_AGE_MAX_NS ||
                     world->now_ns < checks->frame_again_ns + REPORT_AGE_MAX_NS))
        return true;
    return id != leader->number &&
           (!common->peers || !peers_find(common->peers, id, &peer) || !peer.last_contact_ns ||
            common_now(common) - peer.last_contact_ns >= SHORTAGE_ABSENT_NS);
}

static bool majority_has_space(struct world *world, const struct sim_host *leader,
                               const struct raft_id_set *voters)
{
    size_t count = 0;
    for (size_t i = 0; i < voters->count; i++)
        count += !may_lack_space(world, leader, voters->ids[i]);
    return voters->count == 0 || count > voters->count / 2;
}

static void check_deletion(struct world *world, const struct sim_host *leader)
{
    const struct common *common = &leader->node->common;
    const struct raft_conf_state *state = &common->membership.configuration;
    const struct checks *checks = checks_of(world);
    struct store_history history;
    store_history_get(common->store, &history);
    if (history.overdraft > RETENTION_OVERDRAFT) /* it is for locks */
        return;
    world->totals.faults[WORLD_disk_compactions]++;
    uint64_t largest = checks->hosts[leader->number - 1].space.history_max;
    bool is_for_one = false;
    for (size_t i = 0; history.used > history.limit && i < common->membership.count; i++)
        is_for_one |= may_lack_space(world, leader, common->membership.members[i].id);
    if (!is_for_one && majority_has_space(world, leader, &state->voters) &&
        majority_has_space(world, leader, &state->voters_outgoing))
        world_fail(world, "host %" PRIu64 " deletes history although a majority has space",
                   leader->number);
    else if (largest < SHORTAGE_HISTORY_MIN || checks->short_free_max + largest < SPACE_ENOUGH)
        world_fail(world, "host %" PRIu64 " deletes history, whose %" PRIu64 " bytes help no disk",
                   leader->number, largest);
}

static bool compacts_for_disks(const struct entry *entry)
{
    struct arena arena = {0};
    struct entry_request request;
    bool compacts =
        entry->type == ENTRY_NORMAL && entry->payload &&
        blob_bytes(entry->payload).size <= COMPACT_ENTRY_SIZE_MAX &&
        entry_request_decode(blob_bytes(entry->payload), &arena, &request, NULL) == ERR_OK &&
        request.kind == ENTRY_COMPACT && request.number == KV_HISTORY_DISK && !request.session;
    arena_release(&arena);
    return compacts;
}

static void check_new_entries(struct world *world, const struct sim_host *host,
                              struct seen_space *seen)
{
    const struct common *common = &host->node->common;
    raft_index first = raftlog_first(&common->raftlog), last = raftlog_last(&common->raftlog);
    bool leads = raft_role(common->raft) == RAFT_LEADER;
    struct store_history history;
    if (leads && !common_store_is_held(common)) {
        store_history_get(common->store, &history);
        if (retention_history_bytes(&history) > seen->history_max)
            seen->history_max = retention_history_bytes(&history);
        for (raft_index index = seen->last < first ? first : seen->last + 1; index <= last; index++)
            if (raftlog_term(&common->raftlog, index) == raft_current_term(common->raft) &&
                compacts_for_disks(raftlog_get(&common->raftlog, index)))
                check_deletion(world, host);
    }
    seen->last = last;
}

/* ---- the alarm ---- */

static bool is_any_short(struct world *world, int64_t since_ns)
{
    const struct checks *checks = checks_of(world);
    for (size_t i = 0; i < world->host_count; i++)
        if (checks->hosts[i].space.short_ns >= since_ns)
            return true;
    return checks->frame_again_ns >= since_ns;
}

/* A leader that has applied its whole log has not proposed to clear it. */
static void check_alarm(struct world *world, const struct sim_host *host, struct seen_space *seen,
                        int64_t step_ns)
{
    const struct common *common = &host->node->common;
    bool is_due = raft_role(common->raft) == RAFT_LEADER && !node_lacks_store(host->node) &&
                  !common->stopping && store_alarm(common->store) &&
                  !is_any_short(world, seen->seen_ns);
    if (waited_ns(&seen->alarm_ns, is_due, step_ns) > ALARM_MAX_NS &&
        store_applied(common->store) == raftlog_last(&common->raftlog))
        world_fail(world, "host %" PRIu64 " keeps the alarm although all disks have space",
                   host->number);
}

/* ---- a member that is short of space ---- */

static bool others_can_lead(struct world *world, const struct sim_host *leader)
{
    const struct common *common = &leader->node->common;
    const struct raft_conf_state *state = &common->membership.configuration;
    struct peer_status peer;
    for (size_t i = 0; i < state->voters.count; i++) {
        raft_id id = state->voters.ids[i];
        if (id != leader->number &&
            (may_lack_space(world, leader, id) || !common_hears(common, id, &peer)))
            return false;
    }
    return state->voters.count >= 3 && !state->voters_outgoing.count;
}

static void check_hand_over(struct world *world, const struct sim_host *host,
                            struct seen_space *seen, int64_t step_ns)
{
    const struct common *common = &host->node->common;
    bool is_due = raft_role(common->raft) == RAFT_LEADER && space_is_short(&host->node->space) &&
                  !common->stopping;
    struct raft_status status = {0};
    if (is_due)
        raft_status(common->raft, &status);
    seen->has_tried = is_due && (seen->has_tried || status.transferee);
    is_due = is_due && !seen->has_tried && others_can_lead(world, host);
    if (waited_ns(&seen->lead_ns, is_due, step_ns) > LEAD_MAX_NS)
        world_fail(world, "host %" PRIu64 " leads although only its disk is short of space",
                   host->number);
}

/* Nothing reads the backups of a run, and a host has one at most (squeeze.h). */
static void check_backup(struct world *world, const struct sim_host *host, struct seen_space *seen,
                         int64_t step_ns)
{
    bool is_due = space_is_short(&host->node->space) && host->node->space.backup_count;
    if (waited_ns(&seen->backup_ns, is_due, step_ns) > BACKUP_MAX_NS)
        world_fail(world,
                   "host %" PRIu64 " keeps a stalled backup on a disk that is short of space",
                   host->number);
}

/* ---- each step ---- */

static void note_disks(struct world *world)
{
    struct checks *checks = checks_of(world);
    uint64_t again = sim_net_counters(world->net)->frames_again;
    if (again != checks->frames_again) /* it may be an old report */
        checks->frame_again_ns = world->now_ns;
    checks->frames_again = again;
    for (size_t i = 0; i < world->host_count; i++) {
        const struct sim_host *host = &world->hosts[i];
        uint64_t free = host->node ? free_bytes(host) : SPACE_ENOUGH;
        if (free < SPACE_ENOUGH || (host->node && space_is_short(&host->node->space)))
            checks->hosts[i].space.short_ns = world->now_ns;
        if (free < SPACE_ENOUGH && free > checks->short_free_max)
            checks->short_free_max = free;
    }
}

void check_space(struct world *world, struct sim_host *host)
{
    struct seen_space *seen = &checks_of(world)->hosts[host->number - 1].space;
    int64_t step_ns = world->now_ns - seen->seen_ns;
    note_disks(world);
    check_new_entries(world, host, seen);
    check_alarm(world, host, seen, step_ns);
    check_hand_over(world, host, seen, step_ns);
    check_backup(world, host, seen, step_ns);
    bool is_late = host->node->space.is_low && !host->node->common.stopping &&
                   free_bytes(host) >= SPACE_ENOUGH && world->now_ns >= host->slow_until_ns;
    if (waited_ns(&seen->low_ns, is_late, step_ns) > LOW_MAX_NS + 8 * host->costs.sync_max)
        world_fail(world, "host %" PRIu64 " stays low although its disk has space", host->number);
    seen->seen_ns = world->now_ns;
}
