/* Builds the rows of a store from keys that already have their revisions and versions.
 *
 * The result has no history: each key has one version, and the floor is the store's revision. It
 * has the form of a backup's rows, so restore_finish (restore.h) turns it into a member's store.
 *
 * Keys may come in any order, and may be replaced and deleted. Memory does not grow with them.
 *
 * Threads: one. Errors of everything fallible: IO, NO_SPACE, CORRUPT; those named at each.
 */
#ifndef MVCC_LOAD_H
#define MVCC_LOAD_H

#include "mvcc/backend/backend.h"
#include "proto/kv.h"

struct load;

struct load_totals {
    uint64_t keys, leases;
    uint64_t bytes; /* as the quota counts them */
};

/* Borrows backend, which is empty. now becomes the time of all keys and leases. */
struct load *load_new(struct backend *backend, kv_time now);
void load_free(struct load *load);
struct load_totals load_totals(const struct load *load);

/* Stores item in place of any other version of its key. Its lease has to be added before
 * load_finish. */
enum err_code load_put(struct load *load, const struct kv_item *item, struct err *err) MUST_USE;
/* Removes key, if it exists. */
enum err_code load_delete(struct load *load, struct bytes key, struct err *err) MUST_USE;
/* Reads range back from the backend. The result lives in arena. */
enum err_code load_read(struct load *load, const struct kv_range *range, struct arena *arena,
                        struct kv_range_result *ret, struct err *err) MUST_USE;

/* Adds a lease, unless it exists. ttl_s is raised to the minimum. INVALID (id 0), TOO_BIG. */
enum err_code load_lease(struct load *load, int64_t id, int64_t ttl_s, struct err *err) MUST_USE;
/* Advances *id, which begins at 0, to the next lease that has keys but was not added; to 0 if there
 * is none. */
enum err_code load_next_missing_lease(struct load *load, int64_t *id, struct err *err) MUST_USE;

/* Advances the auth revision by count, so that the users that are added afterwards do not accept
 * the tokens of the cluster that this one replaces. IO. */
enum err_code load_skip_auth(struct load *load, uint64_t count, struct err *err) MUST_USE;
/* Applies a change of users or roles. The errors of auth_refuse. */
enum err_code load_auth(struct load *load, const struct auth_change *change,
                        struct err *err) MUST_USE;

/* Writes the store's state. No key has a later revision than revision. default_quota: the quota
 * while no setting names one; 0: QUOTA_DEFAULT. */
enum err_code load_finish(struct load *load, kv_rev revision, uint64_t default_quota,
                          struct err *err) MUST_USE;

#endif
