#include "proto/base/thread.h"

#include <stdlib.h>

#include "proto/base/crash.h"
#include "proto/base/mem.h"

struct beginning {
    void *(*run)(void *context);
    void *context;
};

static void *begin(void *given)
{
    struct beginning beginning = *(struct beginning *)given;
    crash_prepare_thread();
    free(given);
    return beginning.run(beginning.context);
}

int thread_start(pthread_t *ret, void *(*run)(void *context), void *context)
{
    struct beginning *beginning = mem_xalloc(sizeof *beginning);
    *beginning = (struct beginning){run, context};
    int error = pthread_create(ret, NULL, begin, beginning);
    if (error)
        free(beginning);
    return error;
}
