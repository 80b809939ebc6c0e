/* Finds the revisions that rollouts (proto/rollout.h) allow a host to show. It reads their keys in
 * the same view as the feed, so a member that lags holds a host back, and never lets it through.
 *
 *     the host is       from         up to
 *     not admitted      confirmed    base, or the revision before the first change that waits
 *     admitted          target       the revision before the first change that waits
 *
 * The folder has one state in such a window. A host under several records gets what all allow.
 *
 * A host that takes returns stays at the target itself, below the reserved revision, unless that
 * can no longer be read. After an attempt has ended unconfirmed, it gets base under that revision.
 * On a way back (rollout_way_back), that waits until the host has left the list of admitted ones.
 */
#ifndef MVCC_HISTORY_FEED_WINDOW_H
#define MVCC_HISTORY_FEED_WINDOW_H

#include "mvcc/history/source.h"
#include "proto/feed.h"

/* It is empty if low > high. Without a policy, high is the newest revision. */
struct feed_window {
    kv_rev low, high;
    /* A pin that has the whole prefix as of a revision in the window; its revision is 0 if there is
     * none. It is looked for only if high has been compacted. */
    struct history_pin pin;
    bool is_return_due; /* the next state has the files of high, under attempts.returned */
    /* From the record, if the host takes returns and has one policy; otherwise zeros. */
    struct feed_attempts {
        kv_rev confirmed, base, returned;
        kv_rev reserved; /* by the present attempt, or 0 */
        uint32_t reconnect_odds;
    } attempts;
};

enum err_code feed_window_find(const struct history_source *source, const struct feed_query *query,
                               struct feed_window *ret) MUST_USE;
/* Returns the trial of the state at the point of cursor. */
struct feed_trial feed_window_get_trial(const struct feed_window *window,
                                        const struct feed_cursor *cursor);

#endif
