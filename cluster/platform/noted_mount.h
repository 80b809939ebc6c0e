/* Reads and writes DATA/mount, which has the fields of the struct as text. Any thread. */
#ifndef CLUSTER_NOTED_MOUNT_H
#define CLUSTER_NOTED_MOUNT_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"

struct noted_mount {
    int process;
    uint64_t start;  /* of the process, in clock ticks since boot; 0: unknown */
    unsigned device; /* the minor number, which is also the connection's; 0: the mount has ended */
    char mountpoint[8192];
};

/* Notes that this process serves the mount. Errors: IO, NO_SPACE, DENIED. */
enum err_code noted_mount_write(const char *data, uint64_t start, unsigned device,
                                const char *mountpoint, struct err *err);
/* Returns false if there is no usable note. After a crash, its device may be another mount's. */
bool noted_mount_read(const char *data, struct noted_mount *ret);
/* Returns true if the noted process holds the lock of data. It may be in another PID namespace. */
bool noted_mount_is_held(const char *data, const struct noted_mount *note);

#endif
