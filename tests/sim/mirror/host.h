/* A simulated client mount: a mirror on disks in memory, its connection, and the checks of what it
 * receives and shows. A failed check ends the process. */
#ifndef TESTS_SIM_MIRROR_HOST_H
#define TESTS_SIM_MIRROR_HOST_H

#include "cluster/mirror/mirror.h"
#include "tests/sim/mirror/source.h"

#define HOST_MESSAGES_MAX 8

struct host {
    struct source *source;
    size_t prefix; /* in prefixes */
    struct clock *clock;
    struct checked *checked; /* NULL: it has no --check */
    bool is_old;             /* it subscribes like a host of 0.3 */

    struct mirror *mirror; /* NULL: it is down */
    struct mirror_slots slots;
    struct backend_memory *disks[MIRROR_SLOT_COUNT];
    bool is_full;
    struct worker worker;
    struct worker_job *job;
    bool job_has_run;

    struct source_member *member; /* NULL: no connection */
    struct feed_subscriber subscriber;
    struct mirror_feeder feeder;
    struct blob *messages[HOST_MESSAGES_MAX];
    size_t message_count, window;

    struct kv_request strict;
    kv_rev strict_revision; /* that it must at least see */
    unsigned strict_history;

    /* what the checks have seen */
    struct kv_observer observer;
    bool was_told, was_pinned;
    struct mirror_state seen;
    uint64_t digest;
    kv_rev reported;
    kv_time reported_adoption;
    uint64_t seeds;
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
bool host_is_current(struct host *host);
/* Checks a host that is current: also the times of folders, and that it keeps no unused piece. */
void host_check_end(struct host *host);

/* For checked.c. */
void host_open_mirror(struct host *host);
void host_advance_job(struct host *host);
uint64_t host_digest(struct host *host, enum digest_detail detail);

#endif
