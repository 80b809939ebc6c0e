/* See process.h. /proc is read in one read(2) each; a line that is not as expected counts as "gone",
 * which errs towards publishing what was written.
 *
 * A program that saves often is asked about at each save, and /proc costs more than all else of an OPEN.
 * So what it said is kept, with what proves that it is still so: for a thread's group, tgkill; for the
 * start of a group, a descriptor of the process (pidfd_open(2)), which can be read once the process has
 * ended, also as a zombie, and never stands for a later one with its number. */
#include "fs/tree/process.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "fs/tree/intent.h"
#include "proto/author.h"
#include "proto/base/mount_table.h"

#define KNOWN_THREADS 64        /* each has one place, by its number */
#define KNOWN_STARTS 16         /* each costs a descriptor */

#define KNOWN_AUTHORS 8         /* each costs two descriptors */
#define AUTHOR_READS_MIN 3      /* then its files stay open: most programs save once */

/* The files of /proc that describe an author. Reading one again costs a fraction of opening it, and fails once its
 * process has ended. */
static const char *const author_files[] = {"comm", "loginuid"};

struct known_author {
    pid_t group;
    unsigned reads;             /* up to AUTHOR_READS_MIN, at which fds are open */
    int fds[ARRAY_COUNT(author_files)];
    char texts[ARRAY_COUNT(author_files)][AUTHOR_PROGRAM_SIZE];     /* read before author */
    struct author author;
};

struct known_start {
    int fd;                     /* of the process */
    pid_t group;                /* 0: the place is free */
    uint64_t start;
};

static struct {
    struct {
        pid_t thread, group;
    } threads[KNOWN_THREADS];
    struct known_start starts[KNOWN_STARTS];
    struct known_author authors[KNOWN_AUTHORS];
} known;

static int open_proc(pid_t id, const char *name)
{
    char path[64];
    snprintf(path, sizeof(path), "/proc/%d/%s", (int)id, name);
    return open(path, O_RDONLY | O_CLOEXEC);
}

/* A file of /proc, NUL-terminated. False: there is none, or it is empty. */
static bool read_proc(pid_t id, const char *name, char *to, size_t room)
{
    int fd = open_proc(id, name);
    if (fd < 0)
        return false;
    ssize_t size = read(fd, to, room - 1);
    close(fd);
    to[size > 0 ? size : 0] = '\0';
    return size > 0;
}

static bool system_is_member(struct process_door *door, pid_t group, pid_t thread)
{
    (void)door;
    return syscall(SYS_tgkill, group, thread, 0) == 0 || errno != ESRCH;
}

static pid_t system_group_of(struct process_door *door, pid_t thread)
{
    if (system_is_member(door, thread, thread))     /* the first thread has the group's number */
        return thread;
    size_t place = (size_t)thread % KNOWN_THREADS;
    if (known.threads[place].thread == thread &&
        system_is_member(door, known.threads[place].group, thread))
        return known.threads[place].group;
    char text[2048];
    if (!read_proc(thread, "status", text, sizeof(text)))
        return 0;
    const char *line = strstr(text, "\nTgid:");
    pid_t group = line ? (pid_t)strtol(line + 6, NULL, 10) : 0;
    known.threads[place].thread = group > 0 ? thread : 0;
    known.threads[place].group = group;
    return group;
}

enum { STAT_STATE = 3, STAT_PARENT = 4, STAT_FLAGS = 9, STAT_THREADS = 20, STAT_START = 22, STAT_CORE = 39 };   /* proc_pid_stat(5) */

/* A field of /proc/PID/stat; NULL: it ends before. They are counted after the command's name, the second,
 * which may hold anything: the last ')' ends it. */
static const char *stat_field(const char *text, int field)
{
    const char *place = strrchr(text, ')');
    for (int at = 2; place && at < field; at++) {
        place = strchr(place, ' ');
        place = place ? place + 1 : NULL;
    }
    return place;
}

enum life { LIFE_GONE, LIFE_RUNS, LIFE_STUCK };

/* *ret_start is when it began, unless it is gone. */
static enum life life_of(pid_t group, uint64_t *ret_start)
{
    char text[1024];
    if (!read_proc(group, "stat", text, sizeof(text)))
        return LIFE_GONE;
    const char *state = stat_field(text, STAT_STATE), *threads = stat_field(text, STAT_THREADS);
    const char *start = stat_field(text, STAT_START);
    bool is_dead = start && (*state == 'Z' || *state == 'X');
    if (!start || (is_dead && strtoull(threads, NULL, 10) <= 1))
        return LIFE_GONE;
    *ret_start = strtoull(start, NULL, 10);
    return is_dead ? LIFE_STUCK : LIFE_RUNS;
}

uint64_t process_start(pid_t group)
{
    uint64_t start = 0;
    return life_of(group, &start) == LIFE_GONE ? 0 : start;
}

bool process_is_stuck(pid_t group, uint64_t start)
{
    uint64_t found = 0;
    return life_of(group, &found) == LIFE_STUCK && found == start;
}

