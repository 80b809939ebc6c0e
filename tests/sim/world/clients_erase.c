/* The clients' erasures. A list has rows of the member's own store, and no care is taken: it has
 * current versions, deletions, notes, records, the copies of pins, and versions that only this
 * member has not compacted yet. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/member/node_internal.h"
#include "mvcc/index/pinned.h"
#include "proto/erasure.h"
#include "tests/sim/world/clients_internal.h"
#include "tests/sim/world/sim_model.h"

#define LIST_SIZE_MAX 2000
#define RECENT_REVISIONS 30

/* Appends versions of the keys that begin with prefix: all of them, or about half. */
static void list_rows(struct client *client, struct store *store, const char *prefix,
                      struct buf *list)
{
    struct view view = view_open(store_backend(store));
    struct view_iterator *rows = view_iterator_new(&view);
    struct buf first = {0}, key = {0};
    struct head head;
    bool takes_all = rand_below(&client->rand, 3);
    buf_append_format(&first, "%c%s", COLUMN_KEY, prefix);
    for (view_iterator_seek(rows, buf_bytes(&first));
         list->size < LIST_SIZE_MAX && view_iterator_valid(rows) &&
         bytes_starts_with(view_iterator_key(rows), buf_bytes(&first));
         view_iterator_next(rows)) {
        buf_clear(&key);
        if (index_key_decode(view_iterator_key(rows), view_iterator_value(rows), &key, &head, NULL,
                             NULL) != ERR_OK)
            break;
        struct erasure_version version = {buf_bytes(&key), head.mod.main, head.mod.sub};
        if (!takes_all && rand_below(&client->rand, 2))
            version.sub = SIM_SUB_MISSING;
        erasure_list_append(list, BYTES_EMPTY, &version);
    }
    buf_release(&first);
    buf_release(&key);
    view_iterator_free(rows);
    view_release(&view);
}

static void list_some(struct client *client, const struct world *world, struct store *store,
                      struct buf *list)
{
    static const char *const others[] = {HUGE_FOLDER,     "/log/",        PIN_DATA_PREFIX,
                                         PIN_DATA_PREFIX, KV_META_PREFIX, KV_NOTE_KEY};
    uint64_t number = rand_below(&client->rand, (uint64_t)PARAM(world->params, keys));
    char key[64];
    snprintf(key, sizeof key, "/k/%02" PRIu64 "/%02" PRIu64, number % 3, number);
    list_rows(client, store, key, list);
    if (rand_below(&client->rand, 2))
        list_rows(client, store, others[rand_below(&client->rand, ARRAY_COUNT(others))], list);
}

/* Reading a damaged store would tell its member of the damage. */
static bool may_read(const struct world *world, const struct sim_host *host)
{
    return store_backend(node_store(host->node)) && !common_store_is_held(&host->node->common) &&
           !(world->rotten & bit(host->number));
}

void erase_fill_in(struct client *client, struct operation *operation, struct sim_host *host)
{
    struct buf list = {0};
    kv_rev revision = operation->newest;
    if (may_read(operation->world, host))
        list_some(client, operation->world, node_store(host->node), &list);
    if (rand_below(&client->rand, 2))
        revision += 2 - (kv_rev)rand_below(&client->rand, RECENT_REVISIONS);
    operation->change =
        (struct history_change){.action = HISTORY_ERASE,
                                .scope = {.kind = HISTORY_EVERYTHING},
                                .revision = revision > 0 ? revision : 1,
                                .edits = arena_copy(&operation->arena, buf_bytes(&list))};
    operation->request.kind = KV_HISTORY_CHANGE;
    operation->request.change = &operation->change;
    operation->request.privileged = true;
    buf_release(&list);
}
