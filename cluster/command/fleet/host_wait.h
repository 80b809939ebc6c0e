/* Waits until hosts have applied a change: for "concordfs wait" and "concordfs publish --wait".
 *
 *     host_wait_begin;  host_wait_for_rollout for each staged change;  host_wait_finish
 *
 * A change is staged if a policy takes it to the hosts in a rollout. After the rollouts, it waits
 * for the hosts to get an undo or a promoted change, and for hosts that no policy concerns.
 * Progress goes to standard error; wait_output.h prints the result.
 *
 * It needs the socket of a member, as root or the member's user, or a credential. Blocks.
 */
#ifndef CLUSTER_COMMAND_FLEET_HOST_WAIT_H
#define CLUSTER_COMMAND_FLEET_HOST_WAIT_H

#include "cluster/command/fleet/advice_reader.h"
#include "cluster/command/fleet/wait_warnings.h"
#include "cluster/fleet/rollout/wait_timer.h"

#define HOST_WAIT_TIMEOUT_MS WAIT_TIMER_MS /* the default, also without a policy */

struct publish_successors;

enum host_wait_target {
    HOST_WAIT_CHANGE, /* the hosts whose prefix revision has changed must have it */
    HOST_WAIT_STATE,  /* every host must have its prefix as of revision (0: the newest) */
};

/* All is borrowed. */
struct host_wait_options {
    enum host_wait_target target;
    kv_rev revision;
    const char *group;                  /* NULL: all */
    const struct history_scope *folder; /* only hosts that have a part of it; NULL: all */
    /* Finds later changes of the folder, which supersede the awaited one. With NULL, a host that
     * has succeeded with a later state counts as applied. */
    struct publish_successors *successors;
    struct guard_record *guard; /* selects VERDICT_RULES_GUARD; may be NULL */
    int timeout_ms;             /* 0: HOST_WAIT_TIMEOUT_MS; negative: no limit */
    bool ignores_absent;        /* --ignore-absent */
    bool is_unstaged;           /* the caller knows that no policy has staged the change */
    bool omits_warnings;        /* an earlier wait of the command has printed them */
    bool is_interruptible;      /* the caller has called signals_catch (signals.h) */
};

struct wait_result {
    enum verdict_outcome outcome;
    kv_rev revision;
    kv_rev superseded_by; /* a later change of the same files, or 0 */
    struct staged_change *staged;
    struct rollout_advice *advice; /* for each of staged; one that has succeeded has no notes */
    size_t staged_count;
    /* Of struct survey_host, only for JSON: those that were seen to fail on a staged change. */
    struct buf failed;
    /* Sorted, and with their verdicts. NULL: not awaited, or there was an error. */
    struct survey *hosts;               /* those that no rollout has confirmed */
    struct survey *rollback;            /* those of a rollout's undo */
    const struct staged_change *undone; /* the change of that rollout */
    struct wait_warnings warnings;
};

struct host_wait {
    /* filled in by the caller; all else is zeroed */
    struct client *client;
    const char *command;
    const struct location *location; /* lets output name folders by their paths; may be NULL */
    struct host_wait_options options;
    bool is_json;

    struct wait_result result;
    /* The first error; nothing is awaited after it. It is one of survey_open, or CANCELED if a
     * signal has arrived. signals_end still returns that signal. */
    enum err_code code;
    struct err err;
    struct survey *survey; /* of the hosts of the staged changes */

    /* private */
    struct rollout_overview overview;
    int64_t until_ms;
    struct wait_timer timer; /* of the rollout that is awaited */
    struct buf notes;        /* the last ones that were printed with its progress */
    struct buf situation;    /* changes when these notes may */
    struct buf stage;        /* changes with each step of its rollout */
};

/* Finds result.staged. Release wait in any case. */
void host_wait_begin(struct host_wait *wait);
/* Waits for the end of the rollout of change, an element of result.staged. After a timeout or an
 * error, the change is still STAGED_PENDING. */
void host_wait_for_rollout(struct host_wait *wait, struct staged_change *change);
/* Waits for the remaining hosts, and completes the result. */
void host_wait_finish(struct host_wait *wait);
/* Prints result.advice on standard error, unless the progress has just shown it. */
void host_wait_print_advice(const struct host_wait *wait);
/* Prints result.warnings on standard error. */
void host_wait_print_warnings(const struct host_wait *wait);
void host_wait_release(struct host_wait *wait);

#endif
