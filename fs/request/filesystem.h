/* The life cycle of a filesystem: open it on a kv, attach it to the kernel, stop it, close it. Loop
 * thread only. */
#ifndef FS_FILESYSTEM_H
#define FS_FILESYSTEM_H

#include "fs/tree/fs.h"

/* INVALID: names the option. */
enum err_code fs_options_check(const struct fs_options *options, struct err *err) MUST_USE;
/* Returns the part of a layout that does not depend on the kv. */
struct layout fs_options_layout(const struct fs_options *options);

/* Opens a filesystem. kv and loop outlive it. Nothing is mounted yet: give the kernel to fs_attach.
 * INVALID: an option. */
enum err_code fs_open(struct fs **ret, const struct fs_options *options, struct kv *kv,
                      struct fs_loop *loop, struct trace *trace, struct err *err) MUST_USE;
/* Takes the mounted kernel: starts the notifier and observes the kv. NO_MEMORY, IO: the notifier's
 * thread. */
enum err_code fs_attach(struct fs *fs, struct kernel *kernel, struct err *err) MUST_USE;
/* Follows a reset of the observer after which a revision may have other contents than before. Open
 * files keep what is in memory, and give ESTALE for the rest. For read-only mounts. */
void fs_forget_versions(struct fs *fs);
/* Changes options.read_only. To set it, no file may be open for writing. */
void fs_set_read_only(struct fs *fs, bool read_only);
/* Saves staged changes and cancels waiting requests. No request comes any more: the kernel is
 * unmounted or aborted. fs_is_idle turns true when the last op has ended; then close. */
void fs_stop(struct fs *fs);
/* The same without saving: the kv has ended, and every request to it has been answered. */
void fs_abandon(struct fs *fs);
/* Ends the threads that use the kernel and the loop, after the unmount. fs_close includes this. */
void fs_detach(struct fs *fs);
bool fs_is_idle(const struct fs *fs);
void fs_close(struct fs *fs); /* NULL is fine */

#endif
