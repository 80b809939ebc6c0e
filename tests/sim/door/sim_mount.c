#include "tests/sim/door/sim_mount.h"

#include <errno.h>
#include <stdlib.h>

#include "fs/request/filesystem.h"
#include "fs/tree/state_internal.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

/* ---- processes ---- */

static struct sim_mount *of_processes(struct process_door *door)
{
    return container_of(door, struct sim_mount, processes);
}

static pid_t sim_group_of(struct process_door *door, pid_t thread)
{
    (void)door;
    return thread / 100 * 100;
}

static bool sim_is_member(struct process_door *door, pid_t group, pid_t thread)
{
    (void)door;
    return thread / 100 * 100 == group;
}

static enum proc_answer sim_is_renaming(struct process_door *door, pid_t thread)
{
    (void)thread;
    return proc_answer_of(of_processes(door)->is_renaming);
}

static struct intent_call sim_call_of(struct process_door *door, pid_t thread)
{
    struct intent_call call = sim_process(of_processes(door), thread)->call;
    return call.kind == CALL_UNASKED ? (struct intent_call){CALL_OTHER, -1} : call;
}

static pid_t sim_parent_of(struct process_door *door, pid_t group)
{
    return sim_process(of_processes(door), group)->parent;
}

static enum proc_answer sim_is_fork(struct process_door *door, pid_t thread) { return proc_answer_of(sim_parent_of(door, thread) > 0); }

static struct descriptors sim_descriptors_of(struct process_door *door, pid_t thread, const struct descriptors_query *query)
{
    const struct sim_process *process = sim_process(of_processes(door), thread);
    unsigned count = query->scope != SCOPE_ALL && !process->number ? 0 : process->descriptors;
    return (struct descriptors){process->scan, count < query->enough ? count : query->enough,
                                process->number ? process->number : 3, process->refused};
}

static struct children sim_children_of(struct process_door *door, pid_t group, pid_t *ret, size_t max)
{
    size_t count = 0;
    if (sim_process(of_processes(door), group)->hides_children)
        return (struct children){.is_partial = true};
    for (pid_t child = 5000000; child < 5001600 && count < max; child += 100)
        if (sim_parent_of(door, child) == group)
            ret[count++] = child;
    return (struct children){.count = count};
}

static enum proc_answer sim_each_process(void (*visit)(void *context, pid_t id), void *context)
{
    for (pid_t process = 5000000; process < 5001600; process += 100)
        visit(context, process);
    return PROC_YES;
}

static pid_t sim_last_process(struct process_door *door)
{
    (void)door;
    return 0;
}

static enum proc_answer sim_is_killed(struct process_door *door, pid_t thread)
{
    return proc_answer_of(sim_process(of_processes(door), thread)->is_killed);
}

static enum proc_answer sim_is_terminated(struct process_door *door, pid_t thread)
{
    return proc_answer_of(sim_process(of_processes(door), thread)->is_terminated);
}

static enum proc_answer sim_is_ending(struct process_door *door, pid_t thread)
{
    return proc_answer_of(sim_process(of_processes(door), thread)->is_ending);
}

static enum proc_answer sim_has_stream(struct process_door *door, pid_t thread, int descriptor)
{
    return proc_answer_of(descriptor == 0 || !sim_process(of_processes(door), thread)->has_closed_output);
}

/* ---- life ---- */

static void sim_set_alarm(struct fs_loop *loop, int64_t delay_ms)
{
    (void)loop;
    (void)delay_ms;
}

static void sim_submit(struct fs_loop *loop, struct fs_job *job)
{
    struct sim_mount *mount = container_of(loop, struct sim_mount, loop);
    CHECK(!mount->job);
    mount->job = job;
}

static void sim_say(struct fs_loop *loop, enum log_level level, const char *line)
{
    (void)level;
    buf_append_format(&container_of(loop, struct sim_mount, loop)->said, "%s\n", line);
}

