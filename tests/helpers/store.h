/* Checks of a whole store, and short forms of its reads. Link with libstoretest.a. */
#ifndef TESTS_HELPERS_STORE_H
#define TESTS_HELPERS_STORE_H

#include "mvcc/backend/batch.h"
#include "mvcc/store/store.h"

/* Hashes the k, v, d, h, l, s and m rows at the applied index. Equal stores have equal hashes,
 * whatever the backend. No batch may be open. After a failed write it returns that error, because
 * the store's counts may be ahead of its rows. */
enum err_code store_hash(struct store *store, uint64_t *ret, struct err *err) MUST_USE;

/* Compares heads with versions, versions with revisions and values, owners, names with keys as far
 * as their heads go, leases with their keys, erased versions with the erased floor, and the counts
 * of keys. CORRUPT describes the first mismatch. Otherwise as store_hash. */
enum err_code store_validate(struct store *store, struct err *err) MUST_USE;

/* Recomputes column d from the live keys at revision at, the newest, and compares row by row. CORRUPT:
 * they differ (the text names the first row that does). */
enum err_code names_validate(const struct view *view, kv_rev at, struct err *err) MUST_USE;

/* store_read of a KV_LOOKUP and of a KV_LIST, with the arguments of store_range. */
enum err_code store_lookup(struct store *store, const struct kv_lookup *lookup, struct arena *arena,
                           struct kv_name *ret, kv_rev *ret_revision, struct err *err) MUST_USE;
enum err_code store_list(struct store *store, const struct kv_list *list, struct arena *arena,
                         struct kv_list_result *ret, kv_rev *ret_revision,
                         struct err *err) MUST_USE;

/* Return true if the session has a row. */
bool sessions_exists(struct backend *backend, uint64_t session);
bool store_session_exists(struct store *store, uint64_t session);

#endif
