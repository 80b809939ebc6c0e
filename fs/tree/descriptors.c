#include "fs/tree/descriptors.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/tree/proc_file.h"
#include "proto/base/check.h"
#include "proto/base/libc.h"
#include "proto/base/mount_table.h"

#define NAME_SIZE 40
#define THREADS_MAX 32 /* whose children are listed */
#define MOUNTS_KEPT 8  /* bind mounts and mount namespaces have ids of their own */

/* ---- exiting ---- */

#define STATUS_SIZE 4096

/* A process gives up its memory before it closes its descriptors. The line follows "Groups", which
 * can be too long for status. */
static bool shows_exit(const char *status)
{
    return !proc_labeled(status, "\nVmSize:") && proc_labeled(status, "\nThreads:");
}

static bool is_exiting(pid_t thread)
{
    char status[STATUS_SIZE];
    return proc_read(thread, "status", status, sizeof(status)) && shows_exit(status);
}

bool descriptors_are_killed(struct process_door *door, pid_t thread)
{
    static const int fatal[] = {SIGKILL, SIGQUIT, SIGILL,  SIGTRAP, SIGABRT, SIGBUS,
                                SIGFPE,  SIGSEGV, SIGXCPU, SIGXFSZ, SIGSYS};
    char text[STATUS_SIZE];
    (void)door;
    (void)proc_read(thread, "status", text, sizeof(text));
    const char *pending = proc_labeled(text, "\nShdPnd:");
    if (pending && strtoull(pending, NULL, 16) >> (SIGKILL - 1) & 1)
        return true;
    if (!shows_exit(text) || !proc_read(thread, "stat", text, sizeof(text)))
        return false;
    const char *field = proc_stat_field(text, STAT_EXIT_CODE);
    int status = field ? (int)strtol(field, NULL, 10) : 0;
    for (size_t i = 0; i < ARRAY_COUNT(fatal); i++)
        if (WIFSIGNALED(status) && WTERMSIG(status) == fatal[i])
            return true;
    return false;
}

/* ---- descriptors ---- */

/* The files of the thread that was examined last. Reading one again costs a fifth of opening it,
 * and fails once the thread or the descriptor is gone. Each is stored plus 1; 0: not open. */
static struct {
    pid_t thread;
    int folder;
    int infos[DESCRIPTORS_SCAN_MAX]; /* by descriptor */
} kept;

static void close_kept(int *place)
{
    if (*place)
        close(*place - 1);
    *place = 0;
}

/* Returns a descriptor of /proc/THREAD/fd, which must not be closed, or -1. */
static int open_folder(pid_t thread, struct stat *ret)
{
    if (kept.thread == thread && kept.folder && fstatat(kept.folder - 1, ".", ret, 0) == 0 &&
        ret->st_size > 0 && lseek(kept.folder - 1, 0, SEEK_SET) == 0)
        return kept.folder - 1;
    close_kept(&kept.folder);
    for (size_t i = 0; i < ARRAY_COUNT(kept.infos); i++)
        close_kept(&kept.infos[i]);
    kept.thread = thread;
    kept.folder = proc_open(thread, "fd") + 1;
    return kept.folder && fstat(kept.folder - 1, ret) == 0 ? kept.folder - 1 : -1;
}

static bool read_info(int number, char *ret, size_t size)
{
    int once = 0;
    int *place = number < DESCRIPTORS_SCAN_MAX ? &kept.infos[number] : &once;
    if (!*place) {
        char name[NAME_SIZE];
        snprintf(name, sizeof(name), "fdinfo/%d", number);
        *place = proc_open(kept.thread, name) + 1;
    }
    ssize_t got = *place ? pread(*place - 1, ret, size - 1, 0) : 0;
    close_kept(&once);
    ret[got > 0 ? got : 0] = '\0';
    return got > 0;
}

struct search {
    const struct descriptors_query *query;
    struct descriptors found;
    pid_t thread;
    int folder;   /* /proc/THREAD/fd */
    size_t total; /* its size: since Linux 6.2 the number of descriptors, before that 0 */
    bool may_resolve;
};

static size_t count_threads(pid_t id)
{
    struct stat attr;
    return proc_stat(id, "task", &attr) && attr.st_nlink > 2 ? attr.st_nlink - 2 : 1;
}

/* The permissions of a link in /proc/PID/fd show how the file was opened. */
static int access_of(const struct stat *link)
{
    return !(link->st_mode & S_IWUSR) ? O_RDONLY : link->st_mode & S_IRUSR ? O_RDWR : O_WRONLY;
}