static void open_fs(struct sim_mount *mount)
{
    struct fs_options options = {.prefix = "/", .snapshot_name = ".snapshot", .timeo_ms = 5000,
                                 .uid = 1000, .gid = 1000, .fmask = 022, .dmask = 022,
                                 .data_path = mount->data_path, .validates = true};
    struct err err = {0};
    CHECK(fs_open(&mount->fs, &options, &mount->direct.kv, &mount->loop, NULL, &err) == ERR_OK);
    handles_set_processes(mount->fs, &mount->processes);
    sim_kernel_init(&mount->kernel, mount->fs);
    CHECK(fs_attach(mount->fs, &mount->kernel.kernel, &err) == ERR_OK);
}

static void close_fs(struct sim_mount *mount)
{
    sim_mount_settle(mount);
    fs_stop(mount->fs);
    sim_mount_settle(mount);
    CHECK(fs_is_idle(mount->fs));
    fs_close(mount->fs);
    sim_kernel_release(&mount->kernel);
}

void sim_mount_init(struct sim_mount *mount)
{
    memset(mount, 0, sizeof(*mount));
    kv_direct_init(&mount->direct);
    mount->loop = (struct fs_loop){.set_alarm = sim_set_alarm, .submit = sim_submit, .say = sim_say};
    mount->processes = (struct process_door){sim_group_of, sim_is_member, sim_is_renaming, sim_call_of,
                                             sim_parent_of, sim_is_fork, sim_descriptors_of, sim_children_of,
                                             sim_last_process, sim_is_killed, sim_is_terminated, sim_is_ending,
                                             sim_has_stream, sim_each_process};
    open_fs(mount);
}

void sim_mount_restart(struct sim_mount *mount, const char *data_path)
{
    close_fs(mount);
    free(mount->data_path);
    mount->data_path = data_path ? mem_xstrdup(data_path) : NULL;
    open_fs(mount);
}

void sim_mount_release(struct sim_mount *mount)
{
    close_fs(mount);
    kv_direct_release(&mount->direct);
    buf_release(&mount->data);
    buf_release(&mount->said);
    free(mount->data_path);
}

/* Answers what is queued, and runs the job. */
static size_t turn(struct sim_mount *mount)
{
    size_t count = kv_direct_turn(&mount->direct);
    struct fs_job *job = mount->job;
    if (!job || mount->holds_jobs)
        return count;
    mount->job = NULL;
    job->run(job);
    job->done(job);
    return count + 1;
}

void sim_mount_settle(struct sim_mount *mount)
{
    while (turn(mount) > 0)
        continue;
}

void sim_mount_expire_timers(struct sim_mount *mount)
{
    LIST_FOR_EACH(link, &mount->fs->tree_state->timers)
        container_of(link, struct fs_timer, link)->at_ms = 0;
    fs_on_alarm(mount->fs);
    sim_mount_settle(mount);
}

struct sim_call *sim_mount_send(struct sim_mount *mount, const struct kernel_request *request)
{
    mount->fs->status_ms = 0;           /* the status is asked for anew */
    struct kernel_request sent = *request;
    if (mount->is_root)
        sent.uid = sent.gid = 0;
    return sim_send(&mount->kernel, &sent);
}

static int take(struct sim_mount *mount, struct sim_call *call)
{
    const struct kernel_answer *answer = &call->answer;
    int result = answer->kind == KERNEL_ANSWER_ERROR ? -answer->error : 0;
    if (answer->kind == KERNEL_ANSWER_ENTRY || answer->kind == KERNEL_ANSWER_ATTR ||
        answer->kind == KERNEL_ANSWER_CREATE)
        mount->attr = answer->entry.attr;
    if (answer->kind == KERNEL_ANSWER_DATA)
        buf_assign(&mount->data, answer->data);
    if (answer->kind == KERNEL_ANSWER_LOCK)
        mount->lock = answer->lock;
    if (answer->kind == KERNEL_ANSWER_OFFSET)
        mount->offset = answer->offset;
    return result;
}

static void wait_for(struct sim_mount *mount, struct sim_call *call)
{
    for (int i = 1; i < 10000 && !call->answered; i++) {
        turn(mount);
        if (i % 100 == 0 && kv_direct_is_idle(&mount->direct) && !list_is_empty(&mount->fs->tree_state->timers)) {
            container_of(mount->fs->tree_state->timers.next, struct fs_timer, link)->at_ms = 0;     /* only time can help */
            fs_on_alarm(mount->fs);
        } else if (i % 500 == 0) { /* a request that is repeated leaves the store no idle turn */
            fs_on_alarm(mount->fs);
        }
    }
    CHECK(call->answered);
}

