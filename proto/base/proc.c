#include "proto/base/proc.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/bytes.h"
#include "proto/base/check.h"

#define PATH_SIZE 64
#define READ_SIZE 4096

/* Reads fd to its end as a string, and closes it. The kernel makes the text at the first read, and
 * only the last read is short. */
static enum proc_answer take_text(int fd, struct buf *ret)
{
    ssize_t size;
    do {
        buf_reserve(ret, READ_SIZE);
        size = read(fd, ret->data + ret->size, READ_SIZE);
        ret->size += size > 0 ? (size_t)size : 0;
    } while (size == READ_SIZE);
    enum proc_answer answer = size < 0 ? proc_failure(errno) : PROC_YES;
    close(fd);
    buf_append_u8(ret, 0);
    return answer;
}

const char *proc_labeled(const char *text, const char *label)
{
    const char *line = strstr(text, label);
    return line ? line + strlen(label) : NULL;
}

/* ---- the namespace ---- */

static bool is_ours;

/* NSpid lists one PID for each namespace from that of /proc down to ours, so /proc is ours if the
 * list has only getpid(). A kernel without PID namespaces has only the line Pid, which can match by
 * chance. */
static void check_namespace(void)
{
    struct buf text = {0};
    int fd = open("/proc/self/status", O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && take_text(fd, &text) == PROC_YES) {
        const char *list = proc_labeled((const char *)text.data, "\nNSpid:");
        char *end;
        list = list ? list : proc_labeled((const char *)text.data, "\nPid:");
        is_ours = list && strtol(list, &end, 10) == getpid() && *end == '\n';
    }
    buf_release(&text);
}

bool proc_is_ours(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, check_namespace);
    return is_ours;
}

/* ---- entries ---- */

static bool make_path(pid_t id, const char *name, char ret[PATH_SIZE])
{
    CHECK(snprintf(ret, PATH_SIZE, "/proc/%d/%s", (int)id, name) < PATH_SIZE);
    return id > 0 && proc_is_ours();
}

enum proc_answer proc_failure(int error)
{
    return error == ENOENT || error == ESRCH ? PROC_NO : PROC_UNKNOWN;
}

/* Classifies a failed access to an entry of id. ENOENT alone proves nothing, because with hidepid
 * the folder of a running process is missing too. So the result is NO only if the folder is visible
 * without the entry, or if signal 0 shows that the process is gone. */
static enum proc_answer path_failure(pid_t id, int error)
{
    char path[PATH_SIZE];
    struct stat attr;
    if (proc_failure(error) == PROC_NO && make_path(id, "", path) && stat(path, &attr) == 0)
        return PROC_NO;
    return kill(id, 0) != 0 && errno == ESRCH ? PROC_NO : PROC_UNKNOWN;
}

enum proc_answer proc_open(pid_t id, const char *name, int flags, int *ret_fd)
{
    char path[PATH_SIZE];
    *ret_fd = -1;
    if (!make_path(id, name, path))
        return PROC_UNKNOWN;
    *ret_fd = open(path, flags | O_CLOEXEC, 0);
    return *ret_fd < 0 ? path_failure(id, errno) : PROC_YES;
}

enum proc_answer proc_open_stream(pid_t id, const char *name, FILE **ret)
{
    char path[PATH_SIZE];
    *ret = NULL;
    if (!make_path(id, name, path))
        return PROC_UNKNOWN;
    *ret = fopen(path, "re");
    return *ret ? PROC_YES : path_failure(id, errno);
}

enum proc_answer proc_attributes(pid_t id, const char *name, struct stat *ret)
{
    char path[PATH_SIZE];
    if (!make_path(id, name, path))
        return PROC_UNKNOWN;
    return lstat(path, ret) == 0 ? PROC_YES : path_failure(id, errno);
}

/* Ends the string that a call has read into text; got is its result. */
static enum proc_answer terminate(pid_t id, char *text, size_t size, ssize_t got)
{
    bool is_whole = got >= 0 && (size_t)got < size;
    text[is_whole ? got : 0] = '\0';
    return is_whole ? PROC_YES : got < 0 ? path_failure(id, errno) : PROC_UNKNOWN;
}

enum proc_answer proc_read(pid_t id, const char *name, char *ret, size_t size)
{
    int fd;
    CHECK(size > 0);
    ret[0] = '\0';
    enum proc_answer answer = proc_open(id, name, O_RDONLY, &fd);
    if (answer != PROC_YES)
        return answer;
    answer = terminate(id, ret, size, read(fd, ret, size));
    close(fd);
    return answer;
}

enum proc_answer proc_read_link(pid_t id, const char *name, char *ret, size_t size)
{
    char path[PATH_SIZE];
    CHECK(size > 0);
    ret[0] = '\0';
    if (!make_path(id, name, path))
        return PROC_UNKNOWN;
    return terminate(id, ret, size, readlink(path, ret, size));
}

/* Returns the next name in folder that is a number, or NULL. errno is 0 at the end. */
static const char *next_number(DIR *folder, int *ret)
{
    const struct dirent *entry;
    do {
        errno = 0;
        entry = readdir(folder);
    } while (entry && (entry->d_name[0] < '0' || entry->d_name[0] > '9'));
    if (entry)
        *ret = (int)strtol(entry->d_name, NULL, 10);
    return entry ? entry->d_name : NULL;
}

enum proc_answer proc_each_process(void (*visit)(void *context, pid_t id), void *context)
{
    DIR *folder = proc_is_ours() ? opendir("/proc") : NULL;
    bool has_first = false; /* process 1 always exists; if it is not listed, hidepid hides some */
    if (!folder)
        return PROC_UNKNOWN;
    for (int id; next_number(folder, &id);) {
        has_first |= id == 1;
        visit(context, id);
    }
    bool is_whole = errno == 0 && has_first;
    closedir(folder);
    return is_whole ? PROC_YES : PROC_UNKNOWN;
}

