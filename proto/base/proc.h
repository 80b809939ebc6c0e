/* Reads what /proc says of other processes. No other module opens /proc/PID.
 *
 * Each result is yes, no or unknown. "No" is a fact: the process has ended, or has no such entry.
 * Everything else is unknown, and the caller must choose the harmless action:
 *
 *   - the read is refused, for lack of CAP_SYS_PTRACE, by Yama, or by the mount option hidepid;
 *   - the text is cut off, or has another form than expected;
 *   - the id is 0, or /proc is missing or belongs to another PID namespace;
 *   - this process is out of descriptors or memory.
 *
 * Some reads wait for a lock of that process. If its holder waits for our mount, and the loop is
 * the reader, both hang. Check each new read against this table:
 *
 *   entry                   its lock            is held while the process waits for a mount in
 *   cmdline, environ, mem,  mmap_lock           a page fault or munmap(2) of any thread; a child of
 *   maps; a refusal of Yama                     vfork(2) shares it. Never read these on the loop
 *   syscall (A, B); stat,   exec_update_lock    a close within execve(2). So read them only of a
 *   all links (B)                               caller whose request is no FLUSH, and for no page
 *   fdinfo of an epoll      its mutex           a POLL. Read only that of a descriptor with a path
 *   fdinfo of an inotify    its mutex           read only by a thread for which no request waits
 *   status, statm, comm, loginuid, the id maps, mountinfo, children, and the names and modes in fd
 *   and task wait for no process
 *
 * A are older kernels, such as 6.1.0-47. B are Debian's 6.1.178 to .188, and 6.12 shortly before
 * .111. Their successors and 7.3 close before they take that lock, so a test there proves nothing.
 * Two waits remain, each for a rare program: an epoll's fdinfo within execve (descriptors.c), and
 * on B the stat of a caller whose read-ahead comes late (process.c).
 *
 * An id names a process or a thread. Any thread may call these functions.
 */
#ifndef PROTO_BASE_PROC_H
#define PROTO_BASE_PROC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/types.h>

enum proc_answer { PROC_NO, PROC_YES, PROC_UNKNOWN };

static inline enum proc_answer proc_answer_of(bool fact)
{
    return fact ? PROC_YES : PROC_NO;
}

/* Returns false if /proc is missing or belongs to another PID namespace. */
bool proc_is_ours(void);

/* ---- entries: YES means that the result is stored ---- */

/* Opens /proc/ID/NAME with flags. After a failure, *ret_fd is -1. */
enum proc_answer proc_open(pid_t id, const char *name, int flags, int *ret_fd);
/* Opens it for reading. After a failure, *ret is NULL. */
enum proc_answer proc_open_stream(pid_t id, const char *name, FILE **ret);
/* Classifies the errno of a call on, or below, a descriptor from proc_open. */
enum proc_answer proc_failure(int error);
/* Does not follow a link. */
enum proc_answer proc_attributes(pid_t id, const char *name, struct stat *ret);
/* Read a short file, or the target of a link, as a string. After a failure, ret is empty. */
enum proc_answer proc_read(pid_t id, const char *name, char *ret, size_t size);
enum proc_answer proc_read_link(pid_t id, const char *name, char *ret, size_t size);
/* Returns the place after label in the text of an entry, or NULL. */
const char *proc_labeled(const char *text, const char *label);
/* Returns the number after label, or 0. */
uint64_t proc_number(const char *text, const char *label, int base);

/* Calls visit for each process. UNKNOWN: there may be others. */
enum proc_answer proc_each_process(void (*visit)(void *context, pid_t id), void *context);
/* Calls visit with the number and target of each descriptor of id. UNKNOWN: there may be others.
 * This can wait for a process that is in execve(2). */
typedef void (*proc_descriptor_visit)(void *context, int number, const char *target);
enum proc_answer proc_each_descriptor(pid_t id, proc_descriptor_visit visit, void *context);

/* ---- proc_pid_status(5) ---- */

struct proc_status {
    pid_t group, parent; /* the process that the thread belongs to, and its parent */
    uid_t uid;           /* the real one */
    bool is_zombie;
    bool is_exiting; /* it has given up its memory, which precedes closing its descriptors */
    uint64_t pending, shared_pending, blocked, caught; /* sets of proc_signal_bit */
    uint64_t capabilities;                             /* the effective ones */
};

static inline uint64_t proc_signal_bit(int signal_number)
{
    return UINT64_C(1) << (signal_number - 1);
}

/* Reads a status of any length. It needs no right to trace, and never waits for the process. */
enum proc_answer proc_read_status(pid_t id, struct proc_status *ret);
/* Stores the lines that text has. Returns false if it is not a whole status. */
bool proc_parse_status(const char *text, struct proc_status *ret);
/* Checks whether gid is a supplementary group of id. */
enum proc_answer proc_is_in_group(pid_t id, gid_t gid);

/* ---- proc_pid_stat(5) ---- */

#define PROC_FLAG_FORKED 0x40    /* PF_FORKNOEXEC */
#define PROC_FLAG_DUMPED 0x200   /* PF_DUMPCORE, even if the size limit allows no core */
#define PROC_FLAG_SIGNALED 0x400 /* PF_SIGNALED; also if another thread has called exit(3) */

struct proc_stat {
    bool is_dead; /* the thread; others of its process may live */
    uint64_t flags;
    uint64_t faults; /* minor ones */
    uint64_t threads;
    uint64_t start_ticks; /* since boot */
    int core;             /* the processor on which it has last run */
    int wait_status;      /* 0 without the right to trace the process */
};

/* Both can wait for a process that is in execve(2). The first counts the faults of all threads
 * that the process has had. */
enum proc_answer proc_read_stat(pid_t id, struct proc_stat *ret);
enum proc_answer proc_read_thread_stat(pid_t thread, struct proc_stat *ret);

#endif
