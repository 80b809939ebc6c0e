/* Checks a publish against the limits of the cluster before anything is uploaded, because staged
 * data displaces history. The store checks again when it applies the change. */
#ifndef CLUSTER_COMMAND_FLEET_PUBLISH_LIMITS_H
#define CLUSTER_COMMAND_FLEET_PUBLISH_LIMITS_H

#include "cluster/command/fleet/publish_plan.h"

/* Skips the limits that an older member does not report. Errors:
 *   TOO_BIG    a file exceeds max_file_size
 *   TOO_WIDE   the change exceeds rename_keys or rename_bytes
 *   NO_SPACE   it exceeds the quota, or the disk of the member
 *   and those of client_call */
enum err_code publish_limits_check(const struct publish_plan *plan, struct err *err) MUST_USE;

#endif
