/* The words override and seed (proto/sync_rules.h), which are called the *fate* of a path. Giving
 * an overridden file back to the host is a loan, and is described in install_loans.h.
 *
 *   - A path that leaves the set gets its word from the present rules, because the host may have
 *     skipped the revision that added the word. If no rule has a word for the path, the last
 *     recorded word applies. Whatever the rules say, a seed keeps its word, and so does an override
 *     whose publication is taken back. Where --delete applies, a path that leaves the set has no
 *     word.
 *   - An existing seed is not changed, and not even read. A seed that leaves the set stays on the
 *     host, unless its publication is taken back and the file is still as the installer has written
 *     it.
 *   - If the word seed goes while the path is still published, a seed that the host has changed
 *     counts as a foreign file, because a pipeline can lose the rules by accident. If override
 *     replaces the word, any seed counts as foreign, changed or not.
 *   - Suppose that a change turns a seed into a managed file with new content, and is then rolled
 *     back. The return first restores the earlier content, and only then treats the file as a seed
 *     again. Otherwise the content of the failed change would stay for ever.
 *   - No word blocks a return to earlier files. For example, a seed leaves the set and stays on the
 *     host, and a return then publishes the path again. The record has kept the word, which allows
 *     the return to take the file over.
 */
#ifndef FS_SYNC_INSTALL_FATES_H
#define FS_SYNC_INSTALL_FATES_H

#include "fs/sync/install_plan.h"

/* Sets fate, was_seed and becomes_seed of a step that has its found file. Returns true if the found
 * file is a seed that stays as it is. Here and below, record may be NULL. */
bool fates_plan(struct installer *installer, struct install_step *step,
                const struct manifest_record *record);
/* Returns true if a word, or a former one, lets the entry of step replace a foreign file. */
bool fates_allow_takeover(const struct installer *installer, const struct install_step *step,
                          const struct manifest_record *record);
/* Records a step with INSTALL_KEEP or becomes_seed. Returns true if that changes the manifest. */
bool fates_record_seed(struct installer *installer, const struct install_step *step);

#endif
