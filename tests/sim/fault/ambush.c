#include "tests/sim/fault/ambush.h"

#include "tests/sim/fault/faults_internal.h"
#include "tests/sim/world/clients.h"

#define STAGE_NS NS_PER_S

static void enter(struct world *world, enum ambush_stage stage, int64_t span_ns)
{
    TRACE(world->trace, "ambush stage=%d", (int)stage);
    world_note(world, 4, stage);
    world->ambush.stage = stage;
    world->ambush.until_ns = world->now_ns + span_ns;
}

/* ---- links ---- */

static void cut(struct world *world, uint64_t from, uint64_t to)
{
    world->ambush.cut[from] |= bit(to) & ~world->cut[from];
    world->cut[from] |= bit(to);
}

static void mend(struct world *world)
{
    for (uint64_t from = 1; from <= world->host_count; from++) {
        world->cut[from] &= ~world->ambush.cut[from];
        world->ambush.cut[from] = 0;
    }
    world_refresh_cuts(world);
}

/* Separates the hosts of side, a bit each, from the others. */
static void spring(struct world *world, uint64_t side)
{
    for (uint64_t from = 1; from <= world->host_count; from++)
        for (uint64_t to = 1; to <= world->host_count; to++)
            if (!(side & bit(from)) != !(side & bit(to)))
                cut(world, from, to);
    world_refresh_cuts(world);
    faults_count(world, WORLD_ambushes);
    enter(world, AMBUSH_SPRUNG, STAGE_NS);
}

/* ---- hosts ---- */

/* Returns a random id of ids that is not in except; 0 if there is none. */
static uint64_t draw_other(struct world *world, const struct raft_id_set *ids, uint64_t except)
{
    size_t first = ids->count ? faults_below(world, ids->count) : 0;
    for (size_t i = 0; i < ids->count; i++)
        if (!(except & bit(ids->ids[(first + i) % ids->count])))
            return ids->ids[(first + i) % ids->count];
    return 0;
}

/* Transfers the leadership to a voter that is not in except. Returns false if there is none. */
static bool move_leadership(struct world *world, struct sim_host *leader, uint64_t except)
{
    const struct raft_id_set *voters = &node_membership(leader->node)->configuration.voters;
    uint64_t to = draw_other(world, voters, except | bit(leader->number));
    if (to)
        node_transfer_leader(leader->node, to);
    return to != 0;
}

static bool has_applied_log(const struct sim_host *host)
{
    return store_applied(node_store(host->node)) == raft_last_index(node_raft(host->node));
}

static bool has_fresh_lease(struct sim_host *host)
{
    int64_t left_ns = host->node->reads.lease.held.until_ns - clock_boot_ns(&host->clock);
    return left_ns > READ_LEASE_NS / 2 && has_applied_log(host);
}

/* Returns a member that leader has granted a lease in this instant; 0 if there is none. */
static uint64_t find_grantee(struct sim_host *leader)
{
    const struct read_grants *grants = &leader->node->read_grants;
    for (size_t i = 0; i < grants->count; i++)
        if (grants->grants[i].id != leader->number &&
            grants->grants[i].required_until_ns == clock_boot_ns(&leader->clock) + READ_GRANT_NS)
            return grants->grants[i].id;
    return 0;
}

/* ---- stages ---- */

static void cut_off_holder(struct world *world, struct sim_host *holder)
{
    struct sim_host *leader = world_leader(world);
    if (world->ambush.stage != AMBUSH_HOLDER && leader)
        (void)move_leadership(world, leader, bit(holder->number));
    spring(world, bit(holder->number));
}

/* Entries that arrive with the grant would keep the holder from using it, so the clients wait. */
static void delay_grant(struct world *world, const struct sim_host *leader, uint64_t holder)
{
    int64_t delay_ns = faults_ms(world, 150, 350);
    cut(world, leader->number, holder);
    world_refresh_cuts(world);
    clients_delay(world, delay_ns + 50 * NS_PER_MS);
    world->ambush.target = holder;
    enter(world, AMBUSH_DELAYING, delay_ns);
}

