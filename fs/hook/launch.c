#include "fs/hook/launch.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/proc.h"

#define GATE_FD 3
#define SHELL "/bin/sh"
/* Waits for a line on GATE_FD, which does not come if the daemon has died. */
#define GATE_SCRIPT(mask)                                                                          \
    "read -r _ <&3 || exit; umask " mask "; exec " SHELL " -c \"$1\" \"$0\" 3<&-"
#define TEXT_SIZE 1024
#define OWN_VARIABLES_MAX 6

/* ---- recognising a process ---- */

/* ret is empty if the file cannot be read. */
static void read_text(const char *path, char ret[TEXT_SIZE])
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? 0 : read(fd, ret, TEXT_SIZE - 1);
    ret[size > 0 ? size : 0] = '\0';
    if (fd >= 0)
        close(fd);
}

/* Returns 0 if the process has ended, or cannot be identified. */
static uint64_t start_ticks_of(pid_t pid)
{
    struct proc_stat stat;
    return proc_read_stat(pid, &stat) == PROC_YES && !stat.is_dead ? stat.start_ticks : 0;
}

bool launched_is_running(struct launched process)
{
    return process.start_ticks && start_ticks_of(process.pid) == process.start_ticks;
}

int64_t launched_age_ms(struct launched process)
{
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / NS_PER_MS -
           (int64_t)process.start_ticks * 1000 / sysconf(_SC_CLK_TCK);
}

/* All records have the same size, so that a full disk does not prevent overwriting one. */
static char *record_of(struct launched process)
{
    char boot[TEXT_SIZE];
    read_text("/proc/sys/kernel/random/boot_id", boot);
    return mem_xformat("%10d %20" PRIu64 " %s", (int)process.pid, process.start_ticks, boot);
}

static void write_record(const char *path, struct launched process)
{
    char *record = record_of(process);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd >= 0) {
        if (write(fd, record, strlen(record)) < 0)
            unlink(path);
        close(fd);
    }
    free(record);
}

struct launched launch_find_survivor(const char *record_path)
{
    char text[TEXT_SIZE];
    read_text(record_path, text);
    struct launched process = {.pid = (pid_t)strtol(text, NULL, 10)};
    if (process.pid > 1)
        process.start_ticks = start_ticks_of(process.pid);
    char *record = record_of(process);
    bool is_same = process.start_ticks && strcmp(record, text) == 0;
    free(record);
    return is_same ? process : (struct launched){0};
}

/* ---- starting ---- */

/* These belong to the daemon: its supervision, its login, or values that a run sets. */
static bool is_withheld(const char *variable)
{
    static const char *const beginnings[] = {
        "NOTIFY_SOCKET=",       "WATCHDOG_",           "LISTEN_",         "JOURNAL_STREAM=",
        "CONCORDFS_SUPERVISED", "CONCORDFS_PASSWORD=", "CONCORDFS_USER=", "CONCORDFS_REVISION=",
        "CONCORDFS_MOUNT=",     "CONCORDFS_CANDIDATE="};
    for (size_t i = 0; i < ARRAY_COUNT(beginnings); i++)
        if (strncmp(variable, beginnings[i], strlen(beginnings[i])) == 0)
            return true;
    return false;
}

static bool is_overridden(const char *variable, char *const own[OWN_VARIABLES_MAX])
{
    for (size_t i = 0; i < OWN_VARIABLES_MAX; i++)
        if (own[i] && strncmp(variable, own[i], strcspn(own[i], "=") + 1) == 0)
            return true;
    return false;
}

static char *variable_of(const char *name, const char *value)
{
    return value ? mem_xformat("%s=%s", name, value) : NULL;
}

/* The caller frees the result, and the texts in ret_own. */
static char **environment_of(const struct launch *launch, char *ret_own[OWN_VARIABLES_MAX])
{
    size_t count = 0, used = 0;
    while (environ && environ[count])
        count++;
    char **variables = (char **)mem_xzalloc((OWN_VARIABLES_MAX + count + 1) * sizeof *variables);
    ret_own[0] = mem_xformat("CONCORDFS_REVISION=%" PRId64, launch->revision);
    ret_own[1] = variable_of("CONCORDFS_MOUNT", launch->mountpoint);
    ret_own[2] = variable_of("CONCORDFS_CANDIDATE", launch->candidate);
    ret_own[3] = variable_of("CONCORDFS_SOURCE", launch->source);
    ret_own[4] = variable_of("CONCORDFS_NAME", launch->host_name);
    ret_own[5] = variable_of("CONCORDFS_GROUP", launch->group);
    for (size_t i = 0; i < OWN_VARIABLES_MAX; i++)
        if (ret_own[i])
            variables[used++] = ret_own[i];
    for (size_t i = 0; i < count; i++)
        if (!is_withheld(environ[i]) && !is_overridden(environ[i], ret_own))
            variables[used++] = environ[i];
    return variables;
}

