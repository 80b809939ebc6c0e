#include "cluster/command/process/pager.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/command/process/child.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/check.h"

/* The script that runs the pager. Its shells survive Ctrl-C, which less handles. Unless LESS is
 * set, less quits if the output fits the screen (F), shows colours (R), and leaves the output on
 * the screen (X); LV lets the pager lv show colours. LESSSECURE disables the shell escapes of less,
 * which a rule of sudo for this command must not allow. If the pager cannot be run (status 126 or
 * 127), cat prints the output. */
#define SCRIPT                                                                                     \
    "trap : INT QUIT\n"                                                                            \
    "export LESS=\"${LESS-FRX}\" LV=\"${LV--c}\" ${SUDO_UID:+LESSSECURE=1}\n"                      \
    "[ -n \"$PAGER\" ] || command -v less >/dev/null || exec cat\n"                                \
    "/bin/sh -c \"trap : INT QUIT; ${PAGER-less}\"\n"                                              \
    "case $? in 126 | 127) exec cat; esac"

static struct child pager;
static bool has_errors; /* standard error is the pipe too */

static bool is_wanted(void)
{
    const char *command = getenv("PAGER"), *terminal = getenv("TERM");
    if (!isatty(STDOUT_FILENO))
        return false;
    if (command)
        return command[0] != '\0';
    return terminal && terminal[0] && strcmp(terminal, "dumb") != 0;
}

/* Closes the pipe, so that the pager sees the end of its input, and waits for it. Safe in a signal
 * handler. */
static void close_and_wait(void)
{
    close(STDOUT_FILENO);
    if (has_errors)
        close(STDERR_FILENO);
    while (waitpid(pager.pid, NULL, 0) < 0 && errno == EINTR)
        continue;
}

static void on_signal(int number)
{
    close_and_wait();
    signal(number, SIG_DFL);
    raise(number);
}

/* A signal that is ignored stays ignored. */
static void handle_signals(void (*handler)(int))
{
    static const int numbers[] = {SIGINT, SIGQUIT, SIGPIPE};
    struct sigaction old;
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++)
        if (sigaction(numbers[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN)
            signal(numbers[i], handler);
}

void pager_start(void)
{
    char shell[] = "/bin/sh", option[] = "-c", script[] = SCRIPT;
    int ends[2];
    if (pager.pid || !is_wanted() || access(shell, X_OK) != 0 || pipe2(ends, O_CLOEXEC) != 0)
        return;
    if (child_start(&pager, (char *[]){shell, option, script, NULL}, NULL, ends[0])) {
        has_errors = isatty(STDERR_FILENO);
        terminal_assume_shown(stdout);
        (void)dup2(ends[1], STDOUT_FILENO);
        if (has_errors) {
            terminal_assume_shown(stderr);
            (void)dup2(ends[1], STDERR_FILENO);
        }
        handle_signals(on_signal);
    }
    close(ends[0]);
    close(ends[1]);
}

void pager_finish(void)
{
    if (!pager.pid)
        return;
    (void)fflush(stdout);
    handle_signals(SIG_IGN); /* the work is done, so its exit status counts */
    close_and_wait();
    pager.pid = 0;
}
