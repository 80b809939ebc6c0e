/* What the checkers share. */
#ifndef TESTS_SIM_CHECKS_INTERNAL_H
#define TESTS_SIM_CHECKS_INTERNAL_H

#include "cluster/member/node_internal.h"
#include "proto/level.h"
#include "tests/sim/check/checks.h"
#include "tests/sim/world/sim_model.h"

struct committed {              /* one entry of the truth */
    raft_term term;
    enum entry_type type;
    struct blob *payload;       /* a reference */
    int64_t seen_ns, until_ns;  /* of the world: somebody committed it first in a turn that began and
                                   ended then */
};

struct seen_restart {           /* see check_restart.c */
    struct world *world;
    struct sim_host *host;
    struct seen_point {
        raft_index applied;
        kv_rev revision;
    } had, flushed, floor;      /* served last; the last of those with a durable commit index; required of this process */
    uint64_t power_cuts;        /* of the host, at its start */
    bool has_lost_store_log, has_shown;
    struct kv_request read;
    struct kv_watch watch;
};

struct seen_host {              /* by number - 1 */
    raft_term term;             /* while it was up last */
    raft_term led_term;         /* whose election was looked at */
    struct seen_vote_of {       /* the last that it gave */
        raft_term term;
        raft_id candidate;
    } vote;
    /* The configuration that its core counted by at the end of its last step. */
    struct raft_conf_state configuration;
    bool has_configuration;
    raft_index checked;         /* of its committed entries, up to here */
    struct seen_log {           /* its durable log, as it was when it was up last */
        raft_index first;       /* what is below was in its state */
        raft_term *terms;       /* of each entry from first on */
        size_t count, capacity;
    } log;
    raft_index configured;      /* the configuration that this entry made is noted */
    raft_index changed;         /* its membership was looked at as this entry made it */
    raft_index state_checked;   /* applied index whose state was compared last */
    raft_index scrubbed;        /* the scrub that it had finished a step ago */
    uint64_t reopenings;        /* of its store, since it was started */
    struct seen_stall {         /* as the leader: an entry that only read leases keep from being committed */
        raft_index index;
        int64_t seen_ns, total_ns;
    } stall;
    struct seen_space {         /* see check_space.c */
        int64_t seen_ns, short_ns;      /* of the world: its last step; it last was short of space, or believed so */
        int64_t low_ns, alarm_ns, lead_ns, backup_ns;   /* how long it has been late with these */
        bool has_tried;                 /* to hand over, since it leads with too little space */
        raft_index last;                /* of its log */
        uint64_t history_max;           /* bytes, as the leader */
    } space;
    struct seen_quota { /* at its last step; see check_quota.c */
        raft_index applied;
        int64_t propose_again_ns;
    } quota;
    struct seen_restart restart;
};

struct seen_term {
    raft_term term;
    raft_id leader;
    int64_t seen_ns;
};

struct seen_vote {              /* all that one candidate was given in one term */
    raft_term term;
    raft_id candidate;
    uint64_t voters;            /* a bit each */
};

struct seen_configuration {     /* what counts from the entry at index on */
    raft_index index;
    struct raft_conf_state state;
};

struct seen_state {
    raft_index applied;
    uint64_t hash;
    uint64_t host;
};

struct seen_change {            /* of the membership, that somebody asked for */
    uint64_t token[2];
    raft_index index;           /* the entry that brought it about */
};

struct seen_floor {             /* a compaction or an erasure of the log */
    kv_rev revision, content;   /* sim_model_floor and sim_model_content_floor after it */
    raft_index index;           /* of its entry */
};

struct seen_lease;

