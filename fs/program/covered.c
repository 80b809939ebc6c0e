#include "fs/program/covered.h"

#include <dirent.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/mem.h"

#define NAMES_MAX 3

void covered_warn_of_files(const struct mount *mount, const char *advice)
{
    DIR *folder = mount_is_successor(mount) ? NULL : opendir(mount->mountpoint);
    struct buf line = {0};
    size_t count = 0;
    if (!folder)
        return;
    buf_append_format(&line, "warning: the mount hides local files in \"%s\"", mount->mountpoint);
    for (const struct dirent *entry; (entry = readdir(folder));) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        if (++count <= NAMES_MAX)
            buf_append_format(&line, "%s \"%s\"", count == 1 ? ":" : ",", entry->d_name);
    }
    closedir(folder);
    if (count > NAMES_MAX)
        buf_append_format(&line, " and %zu more", count - NAMES_MAX);
    buf_append_format(&line, "; %s", advice);
    buf_append_u8(&line, '\0');
    if (count)
        daemon_announce(mount->daemon, (const char *)line.data);
    buf_release(&line);
}

void covered_inherit_label(struct mount *mount)
{
    struct mount_options *options = mount->options;
    const struct selinux_labels *given = &options->labels;
    bool has_label = given->context || given->fscontext || given->defcontext || given->rootcontext;
    bool may_label = geteuid() == 0 && selinux_is_enabled(); /* fusermount3 refuses the option */
    if (has_label || !may_label || mount_is_successor(mount))
        return;
    char *label = selinux_read_label(mount->mountpoint);
    if (!label || mount_options_set(options, "context", mount_options_keep(options, label), NULL))
        return;
    char *line = mem_xformat("the files get the SELinux label of the mount point, \"%s\"; "
                             "-o context=LABEL sets another, and -o context= none",
                             label);
    daemon_announce(mount->daemon, line);
    free(line);
}
