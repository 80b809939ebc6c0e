#include "cluster/client/bounded.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/client/patience.h"
#include "proto/base/libc.h"
#include "proto/base/mem.h"

#define PATIENCE_MIN_MS 1000 /* a busy host needs time to run the child */

/* One message from the child. */
struct result {
    enum err_code code;
    struct err err;
    char text[PATH_SIZE_MAX + 1];
};

/* A child that hangs must not keep the pipes of the command's caller open. */
static void close_other_files(int kept)
{
    for (int fd = 0; fd < kept; fd++)
        close(fd);
    closefrom(kept + 1);
}

static _Noreturn void run_child(enum err_code (*work)(const char *, char **, struct err *),
                                const char *path, int fd)
{
    struct result result = {0};
    char *text = NULL;
    /* The child must not outlive a command that is killed while it waits. */
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    close_other_files(fd);
    result.code = work(path, &text, &result.err);
    snprintf(result.text, sizeof result.text, "%s", text ? text : "");
    _exit(send(fd, &result, sizeof result, MSG_NOSIGNAL) < 0);
}

static bool await_result(int fd, int timeout_ms, struct result *ret)
{
    int64_t until_ms = deadline_after_ms(timeout_ms);
    struct pollfd polled = {.fd = fd, .events = POLLIN};
    while (poll(&polled, 1, deadline_left_ms(until_ms)) < 0 && errno == EINTR)
        continue;
    return recv(fd, ret, sizeof *ret, MSG_DONTWAIT) == (ssize_t)sizeof *ret;
}

/* Waits briefly for the child to end, because its blocked call keeps the mount busy. */
static void abandon(pid_t child)
{
    int64_t until_ms = deadline_after_ms(PATIENCE_MIN_MS);
    (void)kill(child, SIGKILL);
    while (waitpid(child, NULL, WNOHANG) == 0 && deadline_left_ms(until_ms))
        (void)poll(NULL, 0, 1);
}

static enum err_code collect(pid_t child, int fd, const char *path, int timeout_ms,
                             struct result *ret)
{
    if (timeout_ms >= 0 && timeout_ms < PATIENCE_MIN_MS)
        timeout_ms = PATIENCE_MIN_MS;
    if (await_result(fd, timeout_ms, ret)) {
        (void)waitpid(child, NULL, 0);
        return ret->code;
    }
    abandon(child);
    if (!path)
        return err_set(&ret->err, ERR_IO, "no answer from the mount in %g s; " FROZEN_ADVICE,
                       timeout_ms / 1000.0);
    return err_set(&ret->err, ERR_IO, "no answer from the mount at \"%s\" in %g s; " FROZEN_ADVICE,
                   path, timeout_ms / 1000.0);
}

enum err_code bounded_call(enum err_code (*work)(const char *path, char **ret_text,
                                                 struct err *err),
                           const char *path, int timeout_ms, char **ret_text, struct err *err)
{
    struct result result = {0};
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return err_set(err, ERR_IO, "cannot create a socket: %s", strerror(errno));
    pid_t child = fork();
    if (child == 0)
        run_child(work, path, ends[1]);
    enum err_code code =
        child < 0 ? err_set(&result.err, ERR_IO, "cannot start a process: %s", strerror(errno))
                  : ERR_OK;
    close(ends[1]);
    if (!code)
        code = collect(child, ends[0], path, patience_ms(timeout_ms), &result);
    close(ends[0]);
    if (code && err)
        *err = result.err;
    if (!code && ret_text)
        *ret_text = result.text[0] ? mem_xstrdup(result.text) : NULL;
    return code;
}

/* stat may be answered from the kernel's cache, statvfs never is. */
static enum err_code query_filesystem(const char *path, char **ret_text, struct err *err)
{
    struct statvfs ignored;
    (void)ret_text, (void)err;
    (void)statvfs(path, &ignored);
    return ERR_OK;
}

enum err_code bounded_check_mount(const char *path, struct err *err)
{
    return bounded_call(query_filesystem, path, 0, NULL, err);
}
