/* Signal handling for commands that run until they are terminated. A signal is recorded and
 * interrupts the current wait; the command then cleans up. Single-threaded. */
#ifndef CLUSTER_SIGNALS_H
#define CLUSTER_SIGNALS_H

#include <signal.h>
#include <stdbool.h>

/* From here on HUP, INT, TERM and CHLD arrive only in ppoll, with signals_mask. */
void signals_catch(void);
const sigset_t *signals_mask(void);
/* Waits that long, or until one comes. */
void signals_wait(int timeout_ms);
/* The one that asks to end, and forgets it; 0: none has come. */
int signals_end(void);
/* Has signals_end say it again; whether it will say one. */
void signals_keep(int number);
bool signals_are_kept(void);
/* Gives a child the signals that this process began with. */
void signals_restore(void);

#endif
