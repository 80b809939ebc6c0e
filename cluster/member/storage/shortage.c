#include "cluster/member/storage/shortage.h"

#include "cluster/member/storage/snapshotter.h"
#include "cluster/member/storage/space.h"
#include "cluster/member/storage/transfer.h"

/* State (1 byte), obstacle (1), free bytes (8). Later versions may append to it. */
enum { SHORTAGE_KIND_REPORT = PEER_KIND_OWN + 42, REPORT_SIZE = 10 };

/* ---- reports ---- */

static enum disk_obstacle find_obstacle(const struct shortage *shortage)
{
    const struct space *space = shortage->space;
    if (space->lacks_inodes)
        return OBSTACLE_INODES;
    if (space_is_stalled(space))
        return OBSTACLE_STALLED;
    if (space->backup_count || space->transfer->out.copy)
        return OBSTACLE_READER;
    return OBSTACLE_NONE;
}

static struct disk_report describe_own(const struct shortage *shortage)
{
    const struct space *space = shortage->space;
    if (!space_is_short(space))
        return (struct disk_report){.state = DISK_FINE};
    return (struct disk_report){space->is_low ? DISK_LOW : DISK_TIGHT, find_obstacle(shortage),
                                space->snapshotter->disk_free};
}

static void send_own(struct shortage *shortage, int64_t now)
{
    uint8_t frame[REPORT_SIZE] = {(uint8_t)shortage->own.state, (uint8_t)shortage->own.obstacle};
    put_le64(frame + 2, shortage->own.free);
    common_tell(shortage->common, SHORTAGE_KIND_REPORT, bytes_of(frame, sizeof(frame)));
    shortage->sent_ns = now;
}

static void forget(struct shortage *shortage, size_t i)
{
    shortage->peers[i] = shortage->peers[--shortage->peer_count];
}

static void on_frame(void *part, raft_id from, uint32_t kind, struct bytes bytes)
{
    struct shortage *shortage = part;
    (void)kind;
    if (bytes.size < REPORT_SIZE || bytes.data[0] > DISK_LOW)
        return;
    struct disk_report report = {bytes.data[0], bytes.data[1], get_le64(bytes.data + 2)};
    for (size_t i = shortage->peer_count; i-- > 0;)
        if (shortage->peers[i].id == from)
            forget(shortage, i);
    if (report.state != DISK_FINE && shortage->peer_count < ARRAY_COUNT(shortage->peers))
        shortage->peers[shortage->peer_count++] =
            (struct shortage_peer){from, common_now(shortage->common), report};
    common_wake(shortage->common);
}

struct disk_report shortage_get(const struct shortage *shortage, raft_id id)
{
    const struct common *common = shortage->common;
    if (id == common->identity.member_id)
        return describe_own(shortage);
    for (size_t i = 0; i < shortage->peer_count; i++)
        if (shortage->peers[i].id == id &&
            common_now(common) < shortage->peers[i].heard_ns + SPACE_MEMORY_NS)
            return shortage->peers[i].report;
    return (struct disk_report){.state = space_is_low(shortage->space, id) ? DISK_LOW : DISK_FINE};
}

/* ---- the history that is wanted ---- */

uint64_t shortage_wanted_by(const struct disk_report *report, uint64_t history_bytes)
{
    if (report->state == DISK_FINE)
        return 0;
    uint64_t lacking = SPACE_ENOUGH - min_u64(report->free, SPACE_ENOUGH);
    if (report->state == DISK_LOW) {
        bool helps = !report->obstacle && lacking && history_bytes >= lacking &&
                     history_bytes >= SHORTAGE_HISTORY_MIN;
        return helps || MUTANT(SPACE_DELETES_IN_VAIN)
                   ? min_u64(lacking + SHORTAGE_SLACK, history_bytes)
                   : SHORTAGE_HOPELESS;
    }
    /* A tight disk still works. The history may keep half of what it and the margin add up to. */
    uint64_t margin = report->free - min_u64(report->free, SPACE_LOW);
    if (report->obstacle || history_bytes <= margin || history_bytes < SHORTAGE_SLACK)
        return 0;
    return min_u64(lacking + SHORTAGE_SLACK, (history_bytes - margin) / 2);
}

