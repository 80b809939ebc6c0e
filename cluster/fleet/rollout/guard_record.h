/* What the guard of a "publish --rollback" contains (guard.h), and what it remembers of each host
 * for verdict.h. The guard is stored with the publish, so that the leader can roll back if the
 * command is gone. Its base is the state before the publish, which a rollback restores.
 *
 * Encoding: proto/schema/rollout.proto. Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_GUARD_RECORD_H
#define CLUSTER_FLEET_ROLLOUT_GUARD_RECORD_H

#include "cluster/fleet/rollout/exclusions.h"
#include "cluster/fleet/roster_view.h"

#define GUARD_PATTERNS_SIZE_MAX 16384 /* of --exclude; the leader matches them on its loop */

/* The values are stored, so they must not change. */
enum guard_host_flag {
    /* With --ignore-absent: the host was offline before the publish, and is not awaited while it is
     * absent. */
    GUARD_HOST_WAS_ABSENT = 1 << 0,
    /* These two flags mean that the host has failed on the base. Its failure then says nothing
     * about the change, and a rollback would bring back files that have failed on it. */
    GUARD_HOST_WAS_FAILING = 1 << 1,   /* --on-change or --probe */
    GUARD_HOST_WAS_REJECTING = 1 << 2, /* --check */
    /* The host has succeeded on the base. If any host has failed on the base, only the failure of a
     * host with this flag causes a rollback. */
    GUARD_HOST_HAS_ACCEPTED = 1 << 3
};
#define GUARD_HOST_HAS_FAILED (GUARD_HOST_WAS_FAILING | GUARD_HOST_WAS_REJECTING)

struct guard_host {
    uint64_t number; /* rollout_host_number, or of a member's own mount the member's id */
    unsigned flags;  /* enum guard_host_flag */
};

struct guard_record {
    kv_rev revision, base; /* the publish, and the state to restore; apply sets both */
    int64_t timeout_ms;    /* 0: no limit */
    struct bytes prefix;   /* of the mount that shows the folder (struct exclusions_top) */
    struct exclusions exclusions;
    /* The hosts whose files the publish changes, within the chosen group if there is one;
     * sorted. */
    struct guard_host *hosts;
    size_t host_count;
    bool is_base_rejected; /* by one of the hosts; not encoded */
};

/* Sorts the hosts, and appends the value for history_change.guard. Returns false if the value is
 * too large. */
bool guard_record_encode(struct guard_record *record, struct buf *ret) MUST_USE;
/* Returns false if the stored guard is malformed. ret lives in arena. */
bool guard_record_decode(const struct kv_item *item, struct arena *arena,
                         struct guard_record *ret) MUST_USE;

uint64_t guard_host_number(const struct roster_host *host);
/* Returns NULL if the guard does not have the host. */
struct guard_host *guard_record_find(const struct guard_record *record, uint64_t number);

/* Updates the flags of host by what it reports about states up to record->base. Such a report may
 * also arrive after the publish. record->revision is 0 before the publish. */
void guard_host_observe(struct guard_host *host, const struct guard_record *record,
                        const struct presence *presence, uint64_t cluster_id);
/* Sets record->is_base_rejected. Call it after observing all hosts, and before judging one. */
void guard_record_sum_up(struct guard_record *record);
/* Returns true if a failure of host causes no rollback. */
bool guard_host_is_excused(const struct guard_host *host, const struct guard_record *record);

#endif
