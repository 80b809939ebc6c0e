/* The word owner= (proto/sync_rules.h). For the user and for the group, the first of these counts:
 *
 *   1. -o owner=, which also suspends the whole rule;
 *   2. the rule;
 *   3. the *earlier* owner, which the path had before a rule gave it another one;
 *   4. the owner of the file that is replaced (install_access.h).
 *
 * The earlier owner is recorded before a rule takes effect, and is forgotten only after the file
 * has this owner again. So even after a crash or a failed installation, a rule that is rolled back
 * does not leave its owner on the file. The owner of a planted file (install_access.h) is never
 * recorded as the earlier one, because the file may be private by the time the rule goes.
 */
#ifndef FS_SYNC_INSTALL_OWNERS_H
#define FS_SYNC_INSTALL_OWNERS_H

#include "fs/sync/install_plan.h"

/* Returns true if record already has the owner that the rule of entry names, and no earlier owner
 * has to be restored. */
bool owners_are_settled(const struct installer *installer, const struct manifest_record *record,
                        const struct file_entry *entry);
/* Sets owner, ruled_owner and earlier_owner from the entry and record, which may be NULL. */
void owners_plan(const struct installer *installer, struct install_step *step,
                 const struct manifest_record *record);
/* Completes earlier_owner, when the access of step is final. */
void owners_note_earlier(struct installer *installer, struct install_step *step);
/* Forgets the earlier owner that the successful step has restored. Returns true if there was one.
 */
bool owners_forget_restored(struct sync_manifest *manifest, const struct install_step *step);

#endif
