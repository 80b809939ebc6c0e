#include "cluster/command/process/signals.h"

#include <poll.h>
#include <stddef.h>
#include <time.h>
#include <unistd.h>

static volatile sig_atomic_t caught, is_typed;
static sigset_t before;

static void on_signal(int number, siginfo_t *info, void *context)
{
    (void)context;
    if (number == SIGCHLD)
        return;
    caught = number;
    is_typed = number == SIGINT && info->si_code == SI_KERNEL;
}

void signals_catch(void)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGTERM, SIGCHLD};
    struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO};
    struct sigaction old;
    sigset_t all;
    sigemptyset(&all);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        /* An ignored SIGHUP stays ignored, for nohup. SIGINT is caught in any case, because a
         * script ignores it in every "COMMAND &". */
        if (numbers[i] == SIGHUP && sigaction(SIGHUP, NULL, &old) == 0 && old.sa_handler == SIG_IGN)
            continue;
        sigaddset(&all, numbers[i]);
        (void)sigaction(numbers[i], &action, NULL);
    }
    (void)sigprocmask(SIG_BLOCK, &all, &before);
}

const sigset_t *signals_mask(void)
{
    return &before;
}

void signals_wait(int timeout_ms)
{
    struct timespec limit = {timeout_ms / 1000, timeout_ms % 1000 * 1000000L};
    (void)ppoll(NULL, 0, timeout_ms < 0 ? NULL : &limit, &before);
}

int signals_end(void)
{
    int number = caught;
    caught = 0;
    return number;
}

void signals_pass_on(pid_t child, int number)
{
    if (!is_typed || getpgid(child) != getpgrp())
        (void)kill(child, number);
}

void signals_die(int number)
{
    (void)signal(number, SIG_DFL);
    signals_restore();
    (void)raise(number);
    _exit(128 + number); /* process 1 is immune */
}

void signals_keep(int number)
{
    caught = number;
}

bool signals_are_kept(void)
{
    return caught != 0;
}

void signals_restore(void)
{
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
}
