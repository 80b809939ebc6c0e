#include "tests/helpers/store.h"

#include "mvcc/store/store_internal.h"

static enum err_code read_into(struct store *store, struct kv_request *request, struct arena *arena,
                               kv_rev *ret_revision, struct err *err)
{
    request->arena = *arena;
    enum err_code code = store_read(store, request, 0);
    *arena = request->arena;
    if (!code || code == ERR_NOT_FOUND)
        *ret_revision = request->revision;
    if (code && err)
        *err = request->err;
    return code;
}

enum err_code store_lookup(struct store *store, const struct kv_lookup *lookup, struct arena *arena,
                           struct kv_name *ret, kv_rev *ret_revision, struct err *err)
{
    struct kv_request request = {.kind = KV_LOOKUP, .lookup = *lookup};
    enum err_code code = read_into(store, &request, arena, ret_revision, err);
    *ret = request.name;
    return code;
}

enum err_code store_list(struct store *store, const struct kv_list *list, struct arena *arena,
                         struct kv_list_result *ret, kv_rev *ret_revision, struct err *err)
{
    struct kv_request request = {.kind = KV_LIST, .list = *list};
    enum err_code code = read_into(store, &request, arena, ret_revision, err);
    *ret = request.listing;
    return code;
}

bool sessions_exists(struct backend *backend, uint64_t session)
{
    uint8_t key[1 + sizeof session] = {COLUMN_SESSION};
    struct buf row = {0};
    put_be64(key + 1, session);
    enum err_code code = backend->ops->get(backend, NULL, bytes_of(key, sizeof key), &row, NULL);
    buf_release(&row);
    return code == ERR_OK;
}

bool store_session_exists(struct store *store, uint64_t session)
{
    return sessions_exists(store->backend, session);
}
