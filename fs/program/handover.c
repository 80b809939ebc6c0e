#include "fs/program/handover.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "fs/restart/table.h"
#include "proto/base/mem.h"

#define VARIABLE "CONCORDFS_HANDOVER"
/* VARIABLE has five numbers (version, role, level, is_client, peer), and then the descriptors. */
#define NUMBER_COUNT (5 + HANDOVER_FD_COUNT)
#define VARIABLE_COUNT 4

extern char **environ;

static char **arguments;

/* ---- taking ---- */

void handover_note_arguments(char **argv)
{
    arguments = argv;
}

static char *take_variable(const char *name)
{
    const char *value = secure_getenv(name);
    char *copy = value ? mem_xstrdup(value) : NULL;
    unsetenv(name);
    return copy;
}

/* Later versions may add numbers. */
static bool parse_numbers(const char *text, long ret[NUMBER_COUNT])
{
    for (size_t i = 0; i < NUMBER_COUNT; i++) {
        char *end;
        ret[i] = strtol(text, &end, 10);
        if (end == text || ret[i] < -1 || ret[i] > INT_MAX)
            return false;
        text = end;
    }
    return ret[1] > HANDOVER_FIRST && ret[1] <= HANDOVER_CHECK;
}

enum err_code handover_take(struct handover *ret, struct err *err)
{
    char *text = take_variable(VARIABLE);
    long numbers[NUMBER_COUNT];
    *ret = (struct handover){.version = TABLE_VERSION, .program = -1};
    for (size_t i = 0; i < HANDOVER_FD_COUNT; i++)
        ret->fds[i] = -1;
    if (!text) {
        ret->directory = getcwd(NULL, 0);
        ret->directory = ret->directory ? ret->directory : mem_xstrdup(".");
        return ERR_OK;
    }
    ret->mountpoint = take_variable(VARIABLE "_MOUNTPOINT");
    ret->data_name = take_variable(VARIABLE "_DATA");
    ret->directory = take_variable(VARIABLE "_DIRECTORY");
    bool is_valid =
        parse_numbers(text, numbers) && ret->mountpoint && ret->data_name && ret->directory;
    free(text);
    if (!is_valid)
        return err_set(err, ERR_INVALID, VARIABLE " is for internal use; unset it");
    ret->version = (unsigned)numbers[0];
    ret->role = (enum handover_role)numbers[1];
    ret->level = (unsigned)numbers[2];
    ret->is_client = numbers[3];
    ret->peer = (pid_t)numbers[4];
    for (size_t i = 0; i < HANDOVER_FD_COUNT; i++)
        if ((ret->role != HANDOVER_CHECK || i == HANDOVER_DATA) &&
            fcntl((int)numbers[5 + i], F_SETFD, FD_CLOEXEC) == 0)
            ret->fds[i] = (int)numbers[5 + i];
    /* After fexecve, the name of the process may be a number. */
    const char *slash = strrchr(arguments[0], '/');
    prctl(PR_SET_NAME, slash ? slash + 1 : arguments[0]);
    return ERR_OK;
}

void handover_describe(struct handover *handover, const char *mountpoint, const struct anchor *data)
{
    handover->mountpoint = mem_xstrdup(mountpoint);
    handover->data_name = mem_xstrdup(data->name);
    handover->fds[HANDOVER_DATA] = fcntl(data->fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
}

void handover_close(struct handover *handover, enum handover_fd which)
{
    if (handover->fds[which] >= 0)
        close(handover->fds[which]);
    handover->fds[which] = -1;
}

void handover_release(struct handover *handover)
{
    for (enum handover_fd which = 0; which < HANDOVER_FD_COUNT; which++)
        handover_close(handover, which);
    if (handover->program >= 0)
        close(handover->program);
    free(handover->mountpoint);
    free(handover->data_name);
    free(handover->directory);
}

char *handover_absolute(const struct handover *handover, const char *path)
{
    if (!path)
        return NULL;
    return path[0] == '/' ? mem_xstrdup(path) : mem_xformat("%s/%s", handover->directory, path);
}

/* ---- passing ---- */

/* The first VARIABLE_COUNT texts of the result are new. */
static char **environment_for(const struct handover *handover, enum handover_role role)
{
    const int *fds = handover->fds;
    size_t count = 0;
    while (environ[count])
        count++;
    char **all = mem_xalloc((VARIABLE_COUNT + count + 1) * sizeof(*all));
    static_assert(HANDOVER_FD_COUNT == 6, "each descriptor is passed");
    static_assert(TABLE_VERSION <= HANDOVER_VERSION, "it covers the table");
    int version = fds[HANDOVER_JOURNAL] >= 0 ? HANDOVER_VERSION : TABLE_VERSION;
    all[0] = mem_xformat(VARIABLE "=%d %d %u %d %d %d %d %d %d %d %d", version, (int)role,
                         handover->level, handover->is_client, (int)handover->peer, fds[0], fds[1],
                         fds[2], fds[3], fds[4], fds[5]);
    all[1] = mem_xformat(VARIABLE "_MOUNTPOINT=%s", handover->mountpoint);
    all[2] = mem_xformat(VARIABLE "_DATA=%s", handover->data_name);
    all[3] = mem_xformat(VARIABLE "_DIRECTORY=%s", handover->directory);
    memcpy(all + VARIABLE_COUNT, environ, (count + 1) * sizeof(*all));
    return all;
}

static void environment_free(char **environment)
{
    for (size_t i = 0; i < VARIABLE_COUNT; i++)
        free(environment[i]);
    free(environment);
}

void handover_block_signals(bool blocks)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    pthread_sigmask(blocks ? SIG_BLOCK : SIG_UNBLOCK, &signals, NULL);
}