int descriptor_access(pid_t thread, int number)
{
    char name[NAME_SIZE];
    struct stat link;
    snprintf(name, sizeof(name), "fd/%d", number);
    return proc_stat(thread, name, &link) ? access_of(&link) : -1;
}

static bool may_be_file(const struct search *search, const char *name)
{
    struct stat link;
    char first;
    if (search->query->access >= 0 &&
        (fstatat(search->folder, name, &link, AT_SYMLINK_NOFOLLOW) != 0 ||
         access_of(&link) != search->query->access))
        return false;
    return !search->may_resolve ||
           (readlinkat(search->folder, name, &first, 1) == 1 && first == '/');
}

/* Returns the device of the descriptor with this fdinfo, or 0 if it is unknown, as for pipes. The
 * kernel reuses the ids of mounts, so only the harmless result is remembered. */
static dev_t device_in(const struct search *search, const char *info)
{
    static struct {
        dev_t device;
        unsigned long id;
    } known[MOUNTS_KEPT];
    static size_t added;
    dev_t device = search->query->device;
    const char *field = proc_labeled(info, "\nmnt_id:");
    if (!device || !field)
        return 0;
    unsigned long id = strtoul(field, NULL, 10);
    for (size_t i = 0; i < MOUNTS_KEPT; i++)
        if (known[i].device == device && known[i].id == id)
            return device;
    struct mount_table table;
    (void)mount_table_take_file(mount_table_open(search->thread), &table);
    const struct mount_entry *mount = mount_table_find_id(&table, id);
    dev_t found = mount ? mount->device : 0;
    mount_table_release(&table);
    if (found == device) {
        known[added % MOUNTS_KEPT].device = device;
        known[added++ % MOUNTS_KEPT].id = id;
    }
    return found;
}

/* execve(2) closes descriptors when the new program has no arguments yet (D1). */
static bool is_outside_execve(const struct search *search)
{
    char text[2];
    return search->query->holder == HOLDER_WAITING ||
           (search->query->holder == HOLDER_CLOSING &&
            proc_read(search->thread, "cmdline", text, sizeof(text)));
}

/* Before Linux 5.14, fdinfo has no inode number. A descriptor that cannot be resolved then counts
 * if it is on the same filesystem, which can only delay a save. */
static bool is_file_without_ino(struct search *search, const char *name, const char *info)
{
    const struct descriptors_query *query = search->query;
    struct statx attr;
    if (is_outside_execve(search) &&
        statx(search->folder, name, AT_STATX_DONT_SYNC, STATX_INO, &attr) == 0)
        return attr.stx_ino == query->ino &&
               (!query->device || makedev(attr.stx_dev_major, attr.stx_dev_minor) == query->device);
    dev_t device = device_in(search, info);
    if (!device)
        search->found.scan = SCAN_PARTIAL;
    return device && device == query->device;
}

static bool is_file(struct search *search, const char *name, const char *info)
{
    const char *ino = proc_labeled(info, "\nino:");
    if (!ino)
        return is_file_without_ino(search, name, info);
    if (strtoull(ino, NULL, 10) != search->query->ino)
        return false;
    dev_t device = device_in(search, info);
    return !device || device == search->query->device;
}

static bool has_enough(const struct search *search)
{
    return search->found.count >= search->query->enough;
}

static void examine(struct search *search, int number)
{
    char name[NAME_SIZE], text[256];
    snprintf(name, sizeof(name), "%d", number);
    bool is_skipped = search->query->scope == SCOPE_SHELL && number > STDERR_FILENO &&
                      number <= SHELL_DESCRIPTOR_MAX;
    if (is_skipped || has_enough(search) || !may_be_file(search, name) ||
        !read_info(number, text, sizeof(text)))
        return;
    if (is_file(search, name, text) && search->found.count++ == 0)
        search->found.number = number;
}

static void examine_other(struct search *search, int number)
{
    if (number != search->query->hint)
        examine(search, number);
}

/* Lists the descriptors. Returns their count, which is above DESCRIPTORS_SCAN_MAX if some are
 * missing. */
static size_t list_descriptors(int folder, int ret[DESCRIPTORS_SCAN_MAX])
{
    _Alignas(struct dirent64) char entries[(DESCRIPTORS_SCAN_MAX + 3) * 32];
    ssize_t size = getdents64(folder, entries, sizeof(entries));
    size_t count = 0;
    for (ssize_t at = 0; at < size;) {
        const struct dirent64 *entry = (const struct dirent64 *)(entries + at);
        at += entry->d_reclen;
        if (entry->d_name[0] != '.' && count++ < DESCRIPTORS_SCAN_MAX)
            ret[count - 1] = (int)strtol(entry->d_name, NULL, 10);
    }
    return count;
}

