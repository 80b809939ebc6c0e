#include "cluster/member/rollback/recovery_notifier.h"

static struct bytes make_report(struct peers_witness *door, raft_id to)
{
    struct recovery_notifier *notifier = container_of(door, struct recovery_notifier, door);
    struct lineage_report report = {.retirement = RETIRED_RECOVERED,
                                    .own.start = notifier->common->identity.generation};
    (void)to;
    return lineage_report_encode(&report, notifier->report);
}

static bool is_replaced(const struct membership *membership, const struct membership_member *old)
{
    for (size_t i = 0; i < membership->count; i++)
        if (strcmp(membership->members[i].name, old->name) == 0 ||
            strcmp(membership->members[i].address, old->address) == 0)
            return true;
    return false;
}

static void on_membership(void *part, raft_index since)
{
    struct recovery_notifier *notifier = part;
    (void)since;
    for (size_t i = 0; notifier->peers && !notifier->is_closing && i < notifier->former->count; i++)
        if (is_replaced(&notifier->common->membership, &notifier->former->members[i]))
            peers_forget(notifier->peers, notifier->former->members[i].id);
}

void recovery_notifier_open(struct recovery_notifier *notifier, struct net *net,
                            const char *address)
{
    const struct former *former = notifier->former;
    if (!former || !net || !address)
        return;
    for (size_t i = 0; i < former->count; i++)
        if (former->members[i].id == former->self &&
            strcmp(former->members[i].address, address) == 0)
            return;
    notifier->door.report = make_report;
    notifier->peers = former_call(former, net, notifier->common->clock, &notifier->door);
    on_membership(notifier, 0);
}

/* Gives up if the old member still runs: then a copy of its folder was recovered, and nothing was
 * lost. */
static void check_original(struct recovery_notifier *notifier)
{
    bool runs = false;
    for (size_t i = 0; i < peers_count(notifier->peers); i++) {
        struct peer_status peer;
        peers_status(notifier->peers, i, &peer);
        runs |= peer.refusal == PEER_REFUSED_CLONE;
    }
    if (!runs)
        return;
    common_say(notifier->common, LOG_LEVEL_WARNING,
               "this member was recovered from a copy, and its original still runs: remove the "
               "file \"former\" in this data folder, or a later start may stop that cluster");
    for (size_t i = 0; i < notifier->former->count; i++)
        peers_forget(notifier->peers, notifier->former->members[i].id);
}

static void begin(void *part)
{
    struct recovery_notifier *notifier = part;
    if (notifier->peers && !notifier->is_closing)
        check_original(notifier);
    if (notifier->peers)
        peers_turn(notifier->peers, common_now(notifier->common));
}

static int64_t next_wake_ns(const void *part)
{
    const struct recovery_notifier *notifier = part;
    if (!notifier->peers || !peers_count(notifier->peers))
        return INT64_MAX;
    /* a failed connect wakes nobody */
    return common_now(notifier->common) + PEER_LOST_MS * NS_PER_MS;
}

static void on_closed(void *context)
{
    struct recovery_notifier *notifier = context;
    notifier->peers = NULL;
    common_wake(notifier->common);
}

/* Closes the connections with the member's own. */
static bool deliver(void *part)
{
    struct recovery_notifier *notifier = part;
    if (!notifier->peers || notifier->is_closing || notifier->common->peers)
        return false;
    notifier->is_closing = true;
    peers_close(notifier->peers, on_closed, notifier);
    begin(notifier);
    return false;
}

static bool is_idle(const void *part)
{
    return !((const struct recovery_notifier *)part)->peers;
}

static void release(void *part)
{
    peers_abandon(((struct recovery_notifier *)part)->peers);
}

const struct part_ops recovery_notifier_part = {
    .begin = begin,
    .deliver = deliver,
    .next_wake_ns = next_wake_ns,
    .on_membership = on_membership,
    .is_idle = is_idle,
    .release = release,
};
