/* The parts of a simulated client. site.h has what the rest of the scenario calls. */
#ifndef TESTS_SIM_SERVICE_DAEMON_H
#define TESTS_SIM_SERVICE_DAEMON_H

#include "fs/host/sync_output.h"
#include "tests/sim/service/site.h"
#include "tests/sim/service/system.h"

struct disks {
    struct mirror_slots slots;
    struct backend_memory *memory[MIRROR_SLOT_COUNT];
};

/* What a reboot clears. */
struct process {
    struct host host;
    struct sync_output sync; /* either this or the next is used */
    struct mount_model {
        struct host_output output;
        struct runner *checker;
        struct hook *hook;
    } mount;
    struct host_report report; /* the last one that the feeder got */
    bool wants_turn;
    int64_t due_ns;
    int64_t end_by_ms; /* of a stop or --once; otherwise NEVER */
};

struct daemon {
    struct machine *machine;
    struct site *site;
    struct system system;
    struct disks shown_disks, received_disks;
    uint64_t unapplied; /* the gate's, which is stored */
    struct worker worker;
    struct list jobs;
    struct process process;

    /* sync_client.c */
    char *directory;
    bool has_committed;

    /* connection.c */
    enum { LINK_DOWN, LINK_UP, LINK_BROKEN /* the host has not noticed yet */ } link;
    size_t member;
    int64_t dial_ms;
    int64_t dropped_ms[MEMBER_COUNT]; /* when each notices a broken connection; 0: it has none */
    struct feed_subscriber subscriber;
    struct mirror_feeder stream;
    struct feeder feeder;
};

/* ---- connection.c ---- */

void connection_init(struct daemon *daemon);
/* Call it also while the daemon does not run. */
void connection_tick(struct daemon *daemon);
/* Ends it without a word to the member. */
void connection_drop(struct daemon *daemon);

/* ---- the two kinds of clients ---- */

struct client_kind {
    /* Returns the output, before the host is opened. */
    struct host_output *(*open)(struct daemon *daemon);
    /* Returns the files that a check or a reload sees. */
    struct files (*read)(struct daemon *daemon, const struct run *run);
    void (*stop)(struct daemon *daemon);
    /* Frees the output without another turn of the host. */
    void (*kill)(struct daemon *daemon);
};

extern const struct client_kind mount_client, sync_client;

void sync_client_install(struct daemon *daemon);
void sync_client_render(const struct daemon *daemon, const struct launch *launch);

#endif
