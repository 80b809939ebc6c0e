/* The results of recent lookups, and of listings of the past.
 *
 * A program sends about six requests for each file that it copies, and the store needs several
 * seeks to find a name in the past. The result for a revision and a key never changes, so only the
 * first request reads the store, or none if a listing came before.
 *
 * Invariants
 *   - A result is used only if the store could read its revision at most KV_STATUS_AGE_MS ago, and
 *     lookup_cache_expire was not called since. So compacted revisions and released pins go away.
 *   - A result for the live tree is used only while no newer revision has been observed. It replaces
 *     a read barrier only on a member that is alone, and that has passed one at that revision.
 *   - The size is fixed: a new result replaces the one in its slot.
 *
 * Loop thread only.
 */
#ifndef FS_LOOKUP_CACHE_H
#define FS_LOOKUP_CACHE_H

#include "fs/tree/fs.h"

/* Notes what request, a successful KV_LOOKUP or a KV_LIST with a revision, has found. */
void lookup_cache_add(struct fs *fs, const struct kv_request *request);
/* Fills in the result of request, a KV_LOOKUP. Returns false if it is not known. */
bool lookup_cache_get(struct fs *fs, struct kv_request *request);
/* Makes the next lookup of each revision read the store. */
void lookup_cache_expire(struct fs *fs);
/* Frees all results. Needed when a revision may get other content. */
void lookup_cache_clear(struct fs *fs);

#endif
