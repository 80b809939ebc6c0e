#include "cluster/command/lost_watches.h"

#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "cluster/client/bounded.h"
#include "cluster/client/client.h"
#include "cluster/command/terminal.h"
#include "cluster/platform/datadir.h"
#include "cluster/platform/path.h"
#include "proto/base/mem.h"
#include "proto/base/mount_table.h"
#include "proto/base/proc.h"

#define NAMED_MAX 10
#define KERNEL_MINOR_BITS 20 /* of the device numbers in fdinfo */

struct search {
    unsigned device;
    pid_t process;
    bool is_watching; /* that process */
    size_t count;
    struct buf names;
};

static void read_descriptor(void *context, int number, const char *target)
{
    struct search *search = context;
    char line[512];
    unsigned device;
    FILE *file;
    if (strcmp(target, "anon_inode:inotify") != 0)
        return;
    snprintf(line, sizeof line, "fdinfo/%d", number);
    if (proc_open_stream(search->process, line, &file) != PROC_YES)
        return;
    while (!search->is_watching && fgets(line, sizeof line, file))
        search->is_watching = sscanf(line, "inotify wd:%*x ino:%*x sdev:%x", &device) == 1 &&
                              device == search->device;
    fclose(file);
}

static void read_process(void *context, pid_t process)
{
    struct search *search = context;
    char name[64];
    search->process = process;
    search->is_watching = false;
    (void)proc_each_descriptor(process, read_descriptor, search);
    if (!search->is_watching || proc_read(process, "comm", name, sizeof name) != PROC_YES)
        return;
    if (search->count++ < NAMED_MAX)
        buf_append_format(&search->names, "%s%.*s (%d)", search->names.size ? ", " : "",
                          (int)strcspn(name, "\n"), name, (int)process);
}

static bool is_mount_of(const struct mount_entry *mount, const char *data)
{
    char *folder = NULL;
    bool is_same = client_find_mounted(mount->mountpoint, &folder, NULL) == ERR_OK &&
                   path_is_same(folder, data);
    free(folder);
    return is_same;
}

/* Reads the status only of mounts that are watched, because any mount may be frozen. */
static enum err_code find(const char *data, char **ret_text, struct err *err)
{
    struct mount_table table;
    (void)err;
    mount_table_read(&table);
    for (size_t i = 0; i < table.count && !*ret_text; i++) {
        const struct mount_entry *mount = &table.entries[i];
        struct search search = {.device = major(mount->device) << KERNEL_MINOR_BITS |
                                          minor(mount->device)};
        if (mount_entry_is_our_root(mount) && !mount->is_backup)
            (void)proc_each_process(read_process, &search);
        if (search.count > NAMED_MAX)
            buf_append_format(&search.names, " and %zu more", search.count - NAMED_MAX);
        if (search.count && is_mount_of(mount, data))
            *ret_text = bytes_to_text(buf_bytes(&search.names));
        buf_release(&search.names);
    }
    mount_table_release(&table);
    return ERR_OK;
}

char *lost_watches_find(const char *data)
{
    char *programs = NULL;
    struct err ignored;
    /* The search can take half a second, so a daemon without a mount is spared it. */
    char *note = mem_xformat("%s/" DATADIR_MOUNT_NOTE, data);
    bool has_mount = access(note, F_OK) == 0;
    free(note);
    return has_mount && bounded_call(find, data, 0, &programs, &ignored) == ERR_OK ? programs
                                                                                   : NULL;
}

void lost_watches_warn(const char *command, const char *programs)
{
    if (programs)
        terminal_print_line(stderr,
                            "concordfs %s: warning: these programs lose their inotify watches, and "
                            "may miss all later changes; restart them after the next mount: %s",
                            command, programs);
}
