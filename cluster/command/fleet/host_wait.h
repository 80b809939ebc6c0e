/* Waits until hosts have applied a change: for "concordfs wait" and "concordfs publish --wait".
 *
 * It needs the socket of a member, as root or the member's user. Blocks.
 */
#ifndef CLUSTER_COMMAND_FLEET_HOST_WAIT_H
#define CLUSTER_COMMAND_FLEET_HOST_WAIT_H

#include "cluster/command/survey.h"

#define HOST_WAIT_TIMEOUT_MS 120000 /* the default; it starts again while hosts wait for a bake */
#define HOST_WAIT_ERASE_LINE "\r\033[K"

enum host_wait_target {
    HOST_WAIT_CHANGE, /* the hosts whose prefix revision has changed must have it */
    HOST_WAIT_STATE,  /* every host must have its prefix as of revision (0: the newest) */
};

/* Knows the changes after the wait's revision. With one, a host is applied only if its success is
 * seen before its files change again, because its command may have read the later state. */
struct host_wait_successors {
    /* Looks for new changes. If is_strict, it finds all that were committed before the call. */
    enum err_code (*update)(struct host_wait_successors *successors, bool is_strict,
                            struct err *err);
    /* Returns the first that was found below prefix, or 0. */
    kv_rev (*find)(struct host_wait_successors *successors, struct bytes prefix);
};

/* Knows the hosts whose failure is not the change's fault. */
struct host_wait_excuses {
    /* Is called after each poll. Returns how many of the failed hosts are such. */
    size_t (*count)(struct host_wait_excuses *excuses, const struct survey *survey);
};

struct host_wait_options {
    enum host_wait_target target;
    kv_rev revision;
    const char *group;                       /* NULL: all */
    const struct history_scope *folder;      /* only hosts that have a part of it; NULL: all */
    struct host_wait_successors *successors; /* NULL: success with a later state counts */
    struct host_wait_excuses *excuses;       /* their failures do not stop the wait; may be NULL */
    int timeout_ms;                          /* 0: HOST_WAIT_TIMEOUT_MS; negative: no limit */
    const struct survey_settled *settled;    /* as in struct survey_options */
    size_t settled_count;
    bool ignores_absent;   /* hosts under a policy are ignored like this in any case */
    bool stops_at_failure; /* otherwise it ends when every host has a result */
    bool shows_progress;   /* on standard error, if that is a terminal; erased at the end */
    bool is_interruptible; /* the caller has called signals_catch (signals.h) */
};

enum host_wait_outcome {
    HOST_WAIT_APPLIED,
    HOST_WAIT_FAILED,     /* the command of at least one host has failed */
    HOST_WAIT_SUPERSEDED, /* none has failed, but the files of some have changed again */
    HOST_WAIT_LATE,       /* neither, but some are late or absent */
    HOST_WAIT_NO_HOSTS,   /* none is concerned, or all of them were ignored */
};

struct host_wait_result {
    enum host_wait_outcome outcome;
    kv_rev revision;
    size_t concerned; /* the sum of the next five */
    size_t applied, failed, superseded, late, absent;
    size_t held; /* of the late ones */
    bool awaits_bake;
    size_t ignored;
    size_t excused;        /* of the failed ones */
    kv_rev superseded_by;  /* the first change that has superseded it for a host, or 0 */
    struct survey *survey; /* private */
};

/* Release ret in any case. Errors:
 *   CANCELED           a signal has arrived; signals_end still returns it
 *   COMPACTED, FUTURE  the revision
 *   NOT_CAPABLE        the server is remote, or a member of version 0.1 or 0.2
 *   DENIED, and those of client_call */
enum err_code host_wait(struct client *client, const struct host_wait_options *options,
                        struct host_wait_result *ret, struct err *err) MUST_USE;
/* Returns true if ignores_absent would leave out the host in a wait for a change made now. */
bool host_wait_would_ignore(const struct survey *survey, const struct survey_host *host);
/* Returns the survey of the hosts that a wait is for. */
struct survey_options host_wait_survey_options(const struct host_wait_options *options);
/* Sleeps. CANCELED: as host_wait. */
enum err_code host_wait_pause(const struct host_wait_options *options, int pause_ms,
                              struct err *err) MUST_USE;
void host_wait_result_release(struct host_wait_result *result);

/* Appends "applied on 1000 of 1000 hosts", or "applied on 997 of 1000 hosts; 2 failed, 1 late", or
 * "no host is concerned", without a line end. */
void host_wait_format_summary(const struct host_wait_result *result, struct buf *ret);
/* Appends whole lines that name silent members, and hosts that are not applied or only with a later
 * state. Their number is bounded, and the hosts' text is escaped. */
void host_wait_format_details(const struct host_wait_result *result, struct buf *ret);
/* Appends one JSON object with all hosts that are concerned, and a line end. */
void host_wait_format_json(const struct host_wait_result *result, struct buf *ret);
/* Appends the beginning of that object, up to the comma after the counts. */
void host_wait_format_json_counts(const struct host_wait_result *result, struct buf *ret);

#endif
