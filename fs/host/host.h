/* The loop of a client mount or a sync client. It owns the mirrors and their gate:
 *
 *     feeder ─▶ [received ─▶ gate] ─▶ shown ─▶ output
 *        ▲                                        │
 *        └──────────────── report ◀───────────────┘
 *
 *     open ─▶ [open_gate] ─▶ start ─▶ turn ... ─▶ stop ─▶ turn until idle ─▶ close
 *
 * It has no event loop, clock, file or connection of its own, so the simulator runs it too.
 *
 * Loop thread only.
 */
#ifndef FS_HOST_HOST_H
#define FS_HOST_HOST_H

#include "cluster/mirror/feeder.h"
#include "cluster/mirror/gate.h"
#include "fs/host/output.h"
#include "fs/host/report.h"

#define HOST_STALL_MS 120000 /* without more of a copy that the daemon waits for */
#define HOST_TRIAL_PATIENCE_MS 5000

/* Each call gets host_options.context. */
struct host_owner {
    void (*wake)(void *context); /* requests host_turn */
    void (*say)(void *context, enum log_level level, const char *line);
    struct bytes (*prefix)(void *context); /* as in gate_options */
    /* Stores gate_state.unapplied for the next host_open_gate. With that hash, the gate recognises
     * the last applied files when they come back. Its loss costs only a check. */
    void (*store_unapplied)(void *context, uint64_t unapplied);

    /* The rest may be NULL. */
    void (*prepare_seed)(void *context); /* received has no copy, and may now create a slot */
    void (*observe)(void *context, const struct gate_state *state); /* in host_note_source */
    void (*adopted)(void *context); /* as in mirror_options, of shown */
    void (*worked)(void *context);  /* memory may have become unused */
};

/* Everything is borrowed. */
struct host_options {
    const struct host_owner *owner;
    void *context;
    struct host_output *output;
    struct mirror_slots *slots; /* of shown. These six are as in mirror_options */
    struct worker *worker;
    struct clock *clock;
    bool is_strict;
    int64_t timeo_ms;
    enum mirror_arrivals arrivals;
    bool is_sync, is_once;
    bool has_render, has_check, has_on_change, has_probe;
};

/* The owner and the output may read it. */
struct host {
    struct host_options options;
    struct mirror *shown;
    struct mirror *received; /* NULL without a gate. The output stops it, after its last check */
    struct gate *gate;
    uint64_t unapplied;    /* as stored */
    struct feeder *feeder; /* NULL: there is none, or it is closed */
    struct err refusal;    /* of the source, which an operator must resolve */
    struct err outage;     /* why the last attempt to reach the source has failed */
    struct report_state report;
    int64_t started_ns;
    enum { HOST_RUNNING, HOST_CLOSING_FEEDER, HOST_STOPPED } stage;
};

/* These two open shown and received. Errors: those of mirror_open. */
enum err_code host_open(struct host *host, const struct host_options *options,
                        struct err *err) MUST_USE;
enum err_code host_open_gate(struct host *host, struct mirror_slots *slots, uint64_t unapplied,
                             struct err *err) MUST_USE;
bool host_needs_gate(const struct host *host);
struct mirror *host_fed_mirror(const struct host *host);
/* Takes feeder, which feeds host_fed_mirror and may be NULL. */
void host_start(struct host *host, struct feeder *feeder);

/* Returns the time of the next turn that is due without a wake, in monotonic ns. */
int64_t host_turn(struct host *host);
/* Without a gate, only its mirror is set. */
struct gate_state host_gate_state(const struct host *host);
/* Returns true if the present state of the source is accepted, or a state stands rejected. */
bool host_has_verdict(const struct host *host);
/* Notes a failed attempt to reach the source. */
void host_note_outage(struct host *host, const struct err *why);
/* Notes why there will be no feeder. */
void host_abandon_source(struct host *host, const struct err *why);
/* Lets the source's present state replace the copy. INVALID: there is no feeder. */
enum err_code host_adopt(struct host *host, struct err *err) MUST_USE;

/* Closes the feeder, and stops shown. */
void host_stop(struct host *host, bool says_goodbye);
/* Returns true after host_stop, once the feeder and the mirrors need no more turns. */
bool host_is_idle(const struct host *host);
/* As mirror_close. host may be zeroed or partly open. */
void host_close(struct host *host);

/* ---- for outputs ---- */

/* Returns true while the stored files should not be presented after a start, because they are
 * unconfirmed, and their rollout may have failed meanwhile. That ends when the source has confirmed
 * or replaced them, or after HOST_TRIAL_PATIENCE_MS, since a host must boot without a network. */
bool host_awaits_trial_result(const struct host *host);
/* Returns true while a start should not be reported as complete, because no member has said yet
 * whether it accepts a new invitation. That also ends with an outage, or after the same time. */
bool host_awaits_welcome(const struct host *host);
/* Returns true if the invitation of this start is for another prefix than the copy. */
bool host_ignores_invitation(const struct host *host);
/* Call it in each turn before a stop. The owner may then stop the output. */
void host_note_source(struct host *host);
/* These call the owner. context is the host. */
void host_wake(void *context);
void host_say(void *context, enum log_level level, const char *line);
void host_note_work(const struct host *host);

#endif
