#include "cluster/member/history/disk_round.h"

#include "cluster/member/history/retention.h"
#include "cluster/member/storage/space.h"
#include "proto/quota_room.h"

static bool is_about(uint64_t bytes, uint64_t other)
{
    return bytes >= other - other / 4 && bytes <= other + other / 4;
}

static bool has_lasted(struct disk_round *round, int64_t now)
{
    if (!round->wanted_ns)
        round->wanted_ns = now;
    return now - round->wanted_ns >= DISK_ROUND_CONFIRM_NS;
}

static void begin_if_wanted(struct disk_round *round, const struct shortage *shortage,
                            const struct store_history *history, int64_t now)
{
    uint64_t bytes = retention_history_bytes(history);
    uint64_t wanted = shortage_wanted(shortage, bytes, quota_left(history->used, history->limit));
    bool was_in_vain = round->state == DISK_ROUND_WAITING && is_about(wanted, round->wanted);
    /* Disks that are only tight must want a small history for a while (IDLE in disk_round.h). */
    bool may_be_passing =
        bytes < SPACE_LOW && !shortage->space->is_low && !shortage->space->low_count;
    CHECK(wanted <= bytes);
    if (!wanted) {
        *round = (struct disk_round){0};
    } else if (round->state == DISK_ROUND_IDLE && may_be_passing && !has_lasted(round, now)) {
        return;
    } else if (!was_in_vain || now >= round->ended_ns + round->pause_ns) {
        int64_t pause_ns = was_in_vain ? 4 * round->pause_ns : DISK_ROUND_PAUSE_NS;
        *round = (struct disk_round){
            .state = DISK_ROUND_DELETING,
            .history_bytes = bytes,
            .used = history->used,
            .wanted = wanted,
            .revision = history->revision,
            .pause_ns = pause_ns < DISK_ROUND_PAUSE_MAX_NS ? pause_ns : DISK_ROUND_PAUSE_MAX_NS};
    }
}

uint64_t disk_round_step(struct disk_round *round, const struct shortage *shortage,
                         const struct store_history *history, int64_t now)
{
    if (round->state == DISK_ROUND_IDLE ||
        (round->state == DISK_ROUND_WAITING && now >= round->ended_ns + DISK_ROUND_PAUSE_NS))
        begin_if_wanted(round, shortage, history, now);
    if (round->state == DISK_ROUND_IDLE)
        return 0;
    /* What the round has freed may not be on the disks yet, so it still counts as history. */
    uint64_t most = UINT64_MAX, total = round->used - round->wanted; /* of files and history */
    if (shortage_wanted(shortage, round->history_bytes, UINT64_MAX))
        most = total > history->limit ? total : history->limit;
    if (shortage_wanted(shortage, round->history_bytes, 0))
        most = min_u64(most, history->live + round->history_bytes - round->wanted);
    uint64_t above = quota_left(history->used, most);
    /* Deleting ends when enough is freed, or when all history from before the round is gone. */
    if (round->state == DISK_ROUND_DELETING && (!above || history->floor >= round->revision)) {
        round->state = DISK_ROUND_WAITING;
        round->ended_ns = now;
    }
    return round->state == DISK_ROUND_DELETING || above >= SHORTAGE_HISTORY_MIN ? above : 0;
}
