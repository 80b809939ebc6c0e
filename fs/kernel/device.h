/* Direct writes to /dev/fuse, for protocol features that only some versions of libfuse support.
 * Older kernels ignore the flags set here (FUSE_DIRECT_IO_ALLOW_MMAP, FUSE_EXPIRE_ONLY). */
#ifndef FS_KERNEL_DEVICE_H
#define FS_KERNEL_DEVICE_H

#include <sys/types.h>

#include "proto/base/bytes.h"

/* Calls answer, which writes the answer to INIT to fd, and adds FUSE_DIRECT_IO_ALLOW_MMAP to it
 * (Linux 6.6). Notifications that are sent meanwhile are dropped: the kernel has cached nothing
 * yet. */
void device_greet(int fd, void (*answer)(void *context), void *context);
/* The same for an INIT that an earlier daemon has answered: the answer is discarded. */
void device_greet_again(int fd, void (*answer)(void *context), void *context);
/* Return true if the kernel that has sent this INIT can resend requests, and if it allows
 * MAP_SHARED on a file that was opened with direct_io. */
bool device_can_resend(struct bytes init);
bool device_can_map_shared(struct bytes init);
/* Return true if, on the kernel that has sent this INIT, device_is_waiting works (Linux 5.2), and
 * if device_expire keeps the name. */
bool device_can_probe(struct bytes init);
bool device_can_expire(struct bytes init);
/* Returns true if the kernel waits for the response to request, of which the header is enough. If
 * it was interrupted, the kernel sends the INTERRUPT again. */
bool device_is_waiting(int fd, struct bytes request);
/* Returns the request at the start of buffer; empty if there is none. */
struct bytes device_request_in(struct bytes buffer);

/* Ends the connection, and leaves fd polling as an error. libfuse then unmounts nothing. */
void device_disconnect(int fd);
/* Returns the device at path, or 0. Sends no request to a mount there: nobody would answer it. */
dev_t device_at(const char *path);

/* These return 0 or an errno. Any thread. */
int device_resend(int fd);
int device_wake_poll(int fd, uint64_t poll_id);
int device_invalidate(int fd, uint64_t node, bool with_pages);
int device_invalidate_page(int fd, uint64_t node, uint64_t offset);
/* Puts the content of a file into the page cache, from offset 0. */
int device_store(int fd, uint64_t node, struct bytes content);
/* Makes the kernel look up a name again at its next use. From Linux 6.2 on it is not dropped for
 * that: what is mounted there stays, and so does a working directory. */
int device_expire(int fd, uint64_t parent, struct bytes name);
/* Makes the kernel drop the unused names of nodes, as it does when memory is short. ids is an array
 * of uint64_t. EINVAL before Linux 6.18. */
int device_prune(int fd, struct bytes ids);

/* Returns the number of a request, and whether the kernel has resent it. */
uint64_t device_number_of(struct bytes request, bool *ret_is_resent);
/* Returns what a POLL request has for device_wake_poll. */
uint64_t device_poll_id_of(struct bytes request);
/* Answers request with ENOSYS, and returns true, if it is a STATX; the kernel then sends GETATTR.
 * Some builds of libfuse 3.18 never answer it. */
bool device_refuse_statx(int fd, const void *request);

#endif
