/* Raises the cluster's level (proto/level.h) when every member knows a higher one.
 *
 * A member tells the level that it knows when it connects, so an upgraded member tells its new one
 * after its restart, and one whose upgrade was undone the old one. The leader proposes the lowest
 * of them: as a change of the membership, which counts only while the members are those that it was
 * decided on. Members that it does not hear keep the level where it is; a reserved place does not,
 * because the folder that joins as it is checked then.
 *
 * Before this member uses the new rules in its own entries, the level is durable in its tables. The
 * program of the first release reads those when it starts, and refuses them. It would pass over the
 * entry in the log.
 */
#ifndef CLUSTER_UPGRADE_H
#define CLUSTER_UPGRADE_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/apply.h"
#include "cluster/write/propose.h"

struct upgrade {
    struct common *common;
    struct applier *applier;   /* a checkpoint takes its token */
    struct proposer *proposer; /* gets the level when it is durable */

    int64_t again_ns;      /* the change is proposed again then: it may be lost, or refused */
    struct worker_job job; /* a checkpoint */
    bool in_flight;
    unsigned level;     /* that it makes durable */
    enum err_code code; /* this one and the next belong to the job */
    struct err err;
};

extern const struct part_ops upgrade_part;

#endif
