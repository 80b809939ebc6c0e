/* Decides whether one backup makes another one needless.
 *
 * Cluster ids cannot tell: a backup has none, and a cluster that is founded again can get its old
 * one. The times of changes can, because two histories do not agree to the nanosecond. They are
 * only compared for equality, so wrong clocks do no harm.
 */
#ifndef MVCC_HOME_ANCESTRY_H
#define MVCC_HOME_ANCESTRY_H

#include "mvcc/store/store.h"

/* Returns true if earlier is the state of later or a previous one, with no restore or recovery
 * between them. Returns false when in doubt, as after an error. Neither store is being written. */
bool ancestry_precedes(struct store *earlier, struct store *later);

#endif
