/* Decides whether one backup makes another one needless.
 *
 * Cluster ids cannot tell: a backup has none, and a cluster that is founded again can get its old
 * one. The times of changes can, because two histories do not agree to the nanosecond. A clock that
 * was set back can make an ancestor look like a fork, which is then kept.
 *
 * After a compaction, a shared key counts as descent unless something contradicts it. A fork is
 * missed if all files and folders that differed were changed again before that compaction.
 */
#ifndef MVCC_HOME_ANCESTRY_H
#define MVCC_HOME_ANCESTRY_H

#include "mvcc/store/store.h"

enum ancestry {
    ANCESTRY_UNKNOWN,  /* also after an error, a restore or a recovery */
    ANCESTRY_PRECEDES, /* old is the state of made, or a previous one */
    ANCESTRY_FORKED,   /* their histories contradict each other */
};

/* Neither store is being written. */
enum ancestry ancestry_compare(struct store *old, struct store *made);

#endif