static bool is_absent(const struct shortage *shortage, raft_id id)
{
    const struct common *common = shortage->common;
    struct peer_status peer;
    if (id == common->identity.member_id)
        return false;
    bool was_heard = common->peers && peers_find(common->peers, id, &peer) && peer.last_contact_ns;
    int64_t heard_ns = was_heard ? peer.last_contact_ns : shortage->began_ns;
    return common_now(common) - heard_ns >= SHORTAGE_ABSENT_NS;
}

/* Returns the least number of bytes that satisfies a majority of voters: the middle one of their
 * sorted needs. */
static uint64_t wanted_by_majority(const struct shortage *shortage,
                                   const struct raft_id_set *voters, uint64_t history_bytes)
{
    uint64_t ascending[ARRAY_COUNT(voters->ids)];
    for (size_t i = 0; i < voters->count; i++) {
        struct disk_report report = shortage_get(shortage, voters->ids[i]);
        uint64_t wanted = is_absent(shortage, voters->ids[i])
                              ? SHORTAGE_HOPELESS
                              : shortage_wanted_by(&report, history_bytes);
        size_t place = i;
        for (; place > 0 && ascending[place - 1] > wanted; place--)
            ascending[place] = ascending[place - 1];
        ascending[place] = wanted;
    }
    if (!voters->count)
        return 0;
    return ascending[MUTANT(SPACE_DELETES_FOR_ONE) ? voters->count - 1 : voters->count / 2];
}

uint64_t shortage_wanted(const struct shortage *shortage, uint64_t history_bytes, uint64_t surplus)
{
    const struct membership *membership = &shortage->common->membership;
    const struct raft_conf_state *state = &membership->configuration;
    if (!space_is_short(shortage->space) && !shortage->peer_count && !shortage->space->low_count)
        return 0;
    uint64_t incoming = wanted_by_majority(shortage, &state->voters, history_bytes);
    uint64_t outgoing = wanted_by_majority(shortage, &state->voters_outgoing, history_bytes);
    uint64_t wanted = incoming > outgoing ? incoming : outgoing;
    wanted = wanted == SHORTAGE_HOPELESS ? 0 : wanted;
    for (size_t i = 0; i < membership->count; i++) {
        struct disk_report report = shortage_get(shortage, membership->members[i].id);
        uint64_t bytes = shortage_wanted_by(&report, history_bytes);
        if (bytes != SHORTAGE_HOPELESS && min_u64(bytes, surplus) > wanted)
            wanted = min_u64(bytes, surplus);
    }
    return wanted;
}

/* ---- turns ---- */

/* Needs no timer: a disk that is not fine is measured once a second, and each result is a turn. */
static bool end(void *part)
{
    struct shortage *shortage = part;
    struct disk_report before = shortage->own;
    if (shortage->common->stopping)
        return false;
    if (!shortage->began_ns)
        shortage->began_ns = shortage->common->phase_ns;
    shortage->own = describe_own(shortage);
    if (!before.state && !shortage->own.state && !shortage->peer_count)
        return false;
    int64_t now = shortage->common->phase_ns;
    for (size_t i = shortage->peer_count; i-- > 0;)
        if (now >= shortage->peers[i].heard_ns + SPACE_MEMORY_NS)
            forget(shortage, i);
    if (shortage->own.state != before.state || shortage->own.obstacle != before.obstacle ||
        (shortage->own.state && now >= shortage->sent_ns + SPACE_PERIOD_NS / 2))
        send_own(shortage, now);
    return false;
}

const struct part_ops shortage_part = {
    .end = end,
    .on_frame = on_frame,
    .frame_first = SHORTAGE_KIND_REPORT,
    .frame_last = SHORTAGE_KIND_REPORT,
};
