/* Helpers for HTTP/1.1 responses: the content of /metrics. Loop thread only. */
#ifndef CLUSTER_API_HTTP_H
#define CLUSTER_API_HTTP_H

#include "cluster/api/api.h"

/* Appends Prometheus' text. */
void metrics_write(struct api *api, struct buf *ret);
/* Notes who leads: whether that has changed is counted. */
void metrics_note_leader(struct api *api, const struct kv_status *status);

#endif
