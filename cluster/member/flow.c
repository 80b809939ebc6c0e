#include "cluster/member/flow.h"

#include <inttypes.h>

#include "cluster/member/kv/leases.h"
#include "cluster/member/transport.h"
#include "cluster/member/kv/reads.h"
#include "cluster/member/kv/retries.h"
#include "cluster/member/ticks.h"
#include "cluster/member/storage/snapshotter.h"
#include "cluster/member/storage/transfer.h"
#include "proto/kv_pb.h"

#define INLINE_TIMER_NS (2 * INLINE_SLOW_NS) /* no inline work with a tick due so soon */
#define PROOF_NS NS_PER_S                    /* after the last flush */

/* ---- what the core hands out ---- */

void flow_note_entries(struct flow *flow, const struct entry *entries, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        pending_note(flow->pending, &entries[i]);
        if (entries[i].type == ENTRY_NORMAL)
            proposer_note_stamp(flow->proposer, entry_stamp(blob_bytes(entries[i].payload)));
    }
}

static void on_soft_state(struct flow *flow, const struct raft_soft_state *state)
{
    struct common *common = flow->common;
    raft_term term = raft_current_term(common->raft);
    TRACE(common->trace, "soft-state leader=%" PRIu64 " role=%d term=%" PRIu64, state->leader,
          (int)state->role, term);
    common->leader = state->leader;
    if (state->leader != RAFT_NOBODY)
        common->leader_lost_ns = 0;
    else if (common->leader_lost_ns == 0) /* a failed election changes the role once more */
        common->leader_lost_ns = common_now(common);
    /* Open proposals are repeated only for the leader of a new term. One that was only silent
     * for a while still receives what is on its way to it. */
    if (state->leader == RAFT_NOBODY || term == flow->led_term)
        return;
    flow->led_term = term;
    retries_repeat_all(flow->retries);
}

static void on_message(struct flow *flow, const struct raft_message *message)
{
    struct common *common = flow->common;
    if (message->to == RAFT_APPEND_THREAD) {
        if (message->snapshot)
            transfer_marked(flow->transfer, message->snapshot);
        flow_note_entries(flow, message->entries, message->entry_count);
        common_failed(common, logwriter_queue(flow->writer, message));
        /* The next start may find no quorum. It then replays only up to the stored commit index. */
        if (!common->is_alone)
            logwriter_flush_commit_soon(flow->writer);
    } else if (message->to == RAFT_APPLY_THREAD) {
        common_failed(common, applier_queue(flow->applier, message));
    } else {
        transport_send(flow->transport, message);
    }
}

static void on_read_state(struct flow *flow, const struct raft_read_state *state)
{
    reads_state(flow->reads, state);
    leases_read_state(flow->leases, state, common_now(flow->common));
}

static void trace_ready(const struct common *common, const struct raft_ready *ready)
{
    if (ready->entry_count)
        TRACE(common->trace, "ready entries=%zu last=%" PRIu64, ready->entry_count,
              ready->entries[ready->entry_count - 1].index);
    if (ready->committed_count)
        TRACE(common->trace, "commit index=%" PRIu64,
              ready->committed[ready->committed_count - 1].index);
}

/* A leader's only request waits for nothing but its apply once it is committed. Its response then
 * leaves before the followers are told of the commit, which saves it two writes to the network. New
 * entries never wait like this. */
static void choose_order(struct flow *flow, const struct raft_ready *ready)
{
    if (ready->entry_count)
        flow->transport->is_held = false;
    else if (ready->committed_count && !flow->common->is_alone &&
             raft_role(flow->common->raft) == RAFT_LEADER && proposer_busy(flow->proposer) == 1)
        flow->transport->is_held = true;
}

/* Hands out all that the core has ready. */
static void hand_out(struct flow *flow)
{
    struct common *common = flow->common;
    struct raft_ready ready;
    while (common->fault_code == ERR_OK && raft_has_ready(common->raft)) {
        read_grants_follow_role(flow->read_grants);
        if (common_failed(common, raft_ready(common->raft, &ready)) != ERR_OK)
            return;
        trace_ready(common, &ready);
        choose_order(flow, &ready);
        /* The leader has changed. Large messages that still wait for a slow link are useless
         * now, and those of the old leader would delay the election, so they are dropped. */
        if (ready.has_soft_state && ready.soft_state.leader != common->leader && common->peers)
            peers_drop_backlog(common->peers);
        for (size_t i = 0; i < ready.message_count; i++)
            on_message(flow, &ready.messages[i]);
        for (size_t i = 0; i < ready.read_state_count; i++)
            on_read_state(flow, &ready.read_states[i]);
        if (ready.has_soft_state)
            on_soft_state(flow, &ready.soft_state);
    }
}

/* ---- turns ---- */

/* Work is "inline" if the loop thread does it by itself instead of waking a worker.
 * logwriter_turn and applier_turn take the number of requests that want the loop, and work
 * inline only if that is at most 1 (token_may_inline). NOT_INLINE is not a real count: it is
 * passed in place of one to forbid inline work. */
