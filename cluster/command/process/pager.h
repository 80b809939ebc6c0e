/* Shows the output of a command in a pager, as git does.
 *
 * The pager is the shell command in PAGER, or else less. There is none if standard output is no
 * terminal, or if PAGER is empty. If the pager cannot be run, the output appears without it.
 *
 * - Users' text stays escaped (terminal.h).
 * - Standard error goes to the pager too, if it is a terminal.
 * - The command does not end before the pager, even by SIGINT, so the shell gets a sane terminal.
 *   If the pager ends first, the next write ends the command by SIGPIPE, without a message.
 *
 * Single-threaded.
 */
#ifndef CLUSTER_COMMAND_PAGER_H
#define CLUSTER_COMMAND_PAGER_H

/* Call it before the first output. Further calls do nothing. */
void pager_start(void);
/* Ends the output, and waits until the user has left the pager. Does nothing without one. */
void pager_finish(void);

#endif
