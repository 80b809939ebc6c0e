#include "fs/sync/install_access.h"

#include <unistd.h>

#include "fs/sync/trusted_path.h"

/* Returns true if found is the very file of record. An identity that is not unique is only an inode
 * number, which is reused at once, so the content and mode must then match too. */
static bool is_same_file(const struct manifest_record *record, const struct file_version *version,
                         const struct file_access *found)
{
    return found->identity == record->access.identity &&
           (found->identity & IDENTITY_IS_UNIQUE || manifest_record_matches(record, version));
}

/* A copy with equal attributes, as after a restore of the disk, gives nobody more access. */
static bool is_substitute(const struct manifest_record *record, const struct file_version *version,
                          const struct file_access *found)
{
    bool is_equal =
        file_access_equal(found, &record->access) && version->mode == record->installed.mode;
    return !is_equal && !is_same_file(record, version, found);
}

/* Returns true if a planted file still has its recorded owner. Only root can give a file to another
 * user, so a new owner is root's decision, and the file no longer counts as planted. */
static bool stays_planted(const struct manifest_record *record, const struct file_access *found)
{
    return record->access.is_planted && found->owner.uid == record->access.owner.uid;
}

static void record_access(struct sync_manifest *manifest, struct manifest_record *record,
                          struct file_access *found)
{
    if (!file_access_equal(found, &record->access))
        sync_manifest_set_former_mode(manifest, record, 0);
    else if (found->identity == record->access.identity)
        return;
    found->is_planted = stays_planted(record, found);
    found->granted = found->acl.size ? record->access.granted : 0;
    file_access_assign(&sync_manifest_edit(manifest, record->path)->access, found);
}

bool install_access_follow(struct installer *installer, struct manifest_record *record,
                           const struct target_file *found)
{
    struct file_access access = {0};
    if (!record->access.identity || found->stamp == record->stamp)
        return true;
    bool is_own = target_read_access(&installer->target, record->path, found, &access) == 0 &&
                  !is_substitute(record, &found->version, &access);
    if (is_own)
        record_access(&installer->manifest, record, &access);
    file_access_release(&access);
    return is_own;
}

/* Returns true if a stranger may have created or replaced the names in folder. */
static bool admits_strangers(const struct install_step *folder)
{
    return folder_is_shared(folder->found.version.mode) || user_is_stranger(folder->found.uid) ||
           folder->access.is_planted || folder->is_substitute;
}

/* Returns true if the parent is planted, or if it is shared and what was found belongs to a
 * stranger who does not own the parent, and whom neither -o owner= nor a rule names. */
static bool looks_planted(const struct install_step *step, const struct install_step *parent)
{
    uid_t uid = step->found.uid;
    bool is_guest = folder_is_shared(parent->found.version.mode) && uid != parent->found.uid;
    return parent->access.is_planted ||
           (is_guest && uid != step->owner.uid && user_is_stranger(uid));
}

/* Returns true if folder still has all its installed files, and some of them are private. */
static bool has_all_secrets(struct installer *installer, const struct manifest_record *folder)
{
    bool has_secret = false;
    HASH_TABLE_FOR_EACH(link, &installer->manifest.records) {
        const struct manifest_record *record = container_of(link, struct manifest_record, by_path);
        if (record->installed.kind != TARGET_REGULAR ||
            !file_path_is_within(record->path, folder->path))
            continue;
        if (!target_has_content(&installer->target, record->path, &record->installed))
            return false;
        has_secret |= !(record->installed.mode & S_IROTH && folder->installed.mode & S_IXOTH);
    }
    return has_secret;
}

/* Decides for a record without an identity. A manifest written by release 0.5 has none, and a crash
 * can lose the identity of a new file. The content then serves as evidence: if the found file has
 * the installed private content, its owner could read this content already, so the file does not
 * count as planted. */
static void choose_unrecorded(struct installer *installer, struct install_step *step,
                              const struct install_step *parent,
                              const struct manifest_record *record)
{
    const struct file_version *installed = &record->installed;
    bool has_content = file_version_same_content(&step->found.version, installed);
    bool has_secret =
        has_content && installed->kind == TARGET_REGULAR && !(installed->mode & S_IROTH);
    bool has_known_owner =
        step->found.uid == record->local_owner.uid || !user_is_stranger(step->found.uid);
    step->is_substitute = admits_strangers(parent) && !has_content && !has_known_owner;
    step->access.is_planted =
        !has_secret && looks_planted(step, parent) &&
        !(installed->kind == TARGET_FOLDER && has_all_secrets(installer, record));
}

