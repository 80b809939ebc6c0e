/* Remembers the digests of files from one "sync --once" to the next, so that a run reads only what
 * has changed. A *fact* says that one version of a path has a certain digest. The caller chooses
 * the number of a version, which must change whenever the content may have.
 *
 * Invariants
 *   - Only a hash of each fact is stored. So a cache file that is lost, torn or out of date yields
 *     fewer facts, but no wrong fact. The file therefore needs no flush.
 *   - Facts are valid only until the next boot, because a power loss can change the content of a
 *     file without changing its times.
 *
 * NULL is a cache that remembers nothing. Errors only lose facts. One thread at a time; the
 * functions that access the file block.
 */
#ifndef FS_SYNC_DIGEST_CACHE_H
#define FS_SYNC_DIGEST_CACHE_H

#include "fs/sync/digest.h"
#include "proto/base/err.h"

#define DIGEST_CACHE_NAME "digests"

struct digest_cache;

struct digest_fact {
    const char *path;
    uint64_t version;
    const struct file_digest *digest;
};

/* Reads the file in folder, which is borrowed. Returns NULL if the boot cannot be identified. */
struct digest_cache *digest_cache_open(const char *folder);
void digest_cache_free(struct digest_cache *self);

bool digest_cache_has(struct digest_cache *self, struct digest_fact fact);
void digest_cache_add(struct digest_cache *self, struct digest_fact fact);
/* Writes the added facts to the file. It may drop the stored facts that this run has neither looked
 * up nor added. Call it once. */
void digest_cache_save(struct digest_cache *self);
/* Forgets all facts, and removes the cache file in folder, even if self is NULL. A scrub needs
 * this, because a stored hash could confirm a guess of an erased secret. Errors: IO. */
enum err_code digest_cache_erase(struct digest_cache *self, const char *folder,
                                 struct err *err) MUST_USE;

#endif
