/* Changes of the membership: proposed until they are seen in the log.
 *
 * The leader may drop a change (one is pending) or put an empty entry in its place, and a forwarded
 * one may be lost. So it is proposed again every 500 ms, and the log may hold several copies, some
 * of them late. Each copy names the membership that the change was decided on: the first one
 * applied changes it and ends the request, and every member refuses the others (membership.h, M6).
 *
 * A member that is alone ceases to say so (admits_ns) when a change is requested, and proposes it
 * when the cache timeouts that a mount was given for being alone have run out (proto/kv.h,
 * KV_ALONE_MS).
 */
#ifndef CLUSTER_CHANGE_H
#define CLUSTER_CHANGE_H

#include "cluster/member/node.h"
#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/apply.h"

struct changes {
    struct common *common;
    const struct applier *applier; /* its observer: a mount */

    struct list waiting;  /* struct node_change, oldest first */
    struct list finished; /* those whose done is to be called */
    uint64_t count;       /* tokens are never used again */
    int64_t admits_ns;    /* then an alone member may admit another; 0: none is to be admitted */
};

extern const struct part_ops changes_part;

void changes_init(struct changes *changes);
/* See node_change_submit. */
void changes_submit(struct changes *changes, struct node_change *change);
/* A configuration entry was applied, or refused with code: ends the change that it is a copy of. */
void changes_applied(struct changes *changes, const uint64_t token[2], enum err_code code,
                     const struct err *err);

#endif
