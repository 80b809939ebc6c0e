/* The model's quota (sim_model.h): its counters, and the rule that admits writes. The rule is
 * written here again, so that it does not depend on proto/quota_room.h.
 *
 *     level        files                        files and history
 *     below 10     no limit of their own        the quota
 *     from 10 on   the quota, if they grow      the ceiling: twice the quota, and a sixteenth
 *
 * Restores and pins write records, whose sizes the model knows only within a range. Where the range
 * leaves a verdict open, the *ledger* decides: a real store that replays the same log. After an
 * entry that may have changed records, the model takes over the ledger's counters. After any other
 * entry, they must be equal.
 */
#ifndef TESTS_SIM_SIM_QUOTA_H
#define TESTS_SIM_SIM_QUOTA_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"

/* What the ledger has after an entry. */
struct sim_ledger {
    uint64_t used, overdraft, files;
    int64_t growth;
    bool is_refused; /* with NO_SPACE */
};

/* What the quota did with an entry. */
struct sim_verdict {
    enum sim_limit { SIM_LIMIT_NONE, SIM_LIMIT_FILES, SIM_LIMIT_TOTAL } refused_by;
    bool fits_live;        /* refused, although it fits once the history is deleted */
    bool is_at_full_quota; /* admitted only because it does not make the files larger */
    bool lacks_base;       /* proposed below level 10, and applied from there on */
    const char *problem;   /* NULL: none */
};

struct sim_quota {
    unsigned level;
    uint64_t limit, used;
    uint64_t overdraft; /* of used: what was taken while space was short */
    uint64_t live;      /* keys and values of the newest versions, without records and pins */
    uint64_t files_max; /* at least the same with them */
    uint64_t pinned;    /* at most, of values that only pins keep or have kept */
    uint64_t leases;    /* of used, beside live */
    int64_t growth;     /* of the files, from level 10 on */
    uint64_t base_min, base_max; /* the files when that level began */
    uint64_t wanted;             /* bytes of a write that waits for history to go; 0: none does */
    bool has_records;

    /* Of the entry being applied: */
    const struct sim_ledger *ledger; /* NULL: the quota is too large to matter */
    uint64_t base;
    bool has_history;
    uint64_t unknown; /* bytes that it may add to the files, or take, beside the known ones */
    struct sim_verdict verdict;
};

/* What a restore or pin writes. */
struct sim_plan {
    uint64_t paths;   /* files that it writes or deletes */
    uint64_t copied;  /* bytes of values that it stores again */
    int64_t growth;   /* of the files, without records */
    uint64_t revived; /* values that only the history had: they join the files at a compaction */
    bool is_pin, is_of_present;
};

void sim_quota_set_level(struct sim_quota *quota, unsigned level);

/* Begin and end an entry. has_history: a compaction can free bytes, or has yet to credit them. */
void sim_quota_begin(struct sim_quota *quota, const struct sim_ledger *ledger, uint64_t base,
                     bool has_history);
struct sim_verdict sim_quota_end(struct sim_quota *quota);

/* These three return OK or NO_SPACE. deletes: the txn may use the reserve. */
enum err_code sim_quota_admit_txn(struct sim_quota *quota, uint64_t bytes, int64_t growth,
                                  bool deletes);
enum err_code sim_quota_admit_lease(struct sim_quota *quota, bool is_of_mount, bool is_alarmed);
enum err_code sim_quota_admit_plan(struct sim_quota *quota, const struct sim_plan *plan);

/* Counts a new version of so many bytes, which changes the live bytes by live. */
void sim_quota_charge(struct sim_quota *quota, uint64_t bytes, int64_t live);
void sim_quota_credit(struct sim_quota *quota, uint64_t bytes);
void sim_quota_end_lease(struct sim_quota *quota);
/* Notes that the entry changes the records of so many paths, if they have any. */
void sim_quota_touch_records(struct sim_quota *quota, uint64_t paths);
/* Likewise for all that the model does not count of a plan, when it is written or its pin released. */
void sim_quota_touch_plan(struct sim_quota *quota, const struct sim_plan *plan);

/* Returns true if a member may delete history for the quota. */
bool sim_quota_is_due(const struct sim_quota *quota);

#endif
