/* Chooses the mode of an installed path, and explains it where that may surprise.
 *
 * It is the published mode, but at most that of a file that was taken over. What setfacl has added
 * to the mask of an ACL stays. Rules make two exceptions to that limit, for as long as they last:
 *
 *   - With override, those who may read the file get the published execute bits.
 *   - A group that owner= names gets the published bits, unless the file has an ACL, or is
 *     published with any bit for others. Git gives every file such bits, so they state nothing.
 */
#ifndef FS_SYNC_INSTALL_MODES_H
#define FS_SYNC_INSTALL_MODES_H

#include "fs/sync/install_plan.h"

/* Returns the version that entry is installed as without rules. entry may be NULL. */
struct file_version modes_wanted_version(const struct installer *installer,
                                         const struct file_entry *entry, uint32_t mode_limit,
                                         const struct file_access *access);
/* Adds the exceptions to that version, unless the file was installed without them and entry has not
 * changed since. entry and record may be NULL. */
void modes_apply_rules(const struct installer *installer, const struct file_entry *entry,
                       const struct manifest_record *record, struct file_owner ruled_owner,
                       const struct file_access *access, struct file_version *version);
/* These take a step whose origin and access are known. record may be NULL. */
uint32_t modes_choose_limit(const struct install_step *step, const struct manifest_record *record);
uint32_t modes_find_granted(const struct install_step *step, const struct manifest_record *record);
/* Returns true if step, or an earlier one since the start, lets a group read only by its rule. */
bool modes_is_opened(const struct install_step *step, const struct manifest_record *record);

/* Logs it if step, a change that has its record, takes read access away. If a renderer does so, the
 * record remembers that until the mode, owner or ACL changes again. */
void modes_note_change(struct installer *installer, const struct install_step *step);
/* Describes those records; ret is empty if there is none. */
void modes_describe_unreadable(const struct installer *installer, char *ret, size_t size);
/* Logs the new entries of files whose mode was limited. */
void modes_log_limited(const struct installer *installer, const struct file_set *files);

#endif
