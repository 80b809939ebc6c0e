/* Starts the shell of a run, and recognises its process later, also from the next daemon.
 *
 * The shell has its own session and process group, default signal handling, umask 022, "/" as its
 * working directory, and only three descriptors. It waits until its process is recorded in a file,
 * so a daemon that is killed leaves no command that its successor does not know.
 *
 * Blocking; any thread.
 */
#ifndef FS_HOOK_LAUNCH_H
#define FS_HOOK_LAUNCH_H

#include <sys/types.h>

#include "fs/hook/overlay.h"
#include "proto/kv.h"

#define EXIT_NOT_STARTED 126 /* the status of a run whose shell could not be started */

struct launched {
    pid_t pid;            /* also of its group; 0: none */
    uint64_t start_ticks; /* tells it from a later process with that id */
};

struct launch {
    const char *name; /* $0 of the shell */
    const char *command, *mountpoint;
    const char *record_path;
    kv_rev revision;
    struct bytes input;
    /* CONCORDFS_CANDIDATE, _SOURCE, _NAME and _GROUP; NULL: the run does not set it. */
    const char *candidate, *source, *host_name, *group;
    bool is_private; /* the umask is 077 */
    /* Not 0: a detached mount, which covers the mount point for this command (overlay.h). */
    int overlay_fd;
    enum overlay_kind overlay_kind;
};

/* *ret_output is the non-blocking end of a pipe with its standard output and error. Returns 0 or an
 * errno. A record that cannot be written does not prevent the run. */
int launch_command(const struct launch *launch, struct launched *ret, int *ret_output);
/* Returns the recorded process, if it still runs. */
struct launched launch_find_survivor(const char *record_path);
bool launched_is_running(struct launched process);
int64_t launched_age_ms(struct launched process);

#endif
