/* What the checks know of a run. promises.c keeps it current. */
#ifndef TESTS_SIM_SERVICE_OBSERVATIONS_H
#define TESTS_SIM_SERVICE_OBSERVATIONS_H

#include "cluster/fleet/rollout/wait_timer.h"
#include "tests/sim/service/site.h"

#define RECOVERY_MS SECONDS(35) /* until a host's repeated commands show that it has recovered */
#define BREAKING_ATTEMPTS_MAX 2
#define SHUTDOWNS_MAX 3
#define PIPELINES_MAX 16
#define ATTEMPTS_MAX 200

/* One run of a target through the steps of the policy, as the checks have seen it. */
struct attempt {
    kv_rev target;
    struct files files;
    unsigned changed, withdrawn; /* a bit for each file */
    bool affected[MACHINES_MAX], admitted[MACHINES_MAX];
    bool is_latecomer[MACHINES_MAX]; /* it was admitted during the present bake */
    /* has_reached: an affected host has loaded its files. */
    bool has_reached, has_bake_begun, has_halted_host;
    /* It is in the last step, and no healthy host waits for its wave; and not even another one. */
    bool is_in_last_step, has_reached_all;
    bool was_withdrawn;  /* as a whole, at any time */
    bool is_in_incident; /* the backend has been down all the time */
    int64_t began_ms, ended_ms;
    bool is_confirmed, has_failed, has_ended_by_withdrawal, has_ended_by_request;
    /* Plain saves have taken back a part of it; withdrawn counts only while all of it is taken
     * back (the exceptions of P5). */
    bool has_saved_withdrawal, is_withdrawn_only_as_whole;
    bool is_forgiven;        /* it may leave hosts broken: last step, confirmed, or retried */
    bool may_have_harmed;    /* it has ended unconfirmed, and not only by clean stops */
    bool updates_stale_host; /* as a last resort: one that had not loaded the confirmed files */
    bool had_no_choice;      /* the leader had to admit a host that was already broken */
};

struct last_write {
    enum origin origin;
    unsigned job;
    kv_rev revision;
    int64_t time_ms;
};

struct host_history {
    const struct attempt *attempt; /* whose files it has loaded; NULL: confirmed ones */
    const struct attempt *killer;  /* that its service has died of, or will */
    struct files applied;          /* on which its last probe has passed */
    bool may_be_lost; /* it was in an unconfirmed attempt, and has not recovered since */
    /* The last time of each event or state. */
    int64_t reloaded_ms, passed_ms, accident_ms, earlier_accident_ms, unfit_ms, once_ms;
    int64_t unsound_ms; /* like unfit_ms, but being starved does not count */
    int64_t changed_ms; /* it has loaded other files */
    /* It was unfit or reported any trouble; it reported no failure on the files of attempt. */
    int64_t troubled_ms, unfailed_ms;
};

/* A publish that waits. */
struct pipeline {
    kv_rev revision;
    struct wait_timer timer;
    int64_t began_ms, active_ms;
    size_t earlier_attempts; /* that had ended before it began */
    uint64_t results;        /* 1 + their number when it last saw an attempt; or 0 */
};

struct observations {
    kv_rev revision;
    struct attempt attempts[ATTEMPTS_MAX], *running;
    size_t attempt_count;
    struct files confirmed[ATTEMPTS_MAX];
    size_t confirmed_count;
    struct last_write writes[FILE_COUNT], newest;
    kv_rev other_job_revision; /* the last write before the newest job's */
    kv_rev edit_at_request;    /* the last edit before the last request to the leader */
    unsigned saved_withdrawals;
    int64_t retried_ms, confirmed_ms;
    size_t confirmed_attempts; /* those up to the last one that hosts have confirmed */
    /* Attempts since the last result at whose end a host had stopped, or all had been halted. */
    unsigned deserted_attempts, halting_attempts;
    uint64_t term;
    int64_t elected_ms, member_down_ms;
    int64_t greedy_ms, starved_ms; /* the last period in which a service had taken the backend */
    /* When there last was a limit, a pause, a change of a host, and one that the limit applied to. */
    int64_t limited_ms, paused_ms, changed_ms, paced_ms;
    int64_t
        allowed_ms[MACHINES_MAX + 1]; /* when so many hosts were last allowed to change at once */
    struct host_history hosts[MACHINES_MAX];
    struct pipeline pipelines[PIPELINES_MAX];
    size_t pipeline_count;
};

static inline struct host_history *history_of(const struct machine *machine)
{
    return &machine->site->seen->hosts[machine->number];
}

static inline bool has_bit(unsigned bits, size_t number)
{
    return bits >> number & 1;
}

static inline unsigned differing(struct files left, struct files right)
{
    unsigned bits = 0;
    for (size_t i = 0; i < FILE_COUNT; i++)
        bits |= (unsigned)(left.versions[i] != right.versions[i]) << i;
    return bits;
}

static inline int64_t later(int64_t left, int64_t right)
{
    return left > right ? left : right;
}

/* ---- promises.c ---- */

bool is_fit(const struct machine *machine);

/* ---- judgments.c: whether the leader has drawn the right conclusion from an attempt ---- */

void judge_passed_step(struct site *site, const struct attempt *attempt);
void judge_confirmation(struct site *site, const struct attempt *attempt);
void judge_failure(struct site *site, const struct attempt *attempt);
/* The attempt waits for a lost host. */
void judge_blockade(struct site *site, const struct attempt *attempt);
/* Returns true if an affected host has been healthy for a while. */
bool has_proven_host(struct site *site, const struct attempt *attempt);

/* ---- waves.c ---- */

void waves_tick(struct site *site);
/* The service of machine is about to load other files than it has. */
void waves_note_change(struct machine *machine);
void waves_note_admission(const struct machine *admitted, const struct attempt *attempt);
/* Sets is_in_last_step and has_reached_all. */
void waves_follow_attempt(struct site *site, struct attempt *attempt);
/* Returns true if a host with the files of an attempt that has ended may still wait for its wave. */
bool waves_may_hold(const struct machine *held);

/* ---- pipelines.c ---- */

void pipelines_note_publish(struct site *site, kv_rev revision);
void pipelines_tick(struct site *site);

#endif
