/* Finds out whether a process ends by force, so that its output is incomplete. */
#ifndef FS_TREE_KILLED_H
#define FS_TREE_KILLED_H

#include "proto/base/proc.h"

/* Checks whether thread has been sent SIGKILL, or is exiting because of a signal that dumps core.
 *
 * The exit status needs the right to trace the process. Without it, a fatal signal that cannot be
 * identified counts too. The answer is UNKNOWN if the signal may be the one with which exit(3)
 * ends the other threads. Never waits for a lock that the process holds (descriptors.h). */
enum proc_answer thread_is_killed(pid_t thread);
/* Checks whether thread is exiting because of any signal. Without the right to trace it, only a
 * signal that is still pending counts. */
enum proc_answer thread_is_terminated(pid_t thread);
/* Checks whether thread is exiting, or has been sent a signal that ends it. */
enum proc_answer thread_is_ending(pid_t thread);

#endif
