/* Decides whose owner and ACL a path keeps. Strangers (trusted_path.h) may replace whatever their
 * folders allow, so what is found there must not decide who reads a private file.
 *
 *   - The manifest has the identity, owner and ACL of each path. Changes of that very file
 *     count. Another file with other attributes is a *substitute*, and gets the recorded ones.
 *     There is none in a folder that no stranger can write: it may be root's copy of the file,
 *     after a chown that has taken access away.
 *   - What a stranger owns in a shared folder of someone else is *planted*, unless the installer
 *     has put it there. So is all that lies in a planted folder. A planted file that was taken
 *     over keeps its owner and ACL only while the source lets everybody read it.
 *   - A private file in its place, or in a planted folder, inherits neither group nor ACL.
 *   - A private folder protects its files, so neither a substitute nor a planted one can stand
 *     for it where a file has no other protection.
 */
#ifndef FS_SYNC_INSTALL_ACCESS_H
#define FS_SYNC_INSTALL_ACCESS_H

#include "fs/sync/install_plan.h"

/* Records a chown or setfacl of the owned path of record. Returns false if found may be a
 * substitute. */
bool install_access_follow(struct installer *installer, struct manifest_record *record,
                           const struct target_file *found);
/* Sets the access that the path of step has had so far; its origin must be known. parent is the
 * step of its folder. record may be NULL. Returns 0 or an errno. */
int install_access_find(struct installer *installer, struct install_step *step,
                        const struct install_step *parent,
                        const struct manifest_record *record) MUST_USE;
/* Reduces that to what the wanted version may keep. */
void install_access_restrict(struct install_step *step, const struct install_step *parent);

/* Returns true if the action of step would expose a file that only its private folder protects,
 * because a substitute or a planted folder stands in the place of that one. */
bool install_access_would_expose(const struct install_step *step);

#endif
