/* The results of recent lookups, and of listings of the past.
 *
 * A program sends about six requests for each file that it copies, and the store needs several
 * seeks to find a name in the past. The result for a revision and a key never changes, so only the
 * first request reads the store, or none if a listing came before.
 *
 * Invariants
 *   - A result for an old revision is used only until that revision is compacted.
 *   - A result for the live tree or a pin is used only while the store is at the same revision.
 *   - A result replaces a read barrier only if that would need no round trip: on a member that is
 *     alone, or under a read lease.
 *   - The size is fixed: a new result replaces the one in its slot.
 *
 * Loop thread only.
 */
#ifndef FS_LOOKUP_CACHE_H
#define FS_LOOKUP_CACHE_H

#include "fs/tree/fs.h"

/* Notes what request, a KV_LOOKUP or a KV_LIST with a revision, has found; it has ended with
 * code. Of the failures, only a name that is missing in the live tree is kept. fs->epoch must not
 * have changed since it was submitted: the store may have been replaced. */
void lookup_cache_add(struct fs *fs, const struct kv_request *request, enum err_code code);
/* Fills in the result of request, a KV_LOOKUP. Returns false if it is not known. */
bool lookup_cache_get(struct fs *fs, struct kv_request *request, enum err_code *ret_code);
/* Frees all results. Needed when a revision may get other content. */
void lookup_cache_clear(struct fs *fs);

#endif
