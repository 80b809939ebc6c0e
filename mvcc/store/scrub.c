#include "mvcc/store/scrub.h"

#include "mvcc/store/store_internal.h"
#include "proto/base/check.h"

/* Each row has the fields of its struct in scrub.h, in order, as le64. */
#define REQUEST_SIZE 16
#define COMPLETION_SIZE 24

/* A missing row reads as zeros. */
static enum err_code load_row(struct store *store, const char *key, uint8_t *ret, size_t size,
                              struct err *err)
{
    struct bytes row;
    enum err_code code = batch_get(store->batch, bytes_of_text(key), &row, err);
    memset(ret, 0, size);
    if (code)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    if (row.size != size)
        return err_set(err, ERR_CORRUPT, "row '%s' of the store is damaged", key);
    memcpy(ret, row.data, size);
    return ERR_OK;
}

enum err_code scrub_load(struct store *store, struct err *err)
{
    uint8_t request[REQUEST_SIZE], completion[COMPLETION_SIZE];
    enum err_code code = load_row(store, META_SCRUB, request, sizeof request, err);
    if (!code)
        code = load_row(store, META_SCRUBBED, completion, sizeof completion, err);
    if (!code)
        store->scrub = (struct store_scrub){
            {get_le64(request), (kv_rev)get_le64(request + 8)},
            {get_le64(completion), get_le64(completion + 8), get_le64(completion + 16)}};
    return code;
}

enum err_code scrub_apply(struct store *store, raft_index index,
                          const struct entry_request *request, struct err *err)
{
    if (!request->privileged || request->has_client || request->compact.for_clients)
        return err_set(err, ERR_DENIED, "only root and the member's user may scrub");
    if (request->compact.revision > store->state.floor) {
        enum err_code code = compact_announce(store, request->compact.revision, err);
        if (code)
            return code;
        history_cut(store, KV_HISTORY_ASKED);
    }
    store->scrub.requested = (struct scrub_request){index, content_floor(store)};
    uint8_t *row = batch_put_place(store->batch, BYTES_LITERAL(META_SCRUB), REQUEST_SIZE);
    put_le64(row, index);
    put_le64(row + 8, (uint64_t)store->scrub.requested.floor);
    return ERR_OK;
}

void scrub_publish(struct store *store)
{
    /* Most stores never have a scrub, and so avoid the lock. */
    if (store->scrub.requested.index == 0 && store->scrub_index == 0)
        return;
    pthread_mutex_lock(&store->lock);
    store->scrub_published = store->scrub;
    pthread_mutex_unlock(&store->lock);
    store->scrub_index = store->scrub.requested.index;
}

struct store_scrub store_scrub_get(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    struct store_scrub scrub = store->scrub_published;
    pthread_mutex_unlock(&store->lock);
    return scrub;
}

raft_index store_scrub_index(struct store *store)
{
    return store->scrub_index;
}

enum err_code store_scrub_complete(struct store *store, const struct scrub_completion *completion,
                                   struct err *err)
{
    CHECK(!store->is_open);
    if (store->death)
        return store_dead(store, err);
    uint8_t *row = batch_put_place(store->batch, BYTES_LITERAL(META_SCRUBBED), COMPLETION_SIZE);
    put_le64(row, completion->index);
    put_le64(row + 8, completion->member_id);
    put_le64(row + 16, completion->generation);
    enum err_code code = batch_write(store->batch, err);
    batch_clear(store->batch);
    code = code ? store_die(store, code) : store_checkpoint(store, err);
    if (code)
        return code;
    store->scrub.completed = *completion;
    scrub_publish(store);
    return ERR_OK;
}
