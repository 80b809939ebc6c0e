#include "cluster/platform/folder_lock.h"

#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "cluster/platform/noted_mount.h"
#include "proto/base/note.h"
#include "proto/base/proc.h"

#define POLL_MS 10
#define GRACE_MS 100 /* other commands lock the file briefly, to see whether a member runs */

/* Returns 0 if the file names no process. */
long folder_lock_holder(int fd)
{
    char text[32] = "";
    return pread(fd, text, sizeof text - 1, 0) > 0 ? strtol(text, NULL, 10) : 0;
}

/* The note may be of an earlier process with the same id, as in a container. */
static bool has_ended_mount(const char *folder, long process)
{
    struct noted_mount note;
    struct proc_stat stat;
    return noted_mount_read(folder, &note) && note.process == process && !note.device &&
           (proc_read_stat((pid_t)process, &stat) != PROC_YES || stat.start_ticks == note.start);
}

/* Returns true if process has ended its mount, if it was killed, or if its first thread has exited. */
static bool is_ending(const char *folder, long process)
{
    struct proc_status status;
    if (has_ended_mount(folder, process))
        return true;
    return proc_read_status((pid_t)process, &status) == PROC_YES &&
           (status.is_zombie || status.shared_pending & proc_signal_bit(SIGKILL));
}

static enum err_code refuse(const char *folder, long holder, struct err *err)
{
    char name[32] = "(unknown)";
    if (holder > 0)
        snprintf(name, sizeof name, "%ld", holder);
    return err_set(err, ERR_BUSY,
                   "\"%s\" is in use by process %s: stop it, or name another folder with --data, "
                   "now and at every start",
                   folder, name);
}

enum err_code folder_lock_take(int fd, const char *path, const char *folder, struct err *err)
{
    int limit_ms = GRACE_MS;
    for (int waited_ms = 0; flock(fd, LOCK_EX | LOCK_NB) != 0; waited_ms += POLL_MS) {
        long holder = folder_lock_holder(fd);
        /* While the holder is ending, the limit keeps moving, up to FOLDER_LOCK_WAIT_MS. */
        if (is_ending(folder, holder))
            limit_ms = waited_ms + GRACE_MS;
        if (waited_ms >= limit_ms)
            return refuse(folder, holder, err);
        if (waited_ms >= FOLDER_LOCK_WAIT_MS)
            return err_set(err, ERR_BUSY,
                           "\"%s\" is in use by process %ld, which is stopping and has not ended "
                           "after %d s: check its disk",
                           folder, holder, FOLDER_LOCK_WAIT_MS / 1000);
        (void)poll(NULL, 0, POLL_MS);
    }
    char text[32];
    snprintf(text, sizeof text, "%ld\n", (long)getpid());
    return note_overwrite(fd, path, text, err);
}
