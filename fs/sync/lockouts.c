#include "fs/sync/lockouts.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fs/sync/install_modes.h"
#include "proto/acl.h"

#define READ_AND_EXECUTE 0555 /* writing does not count, because edits are replaced anyway */

struct relation {
    struct file_owner owner; /* the other fields relate owner.gid to the user owner.uid */
    bool is_member;
    /* The group is root's, or is the user's personal group: it has the user's name, or, if the
     * names are unknown, the user's number. */
    bool is_own;
};

/* A lookup may run a program or ask a server, so known caches the results during one examination.
 * is_own does not depend on the user's primary group, because "useradd -g www-data" makes the group
 * of a service the primary one. */
static struct relation find_relation(struct buf *known, struct file_owner owner)
{
    const struct relation *all = (const void *)known->data;
    for (size_t i = 0; i < known->size / sizeof *all; i++)
        if (file_owner_equal(all[i].owner, owner))
            return all[i];
    const struct passwd *user = owner.uid ? getpwuid(owner.uid) : NULL;
    const struct group *group = user ? getgrgid(owner.gid) : NULL;
    bool is_namesake = group ? strcmp(group->gr_name, user->pw_name) == 0 : owner.gid == owner.uid;
    struct relation found = {owner, user && user->pw_gid == owner.gid, !owner.gid || is_namesake};
    for (size_t i = 0; group && group->gr_mem[i]; i++)
        found.is_member |= strcmp(group->gr_mem[i], user->pw_name) == 0;
    buf_append(known, bytes_of(&found, sizeof found));
    return found;
}

/* Returns true if the service of a rule may be able to enter folder. In owner, an ID of 0 means
 * root, or that the rule names no such ID. So with owner=root:app, the user of the service is
 * unknown, and may be anybody whom the folder admits. Likewise, an ACL whose mask allows entering
 * is assumed to admit the service. */
static bool can_enter(const struct file_words *owner, const char *folder, const struct stat *about,
                      struct buf *known)
{
    if (about->st_mode & S_IXOTH || (about->st_uid && (!owner->uid || owner->uid == about->st_uid)))
        return true;
    return about->st_mode & S_IXGRP &&
           ((about->st_gid && (!owner->uid || owner->gid == about->st_gid)) ||
            getxattr(folder, "system.posix_acl_access", NULL, 0) > 0 ||
            find_relation(known, (struct file_owner){owner->uid, about->st_gid}).is_member);
}

static bool is_like(const struct file_entry *other, const struct file_entry *entry)
{
    return other && file_words_equal(&other->words, &entry->words) &&
           bytes_equal(target_path_parent(bytes_of_text(other->path)),
                       target_path_parent(bytes_of_text(entry->path)));
}

