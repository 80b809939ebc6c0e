/* Read leases delay a commit only briefly: an entry of the leader's term that a majority has
 * acknowledged is committed within STALL_MAX_NS, whatever the holders do. */
#include <inttypes.h>

#include "tests/sim/check/checks_internal.h"

/* Time in which the leader made no step counts only up to this: it was paused, or blocked. */
#define STEP_MAX_NS (100 * NS_PER_MS)
/* The leader may still be timing an earlier entry. A grant just before the refusal then expires. */
#define STALL_MAX_NS (2 * (READ_LAG_MAX_NS + STEP_MAX_NS) + READ_GRANT_NS + STEP_MAX_NS)

static bool majority_has(const struct raft *raft, const struct raft_id_set *voters,
                         raft_index index)
{
    size_t count = 0;
    for (size_t i = 0; i < voters->count; i++)
        count += raft_match(raft, voters->ids[i]) >= index;
    return voters->count == 0 || count > voters->count / 2;
}

/* Returns the first entry of the leader's term that is not committed although a majority has it;
 * 0 if there is none. */
static raft_index find_stalled(const struct common *common)
{
    const struct raft_conf_state *state = &common->membership.configuration;
    raft_index index = raft_committed(common->raft) + 1, last = raftlog_last(&common->raftlog);
    while (index <= last &&
           raftlog_term(&common->raftlog, index) != raft_current_term(common->raft))
        index++;
    bool is_stalled = index <= last && majority_has(common->raft, &state->voters, index) &&
                      majority_has(common->raft, &state->voters_outgoing, index);
    return is_stalled ? index : 0;
}

void check_stall(struct world *world, struct sim_host *host)
{
    struct seen_stall *stall = &checks_of(world)->hosts[host->number - 1].stall;
    const struct common *common = &host->node->common;
    raft_index index = raft_role(common->raft) == RAFT_LEADER ? find_stalled(common) : 0;
    int64_t now = clock_boot_ns(&host->clock), step_ns = now - stall->seen_ns;
    if (!index || index != stall->index) {
        *stall = (struct seen_stall){.index = index, .seen_ns = now};
        return;
    }
    world->totals.faults[WORLD_lease_stalls] += stall->total_ns == 0 && step_ns > 0;
    stall->total_ns += step_ns < STEP_MAX_NS ? step_ns : STEP_MAX_NS;
    stall->seen_ns = now;
    if (stall->total_ns > STALL_MAX_NS)
        world_fail(world,
                   "host %" PRIu64 " waits too long for read leases to commit entry %" PRIu64,
                   host->number, index);
}
