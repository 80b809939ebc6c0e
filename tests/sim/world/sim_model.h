/* A store simple enough to be believed: of each key the list of its versions, in memory. Committed entries are
 * replayed in it one by one; it says what each must have answered, and what stood where at any revision.
 *
 * It knows what clients of the simulator ask for: txns of puts, deletes, ranges and compares without nesting,
 * compactions, leases, sessions, the quota, notes, restores, pins and erasures; not renames, records, names.
 */
#ifndef TESTS_SIM_SIM_MODEL_H
#define TESTS_SIM_SIM_MODEL_H

#include "proto/base/entry.h"
#include "proto/history.h"
#include "tests/sim/world/sim_quota.h"

struct sim_version {
    kv_rev revision, create_revision;
    int64_t version, lease;
    bool is_deleted;
    struct bytes value;             /* lives as long as the model */
    kv_rev place;                   /* versions of a key with the same one share their stored value */
    raft_index erased;              /* the entry that erased it; 0: none */
    kv_rev erased_by;               /* a member with this revision has applied that entry */
};

/* The model does not know the places of changes in their revision. Lists have the right one, or this, which none has. */
#define SIM_SUB_MISSING 1000000

struct sim_key {
    struct bytes key;
    struct sim_version *versions;   /* ascending */
    size_t count, capacity;
};

/* What an entry did. */
struct sim_effect {
    uint64_t session, number;       /* 0: of no session */
    enum err_code code;
    kv_rev revision;                /* after it */
    bool changed, succeeded, repeated;
    int64_t deleted;                /* keys, by all its deletes */
    enum sim_lease_event {
        SIM_LEASE_NONE, SIM_LEASE_GRANTED, SIM_LEASE_RENEWED, SIM_LEASE_REVOKED, SIM_LEASE_EXPIRED
    } lease_event;                  /* that took effect */
    int64_t lease, lease_ttl_s;
    enum history_action action;     /* that made a revision; 0: none */
    bool has_erased;                /* a version */
    bool needs_erased;              /* a restore or pin was refused for that */
    bool raises_alarm;
    bool is_of_history; /* a restore or a pin, or the like */
    kv_rev shortens;    /* a member asks to compact up to here for the quota; 0: no */
    struct sim_verdict quota;
};

struct sim_lease {
    int64_t id, ttl_s;
    raft_index renewed;             /* of the entry that granted or renewed it last */
    uint64_t owner;                 /* 0, or SIM_LEASE_OWNER */
};
#define SIM_LEASE_OWNER 77          /* of the clients that act as mounts */

/* One change of a key, as watches see it. */
struct sim_event {
    kv_rev revision;
    const struct sim_key *key;
    size_t version;                 /* its place among the key's */
    bool is_unordered;              /* within its revision: a restore promises no order */
};

struct sim_pin {
    struct history_scope scope;
    struct bytes name;
    kv_rev source;                  /* what it shows; never a pin */
    kv_rev created, released;       /* 0: not yet */
    bool knows_leases;
    struct sim_plan plan;
};

struct sim_model;

struct sim_model *sim_model_new(void);
void sim_model_free(struct sim_model *model);

/* The next entry: index counts up. ledger may be NULL if the quota is too large to matter. */
void sim_model_apply(struct sim_model *model, raft_index index, enum entry_type type,
                     struct bytes payload, const struct sim_ledger *ledger, struct sim_effect *ret);
/* Sets the feature level for the following entries. */
void sim_model_set_level(struct sim_model *model, unsigned level);

const struct sim_quota *sim_model_quota(const struct sim_model *model);
kv_rev sim_model_revision(const struct sim_model *model);
kv_rev sim_model_floor(const struct sim_model *model);
/* The higher of that and the erased floor. */
kv_rev sim_model_content_floor(const struct sim_model *model);

/* What stood at key at a revision; NULL: nothing. */
const struct sim_version *sim_model_at(const struct sim_model *model, struct bytes key,
                                       kv_rev revision);
/* Keys in order, all that ever were. */
const struct sim_key *const *sim_model_keys(const struct sim_model *model, size_t *ret_count);
/* Whether key lies in the range, as struct kv_range means it. */
bool sim_model_covers(struct bytes key, struct bytes from, struct bytes end);
/* The last change of each key in each revision, in order of revision and key. */
const struct sim_event *sim_model_events(const struct sim_model *model, size_t *ret_count);

/* Those that have not ended, ascending as etcd lists them: by id, unsigned. */
const struct sim_lease *sim_model_leases(const struct sim_model *model, size_t *ret_count);

/* Returns the time of a revision above 1. */
kv_time sim_model_time(const struct sim_model *model, kv_rev revision);
/* Returns true if a revision got an earlier time than an entry before it had. */
bool sim_model_was_set_back(const struct sim_model *model);
bool sim_model_in_scope(const struct history_scope *scope, struct bytes key);
/* All that ever were, oldest first; and the one that a revision reads, or NULL. */
const struct sim_pin *sim_model_pins(const struct sim_model *model, size_t *ret_count);
const struct sim_pin *sim_model_find_pin(const struct sim_model *model, kv_rev revision);
/* Returns true if text was part of a value, and no revision from floor on has it after the entry at index, not even in a pin. */
bool sim_model_is_erased(const struct sim_model *model, struct bytes text, kv_rev floor, raft_index index);

/* Counts how often a value that begins with this text was written: "TAG:". */
size_t sim_model_count_tag(const struct sim_model *model, uint64_t tag, kv_rev *ret_revision);

#endif
