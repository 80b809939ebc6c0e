#include "cluster/member/rollback/herald.h"

static struct bytes make_report(struct peers_witness *door, raft_id to)
{
    struct herald *herald = container_of(door, struct herald, door);
    struct lineage_report report = {.retirement = RETIRED_RECOVERED, .own.start = herald->common->identity.generation};
    (void)to;
    return lineage_report_encode(&report, herald->report);
}

static bool is_replaced(const struct membership *membership, const struct membership_member *old)
{
    for (size_t i = 0; i < membership->count; i++)
        if (strcmp(membership->members[i].name, old->name) == 0 || strcmp(membership->members[i].address, old->address) == 0)
            return true;
    return false;
}

static void on_membership(void *part, raft_index since)
{
    struct herald *herald = part;
    (void)since;
    for (size_t i = 0; herald->peers && !herald->is_closing && i < herald->former->count; i++)
        if (is_replaced(&herald->common->membership, &herald->former->members[i]))
            peers_forget(herald->peers, herald->former->members[i].id);
}

void herald_open(struct herald *herald, struct net *net, const char *address)
{
    const struct former *former = herald->former;
    if (!former || !net || !address)
        return;
    for (size_t i = 0; i < former->count; i++)
        if (former->members[i].id == former->self && strcmp(former->members[i].address, address) == 0)
            return;
    herald->door.report = make_report;
    herald->peers = former_call(former, net, herald->common->clock, &herald->door);
    on_membership(herald, 0);
}

/* Gives up if the old member still runs: then a copy of its folder was recovered, and nothing was lost. */
static void check_original(struct herald *herald)
{
    bool runs = false;
    for (size_t i = 0; i < peers_count(herald->peers); i++) {
        struct peer_status peer;
        peers_status(herald->peers, i, &peer);
        runs |= peer.refusal == PEER_REFUSED_CLONE;
    }
    if (!runs)
        return;
    common_say(herald->common, LOG_LEVEL_WARNING, "this member was recovered from a copy, and its original still runs: remove the "
               "file \"former\" in this data folder, or a later start may stop that cluster");
    for (size_t i = 0; i < herald->former->count; i++)
        peers_forget(herald->peers, herald->former->members[i].id);
}

static void begin(void *part)
{
    struct herald *herald = part;
    if (herald->peers && !herald->is_closing)
        check_original(herald);
    if (herald->peers)
        peers_turn(herald->peers, common_now(herald->common));
}

static int64_t next_wake_ns(const void *part)
{
    const struct herald *herald = part;
    if (!herald->peers || !peers_count(herald->peers))
        return INT64_MAX;
    return common_now(herald->common) + PEER_LOST_MS * NS_PER_MS;       /* a failed connect wakes nobody */
}

static void on_closed(void *context)
{
    struct herald *herald = context;
    herald->peers = NULL;
    common_wake(herald->common);
}

/* Closes the connections with the member's own. */
static bool deliver(void *part)
{
    struct herald *herald = part;
    if (!herald->peers || herald->is_closing || herald->common->peers)
        return false;
    herald->is_closing = true;
    peers_close(herald->peers, on_closed, herald);
    begin(herald);
    return false;
}

static bool is_idle(const void *part) { return !((const struct herald *)part)->peers; }

static void release(void *part) { peers_abandon(((struct herald *)part)->peers); }

const struct part_ops herald_part = {
    .begin = begin,
    .deliver = deliver,
    .next_wake_ns = next_wake_ns,
    .on_membership = on_membership,
    .is_idle = is_idle,
    .release = release,
};
