#include "proto/base/check.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/log.h"

#ifdef CONCORD_VERIFY
bool verify_is_on = true;
#else
bool verify_is_on = false;
#endif

_Noreturn void check_failed(const char *file, int line, const char *function, const char *fact)
{
    char text[1024];
    snprintf(text, sizeof text, "%s:%d: %s: internal error, please report it: assertion failed: %s",
             file, line, function, fact);
    log_write(LOG_LEVEL_ERROR, false, text);
    abort();
}
