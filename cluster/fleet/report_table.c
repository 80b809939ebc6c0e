#include "cluster/fleet/report_table.h"

#include <stdio.h>

#include "proto/base/hash.h"
#include "proto/base/limits.h"
#include "proto/base/wire.h"

#define AGE_MAX_MS ((uint64_t)1 << 48)

/* Pages are protobuf messages with these fields. Unknown ones are skipped. */
enum {
    PAGE_REQUEST = 1,
    PAGE_EPOCH,
    PAGE_SEQUENCE,
    PAGE_TOKEN,
    PAGE_MORE,
    PAGE_SOURCE,
    PAGE_ENTRY
};
enum { SOURCE_ID = 1, SOURCE_NAME, SOURCE_OUTDATED, SOURCE_COMPLETE, SOURCE_STARTED, SOURCE_HEARD };
enum {
    ENTRY_MEMBER = 1,
    ENTRY_ID,
    ENTRY_PREFIX,
    ENTRY_GROUP,
    ENTRY_IS_CONNECTED,
    ENTRY_CONNECTED,
    ENTRY_SEEN,
    ENTRY_REPORT,
};

/* ---- the table ---- */

void report_table_init(struct report_table *table, uint64_t epoch)
{
    *table = (struct report_table){.newest.epoch = epoch};
    list_init(&table->entries);
}

void report_table_release(struct report_table *table)
{
    REPORT_TABLE_FOR_EACH(link, table)
    report_table_remove(table, report_entry_of(link));
    hash_table_release(&table->by_id);
}

static struct report_entry *find_next(const struct report_table *table, struct bytes id,
                                      const struct report_entry *previous)
{
    uint64_t hash = hash_bytes(table->newest.epoch, id);
    struct hash_link *link = previous ? hash_link_match(previous->by_id.next, hash)
                                      : hash_table_find(&table->by_id, hash);
    for (; link; link = hash_link_match(link->next, hash)) {
        struct report_entry *entry = container_of(link, struct report_entry, by_id);
        if (bytes_equal(buf_bytes(&entry->id), id))
            return entry;
    }
    return NULL;
}

const struct report_entry *report_table_find(const struct report_table *table, struct bytes id,
                                             const struct report_entry *previous)
{
    return find_next(table, id, previous);
}

struct report_entry *report_table_change(struct report_table *table, uint64_t member_id,
                                         struct bytes id)
{
    struct report_entry *entry = find_next(table, id, NULL);
    while (entry && entry->member_id != member_id)
        entry = find_next(table, id, entry);
    if (entry) {
        list_remove(&entry->link);
    } else {
        entry = mem_xzalloc(sizeof *entry);
        entry->member_id = member_id;
        buf_assign(&entry->id, id);
        hash_table_insert(&table->by_id, &entry->by_id, hash_bytes(table->newest.epoch, id));
    }
    entry->sequence = ++table->newest.sequence;
    list_push_back(&table->entries, &entry->link);
    return entry;
}

void report_table_remove(struct report_table *table, struct report_entry *entry)
{
    hash_table_remove(&table->by_id, &entry->by_id);
    list_remove(&entry->link);
    buf_release(&entry->id);
    buf_release(&entry->prefix);
    free(entry);
}

/* ---- writing pages ---- */

static void put_time(struct buf *ret, uint32_t number, int64_t time_ms, int64_t now_ms)
{
    if (time_ms != REPORT_NEVER)
        wire_put_u64(ret, number, time_ms < now_ms ? (uint64_t)(now_ms - time_ms) : 0);
}

static void entry_encode(const struct report_entry *entry, int64_t now_ms, struct buf *ret)
{
    struct buf fields = {0}, report = {0};
    host_report_encode(&entry->report, &report);
    wire_put_u64(&fields, ENTRY_MEMBER, entry->member_id);
    wire_put_some_bytes(&fields, ENTRY_ID, buf_bytes(&entry->id));
    wire_put_some_bytes(&fields, ENTRY_PREFIX, buf_bytes(&entry->prefix));
    wire_put_some_bytes(&fields, ENTRY_GROUP, bytes_of_text(entry->group));
    wire_put_some_u64(&fields, ENTRY_IS_CONNECTED, entry->is_connected);
    put_time(&fields, ENTRY_CONNECTED, entry->connected_ms, now_ms);
    put_time(&fields, ENTRY_SEEN, entry->seen_ms, now_ms);
    wire_put_some_bytes(&fields, ENTRY_REPORT, buf_bytes(&report));
    wire_put_bytes(ret, PAGE_ENTRY, buf_bytes(&fields));
    buf_release(&fields);
    buf_release(&report);
}

