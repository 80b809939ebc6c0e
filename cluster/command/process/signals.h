/* Signal handling for commands that run until they are terminated. A signal is recorded and
 * interrupts the current wait; the command then cleans up. Single-threaded. */
#ifndef CLUSTER_SIGNALS_H
#define CLUSTER_SIGNALS_H

#include <signal.h>
#include <stdbool.h>

/* Blocks SIGHUP, SIGINT, SIGTERM and SIGCHLD. They then arrive only in a ppoll with signals_mask,
 * so none is lost between a check and a wait. SIGCHLD only interrupts the wait. */
void signals_catch(void);
const sigset_t *signals_mask(void);
/* Waits for timeout_ms (negative: without a limit), or until a signal arrives. */
void signals_wait(int timeout_ms);
/* Returns the recorded signal that asks the command to end, and clears it; 0 if there is none. */
int signals_end(void);
/* Sends the result of signals_end to child, unless the terminal has done so: many programs take a
 * second Ctrl-C as the order to exit without cleaning up. */
void signals_pass_on(pid_t child, int number);
/* Ends this process by the signal. After a mere exit status, bash would continue its script despite
 * Ctrl-C, and systemd would take the stop for a failure. */
_Noreturn void signals_die(int number);
/* Records number again, so that the next signals_end returns it. */
void signals_keep(int number);
/* Returns true if such a signal is recorded, without clearing it. */
bool signals_are_kept(void);
/* In a child before exec: restores the signal mask from before signals_catch. */
void signals_restore(void);

#endif