static void describe_process(posix_spawnattr_t *ret)
{
    sigset_t signals;
    CHECK(posix_spawnattr_init(ret) == 0);
    sigemptyset(&signals);
    posix_spawnattr_setsigmask(ret, &signals);
    sigfillset(&signals);
    posix_spawnattr_setsigdefault(ret, &signals);
    posix_spawnattr_setflags(ret,
                             POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
}

static void describe_closing(int first, posix_spawn_file_actions_t *ret)
{
#ifdef __GLIBC__
    CHECK(posix_spawn_file_actions_addclosefrom_np(ret, first) == 0);
#else
    /* Only inherited descriptors lack FD_CLOEXEC, so other threads cannot add to the list. */
    DIR *list = opendir("/proc/self/fd");
    for (const struct dirent *entry; list && (entry = readdir(list)) != NULL;) {
        int fd = (int)strtol(entry->d_name, NULL, 10);
        if (fd >= first && fcntl(fd, F_GETFD) == 0)
            CHECK(posix_spawn_file_actions_addclose(ret, fd) == 0);
    }
    if (list)
        closedir(list);
#endif
}

/* The overlay's descriptor must not be one that the others have replaced by then. */
static void describe_files(int input, int output, int gate, int overlay,
                           posix_spawn_file_actions_t *ret)
{
    static_assert(OVERLAY_FD == GATE_FD + 1, "all higher descriptors are closed");
    CHECK(posix_spawn_file_actions_init(ret) == 0);
    CHECK(posix_spawn_file_actions_adddup2(ret, input, STDIN_FILENO) == 0);
    CHECK(posix_spawn_file_actions_adddup2(ret, output, STDOUT_FILENO) == 0);
    CHECK(posix_spawn_file_actions_adddup2(ret, output, STDERR_FILENO) == 0);
    CHECK(posix_spawn_file_actions_adddup2(ret, gate, GATE_FD) == 0);
    if (overlay) {
        CHECK(overlay > GATE_FD);
        CHECK(posix_spawn_file_actions_adddup2(ret, overlay, OVERLAY_FD) == 0);
    }
    describe_closing(overlay ? OVERLAY_FD + 1 : OVERLAY_FD, ret);
    CHECK(posix_spawn_file_actions_addchdir_np(ret, "/") == 0);
}

static int spawn(const struct launch *launch, int input, int output, int gate, pid_t *ret)
{
    const char *script = launch->is_private ? GATE_SCRIPT("077") : GATE_SCRIPT("022");
    /* With an overlay, this program runs first and then executes the shell (overlay.h). Without
     * one, the three arguments before SHELL are skipped. */
    const char *arguments[] = {OVERLAY_PROGRAM,
                               overlay_kind_name(launch->overlay_kind),
                               launch->mountpoint,
                               SHELL,
                               "-c",
                               script,
                               launch->name,
                               launch->command,
                               NULL};
    char *own[OWN_VARIABLES_MAX], **variables = environment_of(launch, own);
    posix_spawnattr_t attributes;
    posix_spawn_file_actions_t actions;
    describe_process(&attributes);
    describe_files(input, output, gate, launch->overlay_fd, &actions);
    int error =
        posix_spawn(ret, launch->overlay_fd ? "/proc/self/exe" : SHELL, &actions, &attributes,
                    (char *const *)arguments + (launch->overlay_fd ? 0 : 3), variables);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    for (size_t i = 0; i < OWN_VARIABLES_MAX; i++)
        free(own[i]);
    free((void *)variables);
    return error;
}

/* The input is a file in memory, so the command may read all, some or none of it. */
static int fill(int fd, struct bytes input)
{
    for (size_t done = 0; done < input.size;) {
        ssize_t size = pwrite(fd, input.data + done, input.size - done, (off_t)done);
        if (size < 0 && errno != EINTR)
            return errno;
        done += size > 0 ? (size_t)size : 0;
    }
    return 0;
}

int launch_command(const struct launch *launch, struct launched *ret, int *ret_output)
{
    int input = memfd_create("paths", MFD_CLOEXEC), output[2] = {-1, -1}, gate[2] = {-1, -1};
    pid_t pid = 0;
    bool is_open = input >= 0 && pipe2(output, O_CLOEXEC) == 0 && pipe2(gate, O_CLOEXEC) == 0 &&
                   fcntl(output[0], F_SETFL, O_NONBLOCK) == 0;
    int error = is_open ? fill(input, launch->input) : errno;
    if (!error)
        error = spawn(launch, input, output[1], gate[0], &pid);
    if (!error) {
        *ret = (struct launched){pid, start_ticks_of(pid)};
        write_record(launch->record_path, *ret);
        CHECK(write(gate[1], "\n", 1) == 1);
        *ret_output = output[0];
        output[0] = -1;
    }
    const int unused[] = {input, output[0], output[1], gate[0], gate[1]};
    for (size_t i = 0; i < ARRAY_COUNT(unused); i++)
        if (unused[i] >= 0)
            close(unused[i]);
    return error;
}