void report_table_read(const struct report_table *table, uint64_t member_id, size_t size_max,
                       int64_t now_ms, struct report_page *page, struct buf *ret)
{
    uint64_t after = page->cursor.epoch == table->newest.epoch ? page->cursor.sequence : 0;
    struct list *link = table->entries.previous;
    while (link != &table->entries && report_entry_of(link)->sequence > after)
        link = link->previous;
    size_t start = ret->size;
    page->is_request = page->has_more = false;
    page->cursor = table->newest;
    for (link = link->next; link != &table->entries; link = link->next) {
        const struct report_entry *entry = report_entry_of(link);
        if (ret->size - start > size_max) {
            page->cursor.sequence = entry->sequence - 1;
            page->has_more = true;
            return;
        }
        if (!member_id || entry->member_id == member_id)
            entry_encode(entry, now_ms, ret);
    }
}

static void source_encode(const struct report_source *source, int64_t now_ms, struct buf *ret)
{
    struct buf fields = {0};
    wire_put_u64(&fields, SOURCE_ID, source->id);
    wire_put_some_bytes(&fields, SOURCE_NAME, bytes_of_text(source->name));
    wire_put_some_u64(&fields, SOURCE_OUTDATED, source->is_outdated);
    put_time(&fields, SOURCE_COMPLETE, source->complete_ms, now_ms);
    put_time(&fields, SOURCE_STARTED, source->started_ms, now_ms);
    put_time(&fields, SOURCE_HEARD, source->heard_ms, now_ms);
    wire_put_bytes(ret, PAGE_SOURCE, buf_bytes(&fields));
    buf_release(&fields);
}

void report_page_encode(const struct report_page *page, int64_t now_ms, struct buf *ret)
{
    wire_put_some_u64(ret, PAGE_REQUEST, page->is_request);
    wire_put_some_u64(ret, PAGE_EPOCH, page->cursor.epoch);
    wire_put_some_u64(ret, PAGE_SEQUENCE, page->cursor.sequence);
    wire_put_some_u64(ret, PAGE_TOKEN, page->token);
    wire_put_some_u64(ret, PAGE_MORE, page->has_more);
    for (size_t i = 0; i < page->source_count; i++)
        source_encode(&page->sources[i], now_ms, ret);
}

/* ---- reading pages ---- */

static int64_t read_time(struct cursor *cursor, const struct wire_field *field, int64_t now_ms)
{
    uint64_t age_ms = wire_u64(cursor, field);
    cursor->failed |= age_ms > AGE_MAX_MS;
    return cursor->failed ? now_ms : now_ms - (int64_t)age_ms;
}

static void read_name(struct cursor *cursor, const struct wire_field *field,
                      char ret[REPORT_NAME_SIZE])
{
    struct bytes name = wire_bytes(cursor, field);
    cursor->failed |= name.size >= REPORT_NAME_SIZE;
    if (name.size && !cursor->failed)
        (void)snprintf(ret, REPORT_NAME_SIZE, "%.*s", (int)name.size, (const char *)name.data);
}

struct decoded_entry {
    struct report_entry fields; /* without id and prefix */
    struct bytes id, prefix;
};

