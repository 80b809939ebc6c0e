/* See process.h.
 *
 * A program that saves often is asked about at each save, and /proc costs more than all else of an OPEN.
 * So what it said is kept, with what proves that it is still so: for a thread's group, tgkill. */
#include "fs/tree/process.h"

#include <ctype.h>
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
#include "fs/tree/killed.h"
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
    struct proc_status status;
    return proc_read_status(thread, &status) == PROC_YES ? status.group : 0;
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
    struct proc_stat stat;
    if (proc_read_stat(group, &stat) != PROC_YES || (stat.is_dead && stat.threads <= 1))
        return LIFE_GONE;
    *ret_start = stat.start_ticks;
    return stat.is_dead ? LIFE_STUCK : LIFE_RUNS;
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
    if (proc_read(group, "comm", ret, PROCESS_COMMAND_SIZE) != PROC_YES)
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
    if (proc_read_link(thread, "exe", path, sizeof(path)) != PROC_YES)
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
                (void)proc_open(group, author_files[i], O_RDONLY, &place->fds[i]);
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

static enum proc_answer system_is_fork(struct process_door *door, pid_t thread)
{
    struct proc_stat stat;
    enum proc_answer answer = proc_read_stat(door->group_of(door, thread), &stat);     /* a new thread has the flag, too */
    return answer == PROC_YES ? proc_answer_of(stat.flags & PROC_FLAG_FORKED) : answer;
}

int process_core_of(pid_t thread)
{
    struct proc_stat stat;
    return proc_read_stat(thread, &stat) == PROC_YES ? stat.core : -1;
}

static enum proc_answer system_is_renaming(struct process_door *door, pid_t thread)
{
    (void)door;
    return intent_is_rename(thread);
}

static enum proc_answer system_is_killed(struct process_door *door, pid_t thread)
{
    (void)door;
    return thread_is_killed(thread);
}

static enum proc_answer system_is_terminated(struct process_door *door, pid_t thread)
{
    (void)door;
    return thread_is_terminated(thread);
}

static enum proc_answer system_is_ending(struct process_door *door, pid_t thread)
{
    (void)door;
    return thread_is_ending(thread);
}

static enum proc_answer system_has_stream(struct process_door *door, pid_t thread, int descriptor)
{
    struct stat link;
    (void)door;
    return proc_attributes(thread, descriptor ? "fd/1" : "fd/0", &link);
}

static struct intent_call system_call_of(struct process_door *door, pid_t thread)
{
    (void)door;
    return intent_call_of(thread);
}

/* Reads "status", because the process may be in execve(2) (descriptors.h, D1). */
static pid_t system_parent_of(struct process_door *door, pid_t group)
{
    struct proc_status status;
    enum proc_answer answer = proc_read_status(group, &status);
    (void)door;
    if (answer == PROC_UNKNOWN)
        return 0;
    return answer == PROC_NO || status.is_zombie ? -1 : status.parent;
}

/* Reads the fdinfo, because a stat of the descriptor would be a request to ourselves. */
static enum proc_answer is_detached(pid_t id, int number, dev_t device)
{
    char name[32], text[4096];
    snprintf(name, sizeof(name), "fdinfo/%d", number);
    if (proc_read(id, name, text, sizeof(text)) == PROC_NO)
        return PROC_NO;
    const char *mount = proc_labeled(text, "\nmnt_id:");
    struct mount_table table;
    if (!mount || !mount_table_take_file(mount_table_open(id), &table))
        return PROC_UNKNOWN;
    const struct mount_entry *entry = mount_table_find_id(&table, strtoull(mount, NULL, 10));
    bool is_gone = !entry || mount_table_is_replaced(&table, entry, device);
    mount_table_release(&table);
    return proc_answer_of(is_gone);
}

struct detached_search {
    pid_t thread;
    struct bytes name;
    dev_t device;
    enum proc_answer answer;
};

static void check_detached(void *context, int number, const char *target)
{
    struct detached_search *search = context;
    const char *slash = strrchr(target, '/');
    if (!slash || search->answer == PROC_YES)
        return;
    const char *base = slash + 1, *mark = strstr(base, " (deleted)");
    if (!bytes_equal(bytes_of(base, mark ? (size_t)(mark - base) : strlen(base)), search->name))
        return;
    enum proc_answer answer = is_detached(search->thread, number, search->device);
    if (answer != PROC_NO)
        search->answer = answer;
}

enum proc_answer process_has_detached(pid_t thread, struct bytes name, dev_t device)
{
    struct detached_search search = {thread, name, device, PROC_NO};
    enum proc_answer listed = proc_each_descriptor(thread, check_detached, &search);
    return listed == PROC_UNKNOWN && search.answer == PROC_NO ? PROC_UNKNOWN : search.answer;
}

struct process_door *process_system(void)
{
    static struct process_door door = {
        .group_of = system_group_of, .is_member = system_is_member, .is_renaming = system_is_renaming,
        .call_of = system_call_of, .parent_of = system_parent_of, .is_fork = system_is_fork,
        .descriptors_of = descriptors_find, .children_of = descriptors_children,
        .last_process = descriptors_last_process, .is_killed = system_is_killed, .is_ending = system_is_ending,
        .is_terminated = system_is_terminated, .has_stream = system_has_stream, .each_process = proc_each_process};
    return &door;
}

pid_t process_of(struct process_door *door, pid_t thread) { return thread > 0 ? door->group_of(door, thread) : 0; }

bool process_has(struct process_door *door, pid_t group, pid_t thread)
{
    return thread <= 0 || group <= 0 || thread == group || door->is_member(door, group, thread);
}
