#include "fs/sync/install_review.h"

#include "fs/sync/install_access.h"
#include "fs/sync/install_strays.h"
#include "proto/base/hash.h"

/* Returns the value for manifest_record.tolerated, which is never 0. It includes -o owner=, so that
 * a change of this option ends the tolerance. */
static uint64_t hash_attributes(const struct installer *installer, const struct target_file *found)
{
    const uint32_t facts[] = {found->version.mode, found->uid, found->gid, installer->owner.uid,
                              installer->owner.gid};
    return hash_bytes(0, bytes_of(facts, sizeof facts)) | 1;
}

bool install_is_tolerated(const struct installer *installer, const struct manifest_record *record,
                          const struct target_file *found)
{
    return record && record->tolerated && record->ownership == OWNERSHIP_OWNED &&
           record->tolerated == hash_attributes(installer, found) &&
           file_version_same_content(&found->version, &record->installed);
}

static void review_owned(struct installer *installer, struct manifest_record *record,
                         const struct target_file *found)
{
    bool is_unchanged = (record->ignores_mode || found->version.mode == record->installed.mode) &&
                        file_owner_matches(record->access.owner, found->uid, found->gid);
    if (is_unchanged || found->version.kind != record->installed.kind)
        return;
    /* Records the new owner and ACL for later versions, unless the file is a substitute. */
    (void)install_access_follow(installer, record, found);
    sync_manifest_edit(&installer->manifest, record->path)->tolerated =
        hash_attributes(installer, found);
    sync_manifest_set_former_mode(&installer->manifest, record, 0);
}

void install_review(struct installer *installer, const char *path)
{
    struct manifest_record *record = sync_manifest_find(&installer->manifest, path);
    enum ownership ownership = record ? record->ownership : OWNERSHIP_NONE;
    struct target_file found;
    if (target_stat(&installer->target, path, &found) != 0 || found.version.kind == TARGET_ABSENT)
        return;
    if (ownership == OWNERSHIP_OWNED) {
        review_owned(installer, record, &found);
    } else if (ownership == OWNERSHIP_NONE && strays_cover(installer, path)) {
        /* Any value but 0 keeps --delete from removing the stray file. */
        sync_manifest_edit(&installer->manifest, path)->tolerated = 1;
        installer_log(installer, LOG_LEVEL_NOTICE, path,
                      "is not published, but stays: it has come back during --on-change");
    }
}
