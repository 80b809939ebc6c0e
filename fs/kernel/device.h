/* Direct writes to /dev/fuse, for protocol features that only some versions of libfuse support.
 * Older kernels ignore both flags used here (FUSE_DIRECT_IO_ALLOW_MMAP, FUSE_EXPIRE_ONLY). */
#ifndef FS_KERNEL_DEVICE_H
#define FS_KERNEL_DEVICE_H

#include "proto/base/bytes.h"

/* Calls answer, which writes the answer to INIT to fd, and adds FUSE_DIRECT_IO_ALLOW_MMAP to it
 * (Linux 6.6). Notifications that are sent meanwhile are dropped: the kernel has cached nothing
 * yet. */
void device_greet(int fd, void (*answer)(void *context), void *context);
/* Makes the kernel look up a name again at its next use. From Linux 6.2 on it is not dropped for
 * that: what is mounted there stays, and so does a working directory. Returns 0 or an errno. Any
 * thread. */
int device_expire(int fd, uint64_t parent, struct bytes name);
/* Answers request with ENOSYS, and returns true, if it is a STATX; the kernel then sends GETATTR.
 * Some builds of libfuse 3.18 never answer it. */
bool device_refuse_statx(int fd, const void *request);

#endif
