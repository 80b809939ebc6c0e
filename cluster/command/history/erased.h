/* Old versions whose content is erased (proto/erasure.h): recognises them, and finds who has erased
 * them.
 *
 * A version of a large file shares chunks with other versions. If one of these chunks is erased,
 * the version is unreadable although its state lacks is_erased. So code that reads content must
 * also test the error with erased_is_cause.
 */
#ifndef CLUSTER_COMMAND_HISTORY_ERASED_H
#define CLUSTER_COMMAND_HISTORY_ERASED_H

#include "cluster/command/history/change_log.h"
#include "proto/erasure.h"

/* Returns the version that change has made, or for a deletion the deleted version. Returns NULL if
 * that version is not erased. */
const struct history_state *erased_version_of(const struct file_change *change);
/* Returns true if reverting one of changes needs erased content. */
bool erased_prevents_undo(const struct file_change *changes, size_t count);

/* The last erasure that was looked up; most versions of a log share one. Zeroed at first. */
struct erasure_cache {
    struct log_entry entry;
    struct arena arena; /* of its note */
};

/* Returns the log entry of the erasure that has erased version. The entry has no list of changes,
 * and is valid until the next call. Its revision is 0 if the leader has erased the version to free
 * space for the quota. It has no note and no time if these cannot be read. */
const struct log_entry *erasure_find(struct erasure_cache *cache, struct client *client,
                                     const struct history_state *version);
/* Appends "erased by root@a on TIME", or "erased for the quota". */
void erasure_describe(const struct log_entry *erasure, struct buf *ret);
void erasure_cache_release(struct erasure_cache *cache);

#endif