/* As if a request of the holder's previous process arrived late. */
static void remove_mark(struct world *world, struct sim_host *holder)
{
    struct membership_context context = {.lease_reader_removed = holder->number};
    common_update_membership(&holder->node->common, holder->number, &context);
    world->ambush.target = holder->number;
    enter(world, AMBUSH_UNMARKED, STAGE_NS);
}

static void cut_off_old_leader(struct world *world, const struct sim_host *candidate)
{
    const struct raft_conf_state *state = &node_membership(candidate->node)->configuration;
    uint64_t old = bit(world->ambush.target), except = old | bit(candidate->number);
    uint64_t other = draw_other(world, &state->learners, except);
    if (!other && state->voters.count > 4)
        other = draw_other(world, &state->voters, except);
    spring(world, old | bit(other));
}

static void after_holder(struct world *world, struct sim_host *host)
{
    switch (world->ambush.stage) {
    case AMBUSH_HOLDER:
    case AMBUSH_HOLDER_AND_LEADER:
        cut_off_holder(world, host);
        break;
    case AMBUSH_SUSPEND:
        faults_pause(world, host, true, faults_ms(world, 500, 1000));
        enter(world, AMBUSH_SPRUNG, STAGE_NS);
        break;
    case AMBUSH_FULL_DISK:
        faults_fill(world, host, true, 2 * STAGE_NS);
        enter(world, AMBUSH_SPRUNG, STAGE_NS);
        break;
    case AMBUSH_MARK:
        remove_mark(world, host);
        break;
    default:
        break;
    }
}

static void after_leader(struct world *world, struct sim_host *host)
{
    struct ambush *ambush = &world->ambush;
    if (ambush->stage == AMBUSH_GRANT && has_applied_log(host) && find_grantee(host)) {
        delay_grant(world, host, find_grantee(host));
    } else if (ambush->stage == AMBUSH_LEADER && move_leadership(world, host, 0)) {
        ambush->target = host->number;
        ambush->term = raft_current_term(node_raft(host->node));
        enter(world, AMBUSH_CANDIDATE, STAGE_NS);
    }
}

void ambush_after(struct world *world, struct sim_host *host)
{
    const struct ambush *ambush = &world->ambush;
    if (world->is_healed || ambush->stage == AMBUSH_IDLE || !world_serves(world, host))
        return;
    const struct raft *raft = node_raft(host->node);
    bool is_target = !ambush->target || ambush->target == host->number;
    if (ambush->stage == AMBUSH_CANDIDATE) {
        if (raft_role(raft) == RAFT_CANDIDATE && raft_current_term(raft) > ambush->term)
            cut_off_old_leader(world, host);
    } else if (ambush->stage == AMBUSH_UNMARKED) {
        if (is_target && !membership_is_lease_reader(node_membership(host->node), host->number))
            cut_off_holder(world, host);
    } else if (ambush->stage == AMBUSH_GRANT || ambush->stage == AMBUSH_LEADER) {
        if (raft_committed_in_term(raft))
            after_leader(world, host);
    } else if (is_target && has_fresh_lease(host)) {
        after_holder(world, host);
    }
}

/* ---- time ---- */

int64_t ambush_next_ns(const struct world *world)
{
    return world->is_healed || !PARAM(world->params, ambushes) ? INT64_MAX : world->ambush.until_ns;
}

void ambush_step(struct world *world)
{
    struct ambush *ambush = &world->ambush;
    if (world->now_ns < ambush_next_ns(world))
        return;
    if (ambush->stage == AMBUSH_IDLE) {
        /* One of the stages from AMBUSH_HOLDER, which is 1, to AMBUSH_LEADER. */
        enum ambush_stage first = AMBUSH_HOLDER + faults_below(world, AMBUSH_LEADER);
        enter(world, PARAM(world->params, read_leases) ? first : AMBUSH_LEADER, STAGE_NS);
        return;
    }
    mend(world);
    if (ambush->stage == AMBUSH_DELAYING) {
        enter(world, AMBUSH_HOLDER, STAGE_NS);
        return;
    }
    ambush->target = 0;
    /* The parameter is the number of ambushes in a minute. */
    uint64_t gap_ms = 60000 / (uint64_t)PARAM(world->params, ambushes);
    enter(world, AMBUSH_IDLE, faults_ms(world, 1, 2 * gap_ms + 1));
}
