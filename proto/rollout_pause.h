/* The folders that "rollout pause" has paused, from LEVEL_PAUSES on. One key lists them all, so
 * that apply and the leader need a single read or comparison. The key is absent if no folder is
 * paused.
 *
 * While a folder is paused, apply refuses a credential's publish that would change anything in it
 * (mvcc/store/publishers.h), and no overlapping policy advances. Only commands on members write the
 * key, guarded by its mod revision.
 *
 * Invariants
 *   - A list has at most ROLLOUT_PAUSES_MAX pauses, sorted by their folders, which all differ.
 *   - A paused folder may lie in another one, and need not exist or have a policy.
 *
 * The encoding is described in mvcc/FORMAT. Readers skip unknown fields, and stop at a wire error.
 * Results borrow from the list. No text is escaped.
 *
 * Pure. Apply uses the lookups, so their results must not change without a feature level.
 */
#ifndef PROTO_ROLLOUT_PAUSE_H
#define PROTO_ROLLOUT_PAUSE_H

#include "proto/rollout.h"

#define ROLLOUT_PAUSED_KEY ROLLOUT_PREFIX "paused"
#define ROLLOUT_PAUSES_MAX 64

struct rollout_pause {
    struct bytes folder; /* the beginning of its keys, as in rollout.h: empty, or ends in '/' */
    struct bytes author; /* "user@host" */
    struct bytes reason;
    kv_time since;
};

/* Reads the next pause. Returns false at the end of the list. */
bool rollout_pauses_next(struct cursor *list, struct rollout_pause *ret) MUST_USE;

/* Each lookup returns false if no pause matches. Otherwise it stores the first matching pause in
 * *ret, unless ret is NULL. */

/* Finds the pause of exactly this folder. */
bool rollout_pauses_find(struct bytes list, struct bytes folder, struct rollout_pause *ret);
/* Finds a pause at, above or below folder. */
bool rollout_pauses_find_overlap(struct bytes list, struct bytes folder, struct rollout_pause *ret);

/* Returns true if the file or folder at key lies in the paused folder, or is that folder. */
bool rollout_pause_covers(const struct rollout_pause *pause, struct bytes key);

/* The next three append a new list to ret. */

/* Adds pause, or replaces the existing pause of the same folder. The caller has checked the sizes
 * of the texts. Returns false, and appends nothing, if the list is full. */
bool rollout_pauses_put(struct bytes list, const struct rollout_pause *pause,
                        struct buf *ret) MUST_USE;
/* Removes the pause of exactly this folder. If the result is empty, the caller deletes the key. */
void rollout_pauses_remove(struct bytes list, struct bytes folder, struct buf *ret);
/* Keeps the pauses at, above or below folder. */
void rollout_pauses_keep_overlapping(struct bytes list, struct bytes folder, struct buf *ret);

/* Appends "paused by USER@HOST since 2026-01-31T12:00:00Z: REASON". */
void rollout_pause_format(const struct rollout_pause *pause, struct buf *ret);
/* Returns DENIED, and sets err to the message for a publish that is refused because of pause. */
enum err_code rollout_pause_refuse(const struct rollout_pause *pause, struct err *err);

#endif
