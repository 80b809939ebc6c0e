/* The status of a client mount, for "concordfs status", "concordfs health" and .fs/status.
 *
 * Its line "role: client" tells it from a member's. A line "alarm" means that an operator is
 * needed.
 */
#ifndef FS_PROGRAM_CLIENT_STATUS_H
#define FS_PROGRAM_CLIENT_STATUS_H

#include "cluster/mirror/feeder.h"
#include "fs/hook/hook.h"
#include "proto/status_report.h"

struct client_status {
    const char *data_path;
    struct mirror *mirror;
    struct feeder *feeder; /* these may be NULL */
    struct hook *hook;
    const char *refusal; /* why the source does not accept this host */
};

void client_status_write(const struct status_writer *to, const struct client_status *status);

#endif