#define NOT_INLINE 2

/* Returns the number of requests that want the loop. Returns NOT_INLINE instead if the disk is
 * slow, or if this member has peers and inline work could delay the next tick of Raft. */
static size_t inline_waiting(const struct flow *flow)
{
    struct common *common = flow->common;
    bool is_near = !common->is_alone && flow->ticks->next_ns - common_now(common) < INLINE_TIMER_NS;
    return is_near || common->speed.is_disk_slow ? NOT_INLINE : proposer_busy(flow->proposer);
}

/* Any flush can be slow, and one on the loop thread blocks the member. So in a cluster, only a
 * follower does that, and only if the leader has a majority without it (slowness.h). */
static bool may_flush_inline(const struct common *common)
{
    return common->is_alone || MUTANT(SLOW_LOOP_FLUSHES) ||
           (raft_role(common->raft) == RAFT_FOLLOWER && common->speed.is_dispensable &&
            !raft_is_electing(common->raft));
}

static void note_configuration(struct flow *flow)
{
    raft_index index = applier_take_configuration(flow->applier);
    if (!index)
        return;
    flow->configured(flow, index);
    snapshotter_note_configuration(flow->snapshotter, index);
}

/* The core takes the configuration of a snapshot at once. A configuration entry from before the
 * snapshot must not be applied on top of that. */
static bool may_apply(const struct flow *flow)
{
    return !common_store_is_held(flow->common) && !transfer_is_restoring(flow->transfer);
}

/* Damage in the last flush looks like a tear, and is cut off (wal/FORMAT). A sole member has no
 * peer that would restore it, so it flushes the commit index that follows its last entry: that
 * proves the flush before. Returns INT64_MAX if nothing is to be proven. */
static int64_t next_proof_ns(const struct flow *flow)
{
    const struct logwriter *writer = flow->writer;
    bool is_wanted = flow->common->is_alone && !flow->common->stopping && !writer->flush &&
                     !writer->must_flush && writer->commit_appended > writer->commit_flushing;
    return is_wanted ? writer->flush_ended_ns + PROOF_NS : INT64_MAX;
}

static bool work(void *part)
{
    struct flow *flow = part;
    hand_out(flow);
    if (common_now(flow->common) >= next_proof_ns(flow))
        logwriter_want_flush(flow->writer);
    /* The messages leave first, because an inline flush or apply blocks the loop. */
    transport_flush(flow->transport);
    transport_tell_removed(flow->transport);
    size_t waiting = inline_waiting(flow);
    bool done = !flow->hold_commit &&
                logwriter_turn(flow->writer, may_flush_inline(flow->common) ? waiting : NOT_INLINE);
    if (done) {
        snapshotter_release_log(flow->snapshotter);
        hand_out(flow);
    }
    if (may_apply(flow) && applier_turn(flow->applier, waiting)) {
        done = true;
        hand_out(flow);
    }
    note_configuration(flow);
    return done;
}

void flow_gather_faults(struct flow *flow)
{
    if (flow->writer->code != ERR_OK)
        common_fail(flow->common, flow->writer->code, &flow->writer->err);
    if (flow->applier->code != ERR_OK)
        common_fail(flow->common, flow->applier->code, &flow->applier->err);
}

static int64_t next_wake_ns(const void *part)
{
    const struct flow *flow = part;
    int64_t writer_ns = logwriter_next_wake_ns(flow->writer), proof_ns = next_proof_ns(flow);
    int64_t next_ns = flow->hold_commit ? INT64_MAX : proof_ns < writer_ns ? proof_ns : writer_ns;
    int64_t consent_ns = flow->applier->awaits_consent
                             ? common_now(flow->common) + APPLY_CONSENT_REPEAT_NS
                             : INT64_MAX;
    return consent_ns < next_ns ? consent_ns : next_ns;
}

/* ---- the end ---- */

bool flow_is_done(const struct flow *flow)
{
    bool applies =
        !applier_is_stalled(flow->applier) && may_apply(flow) && !flow->applier->awaits_consent;
    bool flushes = !flow->writer->installing && !logwriter_is_stuck(flow->writer);
    return !proposer_is_waited_for(flow->proposer) && !(flow->writer->must_flush && flushes) &&
           (applier_is_idle(flow->applier) || !applies);
}

static void stop(void *part)
{
    struct flow *flow = part;
    logwriter_stop(flow->writer);
}

static bool uses_store(const void *part)
{
    const struct flow *flow = part;
    return flow->applier->token.held;
}

static bool is_idle(const void *part)
{
    const struct flow *flow = part;
    return !flow->writer->token.held && !flow->writer->prepare && !uses_store(part);
}

static void release(void *part)
{
    struct flow *flow = part;
    applier_release(flow->applier);
    logwriter_release(flow->writer);
}

const struct part_ops flow_part = {
    .work = work,
    .next_wake_ns = next_wake_ns,
    .stop = stop,
    .is_idle = is_idle,
    .uses_store = uses_store,
    .release = release,
};
