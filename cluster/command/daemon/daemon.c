#include "cluster/command/daemon/daemon.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/command/output/progress.h"
#include "cluster/command/output/terminal.h"
#include "cluster/command/process/supervisor.h"
#include "mvcc/backend/table_fault.h"
#include "proto/base/crash.h"
#include "proto/base/file_io.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"

/* ---- the log file ---- */

/* DATA/log, the standard error of a daemon in the background, and its rotation.
 *
 * A rotation is one rename to DATA/log.1, so a crash loses no line, and it needs no free space. A
 * daemon and its keeper share the file. Each notices the other's rotation, or that of a tool such
 * as logrotate, before its next message. The new file gets the group and mode of the old one.
 *
 * Any thread.
 */

#define LOG_SIZE_MAX ((off_t)MIB)

/* Does not rotate a symbolic link, because that leads to a file that somebody else manages. */
static bool rotate(int folder)
{
    struct stat name;
    return fstatat(folder, "log", &name, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(name.st_mode) &&
           renameat(folder, "log", folder, "log.1") == 0;
}

static bool attach(int folder)
{
    struct stat log;
    bool exists = fstatat(folder, "log", &log, 0) == 0;
    bool is_rotated = exists && log.st_size > LOG_SIZE_MAX && rotate(folder);
    if (exists && !is_rotated && file_io_is_same(STDERR_FILENO, &log))
        return true;
    int fd = openat(folder, "log", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0)
        return false;
    if (is_rotated && fchown(fd, (uid_t)-1, log.st_gid) == 0)
        (void)fchmod(fd, log.st_mode & 0666);
    dup2(fd, STDERR_FILENO);
    close(fd);
    return true;
}

/* Rotates the log in the open data folder if it exceeds 1 MiB, and makes standard error refer to
 * the current one. Returns false, and leaves standard error as it is, if that cannot be opened. */
static bool log_file_attach(int folder)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* or two threads could both rotate */
    pthread_mutex_lock(&lock);
    bool is_attached = attach(folder);
    pthread_mutex_unlock(&lock);
    return is_attached;
}

/* ---- the daemon ---- */

#define PROGRESS_MARK 'p'           /* on the pipe: a line of progress follows */
#define NOTICE_MARK 'n'             /* a line follows that stays on the terminal; any other byte is the status */

/* ---- what is said ---- */

void daemon_say(const struct daemon *daemon, enum log_level level, const char *line)
{
    if (daemon->has_log_file && daemon->data)
        (void)log_file_attach(daemon->data->fd);
    progress_clear();
    log_write(level, !daemon->foreground, line);
}

/* A parent that is gone does not matter. */
static void write_pipe(int fd, const void *from, size_t size)
{
    while (size && write(fd, from, size) < 0 && errno == EINTR)
        continue;
}

/* A line break inside, as a path may have one, would make the parent read the next byte as the status. */
static void send_line(const struct daemon *daemon, char mark, const char *line)
{
    char *message = mem_xformat("%c%.*s\n", mark, (int)strcspn(line, "\n"), line);
    write_pipe(daemon->ready_fd, message, strlen(message));
    free(message);
}

void daemon_announce(const struct daemon *daemon, const char *line)
{
    daemon_say(daemon, LOG_LEVEL_NOTICE, line);
    if (daemon->ready_fd >= 0)
        send_line(daemon, NOTICE_MARK, line);
}

void daemon_progress(const struct daemon *daemon, const char *line)
{
    if (!line)
        return;
    if (daemon->ready_fd >= 0)
        send_line(daemon, PROGRESS_MARK, line);
    else if (daemon->foreground)
        progress_show(bytes_of_text(line));
}

void daemon_tell(struct daemon *daemon, int status, const char *sentence)
{
    char byte = (char)status;
    progress_clear();
    if (daemon->ready_fd < 0)
        return;
    if (daemon->keeps_group)
        setsid();
    write_pipe(daemon->ready_fd, &byte, 1);
    if (sentence)
        write_pipe(daemon->ready_fd, sentence, strlen(sentence));
    close(daemon->ready_fd);
    daemon->ready_fd = -1;
    /* Files of the command line were found from where it was called; from here on that folder may be unmounted. */
    if (status == CMD_OK && chdir("/") != 0)
        daemon_say(daemon, LOG_LEVEL_WARNING,
                   "cannot change to \"/\", so the daemon keeps its working directory in use");
}

void daemon_leave_to_child(struct daemon *daemon)
{
    if (daemon->ready_fd >= 0)
        close(daemon->ready_fd);
    daemon->ready_fd = -1;
    (void)!chdir("/");
}

