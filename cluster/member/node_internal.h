/* struct node: the parts of a member, and what is shared between the files node*.c. Tests may look in; nobody else
 * includes it. A part never does: it has pointers to the parts that it calls (part.h). */
#ifndef CLUSTER_NODE_INTERNAL_H
#define CLUSTER_NODE_INTERNAL_H

#include "cluster/member/backup/backups.h"
#include "cluster/member/damage/verifier.h"
#include "cluster/member/mismatch.h"
#include "cluster/member/prober.h"
#include "cluster/member/rollback/recovery_notifier.h"
#include "cluster/member/rollback/witness.h"
#include "cluster/member/ask.h"
#include "cluster/member/change.h"
#include "cluster/member/fleet_link.h"
#include "cluster/member/flow.h"
#include "cluster/member/forming.h"
#include "cluster/member/kv/leases.h"
#include "cluster/member/lease_mark.h"
#include "cluster/member/transport.h"
#include "cluster/member/node.h"
#include "cluster/member/kv/reads.h"
#include "cluster/member/removal.h"
#include "cluster/member/kv/requests.h"
#include "cluster/member/kv/retries.h"
#include "cluster/member/slowness.h"
#include "cluster/member/ticks.h"
#include "cluster/member/trust.h"
#include "cluster/member/kv/watches.h"
#include "cluster/member/part/common.h"
#include "cluster/member/history/compaction.h"
#include "cluster/member/storage/comparer.h"
#include "cluster/member/history/reclaimer.h"
#include "cluster/member/storage/reopen.h"
#include "cluster/member/history/retainer.h"
#include "cluster/member/history/scrub_progress.h"
#include "cluster/member/storage/shortage.h"
#include "cluster/member/storage/snapshotter.h"
#include "cluster/member/storage/space.h"
#include "cluster/member/storage/transfer.h"
#include "cluster/member/upgrade.h"

/* The functions of one step of a turn: only those of the parts that have one, so that the others cost nothing. */
struct part_calls {
    struct part_call {
        bool (*run)(void *part);
        void *part;
    } calls[48];
    size_t count;
};

struct node {
    struct kv kv;                   /* its functions: node_kv.c */
    struct common common;

    struct proposer proposer;       /* the stations of a write; flow drives them */
    struct pending pending;
    struct logwriter writer;
    struct applier applier;

    struct part_calls work, answer, deliver, end;       /* from the table, by node_list_parts */
    struct slowness slowness;       /* the parts, in the order of the table in node_turn.c */
    struct ticks ticks;
    struct retries retries;
    struct requests requests;
    struct transport transport;
    struct forming forming;
    struct removal removal;
    struct trust trust;
    struct leases leases;
    struct lease_mark lease_mark;
    struct asks asks;
    struct changes changes;
    int64_t shared_until_ns;    /* see SOCKET_LEASE_LOCKS_S */
    struct flow flow;
    struct transfer transfer;
    struct reopen reopen;
    struct startup startup;
    struct reads reads;
    struct read_grants read_grants;
    struct snapshotter snapshotter;
    struct compaction compaction;
    struct upgrade upgrade;
    struct retainer retainer;
    struct reclaimer reclaimer;
    struct scrubber scrubber;
    struct scrub_progress scrub_progress;
    struct comparer comparer;
    struct damage damage;
    struct store_check store_check;
    struct value_repair value_repair;
    struct store_repair store_repair;
    struct verifier verifier;
    struct prober prober;
    struct mismatches mismatches;
    struct witness witness;
    struct recovery_notifier recovery_notifier;
    struct space space;
    struct shortage shortage;
    struct space_quota space_quota;
    struct backups backups;
    struct watches watches;
    struct fleet_link fleet_link;
};

extern const struct kv_ops node_kv_ops;

/* Log or store was refused room, and waits for it. */
static inline bool node_was_refused_room(const struct node *node)
{
    return space_was_refused(&node->space);
}

/* Frees a member whose log is closed, as node_open.c made it. */
void node_free(struct node *node);

/* ---- node_turn.c: the loops over the table of parts ---- */

/* Lists the functions of a turn. Once, before the first turn. */
void node_list_parts(struct node *node);
/* Calls fail of each part. */
void node_fail_parts(struct node *node);
/* Calls the callbacks of all finished requests. Returns true if there were any. */
bool node_deliver(struct node *node);
/* Tells each part that the store was replaced (part_ops.on_installed). */
enum err_code node_tell_installed(struct node *node, bool fetched, struct err *err) MUST_USE;
/* Follows a new membership: whether this member is alone, then each part (part_ops.on_membership). */
void node_membership_changed(struct node *node, raft_index since);
/* Passes a frame to the part that takes its kind. */
void node_pass_frame(struct node *node, raft_id from, uint32_t kind, struct bytes bytes);
/* Returns true if no part reads or writes the store. */
bool node_store_is_quiet(const struct node *node);
void node_release_parts(struct node *node);

#endif
