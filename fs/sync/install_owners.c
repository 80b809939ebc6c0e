#include "fs/sync/install_owners.h"

#include <unistd.h>

/* -o owner= suspends the rule here too, because a stored tree may have been made before the option
 * was given. */
static struct file_owner ruled_owner_of(const struct installer *installer,
                                        const struct file_entry *entry)
{
    if (!entry || !file_owner_equal(installer->owner, FILE_OWNER_DEFAULT))
        return FILE_OWNER_DEFAULT;
    return (struct file_owner){entry->words.has_uid ? entry->words.uid : UID_DEFAULT,
                               entry->words.has_gid ? entry->words.gid : GID_DEFAULT};
}

/* Returns the user and the group of owner, each only if it is set in mask. */
static struct file_owner parts_of(struct file_owner owner, struct file_owner mask)
{
    return (struct file_owner){mask.uid == UID_DEFAULT ? UID_DEFAULT : owner.uid,
                               mask.gid == GID_DEFAULT ? GID_DEFAULT : owner.gid};
}

static bool has_due_owner(const struct manifest_record *record)
{
    return !file_owner_equal(record->earlier_owner,
                             parts_of(record->earlier_owner, record->ruled_owner));
}

bool owners_are_settled(const struct installer *installer, const struct manifest_record *record,
                        const struct file_entry *entry)
{
    return file_owner_equal(record->ruled_owner, ruled_owner_of(installer, entry)) &&
           !has_due_owner(record);
}

void owners_plan(const struct installer *installer, struct install_step *step,
                 const struct manifest_record *record)
{
    bool has_past = record && (record->ownership >= OWNERSHIP_CLAIMED || step->is_resumed);
    step->ruled_owner = ruled_owner_of(installer, step->entry);
    step->earlier_owner = has_past ? record->earlier_owner : FILE_OWNER_DEFAULT;
    step->owner = file_owner_or(installer->owner, step->ruled_owner);
}

void owners_note_earlier(struct installer *installer, struct install_step *step)
{
    const struct file_access *access = &step->access;
    struct file_owner present = access->identity ? access->owner : step->local_owner;
    int folder;
    if (file_owner_equal(step->ruled_owner, FILE_OWNER_DEFAULT))
        return;
    if (access->is_planted || (!access->identity && step->entry->kind == FILE_FOLDER))
        present = FILE_OWNER_DEFAULT;
    if (present.gid == GID_DEFAULT && target_folder(&installer->target, step->base, &folder) == 0)
        present.gid = attributes_default_group(folder);
    present = file_owner_or(present, (struct file_owner){geteuid(), getegid()});
    step->earlier_owner = file_owner_or(step->earlier_owner, parts_of(present, step->ruled_owner));
}

bool owners_forget_restored(struct sync_manifest *manifest, const struct install_step *step)
{
    const struct manifest_record *record = sync_manifest_find(manifest, step->path);
    if (!step->entry || step->action == INSTALL_KEEP || !record || !has_due_owner(record))
        return false;
    sync_manifest_edit(manifest, step->path)->earlier_owner =
        parts_of(record->earlier_owner, record->ruled_owner);
    return true;
}
