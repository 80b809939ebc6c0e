/* The output of a sync client: it drives fs/sync/engine.h, from the first copy to the stop.
 *
 * It is ready when the accepted files are installed, whatever the state of the source. If that
 * fails, a first start ends; a later one is ready with a problem, and keeps trying.
 *
 * Loop thread only.
 */
#ifndef FS_HOST_SYNC_OUTPUT_H
#define FS_HOST_SYNC_OUTPUT_H

#include "fs/host/host.h"
#include "fs/sync/engine.h"

/* ---- the wait at a start ---- */

/* Decides how long the start of a sync client waits for the changes that it has missed.
 *
 * It waits for one verdict on a state that the source has confirmed, and then for its installation.
 * It takes no later state meanwhile, so a busy source cannot keep it waiting. A host must boot
 * without a network, so it gives up at an outage, or after HOST_TRIAL_PATIENCE_MS of silence. It
 * waits no longer than that for --on-change either.
 *
 * Loop thread only.
 */

/* Until the verdict. A service manager would end a longer start, and with it the download. */
#define START_WAIT_MAX_MS 300000

enum start_wait {
    START_AWAITS_VERDICT,
    START_AWAITS_FILES, /* no check may begin */
    START_WAIT_IS_OVER,
};

/* Advances *wait. Call it after each turn of the engine. Returns as mirror_turn does. */
int64_t start_wait_turn(enum start_wait *wait, const struct host *host, struct engine *engine);

/* ---- --once ---- */

/* Decides when "sync --once" ends, and with which result.
 *
 * It waits for one verdict on a state that the source has confirmed since the start, and takes no
 * later state, so a busy source cannot keep it running. Then it waits for the installation and the
 * commands, which have time limits. A command that has failed in an earlier run is repeated.
 *
 * Loop thread only.
 */

/* Zero it first. */
struct one_shot {
    bool has_verdict; /* the state is accepted or has failed, so no further check may begin */

    /* private */
    struct err failure; /* why the accepted files are not the newest */
    int64_t stall_ns;   /* when the source counts as stalled, unless there is progress */
    uint64_t seed_bytes;
    bool has_run_hook; /* in this process; otherwise a stored failure is repeated once */
};

/* Call it before each turn of the gate, once shown has a copy. Returns as mirror_turn does. */
int64_t one_shot_turn(struct one_shot *shot, const struct host *host, struct engine *engine);
/* Returns true at the end, and then sets *ret, whose code is OK after a success. hook may be NULL.
 */
bool one_shot_is_over(struct one_shot *shot, const struct engine_state *state, struct hook *hook,
                      struct err *ret);

/* ---- the output ---- */

/* Each call gets sync_output.context. */
struct sync_owner {
    /* Sets the engine's options for a copy of prefix, except kvs, is_once and callbacks. An error
     * stops the client. */
    enum err_code (*configure)(void *context, struct bytes prefix, struct engine_options *ret,
                               struct err *err);
    /* Returns true if the client has to stop instead of passing verdict to the gate. May be NULL.
     */
    bool (*takes_verdict)(void *context, const struct hook_status *verdict);
    /* The copy is about to be used. Returns true if this is the first start. */
    bool (*commit)(void *context);
    /* The files are installed, unless there is a problem. With --once, the stop follows. */
    void (*ready)(void *context, const struct err *problem);
    void (*stop)(void *context); /* has to call host_stop, with a goodbye */
};

/* The stages are compared, so their order matters. */
enum sync_stage {
    SYNC_FETCHING,         /* shown has no copy yet */
    SYNC_INSTALLING_FIRST, /* at a first start, which a problem ends */
    SYNC_INSTALLING,       /* at a later start, which becomes ready even with a problem */
    SYNC_READY,
    /* A stop waits for a barrier, because files on trial may have been confirmed since the source's
     * last message, and must then stay. */
    SYNC_REFRESHING,
    SYNC_LEAVING,  /* before a stop, the confirmed files replace unconfirmed ones */
    SYNC_STOPPING, /* the next turn closes the parts; the feeder or socket may be calling now */
    SYNC_CLOSING,  /* waits until the engine has closed */
    SYNC_STOPPED,
};

struct sync_output {
    /* Set before sync_output_init, and borrowed. */
    struct host *host;
    const struct sync_owner *owner;
    void *context;
    const char *name; /* of the host; NULL: the feeder knows it */

    /* For the owner. */
    struct host_output output;
    enum sync_stage stage;
    struct engine *engine; /* NULL: the prefix is not known yet, or it is closed */
    struct err failure;    /* with which the client ends */

    /* private */
    bool was_busy;        /* the engine, in the last turn */
    int64_t deadline_ns;  /* of SYNC_REFRESHING or SYNC_LEAVING */
    uint64_t barrier;     /* SYNC_REFRESHING */
    struct one_shot shot; /* for --once */
    enum start_wait wait; /* without --once */
};

void sync_output_init(struct sync_output *self);
/* It is zero without an engine. */
struct engine_state sync_output_state(const struct sync_output *self);
/* Repeats what has failed, or with forces all steps. INVALID: nothing has failed, or it is starting
 * or stopping. */
enum err_code sync_output_retry(struct sync_output *self, bool forces, struct err *err) MUST_USE;

/* Begins a clean stop. It must not be called once a stop has begun: stage must be below
 * SYNC_REFRESHING. why becomes the failure, and may be NULL. */
void sync_output_leave(struct sync_output *self, const struct err *why);
/* Ends SYNC_LEAVING before its time limit. */
void sync_output_abandon_return(struct sync_output *self);
/* Stops without a return, at any stage. why is as above. */
void sync_output_stop(struct sync_output *self, const struct err *why);

#endif
