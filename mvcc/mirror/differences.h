/* Compares a copy with the seed that is to replace it. */
#ifndef MVCC_MIRROR_DIFFERENCES_H
#define MVCC_MIRROR_DIFFERENCES_H

#include "mvcc/mirror/copy.h"

/* Tells observer what differs, as if one revision had changed it. Versions of one history are
 * compared by their revisions. Unless is_one_history is set, every key counts as changed. IO,
 * CORRUPT: the observer may have missed differences. CONFLICT: a revision has different times in
 * the copies, so they are not of one history. */
enum err_code differences_tell(struct copy *before, struct copy *after, bool is_one_history,
                               struct kv_observer *observer, struct err *err) MUST_USE;

/* Returns true if an item of the seed at revision cannot be of the same history as copy: it is not
 * newer than copy, but copy has another version of it. */
bool differences_contradict(struct copy *copy, const struct feed_item *item, kv_rev revision);

#endif
