/* The output of a sync client: it drives fs/sync/engine.h, from the first copy to the stop.
 *
 * It is ready when the accepted files are installed, whatever the state of the source. If that
 * fails, a first start ends; a later one is ready with a problem, and keeps trying.
 *
 * Loop thread only.
 */
#ifndef FS_HOST_SYNC_OUTPUT_H
#define FS_HOST_SYNC_OUTPUT_H

#include "fs/host/one_shot.h"
#include "fs/host/start_wait.h"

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