void process_command(pid_t group, char ret[PROCESS_COMMAND_SIZE])
{
    if (group <= 0 || !read_proc(group, "comm", ret, PROCESS_COMMAND_SIZE))
        snprintf(ret, PROCESS_COMMAND_SIZE, "?");
    size_t size = strlen(ret);
    if (size > 1 && ret[size - 1] == '\n')
        ret[--size] = '\0';
    for (size_t i = 0; i < size; i++)
        if (iscntrl((unsigned char)ret[i]))
            ret[i] = '?';
}

/* Reads the open files again. Returns true if the process still runs, and they have not changed. */
static bool reread_author(struct known_author *place)
{
    char texts[ARRAY_COUNT(author_files)][AUTHOR_PROGRAM_SIZE] = {0};
    for (size_t i = 0; i < ARRAY_COUNT(author_files); i++)
        if (place->fds[i] >= 0 && pread(place->fds[i], texts[i], sizeof(texts[i]), 0) < 0)
            return false;
    bool is_same = place->fds[0] >= 0 && memcmp(texts, place->texts, sizeof(texts)) == 0;
    memcpy(place->texts, texts, sizeof(texts));
    return is_same;
}

static void forget_author(struct known_author *place)
{
    for (size_t i = 0; place->reads == AUTHOR_READS_MIN && i < ARRAY_COUNT(author_files); i++)
        if (place->fds[i] >= 0)
            close(place->fds[i]);
    place->reads = 0;
}

struct author process_author(pid_t thread, uid_t uid)
{
    pid_t group = process_of(process_system(), thread, false).group;
    if (group <= 0)
        return author_of_process(0, uid);
    struct known_author *place = &known.authors[(size_t)group % KNOWN_AUTHORS];
    if (place->group != group || (place->reads == AUTHOR_READS_MIN && !reread_author(place)))
        forget_author(place);
    if (place->reads < AUTHOR_READS_MIN) {
        if (++place->reads == AUTHOR_READS_MIN) {
            for (size_t i = 0; i < ARRAY_COUNT(author_files); i++)
                place->fds[i] = open_proc(group, author_files[i]);
            (void)reread_author(place);
        }
        place->group = group;
        place->author = author_of_process(group, uid);
    }
    place->author.uid = uid;
    return place->author;
}

#define FORKED_WITHOUT_EXEC 0x40        /* PF_FORKNOEXEC */
#define ANCESTORS_MAX 16

bool process_may_be_fork_of(pid_t group, pid_t ancestor)
{
    char text[1024];
    for (int i = 0; i < ANCESTORS_MAX && read_proc(group, "stat", text, sizeof(text)); i++) {
        const char *parent = stat_field(text, STAT_PARENT), *flags = stat_field(text, STAT_FLAGS);
        if (!parent || !flags || !(strtoul(flags, NULL, 10) & FORKED_WITHOUT_EXEC))
            return false;
        group = (pid_t)strtol(parent, NULL, 10);
        if (group == ancestor || (i == 0 && process_start(ancestor) == 0))
            return true;
    }
    return false;
}

int process_core_of(pid_t thread)
{
    char text[1024];
    if (!read_proc(thread, "stat", text, sizeof(text)))
        return -1;
    const char *core = stat_field(text, STAT_CORE);
    return core ? (int)strtol(core, NULL, 10) : -1;
}

/* What follows name in a thread's status; NULL: it is not there. */
static const char *read_status(pid_t thread, const char *name, char *to, size_t room)
{
    const char *line = thread > 0 && read_proc(thread, "status", to, room) ? strstr(to, name) : NULL;
    return line ? line + strlen(name) : NULL;
}

bool process_is_in_group(pid_t thread, gid_t gid)
{
    char text[8192];
    const char *place = read_status(thread, "\nGroups:", text, sizeof(text));
    while (place && *place && *place != '\n') {
        char *end;
        unsigned long group = strtoul(place, &end, 10);
        if (end == place || *end != ' ')        /* a space ends each, also the last */
            return false;
        if (group == gid)
            return true;
        place = end + 1;
    }
    return false;
}

/* Root of another namespace has every capability there, and none here. */
static bool is_in_our_namespace(pid_t thread)
{
    char path[64];
    struct stat ours, theirs;
    snprintf(path, sizeof(path), "/proc/%d/ns/user", (int)thread);
    return stat("/proc/self/ns/user", &ours) == 0 && stat(path, &theirs) == 0 &&
           ours.st_ino == theirs.st_ino && ours.st_dev == theirs.st_dev;
}

bool process_has_capability(pid_t thread, int capability)
{
    char text[8192];
    const char *set = read_status(thread, "\nCapEff:", text, sizeof(text));
    return set && strtoull(set, NULL, 16) >> capability & 1 && is_in_our_namespace(thread);
}

static bool still_runs(int fd)
{
    struct pollfd poll_fd = {.fd = fd, .events = POLLIN};
    return poll(&poll_fd, 1, 0) == 0;
}

