/* The period in which a certificate, credential or invitation is valid, and the only rule for when
 * its end is announced: in the last tenth of that period, and at most 30 days ahead. Automatic
 * renewal usually comes after two thirds, so it causes no warning, however short the period is.
 *
 * Pure.
 */
#ifndef CLUSTER_PLATFORM_VALIDITY_H
#define CLUSTER_PLATFORM_VALIDITY_H

#include <stdint.h>

#define VALIDITY_WARNING_DIVISOR 10
#define VALIDITY_WARNING_MAX_S (INT64_C(30) * 86400)

/* Seconds since 1970, because a certificate may end after the range of kv_time. */
struct validity {
    int64_t start_s, end_s;
};

/* Returns the time from which the end is announced. */
static inline int64_t validity_due_s(struct validity validity)
{
    int64_t period_s = validity.end_s > validity.start_s ? validity.end_s - validity.start_s : 0;
    int64_t ahead_s = period_s / VALIDITY_WARNING_DIVISOR;
    return validity.end_s - (ahead_s < VALIDITY_WARNING_MAX_S ? ahead_s : VALIDITY_WARNING_MAX_S);
}

#endif
