/* Answers to ranges, kept in the form in which they are sent. Many programs ask for the same keys
 * every few seconds, and seldom has one of them changed: then the kept answer is sent again, and
 * nothing is read or written anew.
 *
 *     range_cache_find           -> its revision goes along with the request
 *                                (kv_range.known_revision)
 *     answer: is_unchanged  -> range_cache_find once more, and the body that was kept is sent
 *     another answer        -> range_cache_keep
 *
 * Invariants
 *   - Equal bytes of a request have equal answers, but for the header, while nothing of the range
 * changes.
 *   - An answer is kept when it has been given twice in a row, so that neither whoever reads
 * everything once, nor a range that changes all the time, costs anything.
 *   - Memory: RANGE_CACHE_BYTES_MAX in all; what nobody asks for goes after RANGE_CACHE_UNUSED_MS.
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
    kv_rev revision;   /* up to which it holds */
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
/* Throws away what is kept for request: it does not hold any more, and nobody is to ask again
 * whether it does. */
void range_cache_forget(struct range_cache *cache, struct bytes request);
/* now_ms: monotonic; about once a second. */
void range_cache_tick(struct range_cache *cache, int64_t now_ms);

#endif
