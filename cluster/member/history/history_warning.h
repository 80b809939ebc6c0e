/* Warns when history is deleted before its configured age, for lack of quota or disk space.
 *
 * Every member logs it, with the remedy and the busiest prefix. A busy cluster shortens its history
 * many times a minute, so a warning with the same cause is repeated only after
 * HISTORY_WARNING_PERIOD_NS. Loop thread only. */
#ifndef CLUSTER_HISTORY_WARNING_H
#define CLUSTER_HISTORY_WARNING_H

#include "cluster/member/part/common.h"

#define HISTORY_WARNING_PERIOD_NS (3600 * NS_PER_S)

/* Zeroed memory is the state at the start. */
struct history_warning {
    bool has_floor;
    kv_rev floor;                          /* at the previous check */
    int64_t quota_quiet_ns, disk_quiet_ns; /* no warning with that cause before this time */
};

/* Logs a warning if history was shortened since the previous call. */
void history_warning_check(struct history_warning *warning, const struct common *common,
                           const struct store_history *history);

#endif
