/* A simulated client mount: a mirror on disks in memory, its connection, and the checks of what it
 * receives and shows. A failed check ends the process. */
#ifndef TESTS_SIM_MIRROR_HOST_H
#define TESTS_SIM_MIRROR_HOST_H

#include "cluster/mirror/mirror.h"
#include "tests/sim/mirror/source.h"

#define HOST_MESSAGES_MAX 8

struct host {
    struct source *source;
    size_t prefix; /* an index of prefixes */
    struct clock *clock;
    struct checked *checked; /* NULL: it has no --check */
    bool forgets_returns;    /* half of its positions lack returned_from, as a copy of 1.2 does */

    struct mirror *mirror; /* NULL: it is down */
    struct mirror_slots slots;
    struct backend_memory *disks[MIRROR_SLOT_COUNT];
    bool is_full;
    struct worker worker;
    struct worker_job *job; /* the one job that the mirror has submitted, or NULL */
    bool job_has_run;       /* only its done callback is left; a crash can come in between */

    struct source_member *member; /* NULL: no connection */
    struct feed_subscriber subscriber;
    struct mirror_feeder feeder;
    struct blob *messages[HOST_MESSAGES_MAX]; /* sent by the member, and not yet delivered */
    size_t message_count, window;             /* window: how many of them this connection holds */

    /* A strict read must see at least strict_revision, unless the cluster has gone back since it
     * began, that is, unless source->history differs from strict_history. */
    struct kv_request strict;
    kv_rev strict_revision;
    unsigned strict_history;

    /* what the checks have seen */
    struct kv_observer observer;
    /* Whether the observer was notified since the last check of the content, and whether the copy
     * came from a pin at that check. */
    bool was_told, was_pinned;
    struct mirror_state seen;  /* after the last step */
    uint64_t digest;           /* of the files, at the last check of the content */
    struct buf arrivals;       /* of each file, at the last check of the content since the start */
    kv_rev reported;           /* it was durable, so a restart must not go back before it */
    kv_time reported_adoption; /* only an adoption after this time excuses that */
    uint64_t seeds;            /* how often it has begun to fetch a whole copy */
    /* How often a jump has made its copy a return, and has ended one. */
    uint64_t return_jumps, leaving_jumps;
    uint64_t generation; /* of the copy, after the last step */
};

void host_init(struct host *host, struct source *source, size_t prefix, struct clock *clock);
void host_release(struct host *host);

/* Starts it, connects it, or lets it take one step of its work. */
void host_step(struct host *host);
void host_disconnect(struct host *host);
void host_crash(struct host *host);
void host_stop_cleanly(struct host *host);
void host_fill_disk(struct host *host, bool is_full);
void host_read_strictly(struct host *host);
/* Returns true if it is connected, has stored the newest revision, and has finished all scrubs. */
bool host_is_current(struct host *host);
/* Checks a host that is current: also the times of folders, and that it keeps no unused piece. */
void host_check_end(struct host *host);

/* For checked.c. host_advance_job either runs the job or completes it. */
void host_open_mirror(struct host *host);
void host_advance_job(struct host *host);
uint64_t host_digest(struct host *host, enum digest_detail detail);

#endif
