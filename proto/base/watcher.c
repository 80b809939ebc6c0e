#include "proto/base/watcher.h"

#include <errno.h>
#include <sys/sysmacros.h>

#include "proto/base/text.h"

#define KERNEL_MINOR_BITS 20 /* fdinfo has the kernel's own form of a device number */

/* "inotify wd:1 ino:2f sdev:31 mask:2 ignored_mask:0 fhandle-bytes:1 fhandle-type:1 f_handle:07" */
bool watcher_parse(const char *line, dev_t device, struct watcher *ret)
{
    uint64_t wanted = major(device) << KERNEL_MINOR_BITS | minor(device);
    if (!proc_labeled(line, "inotify wd:") || proc_number(line, " sdev:", 16) != wanted)
        return false;
    *ret = (struct watcher){.ino = proc_number(line, " ino:", 16)};
    uint64_t size = proc_number(line, " fhandle-bytes:", 16);
    const char *handle = proc_labeled(line, " f_handle:");
    char digits[2 * WATCHER_HANDLE_MAX + 1] = "";
    if (handle && size <= WATCHER_HANDLE_MAX && strcspn(handle, " \n") == 2 * size &&
        hex_parse(memcpy(digits, handle, 2 * size), ret->handle, size)) {
        ret->handle_size = (uint32_t)size;
        ret->handle_type = (int)proc_number(line, " fhandle-type:", 16);
    }
    return true;
}

struct search {
    pid_t process;
    dev_t device;
    watcher_visit visit;
    void *context;
    bool is_partial;
};

static void read_descriptor(void *context, int number, const char *target)
{
    struct search *search = context;
    struct watcher watcher;
    char name[32], line[512];
    FILE *file;
    if (strcmp(target, "anon_inode:inotify") != 0)
        return;
    snprintf(name, sizeof(name), "fdinfo/%d", number);
    search->is_partial |= proc_open_stream(search->process, name, &file) == PROC_UNKNOWN;
    if (!file)
        return;
    while (fgets(line, sizeof(line), file))
        if (watcher_parse(line, search->device, &watcher))
            search->visit(search->context, &watcher);
    search->is_partial |= ferror(file) && proc_failure(errno) == PROC_UNKNOWN;
    fclose(file);
}

enum proc_answer watcher_each(pid_t process, dev_t device, watcher_visit visit, void *context)
{
    struct search search = {process, device, visit, context, .is_partial = false};
    enum proc_answer answer = proc_each_descriptor(process, read_descriptor, &search);
    return search.is_partial ? PROC_UNKNOWN : answer;
}
