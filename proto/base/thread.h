/* Starts the threads of this program. Any thread. */
#ifndef PROTO_BASE_THREAD_H
#define PROTO_BASE_THREAD_H

#include <pthread.h>

/* As pthread_create with the default attributes, but the thread first prepares itself to report a
 * crash (crash.h). It inherits the caller's signal mask, except for the signals of a crash.
 * Returns 0 or an errno. */
int thread_start(pthread_t *ret, void *(*run)(void *context), void *context);

#endif