struct checks {
    struct committed *committed;        /* entry i + 1 at place i; the first is the bootstrap's */
    size_t committed_count, committed_capacity;
    struct seen_host hosts[WORLD_HOSTS_MAX];
    struct seen_term *terms;
    size_t term_count, term_capacity;
    struct seen_vote *votes;
    size_t vote_count, vote_capacity;
    struct seen_state *states;          /* ascending by applied */
    size_t state_count, state_capacity;
    uint64_t states_compared;
    struct seen_configuration *configurations;  /* ascending; each differs from the one before it */
    size_t configuration_count, configuration_capacity;
    struct seen_change *changes;
    size_t change_count, change_capacity;
    struct sim_model *model;            /* of the committed entries, replayed so far */
    raft_index replayed;
    struct seen_floor *floors;          /* of the replay; ascending */
    size_t floor_count, floor_capacity;
    struct seen_lease *leases;          /* of the replay: those that have not ended */
    size_t lease_count, lease_capacity;
    uint64_t short_free_max;            /* the most that a disk had free while it was short; these three: check_space.c */
    uint64_t frames_again;
    int64_t frame_again_ns;
    raft_index rises[LEVEL_KNOWN +
                     1]; /* the entry that began each level, or 0; these four: check_quota.c */
    struct buf shortenings;
    struct buf is_due;                  /* of the replay: sim_quota_is_due after each entry */
    struct store *ledger;               /* of the replay; NULL: the quota is the default */
    struct buf secrets_found;           /* see check_scrub.c */
    raft_index last_scrub;              /* that a member has finished */
    struct rand rand;                   /* which states are looked at: no part of the run */
};

static inline struct checks *checks_of(struct world *world) { return world->checks; }

void check_leader(struct world *world, struct sim_host *host);
/* At the end, of the healed: hosts outside the core. */
void check_left_alone(struct world *world);
void check_vote(struct world *world, struct sim_host *host);
void check_vote_kept(struct world *world, struct sim_host *host);
void check_vote_given(struct world *world, raft_id voter, raft_term term, raft_id candidate);
void check_count(struct world *world, struct sim_host *host);
/* Whether the host counts by the configuration that it counted by a step ago. */
bool check_count_is_settled(struct world *world, struct sim_host *host);
void check_count_note(struct world *world, struct sim_host *host);
void check_log(struct world *world, struct sim_host *host);
/* Its process is about to end: what is left is what it has now. */
void check_log_keep(struct world *world, const struct sim_host *host);
/* Whether this member has, durably, the entry of that index and term, or state that came of it; term 0: one of
 * any term. Of a host that is down, or was emptied: whether it had when it was up last. */
bool check_log_holds(struct world *world, raft_id id, raft_index index, raft_term term);
void check_state(struct world *world, struct sim_host *host, bool always);
void check_states_equal(struct world *world);
void check_history(struct world *world);
/* After the replay: whether a member may have compacted this revision by that time of the world. None has
 * compacted more than the log had. */
bool check_may_be_compacted(struct world *world, kv_rev revision, int64_t told_ns);
/* The same for watches, to which an erasure is a compaction. */
bool check_may_lack_content(struct world *world, kv_rev revision, int64_t told_ns);
/* The entry at index did that, in the replay. */
void check_lease_entry(struct world *world, raft_index index, const struct sim_effect *effect);
/* The replay is over. is_quiet: nobody has asked for anything for a long time. */
void check_leases_end(struct world *world, bool is_quiet);
/* From its last renewal, or the last election, to the end of a lease of that time: at most. */
int64_t check_lease_bound_ns(const struct world *world, int64_t ttl_s);
/* True: it was emptied, and nothing else is to be asked of it. */
bool check_emptied(struct world *world, struct sim_host *host);
void check_restart_started(struct world *world, struct sim_host *host);
void check_restart(struct world *world, struct sim_host *host);
void check_stall(struct world *world, struct sim_host *host);
void check_space(struct world *world, struct sim_host *host);
void check_quota(struct world *world, struct sim_host *host);
/* Replays the entry at index in the model. */
void check_quota_replay(struct world *world, raft_index index, struct sim_effect *ret);
void check_change(struct world *world, struct sim_host *host);
void check_asks(struct world *world);
/* A host that joins has been started. */
void check_join_start(struct world *world, const struct sim_host *host);
void check_join_members(struct world *world, const struct sim_host *host);
void check_joins_end(struct world *world);
void check_stop(struct world *world, int64_t settled_ns, raft_index committed);
void check_scrub(struct world *world, struct sim_host *host);
/* These four after the replay. The last two return what is wrong, or NULL: with the note of a write that succeeded, and with
 * the answer to OP_GET_PIN, OP_LOG or OP_TIME. */
struct operation;
void check_scrubs_end(struct world *world);
void check_pins(struct world *world);
const char *check_note_differs(struct world *world, const struct operation *operation, const struct sim_effect *effect);
const char *check_past_differs(struct world *world, const struct operation *operation);
void check_watch(struct world *world);

#endif
