/* Reads the cluster's feature level from the membership, which the store keeps for Raft
 * (schema/member.proto). The store interprets no other field of that row. */
#include "mvcc/index/piece_changes.h"
#include "mvcc/store/store_internal.h"
#include "proto/base/wire.h"

unsigned level_of(struct bytes configuration)
{
    struct cursor cursor = cursor_of(configuration);
    struct wire_field field;
    unsigned level = LEVEL_FIRST;
    while (wire_next(&cursor, &field))
        if (field.number == LEVEL_FIELD)
            level = wire_below(&cursor, &field, UINT32_MAX);
    return level;
}

/* Updates the format number, with which the identity row begins. That row exists since the store
 * was created. */
static enum err_code format_put(struct store *store, struct err *err)
{
    struct bytes row;
    enum err_code code = batch_get(store->batch, BYTES_LITERAL(META_IDENTITY), &row, err);
    if (code)
        return code == ERR_NOT_FOUND ? err_set(err, ERR_CORRUPT, "the store has no identity")
                                     : code;
    struct buf changed = {0};
    buf_append(&changed, row);
    put_le32(changed.data, level_format(store));
    batch_put(store->batch, BYTES_LITERAL(META_IDENTITY), buf_bytes(&changed));
    buf_release(&changed);
    return ERR_OK;
}

enum err_code level_apply(struct store *store, struct bytes configuration, struct err *err)
{
    uint32_t format = level_format(store);
    unsigned level = level_of(configuration);
    if (store->level < LEVEL_ERASURES && level >= LEVEL_ERASURES)
        piece_changes_start(store->batch, store->state.revision + 1);
    store->level = level;
    config_set_level(store->config, store->level);
    return level_format(store) == format ? ERR_OK : format_put(store, err);
}
