#include "cluster/client/dial.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/client/patience.h"
#include "proto/base/mem.h"

/* A refusal says more than the silence of another address, or its missing route. */
static void note_error(int *error, int latest)
{
    if (*error != ECONNREFUSED)
        *error = latest;
}

/* Returns a socket that is connecting, or -1. */
static int begin_attempt(const struct addrinfo *at, int *error)
{
    int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && (connect(fd, at->ai_addr, at->ai_addrlen) == 0 || errno == EINPROGRESS))
        return fd;
    note_error(error, errno);
    if (fd >= 0)
        close(fd);
    return -1;
}

/* Returns the socket of an attempt that has ended, or -1 if it has failed. */
static int end_attempt(int fd, int *error)
{
    int result = 0;
    socklen_t size = sizeof(result);
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &result, &size) == 0 && !result)
        return fd;
    note_error(error, result ? result : errno);
    close(fd);
    return -1;
}

int dial_any(const struct addrinfo *next, int64_t until_ms)
{
    int count = 0, running = 0, fd = -1, error = 0;
    for (const struct addrinfo *at = next; at; at = at->ai_next)
        count++;
    struct pollfd *attempts = mem_xalloc((size_t)count * sizeof(*attempts));
    int all_ms = deadline_left_ms(until_ms), pause_ms = NET_CONNECT_TURNS_MS;
    if (all_ms >= 0 && all_ms < count * pause_ms)
        pause_ms = all_ms / count;
    while (fd < 0 && (next || (running && deadline_left_ms(until_ms)))) {
        if (next) {
            attempts[running] = (struct pollfd){begin_attempt(next, &error), POLLOUT, 0};
            next = next->ai_next;
            if (attempts[running].fd < 0)
                continue;
            running++;
        }
        if (poll(attempts, (nfds_t)running, next ? pause_ms : deadline_left_ms(until_ms)) <= 0)
            continue;
        for (int i = running - 1; i >= 0 && fd < 0; i--) {
            if (!attempts[i].revents)
                continue;
            fd = end_attempt(attempts[i].fd, &error);
            attempts[i] = attempts[--running];
        }
    }
    if (running)
        note_error(&error, ETIMEDOUT);
    while (running)
        close(attempts[--running].fd);
    free(attempts);
    return fd >= 0 ? fd : -error;
}
