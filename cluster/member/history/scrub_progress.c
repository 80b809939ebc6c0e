#include "cluster/member/history/scrub_progress.h"

/* index (8 bytes), phase (1), percent (1), whether the sender asks for a report (1) */
enum { KIND_REPORT = PEER_KIND_OWN + 96, REPORT_SIZE = 11 };

#define REPEAT_NS NS_PER_S

/* Returns the index of that member's report, or count if there is none. */
static size_t find(const struct scrub_progress *progress, raft_id id)
{
    size_t place = 0;
    while (place < progress->count && progress->reports[place].member_id != id)
        place++;
    return place;
}

/* Returns the last report of another member if it is about the newest scrub, and otherwise one with
 * the phase BEHIND. */
static struct scrub_report peer_report(const struct scrub_progress *progress, raft_id id)
{
    size_t place = find(progress, id);
    if (place < progress->count &&
        progress->reports[place].index >= store_scrub_index(progress->common->store))
        return progress->reports[place];
    return (struct scrub_report){.phase = KV_SCRUB_BEHIND};
}

static struct scrub_report own_report(const struct scrub_progress *progress)
{
    const struct raft_message *arrival = progress->transfer->in.message;
    raft_index index = store_scrub_index(progress->common->store);
    struct scrub_report report = {.index = index,
                                  .phase = scrubber_phase(progress->scrubber, index),
                                  .percent = progress->scrubber->percent};
    /* A store that is arriving from a pending member may bring the deleted data back. */
    if (arrival && peer_report(progress, arrival->from).phase != KV_SCRUB_DONE)
        report.phase = KV_SCRUB_BEHIND;
    return report;
}

static void send_report(struct scrub_progress *progress, raft_id to, bool asks)
{
    uint8_t frame[REPORT_SIZE];
    put_le64(frame, progress->sent.index);
    frame[8] = (uint8_t)progress->sent.phase;
    frame[9] = (uint8_t)progress->sent.percent;
    frame[10] = asks;
    if (common_has_peers(progress->common))
        (void)!peers_send_frame(progress->common->peers, to, PEER_RAFT, KIND_REPORT,
                                bytes_of(frame, sizeof frame));
}

static void on_frame(void *part, raft_id from, uint32_t kind, struct bytes bytes)
{
    struct scrub_progress *progress = part;
    struct common *common = progress->common;
    size_t place = find(progress, from);
    (void)kind;
    if (bytes.size < REPORT_SIZE || bytes.data[8] >= KV_SCRUB_PHASE_COUNT || bytes.data[9] > 100 ||
        !membership_find(&common->membership, from))
        return;
    CHECK(place < ARRAY_COUNT(progress->reports));
    progress->count += place == progress->count;
    progress->reports[place] = (struct scrub_report){
        from, get_le64(bytes.data), (enum kv_scrub_phase)bytes.data[8], bytes.data[9]};
    if (bytes.data[10])
        send_report(progress, from, false);
    if (!progress->repeat_ns && peer_report(progress, from).phase != KV_SCRUB_DONE)
        progress->repeat_ns = common_now(common) + REPEAT_NS;
}

static void on_membership(void *part, raft_index since)
{
    struct scrub_progress *progress = part;
    (void)since;
    for (size_t i = progress->count; i-- > 0;)
        if (!membership_find(&progress->common->membership, progress->reports[i].member_id))
            progress->reports[i] = progress->reports[--progress->count];
    /* A new member must be asked at once. Adding 1 avoids 0, which means that all are done. */
    progress->repeat_ns = common_now(progress->common) + 1;
}

/* Sends this member's report to the pending members, and requests theirs. With to_all, the others
 * get it too. Returns true if another member is pending. A reserved member has not joined yet, so
 * it has no data to erase. */
static bool send_reports(struct scrub_progress *progress, bool to_all)
{
    const struct common *common = progress->common;
    bool is_pending = false;
    for (size_t i = 0; i < common->membership.count; i++) {
        const struct membership_member *member = &common->membership.members[i];
        if (member->id == common->identity.member_id || member->generation == MEMBER_RESERVED)
            continue;
        bool asks = peer_report(progress, member->id).phase != KV_SCRUB_DONE;
        if (asks || to_all)
            send_report(progress, member->id, asks);
        is_pending |= asks;
    }
    return is_pending;
}

static bool end(void *part)
{
    struct scrub_progress *progress = part;
    if (!store_scrub_index(progress->common->store))
        return false;
    struct scrub_report report = own_report(progress);
    int64_t now = progress->common->phase_ns;
    bool is_news = report.index != progress->sent.index || report.phase != progress->sent.phase;
    if (!is_news && (!progress->repeat_ns || now < progress->repeat_ns))
        return false;
    bool is_pending = report.phase != KV_SCRUB_DONE;
    progress->sent = report;
    is_pending |= send_reports(progress, is_news || is_pending);
    progress->repeat_ns = is_pending ? now + REPEAT_NS : 0;
    return false;
}

static int64_t next_wake_ns(const void *part)
{
    const struct scrub_progress *progress = part;
    return progress->repeat_ns && store_scrub_index(progress->common->store) ? progress->repeat_ns
                                                                             : INT64_MAX;
}

const struct part_ops scrub_progress_part = {
    .end = end,
    .next_wake_ns = next_wake_ns,
    .on_membership = on_membership,
    .on_frame = on_frame,
    .frame_first = KIND_REPORT,
    .frame_last = KIND_REPORT,
};

void scrub_progress_get(const struct scrub_progress *progress, struct kv_member_status *member)
{
    const struct common *common = progress->common;
    struct peer_status peer;
    if (!store_scrub_index(common->store) ||
        membership_find(&common->membership, member->id)->generation == MEMBER_RESERVED)
        return;
    bool is_self = member->id == common->identity.member_id;
    struct scrub_report report = is_self ? own_report(progress) : peer_report(progress, member->id);
    bool is_absent =
        !is_self && report.phase != KV_SCRUB_DONE && !common_hears(common, member->id, &peer);
    member->scrub = is_absent ? KV_SCRUB_ABSENT : report.phase;
    member->scrub_percent = report.percent;
}
