/* The keys of pins (proto/history.h), and the values that only pins keep.
 *
 *     .concordfs/pin/name/DIRECTORY NAME   finds a pin; its mod revision is the pin's id
 *     .concordfs/pin/data/ID               exists while the pin does; its value is DIRECTORY NAME
 *     .concordfs/pin/data/ID/KEY           the copy of KEY: a user's key, or a record
 *     .concordfs/pin/data/ID/.concordfs/leased/KEY   KEY had a lease, which its copy has not
 *
 * All keys of a pin are written in one revision, and deleted in one. index.h reads the copies in
 * the place of the keys when it is given the pin's revision.
 *
 * A copy shares the value row of its source, so it adds only its key to the live bytes. The value
 * counts again from the moment when compaction has deleted all other versions that refer to it,
 * because then only releasing pins can free it. Each member compacts at its own pace, so this
 * number differs between members.
 *
 * Threads: what takes a batch belongs to the writer. Errors: IO, CORRUPT.
 */
#ifndef MVCC_PINNED_H
#define MVCC_PINNED_H

#include "mvcc/index/index.h"

#define PIN_NAME_PREFIX KV_PIN_PREFIX "name/"
#define PIN_DATA_PREFIX KV_PIN_PREFIX "data/"
#define PIN_LEASED_PREFIX KV_SYSTEM_PREFIX "leased/" /* among the copies */
#define PIN_SPACE_SIZE (sizeof PIN_DATA_PREFIX - 1 + 16 + 1)

/* Appends the key that exists while the pin with this id does. */
void pin_marker_append(struct buf *ret, kv_rev id);
/* Appends the beginning of the keys of its copies. */
void pin_space_append(struct buf *ret, kv_rev id);

static inline bool pin_is_copy(struct bytes key)
{
    return bytes_starts_with(key, BYTES_LITERAL(PIN_DATA_PREFIX));
}

/* Returns the key that key is a copy of, or nothing if it is no copy. */
static inline struct bytes pin_copied_key(struct bytes key)
{
    return pin_is_copy(key) && key.size > PIN_SPACE_SIZE ? bytes_skip(key, PIN_SPACE_SIZE)
                                                         : BYTES_EMPTY;
}

/* Returns true if this version is a copy that shares the value row of its source. */
static inline bool pin_shares_value(struct bytes key, const struct head *head)
{
    return revision_compare(head->place, head->mod) != 0 && pin_is_copy(key);
}

/* Returns what a live version counts among the live bytes. links.h in mvcc/store subtracts what
 * hard links share. */
static inline uint64_t live_bytes(struct bytes key, const struct head *head)
{
    return key.size + (pin_shares_value(key, head) ? 0 : stored_size(head));
}

/* Adds change to the number of live copies that refer to the value row of head. */
enum err_code pinned_count(struct batch *batch, const struct head *head, int change,
                           struct err *err) MUST_USE;
/* Adds sign times the size of that value row to *sum, if only live copies refer to it. Callers do
 * this with -1 before its references change, and with 1 afterwards. */
enum err_code pinned_add_exclusive(struct batch *batch, const struct head *head, int sign,
                                   int64_t *sum, struct err *err) MUST_USE;

#endif
