/* What the daemons of a client mount and a sync client share: the data folder, the remembered
 * options, the mirrors and their feeder, the socket, the reports and the first copy. The owner
 * presents the files of the shown mirror, and runs the turns.
 *
 *     init ─▶ try_folder ─▶ (fork) ─▶ open ─▶ start ─▶ commit ─▶ stop ─▶ conclude ─▶ close ─▶
 * release
 *
 * Invariants
 *   C1  With a copy, no failure of the source ends the daemon.
 *   C2  A first start that ends before client_core_commit leaves no copy, and undoes its enrolment.
 *
 * Loop thread only.
 */
#ifndef FS_PROGRAM_CLIENT_CORE_H
#define FS_PROGRAM_CLIENT_CORE_H

#include "cluster/serve/socket.h"
#include "fs/program/client_status.h"
#include "fs/program/mount_arguments.h"
#include "fs/program/receiver.h"

#define CLIENT_STALL_MS 120000 /* without more of a copy that the daemon waits for */

/* Each call gets client_core.context. */
struct client_owner {
    int64_t (*turn)(void *context); /* as in event_loop_owner */
    /* Returns true if it needs the loop no longer, after client_core_stop. */
    bool (*is_idle)(void *context);
    /* The daemon has to end. The owner sets client_core.failure, unless it is stopping anyway. */
    void (*fail)(void *context, const struct err *why);
    void (*check)(void *context, kv_rev revision, bool is_repeat); /* as in receiver */
    /* These two may be NULL. */
    void (*adopted)(void *context);    /* as in mirror_options, of shown */
    void (*progressed)(void *context); /* the first copy has come nearer */
    struct socket_options socket;      /* its refusal and its calls */
};

struct client_core {
    /* Set before client_core_init, and borrowed. */
    const struct client_owner *owner;
    void *context;
    struct mount_arguments *arguments;
    const char *directory;   /* absolute */
    struct bytes invitation; /* may be empty */

    /* For the owner. */
    struct mount_options *options;
    struct daemon daemon;
    struct event_loop *events;
    struct datadir folder;
    struct mirror *shown;
    struct receiver receiver;  /* a mount opens it only for --check */
    struct feeder *feeder;     /* NULL: it could not be opened, or is closed */
    struct host_report report; /* the last one that client_core_update_report has made */
    bool is_report_stale;      /* the owner sets it when its hook or its problem has changed */
    bool is_first;             /* the folder had no copy, and client_core_commit has not run yet */
    bool has_stopped;          /* client_core_stop has run */
    struct err failure;        /* with which the daemon ends */
    struct err refusal;        /* of the source, which an operator must resolve */
    struct err outage;         /* why the last attempt to reach the source has failed */

    /* private */
    char *authority, *certificate, *key, *password_file; /* absolute; may be NULL */
    char *prefix;                                        /* of the copy, when it was chosen */
    struct mirror_slots *slots;
    struct socket *socket;
    unsigned closing_count; /* of the feeder and the socket */
    struct event_alarm fetch_alarm, trim_alarm;
    uint64_t fetched_bytes;
    int64_t fetched_ms;
    struct host_report sent;         /* to the feeder */
    struct hook_status test_failure; /* of the gate, at the last report */
};

/* INVALID: options have a --check that needs the right to mount, which this process lacks. */
enum err_code client_core_check_rights(const struct mount_options *options,
                                       struct err *err) MUST_USE;

void client_core_init(struct client_core *self);
/* Refuses a data folder while the user still listens, and keeps it in daemon.data. */
enum err_code client_core_try_folder(struct client_core *self, const char *path,
                                     struct err *err) MUST_USE;
/* Creates the loop, locks the folder, completes the options and opens shown. After a failure, set
 * failure and go on with client_core_conclude. */
enum err_code client_core_open(struct client_core *self, struct err *err) MUST_USE;
/* Opens the socket, the receiver and the feeder. Then the owner runs the loop. */
void client_core_start(struct client_core *self);
/* Sets the prefix of the options for a copy of the prefix copied. INVALID: they do not fit. */
enum err_code client_core_choose_prefix(struct client_core *self, struct bytes copied,
                                        struct err *err) MUST_USE;
/* Makes the enrolment and the options final, when the copy is about to be used. */
void client_core_commit(struct client_core *self);

/* Without a receiver, only its mirror is set. */
struct gate_state client_core_state(const struct client_core *self);
/* Call it in each turn before a stop. Fails the daemon if its first copy cannot be had. */
void client_core_note_state(struct client_core *self, const struct gate_state *gate);

enum client_news { CLIENT_NO_NEWS, CLIENT_NEW_STATUS, CLIENT_NEW_REVISION };
/* Makes the report of the durable revision in gate, if there is news. hook may be NULL. */
enum client_news client_core_update_report(struct client_core *self, const struct gate_state *gate,
                                           struct hook *hook);
/* Sends that report. problem is the owner's, and may be NULL. */
void client_core_send_report(struct client_core *self, const char *problem);

/* Repeats the last report as that of a stopped host, which gives no verdict. */
void client_core_say_goodbye(struct client_core *self);

/* Completes the owner's part of status, and writes it. */
void client_core_write_status(const struct client_core *self, struct client_status status,
                              const struct status_writer *to);
/* Performs SOCKET_MOUNT_ADOPT. */
enum err_code client_core_adopt(struct client_core *self, struct buf *ret,
                                struct err *err) MUST_USE;

/* Returns unused memory to the system a short time after the last call. */
void client_core_trim_later(struct client_core *self);

/* Closes the feeder and the socket, and stops shown. The loop ends when all is idle. */
void client_core_stop(struct client_core *self, bool says_goodbye);
/* Logs failure, and returns the exit status. */
int client_core_conclude(struct client_core *self);
void client_core_close(struct client_core *self);
void client_core_release(struct client_core *self);

#endif