/* From here on stderr is DATA/log. */
static void say_into_log(const struct daemon *daemon)
{
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null >= 0) {
        dup2(null, STDIN_FILENO);
        dup2(null, STDOUT_FILENO);
        dup2(null, STDERR_FILENO);
        close(null);
    }
    if (log_file_attach(daemon->data->fd) && null < 0)
        dup2(STDERR_FILENO, STDOUT_FILENO);     /* the caller's pipe must end */
}

/* ---- into the background ---- */

/* Up to the end of the line; what does not fit is left out. */
static void read_line(FILE *pipe, char *to, size_t size)
{
    size_t used = 0;
    for (int byte; (byte = getc(pipe)) != EOF && byte != '\n';)
        if (used < size - 1)
            to[used++] = (char)byte;
    to[used] = 0;
}

/* Notices and lines of progress, then a status byte and a sentence. No status: the child died. */
static int listen_to_child(const struct daemon *daemon, FILE *pipe)
{
    char line[ERR_TEXT_SIZE + 1];
    int kind, status = -1;
    while (status < 0 && (kind = getc(pipe)) != EOF) {
        bool is_progress = kind == PROGRESS_MARK;
        if (!is_progress && kind != NOTICE_MARK)
            status = kind;
        read_line(pipe, line, sizeof(line));
        if (is_progress)
            progress_show(bytes_of_text(line));
        else
            progress_clear();
        if (kind == NOTICE_MARK)
            log_write(LOG_LEVEL_NOTICE, false, line);
    }
    progress_clear();
    if (status < 0)
        fprintf(stderr,
                "concordfs %s: the daemon exited during startup; see the file \"log\" in its data "
                "folder, or run it with -f\n",
                daemon->command);
    else if (status != CMD_OK)
        cmd_print_failure(daemon->command, line, "");
    else if (line[0])
        terminal_print_line(stderr, "concordfs %s: warning: %s", daemon->command, line);
    return status < 0 ? CMD_FAILED : status;
}

static int wait_for_child(const struct daemon *daemon, int fd)
{
    FILE *pipe = fdopen(fd, "r");
    if (!pipe)
        return CMD_FAILED;
    int status = listen_to_child(daemon, pipe);
    fclose(pipe);
    return status;
}

void daemon_fill_standard_streams(void)
{
    int fd;
    do
        fd = open("/dev/null", O_RDWR);
    while (fd >= 0 && fd <= STDERR_FILENO);
    if (fd >= 0)
        close(fd);
}

static const struct daemon *in_background;

static void log_crash(const char *line)
{
    static const struct daemon foreground = {.foreground = true};
    daemon_say(in_background ? in_background : &foreground, LOG_LEVEL_ERROR, line);
}

static int run_with_log_file(struct daemon *daemon, int (*run)(void *context), void *context)
{
    daemon->has_log_file = true;
    in_background = daemon;
    int status = run(context);
    in_background = NULL;
    daemon->has_log_file = false;       /* the caller closes the data folder */
    return status;
}

int daemon_run(struct daemon *daemon, int (*run)(void *context), void *context)
{
    int ends[2];
    pid_t child = -1;
    daemon_fill_standard_streams();
    signal(SIGPIPE, SIG_IGN);
    signal(SIGHUP, SIG_IGN);
    crash_catch(log_crash);
    table_fault_catch();
    daemon->ready_fd = -1;
    if (daemon->foreground)
        return run(context);
    if (daemon->is_successor) {
        (void)log_file_attach(daemon->data->fd);    /* the keeper's descriptor may be of a rotated file */
        return run_with_log_file(daemon, run, context);
    }
    if (pipe2(ends, O_CLOEXEC) != 0 || (child = fork()) < 0) {
        fprintf(stderr, "concordfs %s: %s\n", daemon->command, strerror(errno));
        return CMD_FAILED;
    }
    if (child > 0) {
        close(ends[1]);
        int status = wait_for_child(daemon, ends[0]);
        if (status != CMD_OK)
            waitpid(child, NULL, 0);    /* so that a retry finds the data folder unlocked */
        return status;
    }
    close(ends[0]);
    daemon->ready_fd = ends[1];
    if (!daemon->keeps_group)
        setsid();
    say_into_log(daemon);
    return run_with_log_file(daemon, run, context);
}

int daemon_exit(enum err_code code)
{
    return code == ERR_OK ? CMD_OK : code == ERR_REMOVED ? CMD_REMOVED : supervisor_status(code, CMD_FAILED);
}
