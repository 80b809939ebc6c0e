#include "proto/quota_room.h"

#include "proto/base/limits.h"

#define DISK_BYTES_PER_BYTE 3 /* staging, log and store */
#define MARGIN_PARTS 256

static uint64_t smaller(uint64_t left, uint64_t right)
{
    return left < right ? left : right;
}

uint64_t quota_margin(uint64_t limit)
{
    return smaller(limit / MARGIN_PARTS, REQUEST_SIZE_MAX);
}

static uint64_t kept_history_max(const struct quota_usage *usage)
{
    bool is_displaced =
        usage->reason == KV_HISTORY_QUOTA && usage->history_ns < QUOTA_RECENT_S * NS_PER_S;
    return is_displaced ? quota_margin(usage->limit) : usage->limit / QUOTA_KEPT_PARTS;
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
                                .reason = status->history_reason,
                                .history_ns = status->clock - status->history_since};
    return usage.limit ? quota_room(&usage) : UINT64_MAX;
}

uint64_t disk_room_of_status(const struct kv_status *status)
{
    return status->is_disk_low ? status->disk_free / DISK_BYTES_PER_BYTE : UINT64_MAX;
}

bool disk_room_is_used_up(const struct kv_status *status)
{
    return disk_room_of_status(status) < FILE_SIZE_WHOLE;
}