static void forget_start(struct known_start *place)
{
    if (place->group)
        close(place->fd);
    place->group = 0;
}

/* The descriptor comes first: what /proc says afterwards is said of its process, if that still runs. */
static uint64_t system_start_of(struct process_door *door, pid_t group)
{
    (void)door;
    struct known_start *place = &known.starts[(size_t)group % KNOWN_STARTS];
    if (place->group == group && still_runs(place->fd))
        return place->start;
    forget_start(place);
    int fd = (int)syscall(SYS_pidfd_open, group, 0);
    uint64_t start = process_start(group);
    if (fd >= 0 && start && still_runs(fd))
        *place = (struct known_start){fd, group, start};
    else if (fd >= 0)
        close(fd);
    return start;
}

static bool system_is_renaming(struct process_door *door, pid_t thread)
{
    (void)door;
    return intent_is_rename(thread);
}

/* Returns the number behind label in the fdinfo of a descriptor; 0: there is none. A stat of the descriptor would be a
 * request to ourselves. */
static uint64_t descriptor_field(pid_t id, const char *fd, const char *label)
{
    char name[NAME_MAX + 16], text[256];
    snprintf(name, sizeof(name), "fdinfo/%s", fd);
    const char *line = read_proc(id, name, text, sizeof(text)) ? strstr(text, label) : NULL;
    return line ? strtoull(line + strlen(label), NULL, 10) : 0;
}

static DIR *open_descriptors(pid_t id)
{
    char path[48];
    snprintf(path, sizeof(path), "/proc/%d/fd", (int)id);
    return opendir(path);
}

/* Before Linux 5.14 fdinfo has no inode number, and every descriptor counts. */
static bool system_has_descriptors(struct process_door *door, pid_t thread, uint64_t ino, unsigned count)
{
    DIR *folder = open_descriptors(thread);
    (void)door;
    if (!folder)
        return true;
    for (const struct dirent *entry; count && (entry = readdir(folder)) != NULL;) {
        uint64_t found = entry->d_name[0] == '.' ? ~ino : descriptor_field(thread, entry->d_name, "\nino:");
        count -= found == 0 || found == ino;
    }
    closedir(folder);
    return count == 0;
}

static pid_t system_parent_of(struct process_door *door, pid_t group)
{
    char text[1024];
    const char *parent = read_proc(group, "stat", text, sizeof(text)) ? stat_field(text, STAT_PARENT) : NULL;
    (void)door;
    return parent ? (pid_t)strtol(parent, NULL, 10) : 0;
}

bool process_is_left_alone(struct process_door *door, pid_t group, const struct process *opener, uint64_t ino)
{
    if (door->has_descriptors(door, opener->group, ino, 1))     /* the usual case */
        return false;
    for (int i = 0; i < ANCESTORS_MAX && group && group != opener->group; i++) {
        if (door->has_descriptors(door, group, ino, 1))
            return false;
        group = door->parent_of(door, group);
    }
    return group == opener->group;
}

static bool is_attached(pid_t id, uint64_t mount)
{
    struct mount_table table;
    bool found = !mount_table_take_file(mount_table_open(id), &table);
    for (size_t i = 0; !found && i < table.count; i++)
        found = table.entries[i].id == mount;
    mount_table_release(&table);
    return found;
}

bool process_has_detached(pid_t thread, struct bytes name)
{
    DIR *folder = open_descriptors(thread);
    bool found = false;
    for (const struct dirent *entry; folder && !found && (entry = readdir(folder)) != NULL;) {
        char path[PATH_MAX];
        ssize_t size = readlinkat(dirfd(folder), entry->d_name, path, sizeof(path) - 1);
        path[size > 0 ? size : 0] = 0;
        char *base = strrchr(path, '/'), *mark = strstr(path, " (deleted)");
        if (mark)
            *mark = 0;
        found = base && bytes_equal(bytes_of_text(base + 1), name) &&
                !is_attached(thread, descriptor_field(thread, entry->d_name, "\nmnt_id:"));
    }
    if (folder)
        closedir(folder);
    return found;
}

struct process_door *process_system(void)
{
    static struct process_door door = {system_group_of, system_is_member, system_start_of, system_is_renaming,
                                       system_has_descriptors, system_parent_of};
    return &door;
}

struct process process_of(struct process_door *door, pid_t thread, bool with_start)
{
    struct process process = {0};
    if (thread <= 0)
        return process;
    process.group = door->group_of(door, thread);
    if (process.group > 0 && with_start)
        process.start = door->start_of(door, process.group);
    return process;
}

bool process_has(struct process_door *door, const struct process *process, pid_t thread)
{
    if (thread <= 0 || process->group <= 0 || thread == process->group)
        return true;
    return door->is_member(door, process->group, thread);
}

bool process_is_gone(struct process_door *door, const struct process *process)
{
    if (process->group <= 0 || process->start == 0)
        return true;
    return door->start_of(door, process->group) != process->start;
}
