/* A mounted filesystem in a daemon: its kernel connection, its --on-change command, and the order
 * of its start and stop. The owner provides the loop and the kv: member_mount.c, client_mount.c
 * or backup_mount.c.
 *
 *     mount_open ─▶ mount_serve ─▶ mount_stop ─▶ owner.stopped ─▶ mount_end ─▶ mount_close
 *
 * The owner does all of this within mount_run. An upgrade has mount_hand_over in place of
 * mount_stop, and the daemon that follows a crash or an upgrade takes the same steps.
 *
 * Loop thread only.
 */
#ifndef FS_PROGRAM_MOUNT_H
#define FS_PROGRAM_MOUNT_H

#include <stdio.h>

#include "cluster/command/daemon/daemon.h"
#include "cluster/serve/event_loop.h"
#include "fs/hook/hook.h"
#include "fs/program/handover.h"
#include "fs/program/inner_mounts.h"
#include "fs/program/mount_options.h"
#include "fs/program/mount_upgrade.h"
#include "fs/program/request_timeout.h"

/* Follows "shared mappings: " in the status and in the log. */
#define MOUNT_NO_SHARED_MAPS "no (they need Linux 6.6; see \"Kernels\" in concordfs(7))"

struct mount;

struct mount_owner {
    /* The filesystem is idle and disconnected. The kv can stop. */
    void (*stopped)(struct mount *mount);
    /* The status of --on-change, or mount_problem, has changed. */
    void (*hook_changed)(struct mount *mount);
    /* Writes the first part of .fs/status; context is the mount. NULL: the status of the kv. */
    void (*status)(void *context, const struct status_writer *to);
    /* Adds lines after that part. May be NULL. */
    void (*more_status)(struct mount *mount, const struct status_writer *to);
    /* Returns true while it is handing its leadership over, before an upgrade. May be NULL. */
    bool (*resigns)(struct mount *mount);
    /* Repeats a failed --check, or returns false. May be NULL. */
    bool (*retry)(struct mount *mount);
    bool always_reports; /* mount_problem is followed even without --on-change */
    bool is_backup;
};

struct mount {
    /* Set before mount_open, and borrowed. */
    const struct mount_owner *owner;
    struct mount_options *options;
    struct daemon *daemon;
    struct handover *handover;
    const char *mountpoint; /* absolute */
    struct event_loop *events;

    /* The owner may read these. */
    struct fs *fs;     /* NULL before mount_open */
    struct hook *hook; /* NULL: there is no command, or not at present */
    bool is_serving, is_stopping;

    int (*run)(void *context); /* these two are the arguments of mount_run */
    void *run_context;
    struct mount_upgrade upgrade;
    struct event_poll keeper_poll;
    /* This daemon has forked its keeper, and must send it the descriptors of the mount when it
     * begins to serve. */
    bool has_new_keeper;
    /* is_catching_up: a successor is still restoring the state of the previous daemon. If
     * mount_serve is called meanwhile, it sets is_asked_to_serve, and is repeated afterwards. */
    bool is_catching_up, is_asked_to_serve;
    const char *remark; /* of that call */
    struct kernel *kernel;
    struct request_timeout request_timeout; /* when this daemon connected to the kernel */
    struct fs_loop loop;
    struct event_poll poll;
    struct event_alarm alarm, stop_alarm;
    unsigned device; /* minor number of the mount */
    FILE *table;     /* the mount table, to poll for changes; NULL: it is not followed */
    struct event_alarm table_alarm;
    bool is_detached; /* it has left its mount point, as by "umount -l", but files are open */
    struct inner_mounts inner;
    struct buf stored_inner; /* their list in the data folder */
    uint64_t problem_digest; /* of the last mount_problem that was announced; 0: none */
    /* A run of --on-change that waits while the mount is detached, because the command would not
     * find the files. Calling it lets the run continue. NULL: none waits. */
    void (*held_run)(void *argument);
    void *held_argument;
    bool is_disconnected, is_closing_hook;
    bool unmounts;      /* the stop was requested; otherwise a dead mount stays */
    bool fs_has_ended;  /* the results of jobs are dropped */
    int64_t stop_by_ms; /* when a stop no longer waits; each save that ends extends it */
    uint32_t saves;     /* that were running when stop_by_ms was set */
};

/* Returns true if this daemon takes over the mount of another one. */
static inline bool mount_is_successor(const struct mount *mount)
{
    return mount->handover->role != HANDOVER_FIRST;
}

static inline bool mount_is_handing_over(const struct mount *mount)
{
    return mount->handover->program >= 0;
}

/* Calls run(context) in the daemon, as daemon_run does, below a keeper if that is wanted. In a
 * first daemon, mount->daemon->data is open; a successor gets it here. */
int mount_run(struct mount *mount, int (*run)(void *context), void *context);
/* Has SIGTERM and SIGINT stop the mount. */
void mount_catch_signals(struct mount *mount);
/* Mounts kv. After a failure, go on with mount_end. */
enum err_code mount_open(struct mount *mount, struct kv *kv, struct err *err) MUST_USE;
/* Tells the log, the service manager and the waiting command that the mount serves, and starts
 * --on-change. remark, for the log, is a constant; it and warning, for the command, may be NULL. */
void mount_serve(struct mount *mount, const char *remark, const char *warning);
/* Returns why programs do not find the files at the mount point, or NULL. */
const char *mount_problem(struct mount *mount);
/* Begins to stop: no new request, save what is staged, disconnect. Also before mount_open. Unless
 * unmounts is set, the mount stays and gives errors. */
void mount_stop(struct mount *mount, bool unmounts);
/* Begins to stop for an upgrade, after restart_hand_over. Takes program, which is to follow. */
void mount_hand_over(struct mount *mount, int program);
/* Reads the kernel's requests or leaves them queued, unless the mount is stopping. */
void mount_read_requests(struct mount *mount, bool reads);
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
/* Performs SOCKET_MOUNT_RETRY, SOCKET_MOUNT_UPGRADE or SOCKET_MOUNT_REMOUNT. */
enum err_code mount_act(void *context, const struct socket_mount *request, struct buf *ret,
                        struct err *err) MUST_USE;
/* Writes the lines about restarts. */
void mount_write_status(void *context, const struct status_writer *to);
/* Notes that a successor has come nearer to serving, which gives it another HANDOVER_PATIENCE_S.
 * After that long without progress it is ended, so that the programs that use the mount get errors
 * and do not hang. Does nothing in a first daemon, or once the mount serves or stops. */
void mount_progress(void *context);

#endif