int sim_mount_wait(struct sim_mount *mount, struct sim_call *call)
{
    wait_for(mount, call);
    int result = take(mount, call);
    sim_call_free(call);
    return result;
}

static int ask(struct sim_mount *mount, const struct kernel_request *request)
{
    return sim_mount_wait(mount, sim_mount_send(mount, request));
}

/* ---- requests ---- */

static struct kernel_request request_of(enum kernel_kind kind, uint64_t node, pid_t pid)
{
    return (struct kernel_request){.kind = kind, .node = node, .pid = pid, .uid = 1000, .gid = 1000};
}

static struct kernel_request request_on(enum kernel_kind kind, const struct sim_file *file, pid_t pid)
{
    struct kernel_request request = request_of(kind, file->node, pid < 0 ? 0 : pid);
    request.has_handle = true;
    request.handle = file->handle;
    request.flags = file->flags;
    request.lock_owner = (uint64_t)pid;
    request.has_lock_owner = true;
    return request;
}

static int lookup_as(struct sim_mount *mount, uint64_t parent, const char *name, pid_t pid, uint64_t *ret_node)
{
    struct kernel_request request = request_of(KERNEL_LOOKUP, parent, pid);
    request.name = bytes_of_text(name);
    struct sim_call *call = sim_mount_send(mount, &request);
    wait_for(mount, call);
    *ret_node = call->answer.entry.node;
    return sim_mount_wait(mount, call);
}

int sim_lookup(struct sim_mount *mount, uint64_t parent, const char *name, uint64_t *ret_node)
{
    return lookup_as(mount, parent, name, P1, ret_node);
}

int sim_open(struct sim_mount *mount, uint64_t node, int flags, pid_t pid, struct sim_file *ret)
{
    struct kernel_request request = request_of(KERNEL_OPEN, node, pid);
    request.flags = flags & ~(O_CREAT | O_EXCL | O_TRUNC);
    struct sim_call *call = sim_mount_send(mount, &request);
    wait_for(mount, call);
    *ret = (struct sim_file){node, call->answer.open.handle, request.flags, pid};
    return sim_mount_wait(mount, call);
}

uint64_t sim_opendir(struct sim_mount *mount, uint64_t node, pid_t pid)
{
    struct kernel_request request = request_of(KERNEL_OPENDIR, node, pid);
    struct sim_call *call = sim_mount_send(mount, &request);
    wait_for(mount, call);
    CHECK(call->answer.kind == KERNEL_ANSWER_OPEN);
    uint64_t handle = call->answer.open.handle;
    (void)sim_mount_wait(mount, call);
    return handle;
}

int sim_create(struct sim_mount *mount, const char *name, int flags, mode_t mode, pid_t pid,
               struct sim_file *ret)
{
    return sim_create_below(mount, NODE_ROOT, name, flags, mode, pid, ret);
}

int sim_create_below(struct sim_mount *mount, uint64_t parent, const char *name, int flags, mode_t mode,
                     pid_t pid, struct sim_file *ret)
{
    struct kernel_request request = request_of(KERNEL_CREATE, parent, pid);
    request.name = bytes_of_text(name);
    request.flags = flags;
    request.mode = S_IFREG | mode;
    struct sim_call *call = sim_mount_send(mount, &request);
    wait_for(mount, call);
    *ret = (struct sim_file){call->answer.entry.node, call->answer.open.handle,
                             flags & ~(O_CREAT | O_EXCL | O_TRUNC), pid};
    return sim_mount_wait(mount, call);
}

int sim_getattr(struct sim_mount *mount, uint64_t node, pid_t pid)
{
    struct kernel_request request = request_of(KERNEL_GETATTR, node, pid);
    return ask(mount, &request);
}

int sim_setattr(struct sim_mount *mount, uint64_t node, const struct sim_file *file, unsigned set,
                const struct stat *attr, pid_t pid)
{
    struct kernel_request request = file ? request_on(KERNEL_SETATTR, file, pid)
                                         : request_of(KERNEL_SETATTR, node, pid);
    request.set = set;
    request.attr = *attr;
    return ask(mount, &request);
}

