/* The damage of this member's store, as a lasting state. Collects what the backend has met
 * (mvcc/backend/findings.h), keeps it on the disk, and finds out which files it affects.
 *
 * Invariants
 *   - Damage ends only when it is known to be gone: the value was read intact or was deleted, the
 *     store was replaced, or a whole check has found nothing. A restart does not end it.
 *   - A damaged value that only history refers to does not make the member unhealthy. It is still
 *     repaired, and the store is not sent to others until then.
 *   - Rows that contradict each other are not damage. They stop the member.
 *
 * Loop thread only, except for the run functions of the jobs.
 */
#ifndef CLUSTER_DAMAGE_H
#define CLUSTER_DAMAGE_H

#include "cluster/member/damage/record.h"
#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/apply.h"

struct damage {
    struct common *common;
    const struct applier *applier;

    struct damage_record record;
    size_t old_count;           /* of its values */
    struct damaged_files files; /* as of the last survey */
    uint64_t discoveries;       /* grows with each damage that was not known */
    int64_t began_ns;           /* since when there is any */
    uint64_t repaired_values, repaired_stores;
    bool is_announced; /* in the log, and its end is not yet */

    struct damage_saving {
        struct worker_job job;
        bool in_flight, is_due;
        int64_t next_ns; /* not before */
        struct buf note;
        struct err err;
    } saving;

    struct damage_surveying {
        struct worker_job job;
        bool in_flight, is_due;
        int64_t began_ns, next_ns;
        raft_index applied; /* at the last survey, like walks */
        uint64_t walks;
        struct damage_survey survey; /* with its own copy of the values */
        struct err err;
    } surveying;
};

extern const struct part_ops damage_part;

/* Reads the record. missing: NULL, or why the member has started without a store. */
void damage_open(struct damage *damage, const char *missing);
/* Takes the new findings of the backend. */
void damage_collect(struct damage *damage);
/* Adds damage that only another store repairs. */
void damage_add_tables(struct damage *damage, const struct err *why);
/* Ends the damage of the count rows that were read intact after a repair. */
void damage_end_values(struct damage *damage, const struct backend_op *rows, size_t count);

void damage_check_began(struct damage *damage);
/* Takes the progress of the check. It is saved within some seconds. */
void damage_check_advanced(struct damage *damage, const struct check_progress *progress);
/* The check has read the whole store. */
void damage_check_ended(struct damage *damage);

static inline bool damage_needs_store(const struct damage *damage)
{
    return damage->record.broad.has_tables || damage->record.broad.has_unlisted;
}

/* Returns true if any damage is known, even of old versions. */
static inline bool damage_is_known(const struct damage *damage)
{
    return damage_needs_store(damage) || damage->record.values.size || damage->applier->is_damaged;
}

/* Returns true if the affected files are about to be known. */
bool damage_is_surveying(const struct damage *damage);
void damage_get_status(const struct damage *damage, struct kv_damage_status *ret);
/* Describes the damage for the operator. Returns false if the member is healthy, which it also is
 * with a damaged value that only history refers to. */
bool damage_describe(const struct damage *damage, struct err *ret);

#endif
