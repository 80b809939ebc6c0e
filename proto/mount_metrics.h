/* The counters of a mount. The filesystem keeps them, and its member exports them
 * (kv_observer.metrics). Zeroed memory is the state at the start. Loop thread only. */
#ifndef PROTO_MOUNT_METRICS_H
#define PROTO_MOUNT_METRICS_H

#include "proto/base/histogram.h"

/* Groups of FUSE requests with similar costs. */
enum mount_operation {
    MOUNT_LOOKUP, /* names, attributes, link targets */
    MOUNT_LIST,
    MOUNT_OPEN,
    MOUNT_READ,
    MOUNT_WRITE,
    MOUNT_FLUSH,  /* close and fsync, which save */
    MOUNT_CHANGE, /* of names and attributes */
    MOUNT_LOCK,   /* includes the wait for other holders */
    MOUNT_OTHER,
    MOUNT_OPERATION_COUNT
};

struct mount_metrics {
    /* from receipt to response, in HISTOGRAM_FINE; without the files in .fs */
    struct histogram requests[MOUNT_OPERATION_COUNT];
    uint64_t requests_in_flight;
    uint64_t conflicts;                            /* in .fs/conflicts now */
    uint64_t conflicts_created, conflicts_evicted; /* since the daemon began */
    uint64_t crashes, upgrades; /* after which another daemon went on with the mount */
};

#endif
