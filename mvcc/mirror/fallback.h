/* The fallback: a second copy with the confirmed files, from which a host builds a return
 * (proto/feed.h) without a member. It is open only during a call.
 *
 * It begins in MIRROR_SLOT_FALLBACK as a clone of the current copy, and so has that copy's history.
 * A scrub moves the files without their history to MIRROR_SLOT_SCRUBBED_FALLBACK. That slot counts
 * only while the first is empty, so a crash leaves one of them whole.
 *
 * Threads: any, while nobody writes current. The calls block. Errors: IO, NO_SPACE, CORRUPT.
 */
#ifndef MVCC_MIRROR_FALLBACK_H
#define MVCC_MIRROR_FALLBACK_H

#include "mvcc/mirror/copy.h"
#include "mvcc/mirror/slots.h"

struct fallback_span {
    kv_rev oldest;   /* it has nothing that ended before this revision */
    kv_rev revision; /* of its files */
    bool needs_seed; /* after a return to it; see copy_needs_seed */
};

/* Replaces the fallback with the files of current, which is in slot, durably. It makes a checkpoint
 * of current, and refuses unless space remains for the return. Erase the fallback after an error.
 */
enum err_code fallback_store(struct mirror_slots *slots, unsigned slot, struct copy *current,
                             struct fallback_span *ret, struct err *err) MUST_USE;
/* Removes the history of a fallback that has some. Space and errors are as above. */
enum err_code fallback_scrub(struct mirror_slots *slots, struct fallback_span *ret,
                             struct err *err) MUST_USE;
enum err_code fallback_erase(struct mirror_slots *slots, struct err *err) MUST_USE;
/* Finds its revisions. NOT_FOUND: there is none. CORRUPT: also if it is unfinished,
 * or of another history than current, which may be NULL. */
enum err_code fallback_find(struct mirror_slots *slots, const struct copy *current,
                            struct fallback_span *ret, struct err *err) MUST_USE;
/* Completes the new copy seed with its files, durably. Those that differ from current get the
 * revision of seed, and the time now. Call copy_keep_piece_ids before seed takes further items. */
enum err_code fallback_restore(struct mirror_slots *slots, struct copy *current, struct copy *seed,
                               kv_time now, struct err *err) MUST_USE;

#endif
