/* The kernel's time limit for FUSE requests, which two sysctls set from Linux 6.15 on.
 *
 * The kernel aborts the whole connection if one request exceeds it. A read of .fs/watch and a wait
 * for a lock may take any time, so this also happens to a healthy mount. The daemon cannot tell
 * such an abort from that of "umount -f". A mount keeps the limit that was set when it was made.
 */
#ifndef FS_PROGRAM_REQUEST_TIMEOUT_H
#define FS_PROGRAM_REQUEST_TIMEOUT_H

#include "cluster/command/daemon/daemon.h"

/* In seconds; 0: not set. */
struct request_timeout {
    unsigned long default_s, max_s;
};

/* Reads the sysctls. One that cannot be read counts as not set. Call it after mounting, which may
 * load the module that has them. */
struct request_timeout request_timeout_read(void);
/* If there is a limit, warns of it in the log of daemon, and through the command that waits. */
void request_timeout_warn(struct request_timeout timeout, const struct daemon *daemon);
/* If there is a limit, logs it as the cause of an aborted connection, and returns true. */
bool request_timeout_report_abort(struct request_timeout timeout, const struct daemon *daemon);

#endif