/* Sets is_substitute and access.is_planted for what was found. The cases are, in this order:
 *   - no stranger can have put it there, so it is as trustworthy as its parent;
 *   - the manifest does not know it, so only its owner gives a hint;
 *   - the manifest knows it, but not its identity;
 *   - it can be compared with the recorded identity, owner and ACL. */
static void choose_for_found(struct installer *installer, struct install_step *step,
                             const struct install_step *parent,
                             const struct manifest_record *record)
{
    bool is_folder = step->found.version.kind == TARGET_FOLDER;
    bool is_known =
        step->origin != ORIGIN_FOREIGN ||
        (record && (is_folder ? record->ownership == OWNERSHIP_SHARED || record->access.is_folder
                              : record->ownership == OWNERSHIP_CLAIMED));
    /* Only root can make a mount point. A folder whose parent admits no strangers is not from a
     * stranger either. */
    if (step->found.is_mount_point || (is_folder && !admits_strangers(parent))) {
        step->access.is_planted = parent->access.is_planted;
    } else if (!record || !is_known) {
        step->access.is_planted = looks_planted(step, parent);
    } else if (!record->access.identity) {
        choose_unrecorded(installer, step, parent, record);
    } else {
        step->is_substitute =
            admits_strangers(parent) && is_substitute(record, &step->found.version, &step->access);
        step->access.is_planted = step->is_substitute ? looks_planted(step, parent)
                                                      : stays_planted(record, &step->access);
    }
}

/* Returns true if a stranger may have renamed some other folder to this path. In a shared parent,
 * anybody can rename even root's folders. This matters only if all users can enter the folder. */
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
    /* A substitute for an owned, private folder becomes a foreign folder below. Marking it as
     * planted keeps later installations from trusting it. */
    step->access.is_planted |= is_folder && step->is_substitute && step->origin != ORIGIN_FOREIGN &&
                               file_entry_is_private(step->entry);
    if (is_folder && step->origin == ORIGIN_FOREIGN)
        step->is_substitute = may_be_moved_in(step, parent);
    if (is_folder && step->is_substitute)
        step->origin = ORIGIN_FOREIGN;
    /* A missing file, or a substitute, gets the access that the manifest has recorded. */
    if (!is_folder && (!is_found || step->is_substitute)) {
        file_access_release(&step->access);
        if (record && !(record->access.is_folder && record->access.is_planted))
            file_access_assign(&step->access, &record->access);
        /* The content of the substitute is about to count as installed. Without an identity,
         * choose_unrecorded would later take the matching content as proof that the substitute's
         * owner may read the file. */
        if (record && step->is_substitute && !step->access.identity)
            step->access = (struct file_access){
                .identity = IDENTITY_NEW, .owner = record->local_owner, .acl = step->access.acl};
    }
    return 0;
}

void install_access_restrict(struct install_step *step, const struct install_step *parent)
{
    bool is_folder = step->found.version.kind == TARGET_FOLDER;
    bool wants_folder = step->entry && step->entry->kind == FILE_FOLDER;
    bool is_untrusted = is_folder && wants_folder && file_entry_is_private(step->entry) &&
                        (step->is_substitute || step->access.is_planted);
    step->untrusted_folder = is_untrusted ? step->path : parent->untrusted_folder;
    if (!step->entry || (is_folder && wants_folder))
        return;
    if (step->access.is_folder != wants_folder)
        file_access_release(&step->access);
    if (!step->access.identity)
        step->access.is_planted = parent->access.is_planted;
    if (!step->access.is_planted || !file_entry_is_private(step->entry))
        return;
    file_access_release(&step->access);
    step->is_withheld = true;
    step->local_owner = FILE_OWNER_DEFAULT;
    step->access = (struct file_access){.identity = IDENTITY_NEW, .owner = {geteuid(), getegid()}};
}

bool install_access_would_expose(const struct install_step *step)
{
    return step->untrusted_folder && install_step_is_change(step) &&
           step->wanted.kind == TARGET_REGULAR && step->entry->mode & (S_IRGRP | S_IROTH);
}
