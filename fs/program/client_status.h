/* The status of a client, for "concordfs status", "concordfs health" and .fs/status.
 *
 * Its line "role: client" tells it from a member's. A line "alarm" means that an operator is
 * needed.
 */
#ifndef FS_PROGRAM_CLIENT_STATUS_H
#define FS_PROGRAM_CLIENT_STATUS_H

#include "cluster/mirror/feeder.h"
#include "cluster/mirror/gate.h"
#include "fs/hook/hook.h"
#include "fs/program/mount_options.h"
#include "fs/program/sync_target.h"
#include "fs/sync/engine.h"
#include "proto/status_report.h"

struct client_status {
    const char *data_path;
    struct kv *kv;
    const struct gate_state *state; /* without --check, only its mirror is set */
    const struct mount_options *options;
    const char *problem;   /* of the mount or the directory; may be NULL */
    struct feeder *feeder; /* these may be NULL */
    struct hook *hook;
    const char *refusal; /* why the source does not accept this host */
    bool ignores_invitation;
};

void client_status_write(const struct status_writer *to, const struct client_status *status);
/* Returns the warning of a host that ignores its invitation, and follows prefix with the data
 * folder data. The caller frees it. */
char *client_status_invitation_warning(struct bytes prefix, const char *data);
/* Returns a warning if files are unreadable, or if a PATH or the whole prefix matches no file, as
 * after a typing mistake. Otherwise returns NULL. The caller frees it. */
char *client_status_sync_warning(const struct engine_state *state);
/* Adds the lines of a sync client. */
void client_status_write_sync(const struct status_writer *to, const struct sync_target *target,
                              const struct gate_state *gate, const struct engine_state *state);

#endif
