/* The progress of a long command: a line on standard error that replaces the previous one.
 *
 * Nothing is written unless progress_is_shown. Call progress_clear before any other output, and at
 * the end. If SIGINT or SIGTERM ends the process, the line is erased first; a command that handles
 * or ignores these signals keeps doing so.
 *
 * One thread shows progress. Any thread may clear it.
 */
#ifndef CLUSTER_COMMAND_PROGRESS_H
#define CLUSTER_COMMAND_PROGRESS_H

#include <stdio.h>

#include "proto/base/bytes.h"

/* Returns true if standard error is a terminal that can erase a line. */
bool progress_is_shown(void);
/* Shows line, escaped. A long one takes several rows. */
void progress_show(struct bytes line);
/* Shows "ACTION: 3 MiB of 12 MiB (25 %)", at most ten times a second. total 0: it is unknown. */
void progress_show_bytes(const char *action, uint64_t done, uint64_t total);
/* Takes file, from which nothing was read yet, and returns a stream of the same bytes that shows
 * how many were read. Unless file is a device, the stream may lack a descriptor, and cannot seek.
 * Closing it clears the line. action is borrowed. */
FILE *progress_wrap_input(FILE *file, const char *action);
void progress_clear(void);

#endif
