#include "fs/program/covered.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/command/output/terminal.h"
#include "fs/sync/folder_visit.h"
#include "proto/base/mem.h"
#include "proto/layout.h"

#define NAMES_MAX 3
#define UNPUBLISHED_MAX 20 /* the search ends after so many, since the folder may be huge */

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

struct search {
    const struct mount *mount;
    struct mirror *copy;
    struct buf path; /* of the current entry, relative to the mount point */
    size_t count;    /* of unpublished files */
};

static bool is_published(const struct search *search, bool is_folder)
{
    struct bytes prefix = bytes_of_text(search->mount->options->fs.prefix);
    struct kv_request request = {.kind = KV_LOOKUP};
    struct buf key = {0};
    bool is_found = layout_key_of_path(prefix, buf_bytes(&search->path), &key);
    if (is_found) {
        request.lookup = kv_lookup_of(buf_bytes(&key));
        is_found = !mirror_read(search->copy, &request) && request.name.is_directory == is_folder;
    }
    kv_request_release(&request);
    buf_release(&key);
    return is_found;
}

static void announce_unpublished(struct search *search)
{
    struct buf name = {0};
    terminal_escape(buf_bytes(&search->path), TERMINAL_NAME, &name);
    char *line =
        ++search->count > UNPUBLISHED_MAX
            ? mem_xstrdup("further local files are not published")
            : mem_xformat("local file \"%s/%.*s\" is not published", search->mount->mountpoint,
                          (int)name.size, (const char *)name.data);
    daemon_announce(search->mount->daemon, line);
    buf_release(&name);
    free(line);
}

/* A folder that cannot be listed may have files, so it has to be published itself. */
static int examine(void *context, int folder, const char *name)
{
    struct search *search = context;
    size_t parent_size = search->path.size;
    buf_append_format(&search->path, "%s%s", parent_size ? "/" : "", name);
    int error = folder_visit(folder, name, examine, search);
    bool is_folder = error != ENOTDIR && error != ELOOP;
    if (error && error != ENOENT && error != ECANCELED && !is_published(search, is_folder))
        announce_unpublished(search);
    search->path.size = parent_size;
    return search->count > UNPUBLISHED_MAX ? ECANCELED : 0;
}

enum err_code covered_check_published(const struct mount *mount, struct mirror *copy,
                                      struct err *err)
{
    struct search search = {.mount = mount, .copy = copy};
    /* A mount point that cannot be listed has a dead mount, which hides its files already. */
    if (!mount_is_successor(mount))
        (void)!folder_visit(AT_FDCWD, mount->mountpoint, examine, &search);
    buf_release(&search.path);
    if (!search.count)
        return ERR_OK;
    return err_set(
        err, ERR_INVALID,
        "nothing was mounted, because that would hide local files. Publish them (under a policy, "
        "wait for the rollout, or promote it) or move them away, and start again; or add -o "
        "nonempty "
        "to hide them. To keep them, as those of a package, use \"concordfs sync\" with a new data "
        "folder and invitation, and let a member \"host forget\" this mount");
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