/* The explain functions return why entry causes a warning, or NULL. The caller frees it. */
static char *explain_parents(const struct installer *installer, const struct file_entry *entry,
                             struct buf *known)
{
    char *full = mem_xformat("%s/%s", installer->options.directory, entry->path), *reason = NULL;
    char *path = full + strlen(installer->options.directory) + 1;
    struct stat about;
    for (char *slash; !reason && (slash = strrchr(path - 1, '/'));) {
        *slash = '\0';
        const struct manifest_record *record =
            slash < path ? NULL : sync_manifest_find(&installer->manifest, path);
        if ((record && record->ownership == OWNERSHIP_OWNED) || stat(full, &about) != 0 ||
            can_enter(&entry->words, full, &about, known))
            continue;
        /* Other services rely on the group of a folder such as /etc/ssl/private. */
        reason = mem_xformat("the owner that its rule names cannot enter \"%s\", which sync does "
                             "not change; %s that folder",
                             full,
                             about.st_gid && about.st_mode & S_IXGRP
                                 ? "if that user needs the file, add it to the group of"
                                 : "run chown or chmod on");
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

/* Returns true if the service needs one of bits, which the file lacks. Who the service is has to be
 * guessed:
 *   - If root owns the file, the service is the file's group, or anybody if that is root's group
 *     too. The owner's bits count as well.
 *   - Otherwise the service is the owner. The bits of the group count too if the rule names a group
 *     other than the owner's own (relation.is_own). */
static bool matters_to_service(unsigned bits, const struct file_entry *entry,
                               struct file_owner owner, struct buf *known)
{
    if (!owner.uid)
        return bits & (owner.gid ? S_IRWXU | S_IRWXG : ACCESSPERMS);
    return bits & S_IRWXU ||
           (bits & S_IRWXG && entry->words.gid && !find_relation(known, owner).is_own);
}

/* Also appends the path of entry to opened if a rule has opened the file to its owner's own group.
 * A mode that was limited or opened is read from the disk again, because --on-change may have
 * changed it. */
static char *explain_mode(const struct installer *installer, const struct file_entry *entry,
                          const struct install_plan *plan, struct buf *known, struct buf *opened)
{
    const struct install_step *step = plan ? install_plan_find(plan, entry->path) : NULL;
    const struct manifest_record *record = sync_manifest_find(&installer->manifest, entry->path);
    if (entry->words.fate == FATE_SEED || !(step || record))
        return NULL;
    const struct file_access *access = step ? &step->access : &record->access;
    struct file_owner owner = step ? file_owner_or(step->owner, access->owner) : access->owner;
    unsigned published = entry->mode, mode = step ? step->wanted.mode : published;
    struct stat about;
    if (record && (published & ~record->installed.mode || record->is_opened) &&
        get_status(installer, entry->path, &about))
        mode = about.st_mode & 0777;
    if (mode & S_IRGRP && (step ? modes_is_opened(step, record) : record->is_opened) &&
        find_relation(known, owner).is_own)
        installer_append_path(opened, entry->path);
    if (matters_to_service(published & ~mode & READ_AND_EXECUTE, entry, owner, known))
        return mem_xformat("it has mode %o, since the local file allowed no more; publish it with "
                           "mode %o, or, if it is no secret, run \"chmod %o\" on it",
                           mode, mode, published);
    /* The group bits of mode are only the mask of an ACL. */
    unsigned masked = published & ~acl_plain_mode(buf_bytes(&access->acl), mode) & S_IRGRP;
    if (entry->words.gid && matters_to_service(masked, entry, owner, known))
        return mem_xstrdup("its ACL keeps out the group that its rule names; if that group needs "
                           "it, run \"setfacl -m g::r\" on it");
    return NULL;
}

/* Warns only while the folder has mode 700 and belongs to this user. If the host has given it
 * another mode or owner, that is taken as intended. */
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
    struct buf known = {0};
    size_t count = 0;
    for (size_t i = 0; i < file_set_count(files); i++) {
        const struct file_entry *entry = file_set_at(files, i);
        char *reason = NULL;
        if (entry->kind == FILE_FOLDER) {
            if (private_source &&
                !file_entry_is_private(file_set_find(private_source, entry->path)))
                reason = explain_umask(installer, files, i);
        } else if (file_entry_has_words(entry)) {
            char *mode_reason = explain_mode(installer, entry, plan, &known, &found.opened);
            if ((entry->words.uid || entry->words.gid) && !is_like(reachable, entry)) {
                reason = explain_parents(installer, entry, &known);
                reachable = reason ? NULL : entry;
            }
            free(reason ? mode_reason : NULL);
            reason = reason ? reason : mode_reason;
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
    bool is_news = !bytes_equal(buf_bytes(&found.opened), buf_bytes(&lockouts->opened));
    for (const char *path = NULL; is_news && (path = installer_next_path(&found.opened, path));) {
        line = mem_xformat("warning: owner= has opened \"%s\" to its group; if it is a key, "
                           "publish it with mode 600",
                           path);
        options->say(options->context, LOG_LEVEL_WARNING, line);
        free(line);
    }
    buf_release(&known);
    lockouts_release(lockouts);
    *lockouts = found;
}

void lockouts_release(struct lockouts *lockouts)
{
    buf_release(&lockouts->ruled);
    buf_release(&lockouts->rendered);
    buf_release(&lockouts->opened);
}
