/* Removes ephemeral hosts after EPHEMERAL_ABSENCE_MS of absence, and refunds their uses. Each
 * member that feeds hosts does so. It polls the others' reports only while such hosts exist.
 *
 * Invariants
 *   - Absence is measured on the monotonic clock, and only while this member runs with a quorum.
 *     It begins again when any member starts, because that one has lost its reports.
 *   - Unless the host has stopped cleanly, it also begins again while a member is silent.
 *   - A host stays while a rollout has admitted it or lists it as lost. Its removal would let the
 *     change reach another host.
 *   - A removal is a withdrawal (enrolment.h) of the record that was examined. So it refunds
 *     once, and never for a revoked host.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_EPHEMERAL_H
#define CLUSTER_FLEET_EPHEMERAL_H

#include "cluster/fleet/enrolment.h"
#include "cluster/fleet/host_service.h"

#define EPHEMERAL_ABSENCE_MS 600000
#define EPHEMERAL_SWEEP_MS 20000

struct ephemeral {
    const struct host_service_options *options; /* set by the caller; all else is zeroed */

    /* private */
    enum { EPHEMERAL_IDLE, EPHEMERAL_READING, EPHEMERAL_REMOVING } state;
    bool has_hosts;  /* at the last sweep */
    bool is_current; /* no record of a host has changed since the last sweep began */
    bool is_stopping;
    int64_t ticked_ms, sweep_ms; /* of the last tick, and of the next sweep */
    int64_t serving_since_ms;    /* this member has run with a quorum since then, without a gap */
    int64_t complete_since_ms;   /* no member has been silent since then */
    struct kv_request read;
    kv_rev swept;      /* the revision of the last sweep */
    struct buf absent; /* the hosts that are still to be removed */
    struct enrolment removal;
};

/* Call it every second while this member can serve hosts. */
void ephemeral_tick(struct ephemeral *ephemeral);
/* Records of hosts may have changed. */
void ephemeral_note_change(struct ephemeral *ephemeral);
/* No tick may follow. */
void ephemeral_stop(struct ephemeral *ephemeral);
/* It holds no memory then. */
bool ephemeral_is_idle(const struct ephemeral *ephemeral);

#endif
