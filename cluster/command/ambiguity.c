#include "cluster/command/ambiguity.h"

#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/command/flags.h"
#include "cluster/command/terminal.h"
#include "proto/base/mem.h"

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
    terminal_print_line(stderr, "concordfs %s: warning: %s", command, text);
    free(text);
    if (!can_ask())
        return ERR_OK;
    (void)fputs("Continue?", stderr);
    return flags_ask_yes(err) ? err_set(err, ERR_INVALID, "nothing was changed") : ERR_OK;
}
