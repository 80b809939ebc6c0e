/* Read-only requests to the etcd that is imported.
 *
 * A request that fails for a passing reason is repeated on a new connection, with a new login.
 * Results live in the caller's arena.
 *
 * Errors: those of remote.h; CORRUPT (a response is malformed); CONFLICT (it is from another
 * cluster than the first one). Single-threaded.
 */
#ifndef CLUSTER_IMPORT_SOURCE_H
#define CLUSTER_IMPORT_SOURCE_H

#include "cluster/client/remote.h"
#include "proto/kv.h"

#define SOURCE_ATTEMPTS 6

/* As a key: the first one. As the end of a range: none. */
#define SOURCE_ALL BYTES_LITERAL("\0")

struct source {
    struct remote *remote;
    uint64_t cluster_id; /* 0: not known yet */
};

struct source_page {
    struct kv_range_result range;
    kv_rev newest; /* the source's revision when it responded */
    size_t size;   /* of the response */
};

/* Reads key, range_end, limit, revision and count_only of range. */
enum err_code source_range(struct source *source, const struct kv_range *range, struct arena *arena,
                           struct source_page *ret, struct err *err) MUST_USE;
/* Finds the newest revision. */
enum err_code source_revision(struct source *source, kv_rev *ret, struct err *err) MUST_USE;
/* Fills in ret->ids and ret->id_count. */
enum err_code source_leases(struct source *source, struct arena *arena, struct kv_lease_result *ret,
                            struct err *err) MUST_USE;
/* Finds the TTL that a lease was granted with; 0: it has ended. */
enum err_code source_lease_ttl(struct source *source, int64_t id, int64_t *ret_ttl_s,
                               struct err *err) MUST_USE;
/* Returns true if a request that has failed attempt times, last with code, is to be repeated, and
 * prepares that. */
bool source_retries(struct source *source, enum err_code code, int attempt);

#endif
