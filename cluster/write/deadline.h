/* Deadlines of requests. A timeout limits the time without progress, not the time of the request:
 * it begins again whenever a slow link, flush or apply advances (cluster/member/slowness.h).
 */
#ifndef CLUSTER_DEADLINE_H
#define CLUSTER_DEADLINE_H

#include "proto/base/limits.h"

/* Later progress does not count, because it may be that of other requests. */
#define PROGRESS_WAIT_MAX_NS (600 * NS_PER_S)

/* Returns when a request times out. It began at begun_ns, and without progress it would time out at
 * deadline_ns. progress_ns: the time of the last progress. */
static inline int64_t deadline_after_progress(int64_t begun_ns, int64_t deadline_ns,
                                              int64_t progress_ns)
{
    int64_t extension_ns = progress_ns > begun_ns ? progress_ns - begun_ns : 0;
    return deadline_ns +
           (extension_ns < PROGRESS_WAIT_MAX_NS ? extension_ns : PROGRESS_WAIT_MAX_NS);
}

#endif
