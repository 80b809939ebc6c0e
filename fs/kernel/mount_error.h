/* Explains why a mount failed. libfuse and fusermount3 report the reason only on standard error,
 * which is the log file in a daemon, so it is captured while the mount is attempted. */
#ifndef FS_KERNEL_MOUNT_ERROR_H
#define FS_KERNEL_MOUNT_ERROR_H

#include <stdbool.h>

#include "proto/base/err.h"

#define MOUNT_ERROR_NO_HELPER                                                                      \
    "fusermount3 is missing; install the package fuse3, or run this as root"

struct mount_error {
    int saved_fd, capture_fd; /* -1: nothing is captured */
};

/* Redirects standard error of the process until mount_error_end. */
void mount_error_begin(struct mount_error *capture);
/* Restores standard error and writes the captured text to it. Returns ERR_OK if is_mounted, and
 * otherwise ERR_INVALID, with the reason in err. */
enum err_code mount_error_end(struct mount_error *capture, bool is_mounted, const char *mountpoint,
                              struct err *err) MUST_USE;
/* Checks for /dev/fuse, and for fusermount3 if this process needs it. Returns ERR_INVALID with the
 * text that mount_error_end would give. A mount can still fail after ERR_OK. */
enum err_code mount_error_predict(const char *mountpoint, struct err *err) MUST_USE;

#endif
