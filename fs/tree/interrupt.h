/* What an interrupt means. The kernel sends one whenever any signal reaches a thread that waits for us,
 * a child's end, a resized terminal and a scheduler's own signals included; programs that call stat or
 * close do not expect EINTR for those. */
#ifndef FS_INTERRUPT_H
#define FS_INTERRUPT_H

#include "proto/base/proc.h"

/* Whether a signal is pending for this thread that is meant to stop what it does: one that kills it, or
 * INT, TERM, QUIT, HUP or ALRM. One that it has a handler for counts only with handled_counts.
 * A thread that cannot be looked at is taken to stop. */
bool interrupt_means_stop(pid_t tid, bool handled_counts);

/* For tests: of a status that has been read. */
bool interrupt_in_status(const struct proc_status *status, bool handled_counts);

#endif
