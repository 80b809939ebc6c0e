/* A mount without a kernel and without a member: fs over kv_direct, driven by calls that look like system
 * calls' requests. Each call below sends one request, turns the kv until it is answered, and returns 0 or a
 * negative errno. Thread ids are made up: 5000100 to 5000199 are one process, and so on. */
#ifndef TESTS_SIM_SIM_MOUNT_H
#define TESTS_SIM_SIM_MOUNT_H

#include "fs/open/handle.h"
#include "fs/tree/process.h"
#include "tests/sim/door/kv_direct.h"
#include "tests/sim/door/sim_kernel.h"

#define P1 5000100              /* the first thread of each process */
#define P2 5000200
#define P3 5000300

/* What /proc would say of a process. */
struct sim_process {
    pid_t parent;
    unsigned descriptors;       /* of any file, after the close that is being reported */
    int number;                 /* of these; 0: one above 2 */
    enum descriptors_scan scan;
    uint64_t refused;           /* with SCAN_PARTIAL */
    bool is_killed, is_terminated, is_ending, has_closed_output, hides_children;
    struct intent_call call;    /* CALL_UNASKED: unknown */
};

struct sim_mount {
    struct kv_direct direct;
    struct sim_kernel kernel;
    struct fs *fs;
    struct fs_loop loop;
    struct fs_job *job;         /* submitted; the next turn runs it */
    bool holds_jobs;            /* it waits */
    char *data_path;            /* NULL: conflicts stay in memory */
    struct buf said;            /* lines for the operator */
    struct process_door processes;
    struct sim_process table[16];       /* see sim_process */
    bool is_renaming;           /* every thread is in a rename(2) */
    bool is_root;               /* requests come from root, whatever they say */
    struct stat attr;           /* of the last answer that had one */
    struct buf data;            /* of the last answer that had some */
    struct flock lock;
    off_t offset;
};

struct sim_file {
    uint64_t node, handle;
    int flags;
    pid_t pid;                  /* negative: an invisible caller with this lock owner */
};

static inline struct sim_process *sim_process(struct sim_mount *mount, pid_t thread)
{
    return &mount->table[(unsigned)(thread - 5000000) / 100 % 16];
}

void sim_mount_init(struct sim_mount *mount);
/* The filesystem ends and begins again, on the same kv, with conflicts in that folder. */
void sim_mount_restart(struct sim_mount *mount, const char *data_path);
void sim_mount_release(struct sim_mount *mount);

/* Turns until nothing moves any more. */
void sim_mount_settle(struct sim_mount *mount);
/* Every timer that is set fires now. */
void sim_mount_expire_timers(struct sim_mount *mount);
/* Sends without waiting. */
struct sim_call *sim_mount_send(struct sim_mount *mount, const struct kernel_request *request);
/* Waits for it; frees it. */
int sim_mount_wait(struct sim_mount *mount, struct sim_call *call);

int sim_lookup(struct sim_mount *mount, uint64_t parent, const char *name, uint64_t *ret_node);
int sim_open(struct sim_mount *mount, uint64_t node, int flags, pid_t pid, struct sim_file *ret);
/* The handle of the folder, which must open. */
uint64_t sim_opendir(struct sim_mount *mount, uint64_t node, pid_t pid);
int sim_create(struct sim_mount *mount, const char *name, int flags, mode_t mode, pid_t pid,
               struct sim_file *ret);
int sim_create_below(struct sim_mount *mount, uint64_t parent, const char *name, int flags, mode_t mode,
                     pid_t pid, struct sim_file *ret);
int sim_getattr(struct sim_mount *mount, uint64_t node, pid_t pid);
int sim_setattr(struct sim_mount *mount, uint64_t node, const struct sim_file *file, unsigned set,
                const struct stat *attr, pid_t pid);
int sim_truncate(struct sim_mount *mount, uint64_t node, const struct sim_file *file, off_t size,
                 pid_t pid);
int sim_write(struct sim_mount *mount, const struct sim_file *file, off_t offset, const char *text);
int sim_read(struct sim_mount *mount, const struct sim_file *file, off_t offset, size_t size);
/* Sends it without waiting. */
struct sim_call *sim_flush_begin(struct sim_mount *mount, const struct sim_file *file, pid_t pid);
int sim_flush(struct sim_mount *mount, const struct sim_file *file, pid_t pid);
/* The close of a duplicate: the process keeps the file as its standard output, as a shell does after dup2. */
int sim_flush_duplicate(struct sim_mount *mount, const struct sim_file *file, pid_t pid);
int sim_fsync(struct sim_mount *mount, const struct sim_file *file);
/* Sends it and turns nothing: what it begins is in flight. */
void sim_release(struct sim_mount *mount, const struct sim_file *file);
int sim_unlink(struct sim_mount *mount, const char *name);
int sim_rename(struct sim_mount *mount, const char *from, const char *to);

/* As a shell or a program does it: LOOKUP, OPEN or CREATE, and the SETATTR of O_TRUNC. */
int sim_open_path(struct sim_mount *mount, const char *name, int flags, pid_t pid,
                  struct sim_file *ret);
/* FLUSH and RELEASE; the flush's outcome. */
int sim_close(struct sim_mount *mount, const struct sim_file *file);
/* Whether the last data is this text. */
bool sim_data_is(const struct sim_mount *mount, const char *text);

#endif