int sim_truncate(struct sim_mount *mount, uint64_t node, const struct sim_file *file, off_t size,
                 pid_t pid)
{
    struct stat attr = {.st_size = size};
    return sim_setattr(mount, node, file, KERNEL_SET_SIZE, &attr, pid);
}

int sim_write(struct sim_mount *mount, const struct sim_file *file, off_t offset, const char *text)
{
    struct kernel_request request = request_on(KERNEL_WRITE, file, file->pid);
    request.offset = offset;
    request.data = bytes_of_text(text);
    return ask(mount, &request);
}

int sim_read(struct sim_mount *mount, const struct sim_file *file, off_t offset, size_t size)
{
    struct kernel_request request = request_on(KERNEL_READ, file, file->pid);
    request.offset = offset;
    request.size = size;
    return ask(mount, &request);
}

struct sim_call *sim_flush_begin(struct sim_mount *mount, const struct sim_file *file, pid_t pid)
{
    struct kernel_request request = request_on(KERNEL_FLUSH, file, pid);
    return sim_mount_send(mount, &request);
}

int sim_flush(struct sim_mount *mount, const struct sim_file *file, pid_t pid)
{
    return sim_mount_wait(mount, sim_flush_begin(mount, file, pid));
}

int sim_flush_duplicate(struct sim_mount *mount, const struct sim_file *file, pid_t pid)
{
    struct sim_process *process = sim_process(mount, pid), before = *process;
    process->descriptors = DESCRIPTORS_SCAN_MAX;
    process->number = 1;
    int result = sim_flush(mount, file, pid);
    *process = before;
    return result;
}

int sim_fsync(struct sim_mount *mount, const struct sim_file *file)
{
    struct kernel_request request = request_on(KERNEL_FSYNC, file, file->pid);
    return ask(mount, &request);
}

void sim_release(struct sim_mount *mount, const struct sim_file *file)
{
    struct kernel_request request = request_on(KERNEL_RELEASE, file, file->pid);
    struct sim_call *call = sim_mount_send(mount, &request);
    if (!call->answered)                /* it ends locks that other hosts know */
        wait_for(mount, call);
    CHECK(call->answered && call->answer.error == 0);
    sim_call_free(call);
}

int sim_unlink(struct sim_mount *mount, const char *name)
{
    struct kernel_request request = request_of(KERNEL_UNLINK, NODE_ROOT, P1);
    request.name = bytes_of_text(name);
    return ask(mount, &request);
}

int sim_rename(struct sim_mount *mount, const char *from, const char *to)
{
    struct kernel_request request = request_of(KERNEL_RENAME, NODE_ROOT, P1);
    request.name = bytes_of_text(from);
    request.new_name = bytes_of_text(to);
    request.new_parent = NODE_ROOT;
    return ask(mount, &request);
}

/* ---- as programs do it ---- */

int sim_open_path(struct sim_mount *mount, const char *name, int flags, pid_t pid,
                  struct sim_file *ret)
{
    uint64_t node;
    int result = sim_lookup(mount, NODE_ROOT, name, &node);
    if (result == -ENOENT && (flags & O_CREAT))
        return sim_create(mount, name, flags, 0644, pid, ret);
    if (result == 0 && (flags & O_CREAT) && (flags & O_EXCL))
        return -EEXIST;
    if (result == 0)
        result = sim_open(mount, node, flags, pid, ret);
    if (result == -ESTALE && (result = lookup_as(mount, NODE_ROOT, name, pid, &node)) == 0)
        result = sim_open(mount, node, flags, pid, ret);        /* the kernel retries once */
    if (result == 0 && (flags & O_TRUNC))
        result = sim_truncate(mount, node, NULL, 0, pid);
    return result;
}

int sim_close(struct sim_mount *mount, const struct sim_file *file)
{
    int result = sim_flush(mount, file, file->pid);
    sim_release(mount, file);
    return result;
}

bool sim_data_is(const struct sim_mount *mount, const char *text)
{
    return bytes_equal(buf_bytes(&mount->data), bytes_of_text(text));
}
