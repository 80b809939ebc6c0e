/* The filesystem that one run of --check reads: a second, read-only mount in the daemon, with the
 * options of the first. Loop thread only. */
#ifndef FS_PROGRAM_CANDIDATE_H
#define FS_PROGRAM_CANDIDATE_H

#include "cluster/serve/event_loop.h"
#include "fs/program/mount_options.h"

struct candidate;

/* Returns true if this process may make a detached mount, which is one that no path leads to
 * (fs/kernel/remount.h). The check gets its descriptor, and sees it at the real mount point. */
bool candidate_may_detach(void);

/* Mounts kv. With options->check_uses_candidate, the mount is on the folder path; otherwise it is
 * detached. All arguments are borrowed. *ret is set after a failure too, and has to be closed.
 * INVALID, IO. */
enum err_code candidate_open(struct candidate **ret, struct event_loop *events, struct kv *kv,
                             const struct mount_options *options, const char *path,
                             struct err *err) MUST_USE;
/* Returns the descriptor of the detached mount, or 0. */
int candidate_fd(const struct candidate *candidate);
/* Disconnects it. Returns true if it was freed; otherwise repeat the call after a turn of the kv.
 */
bool candidate_close(struct candidate *candidate);

#endif
