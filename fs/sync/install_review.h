/* Tolerates what --on-change does to the paths that it runs for: it may give an installed file
 * another mode or owner, or create a removed stray file again. Repairing such a change would run
 * the command again, which would repeat the change, without end. The next version of such a file
 * gets its published mode, and the command can then change it again.
 */
#ifndef FS_SYNC_INSTALL_REVIEW_H
#define FS_SYNC_INSTALL_REVIEW_H

#include "fs/sync/install_state.h"

/* Looks at path just after the command. It does not save the manifest. */
void install_review(struct installer *installer, const char *path);
/* Returns true if found has the installed content, and the attributes that the command left. */
bool install_is_tolerated(const struct installer *installer, const struct manifest_record *record,
                          const struct target_file *found);

#endif
