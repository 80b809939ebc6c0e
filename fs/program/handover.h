/* What one process of a mount passes to the next, through exec. The next one gets the same command
 * line, and finds this in its environment.
 *
 *     restart=off    daemon ──upgrade──▶ daemon                     one process throughout
 *
 *     restart=on     keeper ────────────────────────────upgrade──▶ keeper
 *                      ├─▶ daemon ✗
 *                      └──────crash──▶ daemon ──upgrade──▶ daemon
 *
 * The keeper and its daemon are linked by a socket, whose end shows that the other one has died.
 * HANDOVER_VERSION covers the environment, these messages, the table and the journal. Main thread
 * only.
 */
#ifndef FS_PROGRAM_HANDOVER_H
#define FS_PROGRAM_HANDOVER_H

#include <sys/types.h>

#include "proto/base/anchor.h"
#include "proto/base/err.h"

#define HANDOVER_VERSION 2     /* without a journal, TABLE_VERSION is enough */
#define HANDOVER_PATIENCE_S 30 /* for a daemon that neither serves nor makes progress */

/* The numbers are passed on. */
enum handover_role {
    HANDOVER_FIRST,   /* started by a user */
    HANDOVER_CRASH,   /* a daemon that follows one that has died */
    HANDOVER_UPGRADE, /* a daemon that follows one that has handed over */
    HANDOVER_KEEPER,
    HANDOVER_CHECK, /* only exits with 0 if it could follow */
};

enum handover_fd {
    HANDOVER_DEVICE, /* /dev/fuse */
    HANDOVER_TABLE,
    HANDOVER_CLAIM, /* the lock of datadir_is_kept */
    HANDOVER_LINK,
    HANDOVER_DATA,    /* the folder */
    HANDOVER_JOURNAL, /* only on kernels that need it: fs/kernel/journal.h */
    HANDOVER_FD_COUNT
};
#define HANDOVER_MOUNT_FDS 3 /* the first ones */

struct handover {
    enum handover_role role;
    unsigned version, level; /* that the previous process needs */
    bool is_client;
    int fds[HANDOVER_FD_COUNT]; /* owned; -1: none */
    pid_t peer;                 /* at the other end of the link */
    char *mountpoint, *data_name;
    char *directory; /* the working directory of the first start */
    int program;     /* that follows this process; -1: none does */
};

/* Remembers the command line. Call it first. */
void handover_note_arguments(char **argv);
/* Takes what the previous process has passed, out of the environment. Errors: INVALID. */
enum err_code handover_take(struct handover *ret, struct err *err) MUST_USE;
/* Completes that of a first start. */
void handover_describe(struct handover *handover, const char *mountpoint,
                       const struct anchor *data);
void handover_release(struct handover *handover);
void handover_close(struct handover *handover, enum handover_fd which);

/* Makes a path of the command line absolute. The caller frees the result; NULL for NULL. */
char *handover_absolute(const struct handover *handover, const char *path);

/* Runs program in this process, with SIGTERM and SIGINT blocked. Returns only an errno. */
int handover_exec(const struct handover *handover, enum handover_role role, int program);
/* Runs program in a child for HANDOVER_CHECK, with its messages in output. Returns 0 or an errno.
 */
int handover_check(const struct handover *handover, int program, int output, pid_t *ret_child);
/* Blocks these two signals, or delivers them. */
void handover_block_signals(bool blocks);

/* From the daemon to its keeper; keeper_link.h has their order. */
enum handover_message {
    HANDOVER_PROGRESS = 'p',
    HANDOVER_JOURNALING = 'j', /* with HANDOVER_JOURNAL, before the HANDOVER_MOUNT_FDS */
    HANDOVER_SERVING = 's',    /* with the HANDOVER_MOUNT_FDS, if the keeper needs them */
    HANDOVER_UPGRADING = 'u',  /* with the new program */
    HANDOVER_ENDING = 'e',     /* deliberately: it must not be restarted */
    HANDOVER_NO_SPACE = 'n',   /* it cannot start on a full disk, and exits: another one may try */
};

/* Does nothing without a link. Does not block. */
void handover_send(const struct handover *handover, enum handover_message message, const int *fds,
                   size_t count);
/* Returns a message, 0 at the end of the link, or -1 if none is there. Unused ret_fds are -1. */
int handover_receive(const struct handover *handover, int ret_fds[HANDOVER_MOUNT_FDS]);

#endif
