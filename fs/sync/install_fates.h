/* The words override and seed (proto/sync_rules.h), apart from the way back of an overridden file,
 * which is a loan (install_loans.h).
 *
 *   - A path that leaves the set follows the present rules, because a host can skip revisions. If
 *     those are silent, it keeps its last word, and so does an override that is taken back. Under
 *     --delete it has none.
 *   - An existing seed is not changed, and not even read. One that leaves the set stays, unless its
 *     publication is taken back and it is as the installer has written it.
 *   - Without its word, a changed seed is a foreign file, since a pipeline can lose the rules. For
 *     override, any seed is.
 *   - A return that makes a managed file a seed again first takes back what has replaced that seed.
 *     Otherwise the content of a failed change would stay for ever.
 *   - No word blocks a return to earlier files. So a record keeps the word of a file that has
 *     stayed, and a return takes that file over.
 */
#ifndef FS_SYNC_INSTALL_FATES_H
#define FS_SYNC_INSTALL_FATES_H

#include "fs/sync/install_plan.h"

/* Sets fate, was_seed and becomes_seed of a step that has its found file. Returns true if that is a
 * seed which stays as it is. Here and below, record may be NULL. */
bool fates_plan(struct installer *installer, struct install_step *step,
                const struct manifest_record *record);
/* Returns true if a word, or a former one, lets the entry of step replace a foreign file. */
bool fates_allow_takeover(const struct installer *installer, const struct install_step *step,
                          const struct manifest_record *record);
/* Records a step with INSTALL_KEEP or becomes_seed. Returns true if that changes the manifest. */
bool fates_record_seed(struct installer *installer, const struct install_step *step);

#endif
