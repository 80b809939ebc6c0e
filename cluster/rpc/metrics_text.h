/* Writes the text format of Prometheus. Each function appends to ret.
 *
 * A metric is one header and then all its samples. labels is "" or a list such as a="1",b="2".
 * Nothing is escaped, so names, labels and help must not contain text from users. Pure. */
#ifndef CLUSTER_RPC_METRICS_TEXT_H
#define CLUSTER_RPC_METRICS_TEXT_H

#include "proto/base/bytes.h"
#include "proto/base/histogram.h"

enum metric_type { METRIC_GAUGE, METRIC_COUNTER, METRIC_HISTOGRAM };

void metrics_text_header(struct buf *ret, const char *name, enum metric_type type,
                         const char *help);
void metrics_text_sample(struct buf *ret, const char *name, const char *labels, double value);
/* Appends the buckets, sum and count of a histogram, in seconds. */
void metrics_text_histogram(struct buf *ret, const char *name, const char *labels,
                            const struct histogram *histogram, struct histogram_scale scale);

/* These append a whole metric that has one sample and no labels. */
void metrics_text_gauge(struct buf *ret, const char *name, const char *help, double value);
void metrics_text_counter(struct buf *ret, const char *name, const char *help, double value);

#endif
