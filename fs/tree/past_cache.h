/* The results of recent lookups and listings in old revisions and pins.
 *
 * The store needs several seeks to find a name in the past, and a program sends about six requests
 * for each file that it copies. The result for a revision and a key never changes, so only the
 * first request reads the store, or none if a listing came before.
 *
 * Invariants
 *   - A result is used only if the store could read its revision at most KV_STATUS_AGE_MS ago, and
 *     past_cache_expire was not called since. So compacted revisions and released pins go away.
 *   - The size is fixed: a new result replaces the one in its slot.
 *
 * Loop thread only.
 */
#ifndef FS_PAST_CACHE_H
#define FS_PAST_CACHE_H

#include "fs/tree/fs.h"

/* Notes what request, a successful KV_LOOKUP or KV_LIST with a revision, has found. */
void past_cache_add(struct fs *fs, const struct kv_request *request);
/* Fills in the result of request, a KV_LOOKUP with a revision. Returns false if it is not known. */
bool past_cache_get(struct fs *fs, struct kv_request *request);
/* Makes the next lookup of each revision read the store. */
void past_cache_expire(struct fs *fs);
/* Frees all results. Needed when a revision may get other content. */
void past_cache_clear(struct fs *fs);

#endif
