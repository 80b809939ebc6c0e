/* Finds the revisions in which a file is missing or incomplete because a program is replacing it.
 * tar, install, git and vim need several revisions for one file:
 *
 *     revision   7        8                    9        10
 *                remove   create, unfinished   finish   chmod
 *                |<--------------- gap --------------->|
 *
 * A file is unfinished if it was saved while its writer may still have had it open. A gap belongs
 * to one name.
 *   - It begins when an unfinished file is created or replaces a finished one (proto/meta.h), or when a
 *     revision only removes or renames one nonempty file. A name that a program has created within
 *     GAP_YOUNG_MS is a lock or a temporary file, whose removal does not count. A replacement keeps
 *     the age of its name.
 *   - It ends when the file is finished, or the new name is gone again. A replacement includes the
 *     changes of attributes in the next GAP_ATTRIBUTES_MS.
 *   - It is forgotten if it is still open after GAP_MS, unless an unfinished file has taken the
 *     place of the old one. No gap counts for longer than GAP_MAX_MS.
 *
 * A jump, publish, restore or undo begins no gap. A seed ends all of them.
 *
 * Pure. Times are those of the caller's monotonic clock.
 */
#ifndef CLUSTER_FLEET_GAPS_H
#define CLUSTER_FLEET_GAPS_H

#include "proto/feed.h"

#define GAP_ATTRIBUTES_MS 50
#define GAP_MS 1000
#define GAP_MAX_MS 10000
#define GAP_YOUNG_MS 10000
#define GAPS_NO_LIMIT INT64_MAX

struct gaps;

enum gaps_file { GAPS_ABSENT, GAPS_EMPTY, GAPS_NONEMPTY };

struct gaps_name {
    enum gaps_file file;
    bool is_unfinished;
};

/* look returns the state of a key that no recent revision has changed. */
struct gaps *gaps_new(struct gaps_name (*look)(void *context, struct bytes key), void *context);
void gaps_free(struct gaps *gaps); /* accepts NULL */

/* Takes the next item of a feed, which need not be valid. A revision counts from its END on. */
void gaps_take(struct gaps *gaps, const struct feed_item *item, int64_t now_ms);
/* Forgets the present gaps. */
void gaps_forget(struct gaps *gaps);

struct gaps_bounds {
    kv_rev limit;    /* the newest revision in no gap, if later ones were taken; or GAPS_NO_LIMIT */
    kv_rev last_end; /* of the gaps up to limit: an earlier revision may lie in one */
    int64_t due_ms;  /* when limit may rise without another item; INT64_MAX: never */
};
struct gaps_bounds gaps_get_bounds(struct gaps *gaps, int64_t now_ms);

#endif
