#include "cluster/member/history/history_warning.h"

#include <ctype.h>
#include <inttypes.h>

#include "mvcc/store/busiest.h"

#define KEY_SHOWN_MAX 100

/* A duration in its largest unit that occurs at least twice, rounded down. */
struct rough_time {
    uint64_t count;
    const char *unit;
};

static struct rough_time rough_time_of(uint64_t seconds)
{
    static const struct rough_time units[] = {{86400, "d"}, {3600, "h"}, {60, "min"}};
    for (size_t i = 0; i < ARRAY_COUNT(units); i++)
        if (seconds / units[i].count >= 2)
            return (struct rough_time){seconds / units[i].count, units[i].unit};
    return (struct rough_time){seconds, "s"};
}

/* Sets ret to a clause that names the busiest prefix, if there is one, with a final NUL. */
static void name_writers(struct store *store, struct buf *ret)
{
    struct buf prefix = {0};
    store_find_busiest(store, &prefix);
    if (prefix.size) {
        buf_append(ret, BYTES_LITERAL("; most changes are in \""));
        /* A user's key must not be able to forge a line of the log. */
        for (size_t i = 0; i < prefix.size && i < KEY_SHOWN_MAX; i++)
            buf_append_u8(ret, iscntrl(prefix.data[i]) ? '?' : prefix.data[i]);
        buf_append_u8(ret, '"');
    }
    buf_append_u8(ret, 0);
    buf_release(&prefix);
}

/* Logs the warning, unless the time *quiet_ns has not come, or the remaining history is still as
 * long as its setting asks. advice has the cause and the remedy. */
static void warn(const struct common *common, const struct store_history *history,
                 int64_t *quiet_ns, const char *advice)
{
    struct store_settings settings;
    store_settings_get(common->store, &settings);
    kv_time age_ns = store_clock(common->store) - history->since;
    uint64_t age_s = age_ns > 0 ? (uint64_t)(age_ns / NS_PER_S) : 0;
    int64_t now = common_now(common);
    if (now < *quiet_ns || age_s >= settings.history_s)
        return;
    *quiet_ns = now + HISTORY_WARNING_PERIOD_NS;
    struct rough_time kept = rough_time_of(age_s), wanted = rough_time_of(settings.history_s);
    struct buf writers = {0};
    name_writers(common->store, &writers);
    common_say(common, LOG_LEVEL_WARNING,
               "history is cut short to %" PRIu64 " %s instead of %" PRIu64 " %s, because %s%s",
               kept.count, kept.unit, wanted.count, wanted.unit, advice,
               (const char *)writers.data);
    buf_release(&writers);
}

void history_warning_check(struct history_warning *warning, const struct common *common,
                           const struct store_history *history)
{
    /* The first call only notes the floor, which an earlier run may have raised. */
    bool was_shortened = warning->has_floor && history->floor > warning->floor;
    warning->has_floor = true;
    warning->floor = history->floor;
    if (was_shortened && history->reason == KV_HISTORY_QUOTA)
        warn(common, history, &warning->quota_quiet_ns,
             "the quota has no more space for it: raise it with \"concordfs config set "
             "quota SIZE\", or lower the setting history");
    else if (was_shortened && history->reason == KV_HISTORY_DISK)
        warn(common, history, &warning->disk_quiet_ns,
             "a disk is nearly full: free space on the disks of the data folders; \"concordfs "
             "status\" shows it on each member");
}
