/* Finds a large copy that was removed at once, so that a full quota erases it instead of the oldest
 * history (cluster/member/history/short_lived_eraser.h).
 *
 * A file is *short-lived* if it was deleted within an hour of its birth. A rename keeps the birth,
 * and so does a save that replaces the file; neither is a deletion. The data of a write that was
 * never saved counts too.
 * A *burst* is an hour in which short-lived content of more than a quarter of the quota was deleted.
 * If that much is known to have been written, the beginning of its removal is enough, because writes
 * and the removal itself may need space before a quarter is gone.
 *
 * What a burst has deleted before the copy was written stays, up to a sixteenth of the quota, as the oldest
 * history does in a full quota (proto/quota_room.h). So do files that are far smaller than the others.
 *
 * A refused file leaves data that was never saved. Without a burst, that goes too if the rest of the
 * history is within this sixteenth, which would otherwise lose its protection.
 */
#ifndef MVCC_HISTORY_SHORT_LIVED_H
#define MVCC_HISTORY_SHORT_LIVED_H

#include "mvcc/history/source.h"
#include "proto/erasure.h"

#define SHORT_LIVED_NS (3600 * NS_PER_S)
#define SHORT_LIVED_BURST_PARTS 4 /* of the quota */
#define SHORT_LIVED_STEP_PARTS 8  /* one plan frees about so much of it */

struct short_lived_hour {
    kv_time began;           /* the time of its first short-lived deletion, */
    struct revision first;   /* and that deletion */
    struct revision unkept;  /* the first one that exceeds the sixteenth */
    struct revision written; /* the newest deleted version that is not small */
    uint64_t count, bytes;   /* of those so far; they stay once the hour is a burst */
    uint64_t copy_bytes;     /* of those after copy_revision */
};

/* The place in the history, so that each change is read twice at most. Zeros at first. */
struct short_lived_search {
    kv_rev copy_revision; /* the caller has seen a quarter written up to it; 0: it has not */
    struct revision next;
    struct short_lived_hour hour;
    uint64_t unsaved_bytes; /* that it has passed; some may be erased or compacted since */
};

/* Continues search, and plans to erase the next part of a burst. ret lives in the source's arena,
 * and has no versions if there is none, or if about a second of work has found none. */
enum err_code short_lived_plan(const struct history_source *source, uint64_t history_bytes,
                               struct short_lived_search *search,
                               struct erasure_plan *ret) MUST_USE;

#endif
