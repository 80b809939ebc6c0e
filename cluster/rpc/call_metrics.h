/* Call counters and latencies per method, for /metrics. Loop thread only. */
#ifndef CLUSTER_RPC_CALL_METRICS_H
#define CLUSTER_RPC_CALL_METRICS_H

#include "cluster/rpc/rpc.h"
#include "proto/base/check.h"
#include "proto/base/histogram.h"

#define CALL_METRICS_METHODS_MAX 80 /* etcd's API has 60 */

struct call_counts {
    const struct rpc_method *method; /* NULL: of none yet; the table is filled from its start */
    uint64_t started, handled[GRPC_UNAUTHENTICATED + 1];
    struct histogram took;
};

/* Zeros at first. */
struct call_metrics {
    struct call_counts methods[CALL_METRICS_METHODS_MAX];
    struct rpc_traffic traffic;
};

/* Exports the series of method even before its first call. */
void call_metrics_register(struct call_metrics *metrics, const struct rpc_method *method);
/* Counts a call that has begun, and one that has ended after took_ns. */
void call_metrics_begun(struct call_metrics *metrics, const struct rpc_method *method);
void call_metrics_ended(struct call_metrics *metrics, const struct rpc_method *method,
                        enum grpc_status status, int64_t took_ns);

/* Appends what was counted, by the names of gRPC's own monitoring and of etcd. */
void call_metrics_write(const struct call_metrics *metrics, struct buf *ret);

#endif
