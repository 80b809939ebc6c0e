/* Runs one command at a time (launch.h), reads its output and enforces its time limit.
 *
 * A run ends when its shell does. What the shell has left in the background keeps running, and its
 * further output is discarded. A shell that an earlier daemon has left gets the rest of its time
 * before the next one starts.
 *
 * Loop thread only.
 */
#ifndef FS_HOOK_RUNNER_H
#define FS_HOOK_RUNNER_H

#include "fs/hook/hook.h"

struct runner;

/* Borrows options. ended gets outcome, exit_status, message and first. */
struct runner *runner_new(const struct hook_options *options,
                          void (*ended)(void *context, const struct hook_status *result),
                          void *context);
/* Takes input. */
void runner_start(struct runner *runner, kv_rev revision, struct buf *input);
/* Kills the command, without a call of ended. closed runs later, after the runner was freed. */
void runner_close(struct runner *runner, void (*closed)(void *context));

#endif
