/* The standard process_* metrics of Prometheus, from getrusage(2) and /proc. */
#ifndef CLUSTER_API_METRICS_PROCESS_H
#define CLUSTER_API_METRICS_PROCESS_H

#include "proto/base/bytes.h"

/* Appends them. A value that cannot be read is left out. */
void metrics_process_write(struct buf *ret);

#endif
