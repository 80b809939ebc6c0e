#include "proto/erasure.h"

#include "proto/base/check.h"
#include "proto/base/wire.h"
#include "proto/history.h"

/* Leaves space for one more version with the longest key. */
#define ENTRY_BYTES (HISTORY_EDITS_SIZE_MAX / 2)

/* ---- lists of versions ---- */

void erasure_list_append(struct buf *list, struct bytes previous_key,
                         const struct erasure_version *version)
{
    CHECK(version->key.size > 0);
    struct bytes key = bytes_equal(previous_key, version->key) ? BYTES_EMPTY : version->key;
    buf_append_varint(list, key.size);
    buf_append(list, key);
    buf_append_varint(list, (uint64_t)version->main);
    buf_append_varint(list, (uint64_t)version->sub);
}

bool erasure_cursor_next(struct erasure_cursor *cursor)
{
    struct cursor *list = &cursor->list;
    struct erasure_version *version = &cursor->version;
    if (list->failed || !list->rest.size)
        return false;
    uint64_t size = cursor_varint(list);
    if (size)
        version->key = cursor_take(list, size);
    uint64_t main = cursor_varint(list), sub = cursor_varint(list);
    list->failed |= !version->key.size || main >= (uint64_t)KV_PIN_BASE || sub > INT64_MAX;
    version->main = (kv_rev)main;
    version->sub = (int64_t)sub;
    return !list->failed;
}

bool erasure_cursor_take(struct erasure_cursor *cursor, size_t count_max, struct buf *ret)
{
    struct bytes previous_key = BYTES_EMPTY;
    buf_clear(ret);
    for (size_t count = 0;
         count < count_max && ret->size < ENTRY_BYTES && erasure_cursor_next(cursor); count++) {
        erasure_list_append(ret, previous_key, &cursor->version);
        previous_key = cursor->version.key;
    }
    return ret->size > 0;
}

bool erasure_list_fits_entry(struct bytes list)
{
    struct erasure_cursor cursor = {.list = cursor_of(list)};
    size_t count = 0;
    while (erasure_cursor_next(&cursor))
        count++;
    return !cursor.list.failed && count <= ERASURE_VERSIONS_MAX;
}

/* ---- plans, in the form of protobuf ---- */

enum { PLAN_VERSIONS = 1, PLAN_REVISION, PLAN_ITEM, PLAN_FLOOR };
enum { ITEM_KIND = 1, ITEM_KEY, ITEM_OTHER, ITEM_VERSION_COUNT, ITEM_BYTES };

void erasure_plan_encode(const struct erasure_plan *plan, struct buf *ret)
{
    struct buf inner = {0};
    wire_put_some_bytes(ret, PLAN_VERSIONS, plan->versions);
    wire_put_some_u64(ret, PLAN_REVISION, (uint64_t)plan->revision);
    wire_put_some_u64(ret, PLAN_FLOOR, (uint64_t)plan->floor);
    for (size_t i = 0; i < plan->item_count; i++) {
        const struct erasure_item *item = &plan->items[i];
        buf_clear(&inner);
        wire_put_some_u64(&inner, ITEM_KIND, item->kind);
        wire_put_some_bytes(&inner, ITEM_KEY, item->key);
        wire_put_some_bytes(&inner, ITEM_OTHER, item->other);
        wire_put_some_u64(&inner, ITEM_VERSION_COUNT, item->version_count);
        wire_put_some_u64(&inner, ITEM_BYTES, item->bytes);
        wire_put_bytes(ret, PLAN_ITEM, buf_bytes(&inner));
    }
    buf_release(&inner);
}

static bool item_decode(struct bytes from, struct erasure_item *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    while (wire_next(&cursor, &field)) {
        if (field.number == ITEM_KIND)
            ret->kind = wire_below(&cursor, &field, ERASURE_KIND_COUNT - 1);
        else if (field.number == ITEM_KEY)
            ret->key = wire_bytes(&cursor, &field);
        else if (field.number == ITEM_OTHER)
            ret->other = wire_bytes(&cursor, &field);
        else if (field.number == ITEM_VERSION_COUNT)
            ret->version_count = wire_u64(&cursor, &field);
        else if (field.number == ITEM_BYTES)
            ret->bytes = wire_u64(&cursor, &field);
    }
    return !cursor.failed;
}

bool erasure_plan_decode(struct bytes from, struct arena *arena, struct erasure_plan *ret)
{
    struct erasure_item *items =
        ARENA_NEW_ARRAY(arena, struct erasure_item, wire_count(from, PLAN_ITEM));
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct erasure_plan){.items = items};
    while (wire_next(&cursor, &field)) {
        if (field.number == PLAN_VERSIONS)
            ret->versions = wire_bytes(&cursor, &field);
        else if (field.number == PLAN_REVISION)
            ret->revision = wire_i64(&cursor, &field);
        else if (field.number == PLAN_FLOOR)
            ret->floor = wire_i64(&cursor, &field);
        else if (field.number == PLAN_ITEM &&
                 !item_decode(wire_bytes(&cursor, &field), &items[ret->item_count++]))
            return false;
    }
    return !cursor.failed;
}

/* ---- pages of a search, in the same form ---- */

enum { PAGE_VERSIONS = 1, PAGE_UNPACKED, PAGE_BOOKMARK, PAGE_SEARCHED_BYTES };

void erasure_page_encode(const struct erasure_page *page, struct buf *ret)
{
    wire_put_some_bytes(ret, PAGE_VERSIONS, page->versions);
    wire_put_some_bytes(ret, PAGE_UNPACKED, page->unpacked);
    wire_put_some_bytes(ret, PAGE_BOOKMARK, page->bookmark);
    wire_put_some_u64(ret, PAGE_SEARCHED_BYTES, page->searched_bytes);
}

bool erasure_page_decode(struct bytes from, struct erasure_page *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct erasure_page){0};
    while (wire_next(&cursor, &field)) {
        if (field.number == PAGE_VERSIONS)
            ret->versions = wire_bytes(&cursor, &field);
        else if (field.number == PAGE_UNPACKED)
            ret->unpacked = wire_bytes(&cursor, &field);
        else if (field.number == PAGE_BOOKMARK)
            ret->bookmark = wire_bytes(&cursor, &field);
        else if (field.number == PAGE_SEARCHED_BYTES)
            ret->searched_bytes = wire_u64(&cursor, &field);
    }
    return !cursor.failed;
}
