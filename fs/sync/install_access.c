#include "fs/sync/install_access.h"

#include <unistd.h>

#include "fs/sync/trusted_path.h"

/* An inode number alone is reused at once. */
static bool is_same_file(const struct manifest_record *record, const struct file_version *version,
                         const struct file_access *found)
{
    return found->identity == record->access.identity &&
           (found->identity & IDENTITY_IS_UNIQUE || manifest_record_matches(record, version));
}

/* A copy with equal attributes, as after a restore of the disk, gives nobody more access. */
bool install_access_is_substitute(const struct manifest_record *record,
                                  const struct file_version *version,
                                  const struct file_access *found)
{
    bool is_equal =
        file_access_equal(found, &record->access) && version->mode == record->installed.mode;
    return !is_equal && !is_same_file(record, version, found);
}

/* Only root can give a planted file to another owner. */
static bool stays_planted(const struct manifest_record *record, const struct file_access *found)
{
    return record->access.is_planted && found->owner.uid == record->access.owner.uid;
}

void install_access_note(struct sync_manifest *manifest, struct manifest_record *record,
                         const struct file_access *found)
{
    if (found->identity == record->access.identity && file_access_equal(found, &record->access))
        return;
    bool is_planted = stays_planted(record, found);
    file_access_assign(&sync_manifest_edit(manifest, record->path)->access, found);
    record->access.is_planted = is_planted;
}

static bool admits_strangers(const struct install_step *folder)
{
    return folder_is_shared(folder->found.version.mode) || user_is_stranger(folder->found.uid) ||
           folder->access.is_planted;
}

static bool looks_planted(const struct installer *installer, const struct install_step *step,
                          const struct install_step *parent)
{
    uid_t uid = step->found.uid;
    bool is_guest = folder_is_shared(parent->found.version.mode) && uid != parent->found.uid;
    return parent->access.is_planted ||
           (is_guest && uid != installer->owner.uid && user_is_stranger(uid));
}

/* Release 0.5 has recorded no identity, and a crash can lose that of a new file. Private content
 * then shows that the owner could read it before. */
static void choose_unrecorded(const struct installer *installer, struct install_step *step,
                              const struct install_step *parent,
                              const struct manifest_record *record)
{
    const struct file_version *installed = &record->installed;
    bool has_content = file_version_same_content(&step->found.version, installed);
    bool has_secret = has_content && installed->kind == TARGET_REGULAR &&
                      install_entry_is_private(step->entry) &&
                      file_digest_equal(&installed->digest, &step->entry->digest);
    bool has_known_owner =
        step->found.uid == record->local_owner.uid || !user_is_stranger(step->found.uid);
    step->is_substitute = admits_strangers(parent) && !has_content && !has_known_owner;
    step->access.is_planted = !has_secret && looks_planted(installer, step, parent);
}

static void choose_for_found(const struct installer *installer, struct install_step *step,
                             const struct install_step *parent,
                             const struct manifest_record *record)
{
    bool is_folder = step->found.version.kind == TARGET_FOLDER;
    bool was_owned = step->origin != ORIGIN_FOREIGN ||
                     (!is_folder && record && record->ownership == OWNERSHIP_CLAIMED);
    /* Only root mounts, and a folder is never replaced. */
    if (step->found.is_mount_point || (is_folder && !admits_strangers(parent))) {
        step->access.is_planted = parent->access.is_planted;
    } else if (!record || !was_owned) {
        step->access.is_planted = looks_planted(installer, step, parent);
    } else if (!record->access.identity) {
        choose_unrecorded(installer, step, parent, record);
    } else {
        step->is_substitute =
            install_access_is_substitute(record, &step->found.version, &step->access);
        step->access.is_planted = step->is_substitute ? looks_planted(installer, step, parent)
                                                      : stays_planted(record, &step->access);
    }
}

/* In a shared folder, anybody can rename even root's folders. That matters if all can enter them.
 */
static bool may_be_moved_in(const struct install_step *folder, const struct install_step *parent)
{
    const struct target_file *found = &folder->found;
    bool is_of_service = found->uid == parent->found.uid && user_is_stranger(found->uid);
    return folder_is_shared(parent->found.version.mode) && found->version.mode & S_IXOTH &&
           !found->is_mount_point && !is_of_service;
}

int install_access_find(struct installer *installer, struct install_step *step,
                        const struct install_step *parent, const struct manifest_record *record)
{
    bool is_folder = step->found.version.kind == TARGET_FOLDER;
    bool is_found = is_folder || (step->is_read && file_version_has_content(&step->found.version));
    if (is_found) {
        int error = target_read_access(&installer->target, step->path, &step->found, &step->access);
        if (error)
            return error;
        step->identity = step->access.identity;
        choose_for_found(installer, step, parent, record);
    }
    if (is_folder && step->origin == ORIGIN_FOREIGN)
        step->is_substitute = may_be_moved_in(step, parent);
    if (is_folder && step->is_substitute)
        step->origin = ORIGIN_FOREIGN;
    if (!is_folder && (!is_found || step->is_substitute)) {
        file_access_release(&step->access);
        if (record && record->installed.kind != TARGET_FOLDER)
            file_access_assign(&step->access, &record->access);
    }
    return 0;
}

void install_access_restrict(struct install_step *step, const struct install_step *parent)
{
    bool is_folder = step->found.version.kind == TARGET_FOLDER;
    bool wants_folder = step->wanted.kind == TARGET_FOLDER;
    if (!step->entry || (is_folder && wants_folder))
        return;
    if (is_folder || wants_folder)
        file_access_release(&step->access);
    if (!step->access.identity)
        step->access.is_planted = parent->access.is_planted;
    if (!step->access.is_planted || !install_entry_is_private(step->entry))
        return;
    file_access_release(&step->access);
    step->is_withheld = true;
    step->local_owner = FILE_OWNER_DEFAULT;
    if (parent->access.is_planted)
        step->access =
            (struct file_access){.identity = IDENTITY_NEW, .owner = {geteuid(), getegid()}};
}
