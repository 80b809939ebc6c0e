#include "cluster/command/daemon/lost_watches.h"

#include <string.h>
#include <sys/sysmacros.h>

#include "cluster/client/bounded.h"
#include "cluster/command/cmd.h"
#include "cluster/platform/datadir.h"
#include "cluster/platform/noted_mount.h"
#include "proto/base/watcher.h"

#define NAMED_MAX 10

struct search {
    dev_t device;
    size_t count;
    struct buf names;
};

static void note_watch(void *is_watching, const struct watcher *watcher)
{
    (void)watcher;
    *(bool *)is_watching = true;
}

static void read_process(void *context, pid_t process)
{
    struct search *search = context;
    char name[64];
    bool is_watching = false;
    (void)watcher_each(process, search->device, note_watch, &is_watching);
    if (!is_watching || proc_read(process, "comm", name, sizeof name) != PROC_YES)
        return;
    if (search->count++ < NAMED_MAX)
        buf_append_format(&search->names, "%s%.*s (%d)", search->names.size ? ", " : "",
                          (int)strcspn(name, "\n"), name, (int)process);
}

/* Takes the device from the note. Asking the mounts for their data folders would wait for any that
 * is frozen. The search can take half a second, so a daemon without a mount is spared it. */
static enum err_code find(const char *data, char **ret_text, struct err *err)
{
    struct noted_mount note;
    (void)err;
    if (!noted_mount_read(data, &note) || !note.device || !noted_mount_is_held(data, &note) ||
        datadir_is_of_backup(data))
        return ERR_OK;
    struct search search = {.device = makedev(0, note.device)};
    (void)proc_each_process(read_process, &search);
    if (search.count > NAMED_MAX)
        buf_append_format(&search.names, " and %zu more", search.count - NAMED_MAX);
    *ret_text = search.count ? bytes_to_text(buf_bytes(&search.names)) : NULL;
    buf_release(&search.names);
    return ERR_OK;
}

/* The search is bounded, because reading /proc can wait for a process that is in execve(2). */
char *lost_watches_find(const char *data)
{
    char *programs = NULL;
    struct err ignored;
    return bounded_call(find, data, 0, &programs, &ignored) == ERR_OK ? programs : NULL;
}

void lost_watches_warn(const char *command, const char *programs)
{
    if (programs)
        cmd_warn(command,
                 "these programs lose their inotify watches, and may miss all later changes; "
                 "restart them after the next mount: %s",
                 programs);
}
