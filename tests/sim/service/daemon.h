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
    struct sync_output sync; /* a sync client uses this, and a client mount the next field */
    struct mount_model {
        struct host_output output;
        struct runner *checker; /* runs --check */
        struct hook *hook;      /* NULL while it is not mounted */
    } mount;
    struct host_report report; /* the last one that the feeder got */
    bool wants_turn;
    int64_t due_ns;    /* of the next turn, unless wants_turn is set earlier */
    int64_t end_by_ms; /* the deadline of a stop or of --once; otherwise NEVER */
};

/* The client of one machine, with all that survives the end of its process. */
struct daemon {
    struct machine *machine;
    struct site *site;
    struct system system;
    struct disks shown_disks, received_disks;
    uint64_t unapplied; /* gate_state.unapplied, which a real client keeps in its data folder */
    struct worker worker;
    struct list jobs;
    struct process process;

    /* sync_client.c */
    char *directory;    /* into which it installs; NULL for a mount */
    bool has_committed; /* it has used a copy before, so the next start is not its first */

    /* connection.c */
    enum { LINK_DOWN, LINK_UP, LINK_BROKEN /* the host has not noticed yet */ } link;
    size_t member;   /* the index of the one that it has dialled last */
    int64_t dial_ms; /* when it tries to connect, unless the link is up */
    /* When each member will notice that its connection to this host is broken; 0: none is broken.
     */
    int64_t dropped_ms[MEMBER_COUNT];
    struct feed_subscriber subscriber;
    struct mirror_feeder stream;
    struct feeder feeder;
};

/* ---- connection.c ---- */

void connection_init(struct daemon *daemon);
/* Call it also while the daemon does not run. */
void connection_tick(struct daemon *daemon);
/* Ends the connection as a crash does: the member notices only the silence. */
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

/* Creates the data folder of a new sync client, and chooses its directory. */
void sync_client_install(struct daemon *daemon);
/* Models --render: copies the files that the machine uses into the candidate folder. */
void sync_client_render(const struct daemon *daemon, const struct launch *launch);

#endif
