/* A member consists of parts, such as its leases or its log. This file lists them, and runs a turn:
 * one iteration of the event loop, which calls each part in each phase (part/part.h). */
#include <stddef.h>

#include "cluster/member/node_internal.h"

#define ROUNDS_MAX 8 /* of one turn; then the loop reads its events first */

/* The order is that of a turn: see part.h. Requests go down the table, and answers up. */
#define PART(name)                                                                                 \
    {                                                                                              \
        &name##_part, offsetof(struct node, name)                                                  \
    }
static const struct {
    const struct part_ops *ops;
    size_t offset;
} parts[] = {
    PART(slowness),          /* of disks and links */
    PART(ticks),             /* time of the core */
    PART(retries),           /* of lost proposals */
    PART(requests),          /* of kv: deadlines, repeats, proposals */
    PART(transport),         /* peers */
    PART(forming),           /* of the cluster */
    PART(removal),           /* of this member */
    PART(trust),             /* keys, and encrypted connections */
    PART(prober),            /* with all other members */
    PART(mismatches),        /* of peers: refusals and strangers */
    PART(witness),           /* of older disks and clones */
    PART(recovery_notifier), /* of a recovery */
    PART(leases),
    PART(lease_mark),
    PART(asks),     /* for changes of the membership */
    PART(changes),  /* of the membership */
    PART(flow),     /* core, log, store */
    PART(transfer), /* of a whole store */
    PART(reopen),   /* of the store, after a full disk */
    PART(startup),  /* before the parts that wait for it */
    PART(reads),
    PART(read_grants),
    PART(snapshotter), /* marks, and release of the log */
    PART(compaction),
    PART(upgrade),   /* of the cluster's level */
    PART(retainer),  /* of history */
    PART(reclaimer), /* of disk space */
    PART(scrubber),  /* after compaction, which ends each reservation of the apply token */
    PART(scrub_progress),
    PART(comparer), /* of stores */
    PART(space),    /* on the disks */
    PART(shortage),
    PART(space_quota),
    PART(backups),
    PART(watches),
    PART(fleet_link), /* reports of hosts */
    PART(damage),     /* of the store; after all that may meet it */
    PART(store_check),
    PART(value_repair),
    PART(store_repair),
    PART(verifier),
};

#define PART_COUNT ARRAY_COUNT(parts)

static void *part_at(const struct node *node, size_t i)
{
    return (char *)node + parts[i].offset;
}

/* ---- the turn ---- */

static void add(struct part_calls *calls, bool (*run)(void *part), void *part)
{
    if (run)
        calls->calls[calls->count++] = (struct part_call){run, part};
}

void node_list_parts(struct node *node)
{
    static_assert(PART_COUNT <= ARRAY_COUNT(node->work.calls), "each part fits");
    for (size_t i = 0; i < PART_COUNT; i++) {
        add(&node->work, parts[i].ops->work, part_at(node, i));
        add(&node->answer, parts[i].ops->answer, part_at(node, i));
        add(&node->end, parts[i].ops->end, part_at(node, i));
    }
    for (size_t i = PART_COUNT; i-- > 0;)
        add(&node->deliver, parts[i].ops->deliver, part_at(node, i));
}

static bool run(const struct part_calls *calls)
{
    bool done = false;
    for (size_t i = 0; i < calls->count; i++)
        done |= calls->calls[i].run(calls->calls[i].part);
    return done;
}

static void begin(struct node *node, int64_t now)
{
    node->common.phase_ns = now;
    for (size_t i = 0; i < PART_COUNT; i++)
        if (parts[i].ops->begin)
            parts[i].ops->begin(part_at(node, i));
}

static bool work(struct node *node)
{
    bool done = run(&node->work);
    flow_gather_faults(&node->flow);
    return run(&node->answer) || done;
}

bool node_deliver(struct node *node)
{
    bool any = requests_deliver(&node->requests);
    return run(&node->deliver) || any;
}

/* Runs the last phase. Returns true if work is left, so that another turn must follow at once. */
static bool end(struct node *node, int64_t now)
{
    node->common.phase_ns = common_now(&node->common);
    return run(&node->end) || !list_is_empty(&node->proposer.answered) ||
           raft_has_ready(node->common.raft) || leases_next_ns(&node->leases) <= now;
}

