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
#define HOOK_MAX_MS 4000
#define HEALTHY_MS 20000 /* without trouble, after which a host must be treated as healthy */

/* The folders that a mount can show: the prefixes, and one beside "/p/d/". */
#define VIEW_SIBLING PREFIX_COUNT
#define VIEW_COUNT (PREFIX_COUNT + 1)

static inline const char *view_name(size_t view)
{
    return view == VIEW_SIBLING ? "/p/f/" : prefixes[view];
}

enum total {
    TOTAL_CONFIRMED,
    TOTAL_PROMOTED,
    TOTAL_UNDONE,
    TOTAL_FAILED,
    TOTAL_WITHDRAWN,
    TOTAL_RETURN_JUMPS,
    TOTAL_LEAVING_JUMPS,
    /* Changes of healthy hosts under a limit, by their course. */
    TOTAL_PACED_OUTWARDS,
    TOTAL_PACED_PROMOTED,
    TOTAL_PACED_FAILED,
    TOTAL_PACED_ABORTED,
    TOTAL_PACED_WITHDRAWN,
    TOTAL_PACED_RESTARTED,
    TOTAL_FULL_WAVES,
    TOTAL_HURRIED,
    TOTAL_PAUSED_ATTEMPTS,
    TOTAL_PAUSED_RESULTS,
    TOTAL_SHOWN_STEPS,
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
    size_t view; /* what -o prefix= shows; host.prefix without that option */
    bool is_old; /* it does not tell its view, as with 1.2 */
    enum { AGENT_UNENROLLED, AGENT_RUNNING, AGENT_SWITCHED_OFF } state;
    uint64_t tested;
    bool is_broken;  /* its command fails on any state */
    bool is_stalled; /* it reports, but takes nothing from its feed */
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
    /* When it was last connected to a member with a quorum, and last absent or troubled. A quick
     * reconnect is no absence. */
    int64_t contact_ms, absent_ms, unhealthy_ms;
    int64_t fed_ms;     /* when it last had a feed, or the confirmed state was not compacted */
    int64_t unable_ms;  /* when a problem last kept its copy from being updated */
    uint64_t part;      /* the digest of what it shows of the folder, when its command last began */
    bool is_changing;   /* that run is for a change of part */
    int64_t hurried_ms; /* since when --at-once has required it to change; or 0 */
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
    size_t folder;   /* in prefixes; it has the policy */
    bool has_limits; /* the operator uses --max-parallel, and commands are slow */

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
    kv_rev hurried_to;            /* the revision that the last --at-once has sent out */
    enum total course;            /* why hosts change now: one of TOTAL_PACED_* */
    int64_t
        allowed_ms[AGENT_COUNT + 1]; /* when so many hosts were last allowed to change at once */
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
/* Returns true if it shows the newest content of its view. */
bool agent_is_current(struct agent *agent);
bool has_poison(struct kv *kv, void (*run)(struct kv *kv), bool fails_check);

/* ---- operator.c: what commands write ---- */

/* Returns false if the key does not exist. ret lives in arena. */
bool stored_item(struct world *world, const char *prefix, struct arena *arena, struct kv_item *ret);
void operator_set_policy(struct world *world);
/* Sets, changes or lifts --max-parallel, and keeps the rest of the policy. */
void operator_set_limit(struct world *world);
/* Sets a lasting policy under which any failure ends a rollout. */
void operator_set_strict_policy(struct world *world);
void operator_request(struct world *world, enum rollout_request request);
/* Pauses the folder, a parent or a subfolder, or else a folder that is unrelated to it. */
void operator_pause(struct world *world, bool overlaps);
/* Ends all pauses but the unrelated ones. */
void operator_resume(struct world *world);
/* Returns true if the folder, a parent or a subfolder is paused. */
bool operator_has_paused(struct world *world);
/* Restores the confirmed files, if a rollout runs. */
void operator_withdraw(struct world *world);
/* Makes a good change that every host shows. */
void operator_change_all(struct world *world);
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
/* Returns true if neither a rollout, nor a change, nor a way back is left. */
bool judge_is_settled(struct world *world);
/* Returns true if agent is admitted to the running attempt, or still listed for one that has ended. */
bool judge_is_admitted(const struct agent *agent);
bool judge_is_held(const struct agent *agent);
/* Returns true if agent has begun its command for the files that it should have now. */
bool judge_has_due_part(const struct agent *agent);
size_t judge_count_admitted(const struct world *world);
/* Returns the digest of a view after an entry of the log, with DIGEST_CONTENT. */
uint64_t judge_content(const struct world *world, size_t view, size_t entry);
/* Returns the view that has what agent shows of the folder, or VIEW_COUNT if it shows none of it. */
size_t judge_part_view(const struct agent *agent);
/* Returns the digest of that view after entry, or 0. */
uint64_t judge_part(const struct agent *agent, size_t entry);

/* ---- pace.c: the rules of --max-parallel ---- */

void pace_step(struct world *world);
/* The command of agent has just begun. part is the digest of what it shows of the folder. */
void pace_note_change(struct agent *agent, uint64_t part);
/* The leader has carried out --at-once. All hosts must get the files of entry. */
void pace_hurry(struct world *world, size_t entry);

#endif
