#include "fs/sync/lockouts.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "proto/acl.h"

#define READ_AND_EXECUTE 0555 /* writing does not count, because edits are replaced anyway */

/* An ID of 0 is root's, or not named. So with owner=root:app, the service is the group. */
static bool is_in_group(const struct file_words *owner, gid_t gid)
{
    const struct passwd *user = owner->uid ? getpwuid(owner->uid) : NULL;
    const struct group *group = user ? getgrgid(gid) : NULL;
    for (size_t i = 0; group && group->gr_mem[i]; i++)
        if (strcmp(group->gr_mem[i], user->pw_name) == 0)
            return true;
    return (owner->gid && owner->gid == gid) || (user && user->pw_gid == gid);
}

/* An ACL that lets anybody in is taken to be meant for the service. */
static bool can_enter(const struct file_words *owner, const char *folder)
{
    struct stat about;
    if (stat(folder, &about) != 0 || about.st_mode & S_IXOTH ||
        (owner->uid && owner->uid == about.st_uid))
        return true;
    return about.st_mode & S_IXGRP && (getxattr(folder, "system.posix_acl_access", NULL, 0) > 0 ||
                                       is_in_group(owner, about.st_gid));
}

static bool is_like(const struct file_entry *other, const struct file_entry *entry)
{
    return other && file_words_equal(&other->words, &entry->words) &&
           bytes_equal(target_path_parent(bytes_of_text(other->path)),
                       target_path_parent(bytes_of_text(entry->path)));
}

/* The explain functions return why entry causes a warning, or NULL. The caller frees it. */
static char *explain_parents(const struct installer *installer, const struct file_entry *entry)
{
    char *full = mem_xformat("%s/%s", installer->options.directory, entry->path), *reason = NULL;
    char *path = full + strlen(installer->options.directory) + 1;
    for (char *slash; !reason && (slash = strrchr(path - 1, '/'));) {
        *slash = '\0';
        const struct manifest_record *record =
            slash < path ? NULL : sync_manifest_find(&installer->manifest, path);
        if (!(record && record->ownership == OWNERSHIP_OWNED) && !can_enter(&entry->words, full))
            reason = mem_xformat("the owner that its rule names cannot enter \"%s\", which sync "
                                 "does not change; run chown or chmod on that folder",
                                 full);
    }
    free(full);
    return reason;
}

static bool get_status(const struct installer *installer, const char *path, struct stat *ret)
{
    char *full = mem_xformat("%s/%s", installer->options.directory, path);
    bool exists = lstat(full, ret) == 0;
    free(full);
    return exists;
}

/* The group bits of mode are only the mask of an ACL. access may be NULL. */
static char *explain_acl(const struct file_entry *entry, const struct file_access *access,
                         unsigned mode)
{
    if (!access || !entry->words.gid ||
        !(entry->mode & ~acl_plain_mode(buf_bytes(&access->acl), mode) & S_IRGRP))
        return NULL;
    return mem_xstrdup("its ACL keeps out the group that its rule names; if that group needs it, "
                       "run \"setfacl -m g::r\" on it");
}

/* A limited mode is read again, because --on-change may have changed it. */
static char *explain_mode(const struct installer *installer, const struct file_entry *entry,
                          const struct install_plan *plan)
{
    const struct install_step *step = plan ? install_plan_find(plan, entry->path) : NULL;
    const struct manifest_record *record = sync_manifest_find(&installer->manifest, entry->path);
    unsigned published = entry->mode, mode = step ? step->wanted.mode : published;
    struct stat about;
    if (record && published & ~record->installed.mode && get_status(installer, entry->path, &about))
        mode = about.st_mode & 0777;
    if (entry->words.fate == FATE_SEED)
        return NULL;
    if (!(published & ~mode & READ_AND_EXECUTE))
        return explain_acl(entry, step ? &step->access : record ? &record->access : NULL, mode);
    return mem_xformat("it has mode %o, since the local file allowed no more; publish it with "
                       "mode %o, or, if it is no secret, run \"chmod %o\" on it",
                       mode, mode, published);
}

/* A folder that the host has given another mode or owner is as it should be. */
static char *explain_umask(const struct installer *installer, const struct file_set *files,
                           size_t index)
{
    const struct file_entry *folder = file_set_at(files, index), *entry;
    const struct manifest_record *record = sync_manifest_find(&installer->manifest, folder->path);
    struct stat about;
    if (folder->mode != S_IRWXU || !record || record->ownership != OWNERSHIP_OWNED ||
        record->former_mode || !get_status(installer, folder->path, &about) ||
        (about.st_mode & 0777) != S_IRWXU || about.st_uid != geteuid())
        return NULL;
    while (++index < file_set_count(files) &&
           file_path_is_within((entry = file_set_at(files, index))->path, folder->path))
        if (entry->kind == FILE_REGULAR && !file_entry_is_private(entry))
            return mem_xstrdup("--render makes its mode 700, although it has a public file; let "
                               "the renderer run \"chmod 755\" on it, or make its files private");
    return NULL;
}

void lockouts_update(struct lockouts *lockouts, const struct installer *installer,
                     const struct file_set *files, const struct install_plan *plan,
                     const struct file_set *private_source)
{
    const struct installer_options *options = &installer->options;
    const struct file_entry *reachable = NULL; /* the last file that its owner can reach */
    struct lockouts found = {0};
    size_t count = 0;
    for (size_t i = 0; i < file_set_count(files); i++) {
        const struct file_entry *entry = file_set_at(files, i);
        char *reason = NULL;
        if (entry->kind == FILE_FOLDER) {
            if (private_source &&
                !file_entry_is_private(file_set_find(private_source, entry->path)))
                reason = explain_umask(installer, files, i);
        } else if (file_entry_has_words(entry)) {
            if ((entry->words.uid || entry->words.gid) && !is_like(reachable, entry)) {
                reason = explain_parents(installer, entry);
                reachable = reason ? NULL : entry;
            }
            reason = reason ? reason : explain_mode(installer, entry, plan);
        }
        if (reason)
            installer_append_path(entry->kind == FILE_FOLDER ? &found.rendered : &found.ruled,
                                  entry->path);
        if (reason && count++ == 0)
            (void)snprintf(found.warning, sizeof found.warning,
                           "the service may lack access to \"%.200s/%.200s\": %.500s",
                           target_name_prefix(options->directory), entry->path, reason);
        free(reason);
    }
    size_t size = strlen(found.warning);
    if (count > 1)
        (void)snprintf(found.warning + size, sizeof found.warning - size, " (and %zu more)",
                       count - 1);
    char *line = mem_xformat("warning: %s", found.warning);
    if (count && strcmp(found.warning, lockouts->warning) != 0)
        options->say(options->context, LOG_LEVEL_WARNING, line);
    free(line);
    lockouts_release(lockouts);
    *lockouts = found;
}

void lockouts_release(struct lockouts *lockouts)
{
    buf_release(&lockouts->ruled);
    buf_release(&lockouts->rendered);
}
