#include "cluster/rpc/call_metrics.h"

#include <inttypes.h>
#include <stdio.h>

/* By status; gRPC's own words. */
static const char *const codes[] = {
    "OK",       "Canceled",        "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",   "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",      "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated",
};

/* The most frequent ones are used first, mostly. NULL: the table is full. */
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

void call_metrics_write_histogram(struct buf *ret, const char *name, const char *labels,
                                  const struct histogram *histogram)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < HISTOGRAM_COARSE.bound_count; i++) {
        sum += histogram->counts[i];
        buf_append_format(ret, "%s_bucket{%sle=\"%g\"} %" PRIu64 "\n", name, labels,
                          (double)(1U << i) / 1000, sum);
    }
    sum += histogram->counts[HISTOGRAM_COARSE.bound_count];
    buf_append_format(ret, "%s_bucket{%sle=\"+Inf\"} %" PRIu64 "\n", name, labels, sum);
    int size = (int)strlen(labels); /* without its last comma */
    const char *open = size ? "{" : "", *close = size ? "}" : "";
    size -= size > 0;
    buf_append_format(ret, "%s_sum%s%.*s%s %.6f\n%s_count%s%.*s%s %" PRIu64 "\n", name, open, size,
                      labels, close, (double)histogram->sum_us / 1e6, name, open, size, labels,
                      close, sum);
}

/* "/etcdserverpb.KV/Put" as labels. */
static void labels_of(const struct rpc_method *method, char ret[160])
{
    const char *service = method->path + 1, *name = strrchr(method->path, '/') + 1;
    (void)snprintf(ret, 160, "grpc_method=\"%s\",grpc_service=\"%.*s\",grpc_type=\"%s\",", name,
                   (int)(name - service - 1), service, method->is_unary ? "unary" : "bidi_stream");
}

static void head(struct buf *ret, const char *name, const char *type, const char *help)
{
    buf_append_format(ret, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void write_handled(const struct call_counts *counts, const char *labels, struct buf *ret)
{
    for (size_t code = 0; code < ARRAY_COUNT(codes); code++)
        if (counts->handled[code])
            buf_append_format(ret, "grpc_server_handled_total{grpc_code=\"%s\",%.*s} %" PRIu64 "\n",
                              codes[code], (int)strlen(labels) - 1, labels, counts->handled[code]);
}

void call_metrics_write(const struct call_metrics *metrics, struct buf *ret)
{
    char labels[160];
    if (!metrics->methods[0].method)
        return;
    head(ret, "grpc_server_started_total", "counter", "Calls that have begun.");
    for (const struct call_counts *one = metrics->methods;
         one < metrics->methods + CALL_METRICS_METHODS_MAX && one->method; one++) {
        labels_of(one->method, labels);
        buf_append_format(ret, "grpc_server_started_total{%.*s} %" PRIu64 "\n",
                          (int)strlen(labels) - 1, labels, one->started);
    }
    head(ret, "grpc_server_handled_total", "counter", "Calls that have ended.");
    for (const struct call_counts *one = metrics->methods;
         one < metrics->methods + CALL_METRICS_METHODS_MAX && one->method; one++) {
        labels_of(one->method, labels);
        write_handled(one, labels, ret);
    }
    head(ret, "grpc_server_handling_seconds", "histogram", "How long they took.");
    for (const struct call_counts *one = metrics->methods;
         one < metrics->methods + CALL_METRICS_METHODS_MAX && one->method; one++) {
        labels_of(one->method, labels);
        call_metrics_write_histogram(ret, "grpc_server_handling_seconds", labels, &one->took);
    }
}
