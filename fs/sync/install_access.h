/* Decides which owner and ACL a path keeps. In a folder that strangers (trusted_path.h) can write,
 * they can replace any file. So the attributes of a file that is found there must not decide who
 * may read a private file.
 *
 *   - The manifest has the identity, owner and ACL of each path. A chown or setfacl of the recorded
 *     file itself is accepted. A different file with different attributes is a *substitute*, and
 *     the path gets the recorded attributes back. In a folder that no stranger can write, no file
 *     counts as a substitute. For example, root takes access away with chown, and then replaces the
 *     file by a copy. Restoring the recorded owner would give the access back.
 *   - A file or folder is *planted* if a stranger owns it in a shared folder of someone else,
 *     unless the installer has put it there. So is all that lies in a planted folder. A planted
 *     file that was taken over keeps its owner and ACL only while the source lets everybody read
 *     it.
 *   - A private file that replaces a planted one, or lies in a planted folder, inherits neither
 *     group nor ACL.
 *   - A file may have no other protection than its private folder. Such a file is not installed if
 *     a substitute or a planted folder is in the place of the private folder.
 */
#ifndef FS_SYNC_INSTALL_ACCESS_H
#define FS_SYNC_INSTALL_ACCESS_H

#include "fs/sync/install_plan.h"

/* Records a chown or setfacl of the owned path of record. Returns false if found may be a
 * substitute. */
bool install_access_follow(struct installer *installer, struct manifest_record *record,
                           const struct target_file *found);
/* Sets step->access to the owner and ACL that the path has had so far. step->origin must be set.
 * parent is the step of the path's folder. record may be NULL. Returns 0 or an errno. */
int install_access_find(struct installer *installer, struct install_step *step,
                        const struct install_step *parent,
                        const struct manifest_record *record) MUST_USE;
/* Reduces step->access to what the wanted version may keep: a private file keeps nothing of a
 * planted one. Also sets step->untrusted_folder. */
void install_access_restrict(struct install_step *step, const struct install_step *parent);

/* Returns true if the action of step would expose a file that only its private folder protects,
 * because a substitute or a planted folder is in the place of the private folder. */
bool install_access_would_expose(const struct install_step *step);

#endif
