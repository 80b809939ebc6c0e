/* The path of an entry through this member: Raft core -> log -> Raft core -> store.
 *
 * Dispatches the core's output (raft_ready): entries and hard state to the logwriter, committed
 * entries to the applier, messages to the peers, and read states to reads and leases. It then
 * flushes and applies, on the loop thread if there is no concurrent work (token.h), and polls the
 * core again.
 *
 * Messages to peers are handed to the kernel before the loop thread itself flushes or applies.
 */
#ifndef CLUSTER_FLOW_H
#define CLUSTER_FLOW_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/apply.h"
#include "cluster/write/logwriter.h"
#include "cluster/write/propose.h"

struct leases;
struct transport;
struct read_grants;
struct reads;
struct retries;
struct snapshotter;
struct ticks;
struct transfer;

struct flow {
    struct common *common;
    struct proposer *proposer;
    struct pending *pending;
    struct logwriter *writer;
    struct applier *applier;
    struct transport *transport;
    struct retries *retries;
    struct reads *reads;
    struct read_grants *read_grants;
    struct leases *leases;
    struct snapshotter *snapshotter;
    struct transfer *transfer;
    const struct ticks *ticks;
    /* Called when the entry at index has changed the membership. */
    void (*configured)(struct flow *flow, raft_index index);

    raft_term led_term; /* the last term whose leader was known */
    bool hold_commit;   /* for tests: nothing is flushed */
};

extern const struct part_ops flow_part;

/* Notes entries that go into the log: their stamps are a floor for later ones, and their proposals
 * need not be repeated. */
void flow_note_entries(struct flow *flow, const struct entry *entries, size_t count);
/* Ends the member if log or store has failed. */
void flow_gather_faults(struct flow *flow);
/* Returns true if a stopping member no longer needs its peers. It does not wait for entries that
 * cannot be applied for lack of a store or of disk space, because they are safe in the log. */
bool flow_is_done(const struct flow *flow);

#endif
