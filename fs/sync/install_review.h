/* Tolerates what --on-change does to the paths that it runs for: another mode or owner of the
 * installed file, or a new file in the place of a stray one. A repair would run it again, without
 * end. The next version of such a file gets its published mode, for the command to change.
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
