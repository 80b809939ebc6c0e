/* See process.h. A line of /proc that is not as expected counts as "gone".
 *
 * A program that saves often is asked about at each save, and /proc costs more than all else of an OPEN.
 * So what it said is kept, with what proves that it is still so: for a thread's group, tgkill. */
#include "fs/tree/process.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "fs/tree/fs.h"
#include "fs/tree/proc_file.h"
#include "proto/author.h"
#include "proto/base/mount_table.h"

#define KNOWN_THREADS 64        /* each has one place, by its number */
#define GROUP_TRUST_MS 10       /* a thread never changes its group, and its number is not reused so soon */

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
    bool is_resolved;           /* author.role has been checked against the executable */
};

struct known_thread {
    pid_t thread, group;
    int64_t until_ms;           /* then group is checked again */
};

static struct {
    struct known_thread threads[KNOWN_THREADS];
    struct known_author authors[KNOWN_AUTHORS];
} known;

static bool system_is_member(struct process_door *door, pid_t group, pid_t thread)
{
    (void)door;
    return syscall(SYS_tgkill, group, thread, 0) == 0 || errno != ESRCH;
}

/* former: the group that a thread with this number had, or 0. */
static pid_t find_group(struct process_door *door, pid_t thread, pid_t former)
{
    if (system_is_member(door, thread, thread))     /* the first thread has the group's number */
        return thread;
    if (former && system_is_member(door, former, thread))
        return former;
    char text[2048];
    if (!proc_read(thread, "status", text, sizeof(text)))
        return 0;
    const char *line = strstr(text, "\nTgid:");
    return line ? (pid_t)strtol(line + 6, NULL, 10) : 0;
}

static pid_t system_group_of(struct process_door *door, pid_t thread)
{
    struct known_thread *place = &known.threads[(size_t)thread % KNOWN_THREADS];
    pid_t former = place->thread == thread ? place->group : 0;
    int64_t now = fs_now_ms();
    if (!former || now >= place->until_ms)
        *place = (struct known_thread){thread, find_group(door, thread, former), now + GROUP_TRUST_MS};
    return place->group;
}

enum life { LIFE_GONE, LIFE_RUNS, LIFE_STUCK };

