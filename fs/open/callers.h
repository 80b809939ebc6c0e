/* Facts about the caller of a request that FUSE does not send: its ancestors, and the system call
 * that it is in. Where /proc hides the call, it is inferred (fs/tree/walks.h). Loop thread only. */
#ifndef FS_OPEN_CALLERS_H
#define FS_OPEN_CALLERS_H

#include "fs/tree/op.h"

#define LINEAGE_LENGTH_MAX 32 /* more distant ancestors count as strangers */
#define LINEAGES_KEPT 8

/* A process and as many of its ancestors as have been read. */
struct process_lineage {
    pid_t processes[LINEAGE_LENGTH_MAX];
    uint32_t length;
    int64_t until_ms; /* after this time it is read again, because process ids are reused */
};

struct handles;

/* Returns the process of the caller, or 0 if it is invisible. */
pid_t callers_process(const struct fs_op *op);
/* Returns true if process is ancestor or descends from it. False for an invisible process. */
bool callers_descend(struct handles *handles, pid_t process, pid_t ancestor);
/* Returns true if the caller of op may have inherited the memory maps of process. That requires
 * that the caller has not called execve(2) since its fork, and that either it descends from
 * process, or process has ended, so that the descent cannot be checked. op must not be a FLUSH. */
bool callers_may_be_fork(const struct fs_op *op, pid_t process);
/* Returns true if the SETATTR op is part of an open(2). */
bool callers_is_opening(const struct fs_op *op);
/* Returns true if the LOOKUP op, which has found node, is part of a rename(2). */
bool callers_is_renaming(const struct fs_op *op, const struct node *node);
/* Sets op->call. Returns true if step follows, which must then call this again. */
bool callers_await_call(struct fs_op *op, op_step step);

#endif
