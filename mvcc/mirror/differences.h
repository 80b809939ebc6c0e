/* Tells an observer what differs between two copies, as if one revision had changed it. */
#ifndef MVCC_MIRROR_DIFFERENCES_H
#define MVCC_MIRROR_DIFFERENCES_H

#include "mvcc/mirror/copy.h"

/* Versions of one history are compared by their revisions. Unless is_one_history is set, every key
 * counts as changed. IO, CORRUPT: the observer may have missed differences. CONFLICT: a revision
 * has different times in the copies, so they are not of one history. */
enum err_code differences_tell(struct copy *before, struct copy *after, bool is_one_history,
                               struct kv_observer *observer, struct err *err) MUST_USE;

#endif
