#include "cluster/rpc/metrics_text.h"

#include <inttypes.h>

void metrics_text_header(struct buf *ret, const char *name, enum metric_type type, const char *help)
{
    static const char *const types[] = {
        [METRIC_GAUGE] = "gauge", [METRIC_COUNTER] = "counter", [METRIC_HISTOGRAM] = "histogram"};
    buf_append_format(ret, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, types[type]);
}

static void append_sample(struct buf *ret, const char *name, const char *suffix, const char *labels,
                          double value)
{
    if (labels[0])
        buf_append_format(ret, "%s%s{%s} %.16g\n", name, suffix, labels, value);
    else
        buf_append_format(ret, "%s%s %.16g\n", name, suffix, value);
}

void metrics_text_sample(struct buf *ret, const char *name, const char *labels, double value)
{
    append_sample(ret, name, "", labels, value);
}

void metrics_text_histogram(struct buf *ret, const char *name, const char *labels,
                            const struct histogram *histogram, struct histogram_scale scale)
{
    const char *comma = labels[0] ? "," : "";
    uint64_t count = 0;
    for (size_t i = 0; i < scale.bound_count; i++) {
        count += histogram->counts[i];
        buf_append_format(ret, "%s_bucket{%s%sle=\"%g\"} %" PRIu64 "\n", name, labels, comma,
                          (double)(scale.first_ns << i) / 1e9, count);
    }
    count += histogram->counts[scale.bound_count];
    buf_append_format(ret, "%s_bucket{%s%sle=\"+Inf\"} %" PRIu64 "\n", name, labels, comma, count);
    append_sample(ret, name, "_sum", labels, (double)histogram->sum_us / 1e6);
    append_sample(ret, name, "_count", labels, (double)count);
}

void metrics_text_gauge(struct buf *ret, const char *name, const char *help, double value)
{
    metrics_text_header(ret, name, METRIC_GAUGE, help);
    metrics_text_sample(ret, name, "", value);
}

void metrics_text_counter(struct buf *ret, const char *name, const char *help, double value)
{
    metrics_text_header(ret, name, METRIC_COUNTER, help);
    metrics_text_sample(ret, name, "", value);
}
