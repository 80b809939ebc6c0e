/* Determines the purpose of a lookup from the system call that the caller is executing.
 *
 * The kernel resolves the path of mkdir(2), unlink(2) or open(2) with lookups that do not identify
 * the call. Without a quorum, such a lookup fails: with EROFS for a modifying call, as the
 * modification itself would, and with ETIMEDOUT for a reading call. Nor does OPEN show O_TRUNC, or
 * GETATTR the descriptor of an fstat(2).
 *
 * Reading the call needs the right to trace the thread. Without it, see walks.h. It also needs
 * a thread that has begun to wait: the functions intent_is_* pause for that, and return UNKNOWN
 * after about 2 ms.
 */
#ifndef FS_INTENT_H
#define FS_INTENT_H

#include <stdbool.h>
#include <sys/types.h>

#include "proto/base/proc.h"

/* Checks whether thread is in a system call that makes, removes, renames or changes a file by its
 * path, or opens one for writing. */
enum proc_answer intent_is_change(pid_t thread);

enum call_kind {
    CALL_UNASKED, /* for callers that store the result */
    CALL_RUNNING, /* the thread has not begun to wait for its request yet */
    CALL_UNKNOWN, /* /proc does not show it */
    CALL_OTHER,
    CALL_OPEN,
    CALL_OPEN_TRUNCATING,
    CALL_READ,
    CALL_STAT_NAME,
    CALL_STAT_READER, /* fstat(2) of a descriptor that is open for reading only */
    CALL_STAT_WRITER,
    CALL_STAT_DESCRIPTOR, /* one of these two; only inferred */
};

struct intent_call {
    enum call_kind kind;
    int descriptor; /* of a read or an fstat; otherwise -1 */
};

/* Returns the system call that thread is in. */
struct intent_call intent_call_of(pid_t thread);

/* Checks whether thread is in an open(2). */
enum proc_answer intent_is_open(pid_t thread);

/* Checks whether thread is in a rename(2). */
enum proc_answer intent_is_rename(pid_t thread);

/* For tests: intent_is_change and intent_is_rename, by the text of /proc/TID/syscall. */
bool intent_in_syscall(const char *text);
bool intent_renames(const char *text);

/* ---- Yama ---- */

/* Predicts whether the security module Yama lets this process read the system call of another.
 *
 * Trying is no way to find out. Yama logs each refusal as a "ptrace attach", with the command line,
 * and so waits for the memory lock of that process (proto/base/proc.h).
 *
 * Each call decides anew, because the scope can change at any time. On a kernel without Yama, only
 * the first call costs anything. A program that opts in with PR_SET_PTRACER is treated like all
 * others, because nothing shows that. Any thread may call these functions.
 */

/* Returns false if Yama would refuse /proc/THREAD/syscall. Something else may still refuse it. */
bool yama_allows(pid_t thread);
/* Returns true if it refuses that for ordinary programs. */
bool yama_is_restricting(void);

#endif
