/* Membership changes, which are proposed repeatedly until they are applied.
 *
 * The leader may drop a change (because another is pending) or replace it with an empty entry, and
 * a forwarded change may be lost. A change is therefore proposed again every 500 ms, and the log
 * may contain several copies, some of them late. Each copy identifies the membership that the
 * change was based on. The first copy to be applied changes that membership and completes the
 * request; every member rejects the others, because their base is gone (membership.h).
 *
 * A sole member with a mount stops reporting that it is alone (admits_ns) when a change other than
 * an update is requested. It proposes the change only after the cache timeouts that its mount was
 * granted for being alone have expired (proto/kv.h, KV_ALONE_MS).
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
    uint64_t count;       /* of changes so far; makes the token that identifies each one unique */
    /* From this time on, a member that was alone may add another; 0: none is to be added. */
    int64_t admits_ns;
};

extern const struct part_ops changes_part;

void changes_init(struct changes *changes);
/* The callback runs once, on the loop, never inside this call. Errors:
 *   INVALID, NOT_FOUND, EXISTS   what membership_check and the core say when it is applied
 *   CONFLICT                     the membership is another now; by this very change where a snapshot took
 *                                the place of the entry that made it: look before you ask again
 *   NO_LEADER, CLOSING           nothing happened
 *   TIMEOUT                      it may have happened, or happen yet */
void changes_submit(struct changes *changes, struct node_change *change);
/* A configuration entry was applied, or refused with code: ends the change that it is a copy of. */
void changes_applied(struct changes *changes, const uint64_t token[2], enum err_code code,
                     const struct err *err);

#endif
