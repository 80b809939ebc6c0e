/* A private temporary folder that does not outlast its process.
 *
 * A child process removes the folder when its owner has ended, also by SIGKILL. If that child died
 * too, as in a power failure, the next scratch_sweep in the same place removes it. The file "lock"
 * in the folder is locked while it is in use.
 *
 * Single-threaded.
 */
#ifndef CLUSTER_PLATFORM_SCRATCH_H
#define CLUSTER_PLATFORM_SCRATCH_H

#include <sys/types.h>

#include "proto/base/err.h"

struct scratch_folder {
    char *path; /* absolute; NULL: it is not open, and the other fields are undefined */
    int fd, lock_fd;
    int cleaner_fd; /* the cleaner waits until all copies of it are closed */
    pid_t cleaner;
};

/* Returns $TMPDIR, or fallback. */
const char *scratch_place(const char *fallback);

/* Sweeps place, and creates a folder with mode 0700 in it. After a failure, ret is not open.
 * Errors: IO, NO_SPACE, DENIED. */
enum err_code scratch_open(struct scratch_folder *ret, const char *place, struct err *err) MUST_USE;
/* Removes the folder, if it is open. */
void scratch_close(struct scratch_folder *folder);
/* Closes it in a parent, and leaves it to the child that was forked since scratch_open. */
void scratch_leave(struct scratch_folder *folder);

/* Removes this user's scratch folders in place that no process uses. */
void scratch_sweep(const char *place);

#endif
