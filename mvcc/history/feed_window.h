/* Finds the revisions that rollouts (proto/rollout.h) allow a host to show. It reads their keys in
 * the same view as the feed, so a member that lags holds a host back, and never lets it through.
 *
 *     the host is       from         up to
 *     not admitted      confirmed    base, or the revision before the first change that waits
 *     admitted          target       the revision before the first change that waits
 *
 * The folder has one state in such a window. A host under several records gets what all allow.
 */
#ifndef MVCC_HISTORY_FEED_WINDOW_H
#define MVCC_HISTORY_FEED_WINDOW_H

#include "mvcc/history/source.h"

/* It is empty if low > high. Without a policy, high is the newest revision. */
struct feed_window {
    kv_rev low, high;
    /* A pin that has the whole prefix as of a revision in the window; its revision is 0 if there is
     * none. It is looked for only if high has been compacted. */
    struct history_pin pin;
};

/* admitted: as in struct feed_query. */
enum err_code feed_window_find(const struct history_source *source, struct bytes prefix,
                               kv_rev admitted, struct feed_window *ret) MUST_USE;

#endif
