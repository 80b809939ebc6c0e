/* Predicts whether the security module Yama lets this process read the system call of another.
 *
 * Trying is no way to find out. Yama logs each refusal as a "ptrace attach", with the command line,
 * and so waits for the memory lock of that process (proto/base/proc.h).
 *
 * Each call decides anew, because the scope can change at any time. On a kernel without Yama, only
 * the first call costs anything. A program that opts in with PR_SET_PTRACER is treated like all
 * others, because nothing shows that. Any thread may call these functions.
 */
#ifndef FS_YAMA_H
#define FS_YAMA_H

#include <stdbool.h>
#include <sys/types.h>

/* Returns false if Yama would refuse /proc/THREAD/syscall. Something else may still refuse it. */
bool yama_allows(pid_t thread);
/* Returns true if it refuses that for ordinary programs. */
bool yama_is_restricting(void);

#endif
