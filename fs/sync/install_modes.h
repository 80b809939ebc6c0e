/* Chooses the mode of an installed path, and explains it where that may surprise.
 *
 * A file gets the published mode. If it has taken over a local file, it gets no bit that the local
 * file lacked: this is the *mode limit*. Bits that setfacl has added to the mask of an ACL stay.
 * Rules make two exceptions to the limit, for as long as the rules apply:
 *
 *   - With override, those who may read the file get the published execute bits.
 *   - A group that owner= names gets the published bits, unless the file has an ACL, or is
 *     published with any bit for others. A Git checkout gives every file such bits, so a mode like
 *     644 does not show that the publisher wants to grant access.
 */
#ifndef FS_SYNC_INSTALL_MODES_H
#define FS_SYNC_INSTALL_MODES_H

#include "fs/sync/install_plan.h"

/* Returns the version that entry is installed as without rules. entry may be NULL. */
struct file_version modes_wanted_version(const struct installer *installer,
                                         const struct file_entry *entry, uint32_t mode_limit,
                                         const struct file_access *access);
/* Adds the exceptions of the rules to version, a result of modes_wanted_version. They are not added
 * if the file was installed without them and entry has not changed since. entry and record may be
 * NULL. */
void modes_apply_rules(const struct installer *installer, const struct file_entry *entry,
                       const struct manifest_record *record, struct file_owner ruled_owner,
                       const struct file_access *access, struct file_version *version);
/* These take a step whose origin and access are known. record may be NULL. */
uint32_t modes_choose_limit(const struct install_step *step, const struct manifest_record *record);
uint32_t modes_find_granted(const struct install_step *step, const struct manifest_record *record);
/* Returns true if a group can read the file only because of its rule, and step or an earlier step
 * since the start has opened the file to this group. */
bool modes_is_opened(const struct install_step *step, const struct manifest_record *record);

/* Logs a warning if step takes read access away. step must be a change, with step->record set. If a
 * renderer has caused the loss, the record keeps the former mode until the mode, owner or ACL
 * changes again. */
void modes_note_change(struct installer *installer, const struct install_step *step);
/* Writes to ret a warning about the paths from which a renderer has taken read access away. ret is
 * empty if there is no such path. */
void modes_describe_unreadable(const struct installer *installer, char *ret, size_t size);
/* Logs the entries of files that are new or have a new mode, and that lack a published bit because
 * of their mode limit. */
void modes_log_limited(const struct installer *installer, const struct file_set *files);

#endif
