/* Names of times, notes, and the messages of proto/history.h and proto/erasure.h. Each decoder gets
 * the whole input. */
#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/erasure.h"
#include "proto/history.h"
#include "proto/history_edit.h"
#include "proto/revision_set.h"
#include "proto/when.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The parsers of arguments and of names in .snapshot must agree on what is a pin, and a formatted
 * name must give its revision back. The present is fixed, at 2026-12-24, so that runs repeat. */
static void check_when(struct bytes text)
{
    char name[WHEN_NAME_SIZE];
    struct when when = when_parse_argument(text, 1798070400 * NS_PER_S);
    bool is_pin = when.kind == WHEN_PIN || when.may_be_pin;
    CHECK(is_pin == when_is_pin_name(text));
    CHECK(is_pin == (when_parse_name(text).kind == WHEN_PIN));
    CHECK(when.end ? when.end > when.time && when.end - when.time < NS_PER_S : !when.is_printed);
    if (when_digits_resemble_time(text, 1798070400 * NS_PER_S, name))
        CHECK(when.kind == WHEN_REVISION || when.kind == WHEN_INVALID);
    if (when.kind != WHEN_TIME || when.time < 0)
        return;
    when_format_name(when.time, 7, name);
    CHECK(when_parse_name(bytes_of_text(name)).revision == 7);
}

/* The runs of a set ascend without overlap, and a malformed set has no bounds. */
static void check_revision_set(struct bytes from)
{
    struct revision_run run = {0}, bounds = revision_set_bounds(from);
    struct cursor set = cursor_of(from);
    for (kv_rev last = 0; revision_set_next(&set, &run); last = run.last)
        CHECK(last < run.first && run.first <= run.last && !kv_is_pin(run.last));
    CHECK(bounds.last == (set.failed ? 0 : run.last));
}

/* The entries that are cut from a list have its versions, in their order. */
static void check_erasure_list(struct bytes from)
{
    struct erasure_cursor whole = {.list = cursor_of(from)}, cut = whole;
    struct buf entry = {0};
    while (erasure_cursor_take(&cut, ERASURE_VERSIONS_MAX, &entry)) {
        CHECK(erasure_list_fits_entry(buf_bytes(&entry)));
        for (struct erasure_cursor part = {.list = cursor_of(buf_bytes(&entry))};
             erasure_cursor_next(&part);) {
            CHECK(erasure_cursor_next(&whole));
            CHECK(bytes_equal(part.version.key, whole.version.key));
            CHECK(part.version.main == whole.version.main && part.version.sub == whole.version.sub);
            CHECK(part.version.main >= 0 && !kv_is_pin(part.version.main) && part.version.sub >= 0);
        }
    }
    CHECK(!erasure_cursor_next(&whole));
    CHECK(!whole.list.failed || !erasure_list_fits_entry(from));
    buf_release(&entry);
}

static void check_erasure_plan(struct bytes from, struct arena *arena)
{
    struct erasure_plan plan, again;
    struct buf encoded = {0};
    if (!erasure_plan_decode(from, arena, &plan))
        return;
    erasure_plan_encode(&plan, &encoded);
    CHECK(erasure_plan_decode(buf_bytes(&encoded), arena, &again));
    CHECK(again.item_count == plan.item_count && again.revision == plan.revision);
    CHECK(bytes_equal(again.versions, plan.versions));
    for (size_t i = 0; i < plan.item_count; i++)
        CHECK(plan.items[i].kind < ERASURE_KIND_COUNT && again.items[i].kind == plan.items[i].kind);
    buf_release(&encoded);
}

static void check_erasure_page(struct bytes from)
{
    struct erasure_page page, again;
    struct buf encoded = {0};
    if (!erasure_page_decode(from, &page))
        return;
    erasure_page_encode(&page, &encoded);
    CHECK(erasure_page_decode(buf_bytes(&encoded), &again));
    CHECK(bytes_equal(again.versions, page.versions) && bytes_equal(again.bookmark, page.bookmark));
    buf_release(&encoded);
}

/* What was decoded can be encoded, and decoded again. */
static void check_messages(struct bytes from, struct arena *arena, struct buf encoded[5])
{
    struct note note;
    struct history_change change;
    struct history_query query;
    struct history_result result;
    struct history_edit edit;
    for (struct cursor edits = cursor_of(from); history_edit_next(&edits, &edit);) {
        buf_clear(&encoded[4]);
        history_edit_append(&edit, &encoded[4]);
        struct cursor again = cursor_of(buf_bytes(&encoded[4]));
        CHECK(history_edit_next(&again, &edit));
    }
    if (note_decode(from, arena, &note)) {
        note_encode(&note, &encoded[0]);
        CHECK(note_decode(buf_bytes(&encoded[0]), arena, &note));
    }
    if (history_change_decode(from, &change) && !history_change_validate(&change, NULL)) {
        history_change_encode(&change, &encoded[1]);
        CHECK(history_change_decode(buf_bytes(&encoded[1]), &change));
    }
    if (history_query_decode(from, arena, &query) && !history_query_validate(&query, NULL)) {
        history_query_encode(&query, &encoded[2]);
        CHECK(history_query_decode(buf_bytes(&encoded[2]), arena, &query));
    }
    if (history_result_decode(from, arena, &result)) {
        history_result_encode(&result, &encoded[3]);
        CHECK(history_result_decode(buf_bytes(&encoded[3]), arena, &result));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct buf encoded[5] = {0};
    check_when(bytes_of(data, size));
    check_revision_set(bytes_of(data, size));
    check_erasure_list(bytes_of(data, size));
    check_erasure_page(bytes_of(data, size));
    check_erasure_plan(bytes_of(data, size), &arena);
    check_messages(bytes_of(data, size), &arena, encoded);
    for (size_t i = 0; i < ARRAY_COUNT(encoded); i++)
        buf_release(&encoded[i]);
    arena_release(&arena);
    return 0;
}
