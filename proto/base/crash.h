/* Logs a crash: the program's version, the signal, and the stack of the thread. The process then
 * dies of that signal, with the registers of the fault in its core dump.
 *
 * The report allocates no memory, and skips a step that faults or waits. If even that fails, as in
 * a write to a hung filesystem, SIGKILL ends the process. */
#ifndef PROTO_BASE_CRASH_H
#define PROTO_BASE_CRASH_H

#include <signal.h>

/* Installs crash_handle for SIGSEGV, SIGBUS, SIGILL, SIGFPE and SIGABRT, unless a sanitizer has
 * the signal. log gets each line, and must not allocate. Call it before other threads start. */
void crash_catch(void (*log)(const char *line));
/* The handler. Another handler of these signals calls it, and returns, to end the process. */
void crash_handle(int number, siginfo_t *info, void *context);
/* Lets the calling thread report even if its stack overflows, or if it has blocked all signals.
 * thread_start calls this, so only the jobs of a library's threads have to. */
void crash_prepare_thread(void);

#endif