static void examine_all(struct search *search)
{
    int numbers[DESCRIPTORS_SCAN_MAX];
    size_t total = search->total;
    if (total <= DESCRIPTORS_SCAN_MAX)
        total = list_descriptors(search->folder, numbers);
    for (size_t i = 0; total <= DESCRIPTORS_SCAN_MAX && i < total; i++)
        examine_other(search, numbers[i]);
    if (total == 0 && is_exiting(search->thread))
        search->found.scan = SCAN_EXITING;
    if (total <= DESCRIPTORS_SCAN_MAX)
        return;
    search->found.scan = SCAN_PARTIAL;
    for (int number = STDOUT_FILENO; number <= SHELL_DESCRIPTOR_MAX; number++)
        examine_other(search, number);
    examine_other(search, (int)total - 1); /* the newest one, if the numbers have no gaps */
}

static void examine_standard(struct search *search)
{
    examine(search, STDOUT_FILENO);
    examine(search, STDERR_FILENO);
    if (!search->found.count && search->query->scope == SCOPE_ALL && is_exiting(search->thread))
        search->found.scan = SCAN_EXITING;
}

struct descriptors descriptors_find(struct process_door *door, pid_t thread,
                                    const struct descriptors_query *query)
{
    struct stat attr = {0};
    struct search search = {.query = query, .thread = thread, .folder = open_folder(thread, &attr)};
    bool may_meet_epoll = query->access != O_WRONLY;
    (void)door;
    CHECK(query->enough > 0 && (query->access >= 0 || query->holder == HOLDER_WAITING));
    if (search.folder < 0)
        return (struct descriptors){.scan = is_exiting(thread) ? SCAN_EXITING : SCAN_PARTIAL};
    search.total = (size_t)attr.st_size;
    /* execve(2) ends all other threads before it takes its lock. */
    search.may_resolve =
        may_meet_epoll && (query->holder == HOLDER_WAITING ||
                           (query->holder == HOLDER_CLOSING && count_threads(thread) > 1));
    if (query->scope == SCOPE_STANDARD || (may_meet_epoll && query->holder == HOLDER_ANY)) {
        examine_standard(&search);
    } else {
        examine(&search, query->hint);
        if (!has_enough(&search))
            examine_all(&search);
    }
    return search.found;
}

/* ---- children ---- */

/* Adds the children of one thread to the ring ret, which has taken count so far. */
static size_t add_children(pid_t group, pid_t thread, pid_t *ret, size_t max, size_t count)
{
    char name[NAME_SIZE], text[4096];
    snprintf(name, sizeof(name), "task/%d/children", (int)thread);
    int fd = proc_open(group, name);
    if (fd < 0)
        return count;
    pid_t child = 0;
    for (ssize_t size; (size = read(fd, text, sizeof(text))) > 0;) {
        for (ssize_t i = 0; i < size; i++) {
            if (text[i] == ' ')
                ret[count++ % max] = child;
            child = text[i] == ' ' ? 0 : child * 10 + (text[i] - '0');
        }
    }
    close(fd);
    return count;
}

size_t descriptors_children(struct process_door *door, pid_t group, pid_t *ret, size_t max)
{
    (void)door;
    CHECK(max > 0);
    size_t count = add_children(group, group, ret, max, 0);
    int fd = count_threads(group) > 1 ? proc_open(group, "task") : -1;
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    const struct dirent *entry;
    for (size_t i = 0; folder && i < THREADS_MAX && (entry = readdir(folder)) != NULL; i++) {
        pid_t thread = (pid_t)strtol(entry->d_name, NULL, 10);
        if (thread > 0 && thread != group)
            count = add_children(group, thread, ret, max, count);
    }
    if (folder)
        closedir(folder);
    else if (fd >= 0)
        close(fd);
    return count < max ? count : max;
}

pid_t descriptors_last_process(struct process_door *door)
{
    static int fd = -2; /* not opened yet */
    char text[16];
    (void)door;
    if (fd == -2)
        fd = open("/proc/sys/kernel/ns_last_pid", O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? 0 : pread(fd, text, sizeof(text) - 1, 0);
    text[size > 0 ? size : 0] = '\0';
    return (pid_t)strtol(text, NULL, 10);
}
