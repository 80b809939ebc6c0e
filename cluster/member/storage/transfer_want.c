/* A member without a store: how it asks for one, and how it leads meanwhile. */
#include "cluster/member/storage/transfer_internal.h"

#include <inttypes.h>

#include "cluster/member/storage/snapshotter.h"

#define LED_TURNS 2 /* of a leader without a store, before it hands over */

void transfer_on_offer(struct transfer *transfer, raft_id from, struct cursor *cursor)
{
    struct common *common = transfer->common;
    struct transfer_in *in = &transfer->in;
    struct raft_snapshot snapshot = {0};
    snapshot.mark.index = cursor_le64(cursor);
    snapshot.mark.term = cursor_le64(cursor);
    if (cursor->failed || !transfer_takes_store(transfer) || in->state != IN_IDLE ||
        common->stopping)
        return;
    snapshot.data = blob_copy(cursor->rest);
    struct raft_message message = {
        .type = RAFT_MSG_SNAP, .from = from, .term = snapshot.mark.term, .snapshot = &snapshot};
    if (transfer_in_take_offer(transfer, &message)) {
        in->is_fetched = true;
        transfer_in_fetch(transfer);
    } else {
        transfer_in_forget(transfer);
    }
    blob_unref(snapshot.data);
}

/* Returns another voter that has the whole log and a store; NOBODY: there is none yet. It returns
 * each in turn, because one that knows of its own removal never stands for election. */
static raft_id successor(const struct transfer *transfer)
{
    struct raft_status status;
    raft_id first = RAFT_NOBODY, next = RAFT_NOBODY;
    raft_status(transfer->common->raft, &status);
    for (size_t i = 0; i < status.progress_count; i++) {
        const struct raft_progress_status *progress = &status.progress[i];
        if (progress->id == status.id || progress->learner || !progress->recent_active ||
            progress->match != status.last_index ||
            raft_id_set_contains(&transfer->lacking, progress->id))
            continue;
        if (first == RAFT_NOBODY || progress->id < first)
            first = progress->id;
        if (progress->id > transfer->handed_to && (next == RAFT_NOBODY || progress->id < next))
            next = progress->id;
    }
    return next != RAFT_NOBODY ? next : first;
}

/* Returns another member, each in turn; NOBODY: there is none. Learners too: a learner's store may
 * reach the log where those of the voters do not. */
static raft_id next_member(struct transfer *transfer)
{
    struct common *common = transfer->common;
    const struct membership *membership = &common->membership;
    for (size_t i = 0; i < membership->count; i++) {
        raft_id id = membership->members[transfer->asked_members++ % membership->count].id;
        if (id != common->identity.member_id)
            return id;
    }
    return RAFT_NOBODY;
}

static void ask_for_store(struct transfer *transfer, raft_id id)
{
    TRACE(transfer->common->trace, "store wanted of=%" PRIu64, id);
    (void)!transfer_say(transfer, id, TRANSFER_KIND_WANTED, BYTES_EMPTY);
}

void transfer_request_store(struct transfer *transfer, raft_id from)
{
    transfer->wanted_ns = common_now(transfer->common);
    ask_for_store(transfer, from);
}

/* A fetched store may be older than this member's own, and is then brought up to date from the
 * log. So the log is kept while a store is requested or arrives, up to a limit, and until it is
 * installed. */
bool transfer_needs_log(const struct transfer *transfer)
{
    const struct common *common = transfer->common;
    if (transfer->in.is_fetched && transfer->in.state == IN_MARKED)
        return true;
    return transfer->wants_store && common->raftlog.bytes < RAFTLOG_HOLD_BYTES &&
           (transfer->in.is_fetched ||
            common_now(common) < transfer->wanted_ns + 2 * TRANSFER_RETRY_NS);
}

/* Leads without a store.
 *
 *   1. For LED_TURNS it waits for the followers that lack a store, too, to say so: two of them
 *      would hand over to each other for ever.
 *   2. Then it hands over to a voter with a store and the whole log.
 *   3. If none takes over, it asks every member for its store: one with a store may know of its own
 *      removal, which this leader has not applied.
 *   4. If this member was removed itself, it steps down: the members that know it ignore this
 *      leader, and the others elect none while they hear it. */
static void lead_turn(struct transfer *transfer)
{
    struct common *common = transfer->common;
    raft_term term = raft_current_term(common->raft);
    if (transfer->led_term != term) {
        transfer->led_term = term;
        transfer->led_turns = 0;
        transfer->lacking.count = 0;
        transfer->handed_to = RAFT_NOBODY;
    }
    raft_id to = ++transfer->led_turns > LED_TURNS ? successor(transfer) : RAFT_NOBODY;
    TRACE(common->trace, "leads and lacks a store, hands over to=%" PRIu64, to);
    if (to != RAFT_NOBODY) {
        transfer->handed_to = to;
        common_failed(common, raft_transfer_leader(common->raft, to));
    }
    if (transfer->led_turns <= 2 * LED_TURNS)
        return;
    if (to == RAFT_NOBODY && common->is_removed)
        common_failed(common, raft_step_down(common->raft));
    else
        ask_for_store(transfer, next_member(transfer));
}

void transfer_want_turn(struct transfer *transfer)
{
    struct common *common = transfer->common;
    raft_id leader = raft_leader(common->raft);
    int64_t now = common_now(common);
    if (now < transfer->wanted_ns + TRANSFER_RETRY_NS)
        return;
    transfer->wanted_ns = now;
    if (leader == common->identity.member_id)
        lead_turn(transfer);
    else if (leader != RAFT_NOBODY)
        ask_for_store(transfer, leader);
    /* Without a leader any member will do: the longest log may be this one, and hold changes of the
     * membership that it cannot apply without a store, so that it does not stand for election. */
    else if (common->leader_lost_ns && now - common->leader_lost_ns > TRANSFER_LEADERLESS_NS)
        ask_for_store(transfer, next_member(transfer));
}

/* Decides on a fetched store that has arrived. It is discarded if it is no longer needed, if the
 * log cannot continue it, or if its last entry is not the log's. It is installed only when a
 * restart would know that entry as committed. */
void transfer_fetched_turn(struct transfer *transfer)
{
    struct common *common = transfer->common;
    struct transfer_in *in = &transfer->in;
    raft_index index = in->mark.applied;
    if (!transfer_takes_store(transfer)) {
        transfer_in_discard(transfer);
    } else if (index < transfer->snapshotter->marked ||
               (index < store_applied(common->store) &&
                !snapshotter_membership_at(transfer->snapshotter, index).size)) {
        TRACE(common->trace, "arrival ends: it is older than the log");
        transfer_in_discard(transfer);
    } else if (logwriter_commit_is_durable(transfer->writer, index)) {
        if (raftlog_term(&common->raftlog, index) == in->mark.term) {
            in->state = IN_MARKED;
            in->install_wanted = true;
        } else {
            TRACE(common->trace, "arrival ends: its last entry is not the log's");
            transfer_in_discard(transfer);
        }
    }
}
