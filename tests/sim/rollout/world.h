/* The state of one simulated run of rollouts, and the parts that act on it; see README.md. */
#ifndef TESTS_SIM_ROLLOUT_WORLD_H
#define TESTS_SIM_ROLLOUT_WORLD_H

#include "cluster/fleet/records.h"
#include "cluster/fleet/rollout/rollouts.h"
#include "proto/rollout.h"
#include "tests/sim/mirror/checked.h"
#include "tests/sim/mirror/scenario.h"

#define AGENT_COUNT 7
#define PROPOSALS_MAX 16
#define FINGERPRINT_NONE 1 /* matches no files; 0 is the fingerprint of an empty folder */
#define CANARY_GROUP "canary"
/* While it exists, every command fails. If it is not empty, so does every check. */
#define POISON_KEY "/p/d/poison"

enum total {
    TOTAL_CONFIRMED,
    TOTAL_PROMOTED,
    TOTAL_UNDONE,
    TOTAL_FAILED,
    TOTAL_WITHDRAWN,
    TOTAL_RETURN_JUMPS,
    TOTAL_LEAVING_JUMPS,
    TOTAL_FAULTS
};

struct success {
    kv_rev revision;
    int64_t time_ms;
};

/* A host with its commands. */
struct agent {
    struct host host;
    struct checked checked; /* if host.checked points to it */
    struct world *world;
    struct member_key id;
    const char *group;
    enum { AGENT_UNENROLLED, AGENT_RUNNING, AGENT_SWITCHED_OFF } state;
    uint64_t tested;
    bool is_broken; /* its command fails on any state */
    void (*forward_change)(struct kv_observer *observer, const struct kv_changed *changed);

    struct hook_status hook;
    uint64_t fingerprint;      /* of the files that hook is about */
    kv_rev examined;           /* the last revision that was compared with it */
    struct hook_status result; /* of the command that runs */
    uint64_t result_fingerprint;
    int64_t result_ms;

    const struct source_member *reported_to;
    int64_t report_ms; /* of the next one */

    /* for the judge */
    struct buf successes; /* of struct success, by revision */
    int64_t troubled_ms;  /* when it last failed, lacked space or was not connected */
    kv_rev judged;
};

/* A write on its way through Raft. */
struct proposal {
    struct kv_request *request; /* NULL: it has got its response, or the slot is free */
    struct blob *payload;       /* NULL: it is in the log, or lost */
    size_t member, index;
    struct store_result result;
};

struct engine {
    struct world *world;
    struct rollouts *rollouts;
    int64_t started_ms, heard_ms;
};

struct world {
    struct scenario_clock time;
    struct rand rand;
    struct source source;
    uint64_t *totals;
    bool is_verbose, has_faults;
    size_t folder; /* in prefixes; it has the policy */

    struct agent agents[AGENT_COUNT];
    struct report_table reports;

    struct engine engines[SOURCE_MEMBERS];
    struct proposal proposals[PROPOSALS_MAX];
    size_t leader;
    uint64_t term;
    bool is_full;      /* the members refuse the leader's writes */
    bool is_proposing; /* the entry that is being appended is the leader's */

    struct rollout_record record; /* the newest; ENDED if there is none */
    struct fact *facts;           /* for each entry of the log */
};

static inline int64_t now_ms(const struct world *world)
{
    return world->time.now_ns / NS_PER_MS;
}

static inline size_t below(struct world *world, size_t bound)
{
    return (size_t)rand_below(&world->rand, bound);
}

void trace(const struct world *world, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- members.c: the engines, and Raft between them and the log ---- */

void members_start(struct world *world);
void members_stop(struct world *world);
void members_step(struct world *world);
void members_restart(struct world *world, size_t member);

/* ---- agents.c ---- */

void agents_init(struct world *world);
void agents_release(struct world *world);
void agent_step(struct agent *agent);
void agent_crash(struct agent *agent);
/* Returns true if it shows the newest content of its prefix. */
bool agent_is_current(struct agent *agent);
bool has_poison(struct kv *kv, void (*run)(struct kv *kv), bool fails_check);

/* ---- operator.c: what commands write ---- */

/* Returns false if the key does not exist. ret lives in arena. */
bool stored_item(struct world *world, const char *prefix, struct arena *arena, struct kv_item *ret);
void operator_set_policy(struct world *world);
void operator_request(struct world *world, enum rollout_request request);
void operator_enrol(struct agent *agent, bool is_enrolled);
void operator_poison(struct world *world, bool is_poisoned);

/* ---- judge.c: a violated rule ends the process ---- */

void judge_init(struct world *world);
void judge_release(struct world *world);
/* Reads the record again, after the log was cut. */
void judge_go_back(struct world *world);
/* The mirror of agent has the state of revision. */
void judge_shown(struct agent *agent, kv_rev revision);
void judge_require(const struct world *world, bool holds, const char *rule);
/* Returns true if neither a rollout nor a change is left. */
bool judge_is_settled(struct world *world);

#endif