static void set_descriptor_flags(const struct handover *handover, int flags)
{
    for (size_t i = 0; i < HANDOVER_FD_COUNT; i++)
        if (handover->fds[i] >= 0)
            (void)fcntl(handover->fds[i], F_SETFD, flags);
}

int handover_exec(const struct handover *handover, enum handover_role role, int program)
{
    char **environment = environment_for(handover, role);
    handover_block_signals(true);
    set_descriptor_flags(handover, 0);
    fexecve(program, arguments, environment);
    int error = errno;
    set_descriptor_flags(handover, FD_CLOEXEC);
    environment_free(environment);
    return error;
}

int handover_check(const struct handover *handover, int program, int output, pid_t *ret_child)
{
    char **environment = environment_for(handover, HANDOVER_CHECK), path[32];
    posix_spawn_file_actions_t actions;
    snprintf(path, sizeof(path), "/proc/self/fd/%d", program);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, output, STDERR_FILENO);
    posix_spawn_file_actions_adddup2(&actions, handover->fds[HANDOVER_DATA],
                                     handover->fds[HANDOVER_DATA]);
    int error = posix_spawn(ret_child, path, &actions, NULL, arguments, environment);
    posix_spawn_file_actions_destroy(&actions);
    environment_free(environment);
    return error;
}

/* ---- messages ---- */

union rights {
    struct cmsghdr header;
    char space[CMSG_SPACE(HANDOVER_MOUNT_FDS * sizeof(int))];
};

void handover_send(const struct handover *handover, enum handover_message message, const int *fds,
                   size_t count)
{
    char byte = (char)message;
    union rights rights = {0};
    struct msghdr packet = {.msg_iov = &(struct iovec){&byte, 1}, .msg_iovlen = 1};
    CHECK(count <= HANDOVER_MOUNT_FDS);
    if (count) {
        packet.msg_control = &rights;
        packet.msg_controllen = CMSG_SPACE(count * sizeof(int));
        rights.header = (struct cmsghdr){.cmsg_len = CMSG_LEN(count * sizeof(int)),
                                         .cmsg_level = SOL_SOCKET,
                                         .cmsg_type = SCM_RIGHTS};
        memcpy(rights.space + CMSG_LEN(0), fds, count * sizeof(int));
    }
    if (handover->fds[HANDOVER_LINK] >= 0)
        (void)sendmsg(handover->fds[HANDOVER_LINK], &packet, MSG_NOSIGNAL | MSG_DONTWAIT);
}

int handover_receive(const struct handover *handover, int ret_fds[HANDOVER_MOUNT_FDS])
{
    char byte = 0;
    union rights rights = {0};
    struct msghdr packet = {.msg_iov = &(struct iovec){&byte, 1},
                            .msg_iovlen = 1,
                            .msg_control = &rights,
                            .msg_controllen = CMSG_LEN(HANDOVER_MOUNT_FDS * sizeof(int))};
    for (size_t i = 0; i < HANDOVER_MOUNT_FDS; i++)
        ret_fds[i] = -1;
    ssize_t size = recvmsg(handover->fds[HANDOVER_LINK], &packet, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (size < 0)
        return errno == EAGAIN || errno == EINTR ? -1 : 0;
    if (CMSG_FIRSTHDR(&packet))
        memcpy(ret_fds, rights.space + CMSG_LEN(0), rights.header.cmsg_len - CMSG_LEN(0));
    return byte;
}
