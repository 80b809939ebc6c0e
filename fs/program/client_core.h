/* What the daemons of a client mount and a sync client share: the data folder, the remembered
 * options, the feeder, the socket, the first copy, and the event loop that runs their host
 * (fs/host/host.h).
 *
 *     init ─▶ try_folder ─▶ (fork) ─▶ open ─▶ start ─▶ commit ─▶ stop
 *          ─▶ conclude ─▶ close ─▶ release
 *
 * Invariants
 *   - With a copy, no failure of the source ends the daemon.
 *   - A first start that ends before client_core_commit leaves no copy, and undoes its enrolment,
 *     unless client_core_postpone has run.
 *
 * Loop thread only.
 */
#ifndef FS_PROGRAM_CLIENT_CORE_H
#define FS_PROGRAM_CLIENT_CORE_H

#include "cluster/command/daemon/daemon.h"
#include "cluster/serve/event_loop.h"
#include "cluster/serve/socket.h"
#include "fs/host/host.h"
#include "fs/program/client_status.h"
#include "fs/program/mount_arguments.h"
#include "fs/program/receiver.h"

/* Each call gets client_core.context. */
struct client_owner {
    /* Returns true if it needs the loop no longer, after client_core_stop. */
    bool (*is_idle)(void *context);
    /* The daemon has to end. The owner sets client_core.failure, unless it is stopping anyway. */
    void (*fail)(void *context, const struct err *why);
    /* These two may be NULL. */
    void (*adopted)(void *context);    /* as in mirror_options, of shown */
    void (*progressed)(void *context); /* the first copy has come nearer */
    struct socket_options socket;      /* its refusal and its calls */
};

struct client_core {
    /* Set before client_core_init, and borrowed. */
    const struct client_owner *owner;
    void *context;
    struct host_output *output;
    struct mount_arguments *arguments;
    const char *directory;   /* absolute */
    struct bytes invitation; /* may be empty */

    /* For the owner. */
    struct mount_options *options;
    struct daemon daemon;
    struct event_loop *events;
    struct datadir folder;
    struct host host;
    bool is_first;      /* the folder had no copy, and client_core_commit has not run yet */
    struct err failure; /* with which the daemon ends */

    /* private */
    char *authority, *certificate, *key, *password_file; /* absolute; may be NULL */
    char *prefix;                                        /* of the copy, when it was chosen */
    struct mirror_slots *slots;
    struct receiver receiver; /* open if the host needs a gate */
    struct socket *socket;    /* NULL: it could not be opened, or is closed */
    bool is_adopting;         /* as client_folder_wants_adoption */
    bool has_warned_of_invitation;
    struct event_alarm fetch_alarm, trim_alarm;
    uint64_t fetched_bytes;
    int64_t fetched_ms;
};

/* INVALID: options have a --check that needs the right to mount, which this process lacks. */
enum err_code client_core_check_rights(const struct mount_options *options,
                                       struct err *err) MUST_USE;

void client_core_init(struct client_core *self);
/* Checks the data folder before the fork, while errors still reach the terminal, and keeps it open
 * in daemon.data. */
enum err_code client_core_try_folder(struct client_core *self, const char *path,
                                     struct err *err) MUST_USE;
/* Creates the loop, locks the folder, completes the options and opens shown. After a failure, set
 * failure and go on with client_core_conclude. */
enum err_code client_core_open(struct client_core *self, struct err *err) MUST_USE;
/* Opens the socket, the gate and the feeder. Then the owner runs the loop. */
void client_core_start(struct client_core *self);
/* Sets the prefix of the options for a copy of the prefix copied. INVALID: they do not fit. */
enum err_code client_core_choose_prefix(struct client_core *self, struct bytes copied,
                                        struct err *err) MUST_USE;
/* Makes the enrolment and the options final, when the copy is about to be used. */
void client_core_commit(struct client_core *self);
/* Makes only the enrolment final, before a failure that the operator may cure by publishing. The
 * copy is discarded at the end, so that the next start sees the newest files. */
void client_core_postpone(struct client_core *self);

void client_core_write_status(const struct client_core *self, const struct status_writer *to);
/* Performs SOCKET_MOUNT_ADOPT. */
enum err_code client_core_adopt(struct client_core *self, struct buf *ret,
                                struct err *err) MUST_USE;

/* Closes the socket, and stops the host. The loop ends when all is idle. */
void client_core_stop(struct client_core *self, bool says_goodbye);
/* Logs failure, and returns the exit status. */
int client_core_conclude(struct client_core *self);
void client_core_close(struct client_core *self);
void client_core_release(struct client_core *self);

#endif