static bool entry_decode(struct bytes from, int64_t now_ms, struct decoded_entry *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    struct report_entry *entry = &ret->fields;
    *ret = (struct decoded_entry){.fields = {.connected_ms = now_ms, .seen_ms = now_ms}};
    while (wire_next(&cursor, &field)) {
        if (field.number == ENTRY_MEMBER)
            entry->member_id = wire_u64(&cursor, &field);
        else if (field.number == ENTRY_ID)
            ret->id = wire_bytes(&cursor, &field);
        else if (field.number == ENTRY_PREFIX)
            ret->prefix = wire_bytes(&cursor, &field);
        else if (field.number == ENTRY_GROUP)
            read_name(&cursor, &field, entry->group);
        else if (field.number == ENTRY_IS_CONNECTED)
            entry->is_connected = wire_bool(&cursor, &field);
        else if (field.number == ENTRY_CONNECTED)
            entry->connected_ms = read_time(&cursor, &field, now_ms);
        else if (field.number == ENTRY_SEEN)
            entry->seen_ms = read_time(&cursor, &field, now_ms);
        else if (field.number == ENTRY_REPORT &&
                 !host_report_decode(wire_bytes(&cursor, &field), &entry->report))
            return false;
    }
    return !cursor.failed && ret->id.size <= KEY_SIZE_MAX && ret->prefix.size <= KEY_SIZE_MAX;
}

static bool source_decode(struct bytes from, int64_t now_ms, struct report_source *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct report_source){
        .complete_ms = REPORT_NEVER, .started_ms = REPORT_NEVER, .heard_ms = REPORT_NEVER};
    while (wire_next(&cursor, &field)) {
        if (field.number == SOURCE_ID)
            ret->id = wire_u64(&cursor, &field);
        else if (field.number == SOURCE_NAME)
            read_name(&cursor, &field, ret->name);
        else if (field.number == SOURCE_OUTDATED)
            ret->is_outdated = wire_bool(&cursor, &field);
        else if (field.number == SOURCE_COMPLETE)
            ret->complete_ms = read_time(&cursor, &field, now_ms);
        else if (field.number == SOURCE_STARTED)
            ret->started_ms = read_time(&cursor, &field, now_ms);
        else if (field.number == SOURCE_HEARD)
            ret->heard_ms = read_time(&cursor, &field, now_ms);
    }
    return !cursor.failed;
}

bool report_page_decode(struct bytes from, int64_t now_ms, struct report_page *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    struct decoded_entry entry;
    bool is_valid = true;
    *ret = (struct report_page){0};
    while (is_valid && wire_next(&cursor, &field)) {
        if (field.number == PAGE_REQUEST)
            ret->is_request = wire_bool(&cursor, &field);
        else if (field.number == PAGE_EPOCH)
            ret->cursor.epoch = wire_u64(&cursor, &field);
        else if (field.number == PAGE_SEQUENCE)
            ret->cursor.sequence = wire_u64(&cursor, &field);
        else if (field.number == PAGE_TOKEN)
            ret->token = wire_u64(&cursor, &field);
        else if (field.number == PAGE_MORE)
            ret->has_more = wire_bool(&cursor, &field);
        else if (field.number == PAGE_ENTRY)
            is_valid = entry_decode(wire_bytes(&cursor, &field), now_ms, &entry);
        else if (field.number == PAGE_SOURCE)
            is_valid = ret->source_count < ARRAY_COUNT(ret->sources) &&
                       source_decode(wire_bytes(&cursor, &field), now_ms,
                                     &ret->sources[ret->source_count++]);
    }
    return is_valid && !cursor.failed;
}

void report_table_merge(struct report_table *table, struct bytes page, uint64_t member_id,
                        int64_t now_ms)
{
    struct cursor cursor = cursor_of(page);
    struct wire_field field;
    struct decoded_entry decoded;
    const struct report_entry *from = &decoded.fields;
    while (wire_next(&cursor, &field)) {
        if (field.number != PAGE_ENTRY || !entry_decode(field.bytes, now_ms, &decoded) ||
            (member_id && from->member_id != member_id))
            continue;
        struct report_entry *entry = report_table_change(table, from->member_id, decoded.id);
        buf_assign(&entry->prefix, decoded.prefix);
        memcpy(entry->group, from->group, sizeof entry->group);
        entry->is_connected = from->is_connected;
        entry->connected_ms = from->connected_ms;
        entry->seen_ms = from->seen_ms;
        entry->report = from->report;
    }
}
