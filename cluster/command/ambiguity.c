#include "cluster/command/ambiguity.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/command/flags.h"
#include "cluster/write/setting_units.h"
#include "proto/base/mem.h"

#define PAUSE_S 5

/* A script must not wait for the answer to a question that it has redirected, and the kernel stops
 * a background job that reads from its terminal. */
static bool can_ask(void)
{
    pid_t foreground = tcgetpgrp(STDIN_FILENO);
    bool is_background = foreground > 0 && foreground != getpgrp();
    return flags_has_terminal() && isatty(STDERR_FILENO) && !is_background;
}

enum err_code ambiguity_confirm(const char *command, struct err *err, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    char *text = mem_xvformat(format, arguments);
    va_end(arguments);
    cmd_warn(command, "%s", text);
    free(text);
    if (!can_ask())
        return ERR_OK;
    (void)fputs("Continue?", stderr);
    return flags_ask_yes(err) ? err_set(err, ERR_INVALID, "nothing was changed") : ERR_OK;
}

void ambiguity_warn_of_minutes(const char *command, const char *time)
{
    const char *digits = time + strspn(time, " -");
    char *unit;
    long count = strtol(digits, &unit, 10);
    unit += strspn(unit, " ");
    /* Above a year, people count months in sixes, and minutes in fives. */
    bool may_be_months = count >= 1 && (count <= 12 || (count < 60 && count % 5 != 0));
    if (!may_be_months || unit[0] != 'm' || (unit[1] && strcmp(unit, "m ago") != 0))
        return;
    cmd_warn(command, "\"%s\" means minutes, not months; write %ldmin, or %ldd for months", time,
             count, count * 31);
    if (!isatty(STDERR_FILENO))
        return;
    fprintf(stderr, "Continuing in %d seconds; press Ctrl-C to keep the history.\n", PAUSE_S);
    sleep(PAUSE_S);
}

void ambiguity_warn_of_zero_limit(const char *command, const struct kv_put *put)
{
    const char *name = setting_units_find_zero_limit(put);
    if (name)
        cmd_warn(command,
                 "0 does not remove the limit %s, but allows nothing; set a high value, or run "
                 "\"concordfs config unset %s\" for the default",
                 name, name);
}
