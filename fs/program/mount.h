/* A mounted filesystem in a daemon: its kernel connection, its --on-change command, and the order
 * of its start and stop. The owner provides the loop and the kv: member_mount.c or client_mount.c.
 *
 *     mount_open ─▶ mount_serve ─▶ mount_stop ─▶ owner.stopped ─▶ mount_end ─▶ mount_close
 *
 * Loop thread only.
 */
#ifndef FS_PROGRAM_MOUNT_H
#define FS_PROGRAM_MOUNT_H

#include <stdio.h>

#include "cluster/command/daemon.h"
#include "cluster/serve/event_loop.h"
#include "fs/hook/hook.h"
#include "fs/program/mount_options.h"
#include "proto/kv_pb.h"

struct mount;

struct mount_owner {
    /* The filesystem is idle and disconnected. The kv can stop. */
    void (*stopped)(struct mount *mount);
    /* The status of --on-change, or mount_problem, has changed. */
    void (*hook_changed)(struct mount *mount);
    /* Appends the first part of .fs/status. NULL: the status of the kv. */
    void (*status)(struct mount *mount, struct buf *ret);
    bool always_reports; /* also without --on-change */
};

struct mount {
    /* Set before mount_open, and borrowed. */
    const struct mount_owner *owner;
    struct mount_options *options;
    struct daemon *daemon;
    const char *mountpoint; /* absolute */
    struct event_loop *events;

    /* The owner may read these. */
    struct fs *fs;     /* NULL before mount_open */
    struct hook *hook; /* NULL: there is no command, or not at present */
    bool is_stopping;

    struct kernel *kernel;
    struct fs_loop loop;
    struct event_poll poll;
    struct event_alarm alarm, stop_alarm;
    unsigned device; /* minor number of the mount */
    FILE *table;     /* the mount table, to poll for changes; NULL: it is not followed */
    struct event_alarm table_alarm;
    bool is_detached, was_detached;   /* from the mount point, while files are still open */
    void (*held_run)(void *argument); /* of --on-change, meanwhile */
    void *held_argument;
    bool is_disconnected, is_closing_hook;
    bool unmounts;     /* the stop was requested; otherwise a dead mount stays */
    bool fs_has_ended; /* the results of jobs are dropped */
    int64_t stop_by_ms;
    uint32_t saves; /* that were running when stop_by_ms was set */
};

/* Has SIGTERM and SIGINT stop the mount. */
void mount_catch_signals(struct mount *mount);
/* Mounts kv. After a failure, go on with mount_end. */
enum err_code mount_open(struct mount *mount, struct kv *kv, struct err *err) MUST_USE;
/* Tells the log, the service manager and the waiting command that the mount serves, and starts
 * --on-change. remark, for the log, and warning, for the command, may be NULL. */
void mount_serve(struct mount *mount, const char *remark, const char *warning);
/* Returns why programs do not find the files at the mount point, or NULL. */
const char *mount_problem(struct mount *mount);
/* Begins to stop: no new request, save what is staged, disconnect. Also before mount_open. Unless
 * unmounts is set, the mount stays and gives errors. */
void mount_stop(struct mount *mount, bool unmounts);
/* Disconnects after the loop has ended, with or without a stop. */
void mount_end(struct mount *mount);
/* Frees what mount_open has made, before the kv and the loop are freed. */
void mount_close(struct mount *mount);

/* In these, context is the mount. They fit the callbacks of the loop, the socket and the member. */
void mount_say(void *context, enum log_level level, const char *line);
void mount_request_stop(void *context);
/* Calls settled(argument) on the loop when the kernel and the watchers know all changes so far. */
void mount_settle(void *context, void (*settled)(void *argument), void *argument);
/* The same for the kernel alone. */
void mount_settle_kernel(void *context, void (*settled)(void *argument), void *argument);
/* Returns true if the kernel knows them already. */
bool mount_is_settled(void *context);
/* "concordfs host retry". */
enum err_code mount_retry_hook(struct mount *mount, struct buf *ret, struct err *err) MUST_USE;

#endif
