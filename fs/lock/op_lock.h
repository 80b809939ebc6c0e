/* Locks on files: what ends them beside the unlocking itself. Loop thread alone. */
#ifndef FS_OP_LOCK_H
#define FS_OP_LOCK_H

#include "fs/tree/op.h"
#include "proto/status_report.h"

enum err_code locks_open(struct fs *fs, struct err *err) MUST_USE;      /* sets fs->locks */
/* Frees the locks for other hosts, once the saves have ended. */
void locks_stop(struct fs *fs);
bool locks_are_idle(const struct fs *fs);
void locks_close(struct fs *fs);

void op_getlk(struct fs_op *op);
void op_setlk(struct fs_op *op);
void op_flock(struct fs_op *op);

/* Ends the locks that a close ends, then calls next. FLUSH: the POSIX locks of that process on the file. RELEASE: all that
 * were taken through the open file description. */
void locks_on_close(struct fs_op *op, void (*next)(struct fs_op *op));
/* Returns true if the FLUSH op will end a lock. */
bool locks_end_with(const struct fs_op *op);
/* Returns the errno of a save that failed during locks_on_close, or 0. */
int locks_error(const struct fs_op *op);
/* Writes a line if lost locks make the mount refuse all changes. It names the files and holders
 * that the reader may know. */
void locks_write_status(struct fs *fs, const struct status_writer *to);

#endif
