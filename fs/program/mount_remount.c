#include "fs/program/mount_remount.h"

#include <stdlib.h>
#include <sys/mount.h>
#include <unistd.h>

#include "cluster/platform/textfile.h"
#include "fs/open/handle.h"
#include "fs/request/filesystem.h"

#define REMOUNT_FILE "remounted"

static unsigned long flags_of(const struct mount_options *options)
{
    return MS_NOATIME | (mount_options_is_kernel_read_only(options) ? MS_RDONLY : 0UL) |
           (options->no_exec ? MS_NOEXEC : 0UL) | (options->is_sync ? MS_SYNCHRONOUS : 0UL) |
           (mount_options_allow_suid(options) ? 0UL : MS_NOSUID) |
           (mount_options_allow_dev(options) ? 0UL : MS_NODEV);
}

static bool has_same_flags(const struct mount_options *left, const struct mount_options *right)
{
    return left->fs.read_only == right->fs.read_only && left->no_exec == right->no_exec &&
           left->is_sync == right->is_sync;
}

/* As for any filesystem, noexec and sync end unless they are named. */
static void take_flags(const struct mount *mount, const struct mount_options *named,
                       struct mount_options *to)
{
    if (!mount->handover->is_client &&
        (mount_options_names(named, "ro") || mount_options_names(named, "rw")))
        to->fs.read_only = named->fs.read_only;
    to->no_exec = named->no_exec;
    to->is_sync = named->is_sync;
}

/* ---- the file ---- */

static enum err_code store(const struct mount *mount, const struct mount_options *options,
                           struct err *err)
{
    struct disk *disk = NULL;
    struct buf text = {0};
    buf_append_format(&text, "%s,%s,%s\n", options->fs.read_only ? "ro" : "rw",
                      options->no_exec ? "noexec" : "exec", options->is_sync ? "sync" : "async");
    enum err_code code = disk_posix_new(mount->daemon->data->route, &disk, err);
    if (!code)
        code = textfile_write(disk, REMOUNT_FILE, buf_bytes(&text), err);
    disk_posix_free(disk);
    buf_release(&text);
    return code;
}

static enum err_code load(struct mount *mount, struct disk *disk, struct err *err)
{
    struct mount_options stored;
    struct buf text = {0};
    mount_options_init(&stored, 0, 0, false);
    enum err_code code = textfile_read(disk, REMOUNT_FILE, &text, err);
    char *line = mount_options_keep(&stored, bytes_to_text(buf_bytes(&text)));
    line[strcspn(line, "\n")] = '\0';
    if (!code)
        code = mount_options_parse(&stored, line, err);
    if (!code)
        take_flags(mount, &stored, mount->options);
    mount_options_release(&stored);
    buf_release(&text);
    return code;
}

void mount_remount_recall(struct mount *mount)
{
    struct disk *disk = NULL;
    struct err err = {0};
    enum err_code code = disk_posix_new(mount->daemon->data->route, &disk, &err);
    if (!code)
        code = load(mount, disk, &err);
    disk_posix_free(disk);
    if (!code || code == ERR_NOT_FOUND)
        return;
    mount->options->fs.read_only = true;
    err_wrap(&err, code, "cannot read the options of the last remount, so the mount is read-only");
    mount_say(mount, LOG_LEVEL_WARNING, err.text);
}

void mount_remount_forget(const struct mount *mount)
{
    (void)unlinkat(mount->daemon->data->fd, REMOUNT_FILE, 0);
}

/* ---- the request ---- */

/* Checks a remount. named has the options that mount(8) has passed, and next those that would
 * result. An rw in named need not be the user's: mount(8) adds it unless the mount's line in fstab
 * says ro, or without such a line, the kernel's mount table. mount_options_find_of_table detects
 * that the table was used, by options that only it has, such as user_id. */
static enum err_code check(const struct mount *mount, const struct mount_options *named,
                           const struct mount_options *next, struct err *err)
{
    const struct mount_options *now = mount->options;
    const char *fixed = mount_options_find_change(named, now);
    if (fixed)
        return err_set(err, ERR_CONFLICT,
                       "a remount cannot change the option \"%s\"; unmount, and mount again",
                       fixed);
    /* A client mount cannot become writable. That is an error only if the user must have typed the
     * rw: the mount was started with ro, and the options are not from the table. Any other rw is
     * ignored (take_flags). */
    if (mount->handover->is_client && now->as_given->fs.read_only && !named->fs.read_only &&
        mount_options_names(named, "rw") && !mount_options_find_of_table(named))
        return err_set(err, ERR_CONFLICT, "a client mount is always read-only");
    /* A read-only mount with inotify is writable for the kernel, because the calls that replay
     * events must reach the daemon, which refuses all other changes. So the table says rw, and an
     * rw that may come from there must not make the mount writable. */
    if (!mount->handover->is_client && now->fs.read_only && !next->fs.read_only &&
        !mount_options_is_kernel_read_only(now) && mount_options_find_of_table(named))
        return err_set(err, ERR_CONFLICT,
                       "the mount stays read-only: without a line in fstab, mount(8) passes rw "
                       "even if it was not given; name the source and all flags: mount -t "
                       "concordfs -o remount,rw|ro[,FLAG..] concordfs:/ %s",
                       mount->mountpoint);
    if (!mount->is_serving || mount->is_stopping || mount->upgrade.phase != UPGRADE_NONE)
        return err_set(err, ERR_BUSY,
                       "the daemon is starting, stopping or being upgraded; try again later");
    if (next->fs.read_only && !now->fs.read_only && handles_have_writers(mount->fs))
        return err_set(err, ERR_BUSY, "the mount is busy: a file is open for writing");
    return ERR_OK;
}

static enum err_code apply(struct mount *mount, const struct mount_options *next, struct err *err)
{
    if (has_same_flags(next, mount->options))
        return ERR_OK;
    enum err_code code = store(mount, next, err);
    if (code)
        return code;
    mount->options->fs.read_only = next->fs.read_only;
    mount->options->no_exec = next->no_exec;
    mount->options->is_sync = next->is_sync;
    fs_set_read_only(mount->fs, next->fs.read_only);
    fs_say(mount->fs, LOG_LEVEL_NOTICE, "remounted %s%s%s", next->fs.read_only ? "ro" : "rw",
           next->no_exec ? ",noexec" : "", next->is_sync ? ",sync" : "");
    return ERR_OK;
}

/* The fields of request are named for an upgrade. Here, program has the mount options as text, and
 * token is a flag: 0 only checks them, and any other value also applies them. */
enum err_code mount_remount(struct mount *mount, const struct socket_mount *request,
                            struct buf *ret, struct err *err)
{
    struct mount_options named, next = *mount->options;
    mount_options_init(&named, 0, 0, false);
    named.is_sloppy = true; /* the command has checked the words */
    enum err_code code = mount_options_parse(
        &named, mount_options_keep(&named, bytes_to_text(request->program)), err);
    take_flags(mount, &named, &next);
    buf_append_format(ret, "%lu %lu", flags_of(mount->options), flags_of(&next));
    if (!code)
        code = check(mount, &named, &next, err);
    if (!code && request->token)
        code = apply(mount, &next, err);
    mount_options_release(&named);
    return code;
}
