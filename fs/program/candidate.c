#include "fs/program/candidate.h"

#include <stdlib.h>
#include <unistd.h>

#include "fs/kernel/remount.h"
#include "fs/program/mountpoint.h"
#include "fs/request/filesystem.h"
#include "fs/tree/kernel.h"
#include "proto/base/mem.h"

struct candidate {
    struct event_loop *events;
    struct fs_loop loop;
    struct fs *fs;
    struct kernel_options kernel_options;
    struct kernel *kernel;
    struct err failure; /* of kernel_open */
    struct event_poll poll;
    struct event_alarm alarm;
    int fd; /* of the detached mount; 0: there is none */
};

static void on_alarm(struct event_alarm *alarm)
{
    fs_on_alarm(container_of(alarm, struct candidate, alarm)->fs);
}

static void set_alarm(struct fs_loop *loop, int64_t delay_ms)
{
    struct candidate *candidate = container_of(loop, struct candidate, loop);
    event_alarm_set(candidate->events, &candidate->alarm, delay_ms);
}

static void on_readable(struct event_poll *poll)
{
    if (!kernel_readable(container_of(poll, struct candidate, poll)->kernel))
        event_poll_stop(poll);
}

static int mount_nothing(void *context)
{
    (void)context;
    return 0;
}

/* Tries the steps of a detached mount on a folder that always exists, without mounting anything. */
bool candidate_may_detach(void)
{
    int fd = remount_detached("/dev", mount_nothing, NULL);
    return fd >= 0 && close(fd) == 0;
}

/* Returns 0, or 1 after a failure, as remount_detached expects of its callback. */
static int open_kernel(void *context)
{
    struct candidate *candidate = context;
    return kernel_open(&candidate->kernel, &candidate->kernel_options, candidate->fs,
                       &candidate->failure) != ERR_OK;
}

static enum err_code mount_files(struct candidate *candidate, bool is_detached, struct err *err)
{
    const char *path = candidate->kernel_options.mountpoint;
    enum err_code code = mountpoint_clear(path, err);
    if (code)
        return code;
    /* Negative after a failure. An ordinary mount has no descriptor, so its success gives 0. */
    int fd = is_detached ? remount_detached(path, open_kernel, candidate) : -open_kernel(candidate);
    if (fd < 0)
        return err_set(err, ERR_INVALID, "%s",
                       candidate->failure.code
                           ? candidate->failure.text
                           : "this process is not permitted to create a mount namespace");
    candidate->fd = fd;
    return fs_attach(candidate->fs, candidate->kernel, err);
}

enum err_code candidate_open(struct candidate **ret, struct event_loop *events, struct kv *kv,
                             const struct mount_options *options, const char *path, struct err *err)
{
    struct candidate *candidate = *ret = mem_xalloc(sizeof *candidate);
    struct fs_options fs = options->fs;
    *candidate =
        (struct candidate){.events = events,
                           .loop.set_alarm = set_alarm,
                           .kernel_options = {.mountpoint = path,
                                              .fsname = "concordfs-candidate",
                                              .labels = &options->labels,
                                              .allow_other = options->allow_other,
                                              .read_only = true,
                                              .allow_suid = mount_options_allow_suid(options),
                                              .allow_dev = mount_options_allow_dev(options),
                                              .no_exec = options->no_exec},
                           .poll.readable = on_readable,
                           .alarm.fire = on_alarm};
    fs.reads = FS_READS_LOCAL;
    fs.inotify = false;
    fs.mountpoint = path;
    fs.data_path = NULL;
    enum err_code code = fs_open(&candidate->fs, &fs, kv, &candidate->loop, NULL, err);
    if (!code)
        code = mount_files(candidate, !options->check_uses_candidate, err);
    if (code)
        return err_wrap(err, code, "cannot mount the new files for --check");
    candidate->poll.fd = kernel_fd(candidate->kernel);
    event_poll_start(events, &candidate->poll);
    return ERR_OK;
}

int candidate_fd(const struct candidate *candidate)
{
    return candidate->fd;
}

bool candidate_close(struct candidate *candidate)
{
    event_poll_stop(&candidate->poll);
    if (candidate->fs) {
        fs_stop(candidate->fs);
        if (!fs_is_idle(candidate->fs))
            return false;
    }
    if (candidate->kernel)
        kernel_unmount(candidate->kernel);
    fs_close(candidate->fs);
    kernel_close(candidate->kernel);
    if (candidate->fd)
        close(candidate->fd);
    event_alarm_stop(&candidate->alarm);
    free(candidate);
    return true;
}
