#include "cluster/member/kv/retries.h"

enum {
    KIND_QUERY = PEER_KIND_OWN + 136, /* 8 bytes: a monotonic time of the sender */
    KIND_RECEIPT,                     /* that time; 8 bytes: the leader's last index */
};

#define PERIOD_NS (50 * NS_PER_MS)
#define QUERY_PERIOD_NS (PROPOSAL_PATIENCE_NS / 2)
/* While large (bulk) proposals are open, a link counts as busy for this much longer. That bridges
 * the pause between the last sign that one is being sent and the first that its entry is
 * arriving. */
#define BULK_GAP_NS (2 * NS_PER_S)
/* A receipt may never come. So the wait on a busy link also ends after this
 * time, plus what the open bulk data needs at the lowest rate. */
#define BUSY_PATIENCE_NS (10 * NS_PER_S)
#define BULK_RATE_MIN (4 * KIB) /* bytes per second, to the leader and back */

/* ---- receipts: the leader's last index, after it has received our proposals ---- */

/* The query would overtake proposals that still wait for the link. */
static void request_receipt(struct retries *retries, const struct peer_status *leader,
                            int64_t sent_ns, int64_t now)
{
    uint8_t query[8];
    if (!leader->connected || leader->has_unsent_messages || now < retries->next_query_ns)
        return;
    retries->next_query_ns = now + QUERY_PERIOD_NS;
    put_le64(query, (uint64_t)sent_ns);
    (void)!peers_send_frame(retries->common->peers, leader->id, PEER_RAFT, KIND_QUERY,
                            bytes_of(query, sizeof query));
}

static void send_receipt(struct common *common, raft_id to, uint64_t sent_ns)
{
    uint8_t receipt[16];
    put_le64(receipt, sent_ns);
    put_le64(receipt + 8, raft_last_index(common->raft));
    (void)!peers_send_frame(common->peers, to, PEER_RAFT, KIND_RECEIPT,
                            bytes_of(receipt, sizeof receipt));
    common_wake(common);
}

/* A time in the future is from a query before a reboot. */
static void on_receipt(struct retries *retries, struct proposal_receipt receipt)
{
    if (!retries->receipt.sent_ns && receipt.sent_ns < common_now(retries->common))
        retries->receipt = receipt;
}

static void on_frame(void *part, raft_id from, uint32_t kind, struct bytes bytes)
{
    struct retries *retries = part;
    struct common *common = retries->common;
    if (kind == KIND_QUERY && bytes.size == 8 && raft_role(common->raft) == RAFT_LEADER)
        send_receipt(common, from, get_le64(bytes.data));
    else if (kind == KIND_RECEIPT && bytes.size == 16 && from == raft_leader(common->raft))
        on_receipt(retries, (struct proposal_receipt){(int64_t)get_le64(bytes.data),
                                                      get_le64(bytes.data + 8)});
}

static void apply_receipt(struct retries *retries)
{
    if (raftlog_last(&retries->common->raftlog) < retries->receipt.last_index)
        return;
    if (retries->lost_ns < retries->receipt.sent_ns)
        retries->lost_ns = retries->receipt.sent_ns;
    retries->receipt = (struct proposal_receipt){0};
}

/* ---- repeating ---- */

/* Repeats the open proposals that were sent until before_ns. A before_ns of 0 means all of them. */
static void repeat_before(struct retries *retries, int64_t now, int64_t before_ns)
{
    struct common *common = retries->common;
    common_failed(common, proposer_repeat(retries->proposer, common->raft, now, before_ns,
                                          clock_wall_ns(common->clock)));
}

void retries_repeat_all(struct retries *retries)
{
    retries->receipt = (struct proposal_receipt){0};
    if (retries->proposer->open_count)
        repeat_before(retries, common_now(retries->common), 0);
}

void retries_note_loss(struct retries *retries)
{
    retries->lost_ns = common_now(retries->common);
}

/* Returns the time before which a proposal must have been sent to count as lost. That is overdue_ns
 * for an idle link. For a busy one it is earlier, because the entry may still be on its way. */
static int64_t presumed_lost_ns(const struct retries *retries, const struct peer_link *link,
                                int64_t overdue_ns)
{
    int64_t sending_ns = link->sending_ns, receiving_ns = link->receiving_ns[PEER_RAFT];
    int64_t busy_ns = sending_ns > receiving_ns ? sending_ns : receiving_ns;
    uint64_t bulk_bytes = retries->proposer->bulk_open_bytes;
    /* The leader is still acknowledging a backlog of this member's data. A proposal may be waiting
     * in that backlog, so none counts as lost, however old it is. */
    if (sending_ns && sending_ns > overdue_ns)
        return INT64_MIN;
    /* A slow frame is arriving from the leader, or a large proposal has only just left. The entry
     * may be on its way back, but the traffic may also be that of other entries, so this wait has a
     * limit. */
    if (busy_ns && busy_ns > overdue_ns - (bulk_bytes ? BULK_GAP_NS : 0))
        return overdue_ns - BUSY_PATIENCE_NS - (int64_t)(bulk_bytes / BULK_RATE_MIN) * NS_PER_S;
    return overdue_ns;
}

static void repeat_forwarded(struct retries *retries, const struct peer_status *leader, int64_t now)
{
    int64_t overdue_ns = now - PROPOSAL_PATIENCE_NS - retries->common->speed.delay_ns;
    int64_t before_ns = presumed_lost_ns(retries, &leader->link, overdue_ns);
    if (before_ns < overdue_ns)
        request_receipt(retries, leader, overdue_ns, now);
    bool knows_later_loss = retries->lost_ns && retries->lost_ns > before_ns;
    repeat_before(retries, now,
                  knows_later_loss && leader->connected ? retries->lost_ns : before_ns);
}

static void begin(void *part)
{
    struct retries *retries = part;
    const struct common *common = retries->common;
    int64_t now = common->phase_ns;
    struct peer_status leader;
    if (now < retries->next_ns)
        return;
    retries->next_ns = now + PERIOD_NS;
    apply_receipt(retries);
    if (!retries->proposer->open_count || raft_leader(common->raft) == RAFT_NOBODY)
        return;
    if (common->peers && peers_find(common->peers, raft_leader(common->raft), &leader) &&
        !MUTANT(SLOW_PROPOSAL_REPEATED))
        repeat_forwarded(retries, &leader, now);
    else
        repeat_before(retries, now, now - PROPOSAL_PATIENCE_NS);
}

static int64_t next_wake_ns(const void *part)
{
    const struct retries *retries = part;
    return retries->proposer->open_count ? retries->next_ns : INT64_MAX;
}

const struct part_ops retries_part = {.begin = begin,
                                      .next_wake_ns = next_wake_ns,
                                      .on_frame = on_frame,
                                      .frame_first = KIND_QUERY,
                                      .frame_last = KIND_RECEIPT};
