/* The daemon of "concordfs sync": a client (client_core.h) with fs/host/sync_output.h. */
#ifndef FS_PROGRAM_SYNC_CLIENT_H
#define FS_PROGRAM_SYNC_CLIENT_H

#include <stdatomic.h>

#include "fs/program/mount_arguments.h"
#include "fs/program/sync_target.h"
#include "fs/sync/forecast.h"
#include "proto/host_report.h"

/* Makes a first start install nothing, and end at its first verdict (dry_run.h). */
struct sync_preview {
    struct forecast_visitor visitor; /* runs on a worker */
    atomic_bool is_stopping;         /* the client sets these two */
    struct hook_status verdict;      /* with the exit status CMD_OK */
};

/* Checks the data folder, and runs the daemon as daemon_run does. Returns the exit status.
 * invitation may be empty, and preview NULL. */
int sync_client_start(struct mount_arguments *arguments, struct sync_target *target,
                      struct bytes invitation, struct sync_preview *preview);

#endif
