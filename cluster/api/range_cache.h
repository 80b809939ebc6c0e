/* Cache of encoded range responses. Many programs read the same keys every few seconds, and the
 * keys rarely change. In that case the cached response is sent again, without reading or encoding
 * the range.
 *
 *     range_cache_find     -> the cached revision is passed with the request
 *                             (kv_range.known_revision)
 *     result is_unchanged  -> range_cache_find again, and the cached body is sent
 *     any other result     -> range_cache_keep
 *
 * Invariants
 *   - While a range is unchanged, byte-identical requests have identical responses, except for the
 *     header.
 *   - A response is cached only when it repeats a recent one, so a one-time scan or a constantly
 *     changing range costs nothing.
 *   - The cache holds at most RANGE_CACHE_BYTES_MAX. An unused entry is evicted after
 *     RANGE_CACHE_UNUSED_MS.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_API_RANGE_CACHE_H
#define CLUSTER_API_RANGE_CACHE_H

#include "proto/base/bytes.h"
#include "proto/base/limits.h"
#include "proto/kv.h"

/* reading a smaller one costs less than looking for changes */
#define RANGE_CACHE_SIZE_MIN (4 * KIB)
#define RANGE_CACHE_SIZE_MAX (4 * MIB) /* of one; it is written at once, in a few milliseconds */
#define RANGE_CACHE_BYTES_MAX (16 * MIB)
#define RANGE_CACHE_UNUSED_MS 60000

struct range_cache_entry {
    struct list link; /* in the order of their use */
    uint64_t hash;
    struct bytes request;
    kv_rev revision;   /* the newest at which body is known to be right */
    struct blob *body; /* of the message, behind its header */
    int64_t used_ms;
};

struct range_cache;

struct range_cache *range_cache_new(void);
void range_cache_free(struct range_cache *cache); /* NULL is fine */

/* The answer to a request of these bytes; NULL: none is kept. Borrowed until the next call. */
struct range_cache_entry *range_cache_find(struct range_cache *cache, struct bytes request);
/* Whether an answer to request, of that size, is worth keeping. It notes the answer, to know it
 * again. */
bool range_cache_is_wanted(struct range_cache *cache, struct bytes request,
                           const struct kv_range_result *answer, size_t size);
/* Keeps it, in the place of an older one. A reference is taken on body. */
void range_cache_keep(struct range_cache *cache, struct bytes request, kv_rev revision,
                      struct blob *body);
/* Removes the entry of request after the range has changed, so that later requests are not checked
 * against it in vain. */
void range_cache_forget(struct range_cache *cache, struct bytes request);
/* now_ms: monotonic; about once a second. */
void range_cache_tick(struct range_cache *cache, int64_t now_ms);

#endif