static bool is_over(const struct node *node)
{
    return node->common.fault_code != ERR_OK ||
           (node->common.stopping && flow_is_done(&node->flow));
}

/* Runs begin once, then rounds of work, answer and deliver while they make progress, and then
 * end. A failed member only ends its open requests and delivers their callbacks. */
bool node_turn(struct node *node)
{
    const enum err_code *fault = &node->common.fault_code;
    int64_t now = common_now(&node->common);
    if (*fault == ERR_OK)
        begin(node, now);
    if (is_over(node))
        transport_end(&node->transport);
    if (node->common.is_removed)
        node_fail_parts(node);
    bool more = true;
    for (int round = 0; round < ROUNDS_MAX && more; round++) {
        bool done = *fault == ERR_OK && work(node);
        if (*fault != ERR_OK)
            node_fail_parts(node);
        more = node_deliver(node) || done;
    }
    if (*fault == ERR_OK)
        more |= end(node, now);
    transport_flush(&node->transport);
    more |= node->transport.is_held;
    node->transport.is_held = false;
    return more;
}

int64_t node_next_wake_ns(const struct node *node)
{
    const struct common *common = &node->common;
    int64_t next = INT64_MAX;
    if (common->peers && common->peers_closing)
        return peers_next_wake_ns(common->peers);
    for (size_t i = 0; i < PART_COUNT && common->fault_code == ERR_OK; i++) {
        int64_t due =
            parts[i].ops->next_wake_ns ? parts[i].ops->next_wake_ns(part_at(node, i)) : INT64_MAX;
        next = due < next ? due : next;
    }
    return next;
}

/* ---- what parts are told ---- */

void node_membership_changed(struct node *node, raft_index since)
{
    struct common *common = &node->common;
    const struct membership *membership = &common->membership;
    raft_id self = common->identity.member_id;
    common->is_alone = membership->count == 1 && membership->members[0].id == self &&
                       membership_is_voter(membership, self);
    for (size_t i = 0; i < PART_COUNT; i++)
        if (parts[i].ops->on_membership)
            parts[i].ops->on_membership(part_at(node, i), since);
}

enum err_code node_tell_installed(struct node *node, bool fetched, struct err *err)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < PART_COUNT && code == ERR_OK; i++)
        if (parts[i].ops->on_installed)
            code = parts[i].ops->on_installed(part_at(node, i), fetched, err);
    return code;
}

void node_pass_frame(struct node *node, raft_id from, uint32_t kind, struct bytes bytes)
{
    for (size_t i = 0; i < PART_COUNT; i++) {
        const struct part_ops *ops = parts[i].ops;
        if (ops->on_frame && kind >= ops->frame_first && kind <= ops->frame_last)
            ops->on_frame(part_at(node, i), from, kind, bytes);
    }
}

bool node_store_is_quiet(const struct node *node)
{
    for (size_t i = 0; i < PART_COUNT; i++)
        if (parts[i].ops->uses_store && parts[i].ops->uses_store(part_at(node, i)))
            return false;
    return true;
}

/* ---- the end ---- */

void node_stop(struct node *node)
{
    if (node->common.stopping)
        return;
    node->common.stopping = true;
    for (size_t i = 0; i < PART_COUNT; i++)
        if (parts[i].ops->stop)
            parts[i].ops->stop(part_at(node, i));
}

void node_fail_parts(struct node *node)
{
    for (size_t i = 0; i < PART_COUNT; i++)
        if (parts[i].ops->fail)
            parts[i].ops->fail(part_at(node, i));
}

bool node_is_stopped(const struct node *node)
{
    for (size_t i = 0; i < PART_COUNT; i++)
        if (parts[i].ops->is_idle && !parts[i].ops->is_idle(part_at(node, i)))
            return false;
    return is_over(node) && !node->common.peers;
}

void node_release_parts(struct node *node)
{
    for (size_t i = 0; i < PART_COUNT; i++)
        if (parts[i].ops->release)
            parts[i].ops->release(part_at(node, i));
}
