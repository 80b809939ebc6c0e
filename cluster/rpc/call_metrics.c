#include "cluster/rpc/call_metrics.h"

#include <stdio.h>

#include "cluster/rpc/metrics_text.h"

#define LABELS_SIZE 192

/* By status; gRPC's own words. */
static const char *const codes[] = {
    "OK",       "Canceled",        "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",   "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",      "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated",
};

/* Returns the counters of method, and adds them if it is new; NULL if the table is full. A linear
 * search is enough, because the frequent methods tend to be added first. */
static struct call_counts *counts_of(struct call_metrics *metrics, const struct rpc_method *method)
{
    for (size_t i = 0; i < CALL_METRICS_METHODS_MAX; i++) {
        struct call_counts *counts = &metrics->methods[i];
        if (!counts->method)
            counts->method = method;
        if (counts->method == method)
            return counts;
    }
    return NULL;
}

void call_metrics_register(struct call_metrics *metrics, const struct rpc_method *method)
{
    (void)counts_of(metrics, method);
}

void call_metrics_begun(struct call_metrics *metrics, const struct rpc_method *method)
{
    struct call_counts *counts = counts_of(metrics, method);
    if (counts)
        counts->started++;
}

void call_metrics_ended(struct call_metrics *metrics, const struct rpc_method *method,
                        enum grpc_status status, int64_t took_ns)
{
    struct call_counts *counts = counts_of(metrics, method);
    if (!counts || (size_t)status >= ARRAY_COUNT(codes))
        return;
    counts->handled[status]++;
    histogram_add(&counts->took, HISTOGRAM_COARSE, took_ns);
}

/* rpc_method.is_unary describes only the request. Alerts on slow calls select the type "unary", and
 * must not see these long responses. */
static const char *type_of(const struct rpc_method *method)
{
    static const char *const server_streams[] = {
        "/etcdserverpb.KV/RangeStream",
        "/etcdserverpb.Maintenance/Snapshot",
        "/v3electionpb.Election/Observe",
        "/grpc.health.v1.Health/Watch",
    };
    for (size_t i = 0; i < ARRAY_COUNT(server_streams); i++)
        if (strcmp(method->path, server_streams[i]) == 0)
            return "server_stream";
    return method->is_unary ? "unary" : "bidi_stream";
}

/* Formats a path such as "/etcdserverpb.KV/Put" as labels. */
static void labels_of(const struct rpc_method *method, char ret[LABELS_SIZE])
{
    const char *service = method->path + 1, *name = strrchr(method->path, '/') + 1;
    (void)snprintf(ret, LABELS_SIZE, "grpc_method=\"%s\",grpc_service=\"%.*s\",grpc_type=\"%s\"",
                   name, (int)(name - service - 1), service, type_of(method));
}

static void write_started(const struct call_counts *counts, const char *name, const char *labels,
                          struct buf *ret)
{
    metrics_text_sample(ret, name, labels, (double)counts->started);
}

/* Writes zeros too: rate() misses the errors that a series begins with. */
static void write_handled(const struct call_counts *counts, const char *name, const char *labels,
                          struct buf *ret)
{
    char with_code[LABELS_SIZE + 32];
    for (size_t code = 0; code < ARRAY_COUNT(codes); code++) {
        (void)snprintf(with_code, sizeof with_code, "grpc_code=\"%s\",%s", codes[code], labels);
        metrics_text_sample(ret, name, with_code, (double)counts->handled[code]);
    }
}

static void write_durations(const struct call_counts *counts, const char *name, const char *labels,
                            struct buf *ret)
{
    metrics_text_histogram(ret, name, labels, &counts->took, HISTOGRAM_COARSE);
}

static const struct {
    const char *name, *help;
    enum metric_type type;
    void (*write)(const struct call_counts *counts, const char *name, const char *labels,
                  struct buf *ret);
} families[] = {
    {"grpc_server_started_total", "Calls that have begun.", METRIC_COUNTER, write_started},
    {"grpc_server_handled_total", "Calls that have ended.", METRIC_COUNTER, write_handled},
    {"grpc_server_handling_seconds", "Durations of calls.", METRIC_HISTOGRAM, write_durations},
};

void call_metrics_write(const struct call_metrics *metrics, struct buf *ret)
{
    char labels[LABELS_SIZE];
    metrics_text_counter(ret, "etcd_network_client_grpc_received_bytes_total",
                         "Bytes of messages from clients.",
                         (double)metrics->traffic.received_bytes);
    metrics_text_counter(ret, "etcd_network_client_grpc_sent_bytes_total",
                         "Bytes of messages to clients.", (double)metrics->traffic.sent_bytes);
    for (size_t i = 0; i < ARRAY_COUNT(families) && metrics->methods[0].method; i++) {
        metrics_text_header(ret, families[i].name, families[i].type, families[i].help);
        for (size_t k = 0; k < CALL_METRICS_METHODS_MAX && metrics->methods[k].method; k++) {
            labels_of(metrics->methods[k].method, labels);
            families[i].write(&metrics->methods[k], families[i].name, labels, ret);
        }
    }
}