/* *ret_start is when it began, unless it is gone. */
static enum life life_of(pid_t group, uint64_t *ret_start)
{
    char text[1024];
    if (!proc_read(group, "stat", text, sizeof(text)))
        return LIFE_GONE;
    const char *state = proc_stat_field(text, STAT_STATE), *threads = proc_stat_field(text, STAT_THREADS);
    const char *start = proc_stat_field(text, STAT_START);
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
    if (group <= 0 || !proc_read(group, "comm", ret, PROCESS_COMMAND_SIZE))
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

static pid_t system_parent_of(struct process_door *door, pid_t group);

/* rsync forks twice, and two of its processes write. Returns the first of the three. */
static pid_t first_rsync(pid_t group)
{
    for (int forks = 0; forks < 2; forks++) {
        char name[PROCESS_COMMAND_SIZE];
        pid_t parent = system_parent_of(NULL, group);
        process_command(parent, name);
        if (strcmp(name, "rsync") != 0)
            break;
        group = parent;
    }
    return group;
}

static bool runs_shell(pid_t thread)
{
    char path[PATH_MAX];
    if (!proc_read_link(thread, "exe", path, sizeof(path)))
        return false;
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    return author_is_shell(bytes_of(name, strcspn(name, " ")));     /* "bash (deleted)" after an upgrade */
}

/* What costs more than author_of_process is found once for each program that a process runs. */
static void read_author(struct known_author *place, pid_t group, uid_t uid)
{
    struct author author = author_of_process(group, uid);
    if (place->group == group && strcmp(author.program, place->author.program) == 0) {
        author.process = place->author.process;
        author.role = place->author.role;
    } else {
        place->is_resolved = author.role == AUTHOR_SHELL;
        if (strcmp(author.program, "rsync") == 0)
            author.process = (uint32_t)first_rsync(group);
    }
    place->group = group;
    place->author = author;
}

struct author process_author(pid_t thread, uid_t uid, bool may_resolve)
{
    pid_t group = process_of(process_system(), thread);
    if (group <= 0)
        return author_of_process(0, uid);
    struct known_author *place = &known.authors[(size_t)group % KNOWN_AUTHORS];
    if (place->group != group || (place->reads == AUTHOR_READS_MIN && !reread_author(place)))
        forget_author(place);
    if (place->reads < AUTHOR_READS_MIN) {
        if (++place->reads == AUTHOR_READS_MIN) {
            for (size_t i = 0; i < ARRAY_COUNT(author_files); i++)
                place->fds[i] = proc_open(group, author_files[i]);
            (void)reread_author(place);
        }
        read_author(place, group, uid);
    }
    if (may_resolve && !place->is_resolved) {
        place->is_resolved = true;
        place->author.role = runs_shell(thread) ? AUTHOR_SHELL : AUTHOR_PROGRAM;
    }
    place->author.uid = uid;
    return place->author;
}

#define FORKED_WITHOUT_EXEC 0x40        /* PF_FORKNOEXEC */

static bool system_is_fork(struct process_door *door, pid_t thread)
{
    char text[1024];
    pid_t group = door->group_of(door, thread);     /* a new thread has the flag, too */
    const char *flags = proc_read(group, "stat", text, sizeof(text)) ? proc_stat_field(text, STAT_FLAGS) : NULL;
    return flags && strtoul(flags, NULL, 10) & FORKED_WITHOUT_EXEC;
}

int process_core_of(pid_t thread)
{
    char text[1024];
    if (!proc_read(thread, "stat", text, sizeof(text)))
        return -1;
    const char *core = proc_stat_field(text, STAT_CORE);
    return core ? (int)strtol(core, NULL, 10) : -1;
}

/* What follows name in a thread's status; NULL: it is not there. */
static const char *read_status(pid_t thread, const char *name, char *to, size_t room)
{
    return proc_read(thread, "status", to, room) ? proc_labeled(to, name) : NULL;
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

static bool system_is_renaming(struct process_door *door, pid_t thread)
{
    (void)door;
    return intent_is_rename(thread);
}

static struct intent_call system_call_of(struct process_door *door, pid_t thread)
{
    (void)door;
    return intent_call_of(thread);
}

/* Returns the number behind label in the fdinfo of a descriptor; 0: there is none. A stat of the descriptor would be a
 * request to ourselves. */
static uint64_t descriptor_field(pid_t id, const char *fd, const char *label)
{
    char name[NAME_MAX + 16], text[256];
    snprintf(name, sizeof(name), "fdinfo/%s", fd);
    const char *number = proc_read(id, name, text, sizeof(text)) ? proc_labeled(text, label) : NULL;
    return number ? strtoull(number, NULL, 10) : 0;
}

static DIR *open_descriptors(pid_t id)
{
    char path[48];
    snprintf(path, sizeof(path), "/proc/%d/fd", (int)id);
    return opendir(path);
}

/* Reads "status", because the process may be in execve(2) (descriptors.h, D1). */
static pid_t system_parent_of(struct process_door *door, pid_t group)
{
    char text[512];
    const char *parent = read_status(group, "\nPPid:", text, sizeof(text));
    (void)door;
    if (!parent)
        return kill(group, 0) != 0 && errno == ESRCH ? -1 : 0;
    return proc_labeled(text, "\nState:\tZ") ? -1 : (pid_t)strtol(parent, NULL, 10);
}

static bool is_attached(pid_t id, uint64_t mount)
{
    struct mount_table table;
    bool found = !mount_table_take_file(mount_table_open(id), &table) || mount_table_find_id(&table, mount);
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
    static struct process_door door = {
        .group_of = system_group_of, .is_member = system_is_member, .is_renaming = system_is_renaming,
        .call_of = system_call_of, .parent_of = system_parent_of, .is_fork = system_is_fork,
        .descriptors_of = descriptors_find, .children_of = descriptors_children,
        .last_process = descriptors_last_process, .is_killed = descriptors_are_killed};
    return &door;
}

pid_t process_of(struct process_door *door, pid_t thread) { return thread > 0 ? door->group_of(door, thread) : 0; }

bool process_has(struct process_door *door, pid_t group, pid_t thread)
{
    return thread <= 0 || group <= 0 || thread == group || door->is_member(door, group, thread);
}
