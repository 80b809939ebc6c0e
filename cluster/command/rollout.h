/* Waits until hosts have applied a change: for "concordfs wait" and "concordfs publish --wait".
 *
 * It needs the socket of a member, as root or the member's user. Blocks.
 */
#ifndef CLUSTER_COMMAND_ROLLOUT_H
#define CLUSTER_COMMAND_ROLLOUT_H

#include "cluster/client/client.h"

#define ROLLOUT_TIMEOUT_MS 120000 /* the default */

struct survey;
struct survey_host;

enum rollout_target {
    ROLLOUT_CHANGE, /* the hosts whose prefix revision has changed must have it */
    ROLLOUT_STATE,  /* every host must have its prefix as of revision (0: the newest) */
};

/* Knows the changes after the wait's revision. With one, a host is applied only if its success is
 * seen before its files change again, because its command may have read the later state. */
struct rollout_successors {
    /* Looks for new changes. If is_strict, it finds all that were committed before the call. */
    enum err_code (*update)(struct rollout_successors *successors, bool is_strict, struct err *err);
    /* Returns the first that was found below prefix, or 0. */
    kv_rev (*find)(struct rollout_successors *successors, struct bytes prefix);
};

struct rollout_options {
    enum rollout_target target;
    kv_rev revision;
    const char *group;                     /* NULL: all */
    const struct history_scope *folder;    /* only hosts that have a part of it; NULL: all */
    struct rollout_successors *successors; /* NULL: success with a later state counts */
    int timeout_ms;                        /* 0: ROLLOUT_TIMEOUT_MS; negative: no limit */
    bool ignores_absent;
    bool stops_at_failure; /* otherwise it ends when every host has a result */
    bool shows_progress;   /* on standard error, if that is a terminal; erased at the end */
    bool is_interruptible; /* the caller has called signals_catch (signals.h) */
};

enum rollout_outcome {
    ROLLOUT_APPLIED,
    ROLLOUT_FAILED,     /* the command of at least one host has failed */
    ROLLOUT_SUPERSEDED, /* none has failed, but the files of some have changed again */
    ROLLOUT_LATE,       /* neither, but some are late or absent */
    ROLLOUT_NO_HOSTS,   /* none is concerned, or all of them were ignored */
};

struct rollout_result {
    enum rollout_outcome outcome;
    kv_rev revision;
    size_t concerned; /* the sum of the next five */
    size_t applied, failed, superseded, late, absent;
    size_t ignored;
    kv_rev superseded_by;  /* the first change that has superseded it for a host, or 0 */
    struct survey *survey; /* private */
};

/* Release ret in any case. Errors:
 *   CANCELED           a signal has arrived; signals_end still returns it
 *   COMPACTED, FUTURE  the revision
 *   NOT_CAPABLE        the server is remote, or a member of version 0.1 or 0.2
 *   DENIED, and those of client_call */
enum err_code rollout_wait(struct client *client, const struct rollout_options *options,
                           struct rollout_result *ret, struct err *err) MUST_USE;
/* Returns true if ignores_absent would leave out the host in a wait for a change made now. */
bool rollout_would_ignore(const struct survey *survey, const struct survey_host *host);
void rollout_result_release(struct rollout_result *result);

/* Appends "applied on 1000 of 1000 hosts", or "applied on 997 of 1000 hosts; 2 failed, 1 late", or
 * "no host is concerned", without a line end. */
void rollout_format_summary(const struct rollout_result *result, struct buf *ret);
/* Appends whole lines that name silent members, and hosts that are not applied or only with a later
 * state. Their number is bounded, and the hosts' text is escaped. */
void rollout_format_details(const struct rollout_result *result, struct buf *ret);
/* Appends one JSON object with all hosts that are concerned, and a line end. */
void rollout_format_json(const struct rollout_result *result, struct buf *ret);

#endif
