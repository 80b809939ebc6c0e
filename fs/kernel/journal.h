/* Resends requests after a crash, on kernels that cannot do that themselves.
 *
 * The kernel waits forever for a request that a dead daemon has read. So the daemon reads into a
 * memfd that outlives it, and keeps the beginning of each request there until it responds. The next
 * daemon asks the kernel which of them still wait.
 *
 *     kernel ──read──▶ inbox ──journal_keep──▶ slot ──journal_drop──▶ free, but not erased
 *
 * Invariants
 *   - A request that was read and has no response is in the inbox or in a slot, unless the
 *     journal is void.
 *   - Only requests that the kernel still waits for are resent, each once. So old content of the
 *     inbox and the slots does no harm.
 *   - A long request is resent with zeros in place of its end. Only changes are that long, and a
 *     resent change is never executed (fs/restart/restart.h).
 *
 * Loop thread only.
 */
#ifndef FS_KERNEL_JOURNAL_H
#define FS_KERNEL_JOURNAL_H

#include <sys/types.h>

#include "proto/base/bytes.h"

/* Of a request. The kernel refuses reads into less than its largest WRITE. */
#define JOURNAL_REQUEST_SIZE_MAX ((1 << 20) + 4096)

struct journal;

/* Continues the journal at fd through a copy of fd, or makes one if fd is negative. device is
 * /dev/fuse, and is borrowed. Returns NULL on failure. */
struct journal *journal_open(int fd, int device);
void journal_close(struct journal *journal); /* accepts NULL */
int journal_fd(const struct journal *journal);
/* Returns true if it could not grow, and so lacks a request. */
bool journal_is_void(const struct journal *journal);

/* Calls repeat for each request that earlier daemons have left without a response. Without this
 * call, the first journal_read forgets them. */
void journal_resend(struct journal *journal, void (*repeat)(void *context, struct bytes request),
                    void *context);
/* Reads a request, which is valid until the next call. Returns its size, or a negative errno. */
ssize_t journal_read(struct journal *journal, struct bytes *ret);
/* Keeps request until journal_drop is called with the same token. */
void journal_keep(struct journal *journal, const void *token, struct bytes request);
void journal_drop(struct journal *journal, const void *token);

#endif
