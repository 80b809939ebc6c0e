/* Counts the calls of each method, and how long they took, for /metrics. Loop thread only. */
#ifndef CLUSTER_RPC_CALLS_H
#define CLUSTER_RPC_CALLS_H

#include "cluster/host/histogram.h"
#include "cluster/rpc/rpc.h"
#include "proto/base/check.h"

#define CALLS_METHODS_MAX 80 /* etcd's API has 60 */

struct call_counts {
    const struct rpc_method *method; /* NULL: of none yet; the table is filled from its start */
    uint64_t started, handled[GRPC_UNAUTHENTICATED + 1];
    struct histogram took;
};

/* Zeros at first. */
struct calls {
    struct call_counts methods[CALLS_METHODS_MAX];
};

/* Counts a call that has begun, and one that has ended after took_ns. */
void calls_begun(struct calls *calls, const struct rpc_method *method);
void calls_ended(struct calls *calls, const struct rpc_method *method, enum grpc_status status,
                 int64_t took_ns);

/* Appends a histogram in Prometheus' form. labels: "" or such as "a=\"1\",". */
void calls_write_histogram(struct buf *ret, const char *name, const char *labels,
                           const struct histogram *histogram);
/* Appends what was counted, by the names of gRPC's own monitoring. */
void calls_write(const struct calls *calls, struct buf *ret);

#endif
