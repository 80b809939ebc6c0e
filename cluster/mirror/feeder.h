/* A feeder connects a mirror to its source, and keeps reconnecting. A client mount has one: for the
 * members of a cluster (member_feeder.h), or for a plain etcd (etcd_feeder.h).
 *
 * Loop thread only.
 */
#ifndef CLUSTER_MIRROR_FEEDER_H
#define CLUSTER_MIRROR_FEEDER_H

#include "cluster/mirror/mirror.h"
#include "proto/host_report.h"
#include "proto/status_report.h"

struct uv_loop_s;

/* What the daemon lends to a feeder. */
struct feeder_context {
    struct uv_loop_s *loop;
    struct mirror *mirror;
    const char *data_path; /* the locked data folder, where the feeder may keep files */
    void (*say)(void *context, enum log_level level, const char *line);
    /* An attempt to reach the source has failed at all its addresses, or was refused. A daemon that
     * has no copy ends with this error. */
    void (*unreachable)(void *context, const struct err *why);
    void (*retry)(void *context); /* an operator has run "host retry" on a member */
    void *context;
};

#define FEEDER_NAME_SIZE 65 /* as FLEET_NAME_SIZE */

struct feeder_identity {
    char name[FEEDER_NAME_SIZE];
    char group[FEEDER_NAME_SIZE]; /* "" on a plain etcd */
};

enum feeder_invitation {
    FEEDER_INVITATION_SETTLED,
    FEEDER_INVITATION_NEW,     /* no member has seen it yet */
    FEEDER_INVITATION_IGNORED, /* it is for another prefix than the copy */
};

struct feeder {
    /* Needs no network. The group is the invitation's until a member has accepted the host. */
    void (*identify)(struct feeder *feeder, struct feeder_identity *ret);
    /* Returns what has become of the invitation of this start. May be NULL. */
    enum feeder_invitation (*invitation)(struct feeder *feeder);
    /* Passes the host's state to the cluster: when it differs from the last one, and after each
     * reconnect. report is copied. May be NULL. */
    void (*report)(struct feeder *feeder, const struct host_report *report);
    /* Writes fields for "concordfs status", such as the name, group and current address. */
    void (*describe)(struct feeder *feeder, const struct status_writer *to);
    /* Connects again without a pause, as after mirror_adopt. */
    void (*reconnect)(struct feeder *feeder);
    /* Makes the enrolment final. Until then, close undoes it. May be NULL. */
    void (*keep_enrolment)(struct feeder *feeder);
    /* Sends the last report, if it is connected. closed runs once, later. The feeder is freed
     * before. */
    void (*close)(struct feeder *feeder, void (*closed)(void *context), void *context);
};

#endif
