/* The default of the quota; see space.h. */
#include "cluster/member/storage/snapshotter.h"
#include "cluster/member/storage/space.h"
#include "proto/level.h"

enum { SPACE_KIND_DISK = PEER_KIND_OWN + 41 }; /* 8 bytes: the size of the sender's disk */

#define STEP ((uint64_t)1024 * MIB)
#define PERIOD_NS (5 * NS_PER_S)

uint64_t space_quota_for(uint64_t smallest, uint64_t present, uint64_t live)
{
    /* In whole GiB: a tenth of the disk, rounded down, and twice the live data, rounded up. The
     * latter only limits how far the quota falls, and never raises it. */
    uint64_t wanted = smallest / 10 / STEP * STEP, needed = (2 * live + STEP - 1) / STEP * STEP;
    uint64_t lowest = needed < present ? needed : present;
    if (wanted < lowest)
        wanted = lowest;
    return wanted < QUOTA_DEFAULT ? QUOTA_DEFAULT : wanted;
}

static void note_disk(struct space_quota *quota, raft_id id, uint64_t size)
{
    const struct membership *membership = &quota->common->membership;
    for (size_t i = 0; i < membership->count; i++)
        if (membership->members[i].id == id)
            quota->disks[i] = (struct space_disk){id, size};
}

static void on_frame(void *part, raft_id from, uint32_t kind, struct bytes bytes)
{
    (void)kind;
    if (bytes.size == 8)
        note_disk(part, from, get_le64(bytes.data));
}

static void tell(struct space_quota *quota)
{
    struct common *common = quota->common;
    uint8_t size[8];
    put_le64(size, quota->snapshotter->disk_total);
    note_disk(quota, common->identity.member_id, quota->snapshotter->disk_total);
    common_tell(common, SPACE_KIND_DISK, bytes_of(size, sizeof(size)));
    quota->tell_ns = common_now(common) + PERIOD_NS;
}

/* Returns the size of the smallest disk; 0: that of some member is not known. */
static uint64_t find_smallest(const struct space_quota *quota)
{
    const struct membership *membership = &quota->common->membership;
    uint64_t smallest = quota->snapshotter->disk_total;
    for (size_t i = 0; i < membership->count; i++) {
        /* A membership change can move the members, so a slot may hold the size of another one. A
         * reserved member has not joined yet, and has no disk that could count. */
        uint64_t size = quota->disks[i].id == membership->members[i].id ? quota->disks[i].size : 0;
        if (membership->members[i].generation != MEMBER_RESERVED && size < smallest)
            smallest = size;
    }
    return smallest;
}

static void decide(struct space_quota *quota)
{
    struct common *common = quota->common;
    struct store_settings settings;
    struct store_history history;
    uint64_t smallest = find_smallest(quota);
    if (!smallest)
        return;
    quota->decide_ns = common_now(common) + PERIOD_NS;
    store_settings_get(common->store, &settings);
    store_history_get(common->store, &history);
    uint64_t present = settings.quota_of_disks;
    struct entry_request request = {
        .kind = ENTRY_QUOTA, .default_quota = space_quota_for(smallest, present, history.files)};
    /* Only a founder proposes the first default. Once there is one, every leader updates it. */
    if ((present || quota->is_founder) && request.default_quota != present &&
        proposer_propose_own(quota->proposer, common->raft, &request,
                             clock_wall_ns(common->clock)) == ERR_OK)
        common_wake(common);
}

/* The part requests no turns of its own. A member without turns writes nothing, so its quota does
 * not matter. */
static bool end(void *part)
{
    struct space_quota *quota = part;
    struct common *common = quota->common;
    if (common->stopping || quota->proposer->level < LEVEL_FILES)
        return false;
    int64_t now = common->phase_ns;
    if (now >= quota->tell_ns)
        tell(quota);
    if (now >= quota->decide_ns && raft_role(common->raft) == RAFT_LEADER &&
        !common_store_is_held(common))
        decide(quota);
    return false;
}

const struct part_ops space_quota_part = {
    .end = end,
    .on_frame = on_frame,
    .frame_first = SPACE_KIND_DISK,
    .frame_last = SPACE_KIND_DISK,
};
