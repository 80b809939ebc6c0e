#include "proto/quota_room.h"

#include "proto/base/limits.h"

#define MARGIN_PARTS 256
#define KEPT_PARTS 16 /* at most this part of the quota is kept history */
#define NOTE_BYTES 96 /* more than the note of a typical revision */

static uint64_t smaller(uint64_t left, uint64_t right)
{
    return left < right ? left : right;
}

uint64_t quota_margin(uint64_t limit)
{
    return smaller(limit / MARGIN_PARTS, REQUEST_SIZE_MAX);
}

/* A copy of many small files leaves a note for each in the history. These must not make the history
 * worth deleting for the last few files. Steady writers, who have cut it short, need that space. */
static uint64_t kept_history_max(const struct quota_usage *usage)
{
    uint64_t notes = usage->is_cut_short ? 0 : smaller(usage->key_count, usage->revision_count);
    return smaller(quota_margin(usage->limit) + notes * NOTE_BYTES, usage->limit / KEPT_PARTS);
}

uint64_t quota_room(const struct quota_usage *usage)
{
    uint64_t taken = smaller(usage->used, usage->live + kept_history_max(usage));
    return usage->limit > taken ? usage->limit - taken : 0;
}

uint64_t quota_room_of_status(const struct kv_status *status)
{
    struct quota_usage usage = {.used = status->quota_used,
                                .live = status->quota_live,
                                .limit = status->quota_limit,
                                .key_count = status->key_count,
                                .revision_count =
                                    (uint64_t)(status->revision - status->compact_revision),
                                .is_cut_short = status->history_reason == KV_HISTORY_QUOTA};
    return usage.limit ? quota_room(&usage) : UINT64_MAX;
}
