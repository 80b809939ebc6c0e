/* The fallback: a second copy with the confirmed files, from which a host builds a return
 * (proto/feed.h) without a member. It is in MIRROR_SLOT_FALLBACK, and is open only during a call.
 *
 * Threads: any, while nobody writes current. The calls block. Errors: IO, NO_SPACE, CORRUPT.
 */
#ifndef MVCC_MIRROR_FALLBACK_H
#define MVCC_MIRROR_FALLBACK_H

#include "mvcc/mirror/copy.h"
#include "mvcc/mirror/slots.h"

/* Replaces the fallback with the files of current, durably. It refuses unless space remains for
 * the return. After an error the slot must be erased. */
enum err_code fallback_store(struct mirror_slots *slots, struct copy *current,
                             struct err *err) MUST_USE;
/* Finds the revision of its files. NOT_FOUND: the slot is empty. CORRUPT: also if it is unfinished,
 * or of another history than current, which may be NULL. */
enum err_code fallback_find(struct mirror_slots *slots, const struct copy *current, kv_rev *ret,
                            struct err *err) MUST_USE;
/* Completes the new copy seed with its files, durably. Those that differ from current get the
 * revision of seed, and the time now. */
enum err_code fallback_restore(struct mirror_slots *slots, struct copy *current, struct copy *seed,
                               kv_time now, struct err *err) MUST_USE;

#endif
