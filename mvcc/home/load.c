/* Versions at or below the floor need no rows in column r, so keys can be written in any order. A
 * counter supplies their sub-revisions, which keeps the value rows of one revision apart. */
#include "mvcc/home/load.h"

#include <stdlib.h>

#include "mvcc/backend/values.h"
#include "mvcc/index/range.h"
#include "mvcc/index/system.h"
#include "mvcc/store/lease_rows.h"
#include "mvcc/store/store_internal.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"

#define BATCH_CHANGES_MAX 1024
#define BATCH_BYTES_MAX ((size_t)MIB)
/* The load counts as the first log entry. The cluster then begins as a restored one does, at the
 * highest level, so that no older program opens it and ignores its users and settings. */
#define LOAD_INDEX 1

struct load {
    struct store *store;
    int64_t next_sub;
    size_t changes; /* in the batch */
    struct load_totals totals;
};

struct load *load_new(struct backend *backend, kv_time now)
{
    struct load *load = mem_xzalloc(sizeof *load);
    values_enable(backend);
    load->store = store_new(backend);
    load->store->state = (struct store_state){.applied = LOAD_INDEX,
                                              .since = LOAD_INDEX,
                                              .term = 1,
                                              .revision = 1,
                                              .floor_time = now,
                                              .clock = now};
    config_set_quota_default(load->store->config, INT64_MAX); /* refuses no lease */
    return load;
}

void load_free(struct load *load)
{
    if (!load)
        return;
    load->store->backend = NULL; /* borrowed */
    store_close(load->store);
    free(load);
}

struct load_totals load_totals(const struct load *load)
{
    return load->totals;
}

static enum err_code flush(struct load *load, struct err *err)
{
    enum err_code code = batch_write(load->store->batch, err);
    batch_clear(load->store->batch);
    load->changes = 0;
    return code;
}

static enum err_code end_change(struct load *load, struct err *err)
{
    bool is_full =
        ++load->changes >= BATCH_CHANGES_MAX || batch_bytes(load->store->batch) >= BATCH_BYTES_MAX;
    return is_full ? flush(load, err) : ERR_OK;
}

/* Updates counters, lease and name for a key that is added (old is NULL) or removed (now is). */
static enum err_code account(struct load *load, struct bytes key, const struct head *old,
                             const struct head *now, struct err *err)
{
    struct store *store = load->store;
    struct names_change change = {0};
    int64_t sign = now ? 1 : -1, bytes = sign * (int64_t)live_bytes(key, now ? now : old);
    int64_t keys = system_is_inside(key) ? 0 : sign;
    quota_charge(store->quota, bytes);
    quota_count_live(store->quota, bytes);
    quota_count_keys(store->quota, keys);
    load->totals.bytes += (uint64_t)bytes;
    load->totals.keys += (uint64_t)keys;
    lease_rows_moved(store->batch, key, old ? old->lease : 0, now ? now->lease : 0);
    /* The newest head of a key is in the row of its name, or in a row of its own if it has none. */
    if (!names_covers(key))
        index_head_set(store->batch, key, now);
    return names_key_changed(store->batch, key, old, now, store->state.revision, store->state.clock,
                             &change, err);
}

enum err_code load_delete(struct load *load, struct bytes key, struct err *err)
{
    struct head old;
    uint64_t bytes;
    enum err_code code = index_head(load->store->batch, key, &old, err);
    if (code)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    code = index_forget(load->store->batch, key, &old, &bytes, err);
    if (!code)
        code = account(load, key, &old, NULL, err);
    return code ? code : end_change(load, err);
}

enum err_code load_put(struct load *load, const struct kv_item *item, struct err *err)
{
    struct store_state *state = &load->store->state;
    struct revision mod = {item->mod_revision, load->next_sub++};
    struct head head = {.mod = mod,
                        .place = mod,
                        .create_revision = item->create_revision,
                        .version = item->version,
                        .lease = item->lease,
                        .size = item->value.size,
                        .create_time = state->clock,
                        .mod_time = state->clock,
                        .is_inline = item->value.size <= VALUE_INLINE_MAX};
    if (state->revision < mod.main)
        state->revision = mod.main;
    enum err_code code = load_delete(load, item->key, err);
    if (!code)
        code = index_put_compacted(load->store->batch, item->key, &head, item->value, err);
    if (!code)
        code = account(load, item->key, NULL, &head, err);
    return code ? code : end_change(load, err);
}

enum err_code load_read(struct load *load, const struct kv_range *range, struct arena *arena,
                        struct kv_range_result *ret, struct err *err)
{
    enum err_code code = flush(load, err);
    if (code)
        return code;
    struct view view = view_open(load->store->backend);
    code = range_read(&view, range, load->store->state.revision, arena, ret, err);
    view_release(&view);
    return code;
}

enum err_code load_lease(struct load *load, int64_t id, int64_t ttl_s, struct err *err)
{
    struct store *store = load->store;
    struct lease_change change;
    struct txn txn = {.batch = store->batch,
                      .config = store->config,
                      .quota = store->quota,
                      .store = store,
                      .time = store->state.clock};
    enum err_code code = lease_rows_grant(&txn, &(struct kv_lease){.id = id, .ttl_s = ttl_s}, 0,
                                          LOAD_INDEX, &change, err);
    if (code)
        return code == ERR_EXISTS ? ERR_OK : code;
    load->totals.leases++;
    load->totals.bytes += LEASE_BYTES;
    return end_change(load, err);
}

/* Seeks to the first row of each lease in turn. A lease's own row precedes the rows of its keys,
 * which are longer. So if the first row is a longer one, the lease has keys but was not added. */
enum err_code load_next_missing_lease(struct load *load, int64_t *id, struct err *err)
{
    struct view view = view_of_batch(load->store->batch, load->store->backend);
    struct view_iterator *iterator = view_iterator_new(&view);
    uint8_t first[LEASE_ROW_KEY_SIZE] = {COLUMN_LEASE};
    uint64_t passed = (uint64_t)*id;
    for (*id = 0; !*id && passed < UINT64_MAX;) {
        put_be64(first + 1, passed + 1);
        view_iterator_seek(iterator, bytes_of(first, sizeof first));
        if (!view_iterator_valid(iterator) || view_iterator_key(iterator).data[0] != COLUMN_LEASE)
            break;
        struct bytes row = view_iterator_key(iterator);
        passed = get_be64(row.data + 1);
        if (row.size > LEASE_ROW_KEY_SIZE)
            *id = (int64_t)passed;
    }
    enum err_code code = view_iterator_status(iterator, err);
    view_iterator_free(iterator);
    return code;
}

enum err_code load_skip_auth(struct load *load, uint64_t count, struct err *err)
{
    auth_skip(load->store->auth, load->store->batch, count);
    return end_change(load, err);
}

enum err_code load_auth(struct load *load, const struct auth_change *change, struct err *err)
{
    enum auth_refusal refusal = auth_apply(load->store->auth, load->store->batch, NULL, change);
    return refusal ? auth_refuse(refusal, err) : end_change(load, err);
}

enum err_code load_finish(struct load *load, kv_rev revision, uint64_t default_quota,
                          struct err *err)
{
    struct store *store = load->store;
    CHECK(revision >= store->state.revision);
    store->state.revision = store->state.floor = revision;
    if (default_quota)
        default_quota_apply(store, default_quota);
    quota_flush(store->quota, store->batch);
    store_state_put(store);
    return flush(load, err);
}