static enum proc_answer visit_descriptors(DIR *folder, proc_descriptor_visit visit, void *context)
{
    char target[PATH_MAX];
    int number;
    for (const char *name; (name = next_number(folder, &number)) != NULL;) {
        ssize_t size = readlinkat(dirfd(folder), name, target, sizeof(target) - 1);
        if (size < 0 && proc_failure(errno) == PROC_UNKNOWN)
            return PROC_UNKNOWN;
        if (size < 0)
            continue;
        target[size] = '\0';
        visit(context, number, target);
    }
    return errno ? proc_failure(errno) : PROC_YES;
}

enum proc_answer proc_each_descriptor(pid_t id, proc_descriptor_visit visit, void *context)
{
    char path[PATH_SIZE];
    if (!make_path(id, "fd", path))
        return PROC_UNKNOWN;
    DIR *folder = opendir(path);
    if (!folder)
        return path_failure(id, errno);
    enum proc_answer answer = visit_descriptors(folder, visit, context);
    closedir(folder);
    return answer;
}

/* ---- status ---- */

uint64_t proc_number(const char *text, const char *label, int base)
{
    const char *place = proc_labeled(text, label);
    return place ? strtoull(place, NULL, base) : 0;
}

bool proc_parse_status(const char *text, struct proc_status *ret)
{
    *ret = (struct proc_status){.group = (pid_t)proc_number(text, "\nTgid:", 10),
                                .parent = (pid_t)proc_number(text, "\nPPid:", 10),
                                .uid = (uid_t)proc_number(text, "\nUid:", 10),
                                .is_zombie = proc_labeled(text, "\nState:\tZ") != NULL,
                                .is_exiting = !proc_labeled(text, "\nVmSize:"),
                                .pending = proc_number(text, "\nSigPnd:", 16),
                                .shared_pending = proc_number(text, "\nShdPnd:", 16),
                                .blocked = proc_number(text, "\nSigBlk:", 16),
                                .caught = proc_number(text, "\nSigCgt:", 16),
                                .capabilities = proc_number(text, "\nCapEff:", 16)};
    return proc_labeled(text, "\nCapBnd:") != NULL; /* it follows all of these */
}

/* The line "Groups" can have 65,536 numbers. */
static enum proc_answer read_status_text(pid_t id, struct buf *ret_text, struct proc_status *ret)
{
    int fd;
    enum proc_answer answer = proc_open(id, "status", O_RDONLY, &fd);
    if (answer == PROC_YES)
        answer = take_text(fd, ret_text);
    if (answer == PROC_YES && !proc_parse_status((const char *)ret_text->data, ret))
        return PROC_UNKNOWN;
    return answer;
}

enum proc_answer proc_read_status(pid_t id, struct proc_status *ret)
{
    struct buf text = {0};
    enum proc_answer answer = read_status_text(id, &text, ret);
    buf_release(&text);
    return answer;
}

/* The list ends with the label of the next line. */
static bool list_has(const char *list, gid_t gid)
{
    for (char *end;; list = end) {
        unsigned long number = strtoul(list, &end, 10);
        if (end == list || number == gid)
            return end != list;
    }
}

enum proc_answer proc_is_in_group(pid_t id, gid_t gid)
{
    struct buf text = {0};
    struct proc_status status;
    enum proc_answer answer = read_status_text(id, &text, &status);
    if (answer == PROC_YES) {
        const char *list = proc_labeled((const char *)text.data, "\nGroups:");
        answer = list ? proc_answer_of(list_has(list, gid)) : PROC_UNKNOWN;
    }
    buf_release(&text);
    return answer;
}

/* ---- stat ---- */

/* The numbers of the fields in proc_pid_stat(5). */
enum { STATE = 3, FLAGS = 9, FAULTS = 10, THREADS = 20, START = 22, CORE = 39, EXIT_CODE = 52 };

/* The second field is the name of the command, which may contain anything. The last ')' ends it. */
static enum proc_answer read_stat(pid_t id, const char *name, struct proc_stat *ret)
{
    char text[READ_SIZE];
    const char *fields[EXIT_CODE + 1];
    enum proc_answer answer = proc_read(id, name, text, sizeof(text));
    if (answer != PROC_YES)
        return answer;
    const char *place = strrchr(text, ')');
    for (size_t i = STATE; i <= EXIT_CODE; i++) {
        place = place ? strchr(place, ' ') : NULL;
        if (!place)
            return PROC_UNKNOWN;
        fields[i] = ++place;
    }
    *ret = (struct proc_stat){.is_dead = *fields[STATE] == 'Z' || *fields[STATE] == 'X',
                              .flags = strtoull(fields[FLAGS], NULL, 10),
                              .faults = strtoull(fields[FAULTS], NULL, 10),
                              .threads = strtoull(fields[THREADS], NULL, 10),
                              .start_ticks = strtoull(fields[START], NULL, 10),
                              .core = (int)strtol(fields[CORE], NULL, 10),
                              .wait_status = (int)strtol(fields[EXIT_CODE], NULL, 10)};
    return PROC_YES;
}

enum proc_answer proc_read_stat(pid_t id, struct proc_stat *ret)
{
    return read_stat(id, "stat", ret);
}

enum proc_answer proc_read_thread_stat(pid_t thread, struct proc_stat *ret)
{
    char name[32];
    snprintf(name, sizeof(name), "task/%d/stat", (int)thread);
    return read_stat(thread, name, ret);
}
