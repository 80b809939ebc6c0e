/* The paused folders (proto/rollout_pause.h) in the status of a member. Pure. */
#ifndef CLUSTER_FLEET_PAUSE_STATUS_H
#define CLUSTER_FLEET_PAUSE_STATUS_H

#include "proto/kv.h"
#include "proto/status_report.h"

/* Writes a line for each pause among keys, the range from ROLLOUT_PREFIX on. Unless the reader
 * is_privileged, it gets only their number: it may have no right to know the folders. */
void pause_status_write(const struct kv_range_result *keys, bool is_privileged,
                        const struct status_writer *to);

#endif
