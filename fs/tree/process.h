/* Thread groups: which process opened a file, whether a request comes from it, how processes are related.
 *
 * Requests carry thread ids, and programs close from other threads than they open. So the group of the
 * opener is taken when it opens, and "the same process" is tgkill(group, thread, 0) != ESRCH, which
 * needs no privilege and costs half a microsecond.
 *
 * A thread id of 0 is a caller that is not visible from here. Its process is 0, too.
 *
 * A door: process_system() is the real one; tests bring a table of their own. Loop thread alone.
 */
#ifndef FS_PROCESS_H
#define FS_PROCESS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "fs/tree/descriptors.h"
#include "fs/tree/intent.h"
#include "proto/base/bytes.h"

struct author;

struct process_door {
    /* The group of a thread; 0 when there is no such thread. */
    pid_t (*group_of)(struct process_door *door, pid_t thread);
    bool (*is_member)(struct process_door *door, pid_t group, pid_t thread);
    /* Whether the thread is in a rename(2). */
    enum proc_answer (*is_renaming)(struct process_door *door, pid_t thread);
    struct intent_call (*call_of)(struct process_door *door, pid_t thread);
    /* 0: it has none, or that is not known. Negative: the process has ended. */
    pid_t (*parent_of)(struct process_door *door, pid_t group);
    /* Whether the process has not called execve(2) since its fork(2), and so may have its parent's maps. The thread
     * must be waiting for another request than FLUSH (descriptors.h, D1). */
    enum proc_answer (*is_fork)(struct process_door *door, pid_t thread);
    /* The next three are described in descriptors.h. */
    struct descriptors (*descriptors_of)(struct process_door *door, pid_t thread, const struct descriptors_query *query);
    struct children (*children_of)(struct process_door *door, pid_t group, pid_t *ret, size_t max);
    pid_t (*last_process)(struct process_door *door);
    enum proc_answer (*is_killed)(struct process_door *door, pid_t thread);     /* killed.h */
    enum proc_answer (*is_terminated)(struct process_door *door, pid_t thread);
    enum proc_answer (*is_ending)(struct process_door *door, pid_t thread);
    /* Whether its standard input or output is open. */
    enum proc_answer (*has_stream)(struct process_door *door, pid_t thread, int descriptor);
    enum proc_answer (*each_process)(void (*visit)(void *context, pid_t id), void *context);    /* as proc_each_process */
};

struct process_door *process_system(void);

/* Who this thread belongs to; 0: not known. */
pid_t process_of(struct process_door *door, pid_t thread);
/* Whether the thread may belong to the process. True for thread 0 and for an unknown process. */
bool process_has(struct process_door *door, pid_t group, pid_t thread);

/* When the process with this number began, in clock ticks since boot; 0 when it is gone (a zombie without threads is). */
uint64_t process_start(pid_t group);
/* Whether the process that began then has died, and a thread of it has not come back from the kernel. */
bool process_is_stuck(pid_t group, uint64_t start);

/* Whether the thread has a descriptor of a file with this name on a mount that was detached, as that of a dead daemon is.
 * Before Linux 6.5 that one stays below the new mount, that of device, which counts too. Reads /proc. */
enum proc_answer process_has_detached(pid_t thread, struct bytes name, dev_t device);
#define PROCESS_COMMAND_SIZE 17
/* The name of its command, with "?" for control characters; "?" when it is gone. */
void process_command(pid_t group, char ret[PROCESS_COMMAND_SIZE]);

/* Describes the process of thread as it is now. Of one that is gone or not visible, only uid is known.
 * may_resolve: the thread waits for another request than FLUSH (descriptors.h, D1), so a shell that runs a script can be
 * recognised. */
struct author process_author(pid_t thread, uid_t uid, bool may_resolve);

/* The core a thread runs on, or ran on last; negative: unknown. Costs 10 us. */
int process_core_of(pid_t thread);

#endif
