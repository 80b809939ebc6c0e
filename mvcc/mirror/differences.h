/* Compares a copy with the seed that is to replace it. */
#ifndef MVCC_MIRROR_DIFFERENCES_H
#define MVCC_MIRROR_DIFFERENCES_H

#include "mvcc/mirror/copy.h"

/* Tells observer what differs, as if one revision had changed it; a folder that both have has
 * stayed. Versions of one history are compared by their revisions. Unless is_one_history is set,
 * every key counts as changed. IO, CORRUPT: the observer may have missed differences. CONFLICT: a
 * revision has different times in the copies, so they are not of one history. */
enum err_code differences_tell(struct copy *before, struct copy *after, bool is_one_history,
                               struct kv_observer *observer, struct err *err) MUST_USE;

/* Appends a struct kv_event for each key that differs, as if the revision of after had changed it.
 * The copies are of one history. TOO_BIG: there are too many to keep in memory. IO, CORRUPT. */
enum err_code differences_list(struct copy *before, struct copy *after, struct arena *arena,
                               struct buf *ret_events) MUST_USE;

enum difference {
    DIFFERENCE_NONE,    /* they have the same versions */
    DIFFERENCE_HIDDEN,  /* only outside the prefix, or in what feed_reduce_value leaves out */
    DIFFERENCE_VISIBLE, /* or a copy cannot be read */
};
enum difference differences_measure(struct copy *before, struct copy *after, bool is_one_history,
                                    struct bytes prefix);

/* Returns true if an item of the seed at revision cannot be of the same history as copy: it is not
 * newer than copy, but copy has another version of it. */
bool differences_contradict(struct copy *copy, const struct feed_item *item, kv_rev revision);

#endif
