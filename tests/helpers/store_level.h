/* Sets the feature level of a store that has no member around it. */
#ifndef TESTS_HELPERS_STORE_LEVEL_H
#define TESTS_HELPERS_STORE_LEVEL_H

#include "mvcc/store/store.h"
#include "proto/base/check.h"
#include "proto/base/wire.h"
#include "proto/level.h"

/* Applies the next entry, a membership that has only level. Returns its index. */
static inline raft_index apply_level(struct store *store, unsigned level)
{
    struct entry entry = {
        .term = 1, .index = store_applied(store) + 1, .type = ENTRY_CONF_CHANGE_V2};
    struct buf membership = {0};
    wire_put_u64(&membership, LEVEL_FIELD, level);
    store_begin(store);
    CHECK(store_apply_configuration(store, &entry, buf_bytes(&membership), NULL) == ERR_OK);
    CHECK(store_commit(store, NULL) == ERR_OK);
    buf_release(&membership);
    return entry.index;
}

#endif
