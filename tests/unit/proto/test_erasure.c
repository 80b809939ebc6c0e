/* proto/erasure.c: lists of versions, how they are cut into entries, and plans. */
#include "proto/erasure.h"

#include "proto/base/limits.h"
#include "proto/history.h"
#include "proto/kv_pb.h"
#include "tests/test.h"

#define B(text) BYTES_LITERAL(text)

static void append_many(struct buf *list, struct bytes key, size_t count)
{
    for (size_t i = 0; i < count; i++)
        erasure_list_append(list, i ? key : BYTES_EMPTY,
                            &(struct erasure_version){key, (kv_rev)i + 1, 0});
}

static void a_list_has_the_bytes_of_the_log_format(void **state)
{
    (void)state;
    const struct erasure_version versions[] = {{B("/a"), 5, 0}, {B("/a"), 300, 1}, {B("/b"), 9, 0}};
    struct buf list = {0};
    for (size_t i = 0; i < ARRAY_COUNT(versions); i++)
        erasure_list_append(&list, i ? versions[i - 1].key : BYTES_EMPTY, &versions[i]);
    assert_bytes_equal(buf_bytes(&list), B("\2/a\5\0"
                                           "\0\xac\2\1"
                                           "\2/b\x09\0"));
    struct erasure_cursor cursor = {.list = cursor_of(buf_bytes(&list))};
    for (size_t i = 0; i < ARRAY_COUNT(versions); i++) {
        assert_true(erasure_cursor_next(&cursor));
        assert_bytes_equal(cursor.version.key, versions[i].key);
        assert_int_equal(cursor.version.main, versions[i].main);
        assert_int_equal(cursor.version.sub, versions[i].sub);
    }
    assert_false(erasure_cursor_next(&cursor));
    assert_false(cursor.list.failed);
    buf_release(&list);
}

static void malformed_lists_fit_no_entry(void **state)
{
    (void)state;
    struct buf list = {0};
    assert_true(erasure_list_fits_entry(BYTES_EMPTY));
    assert_false(erasure_list_fits_entry(B("\0\5\0"))); /* no previous key */
    assert_false(erasure_list_fits_entry(B("\7/a\5\0")));
    assert_false(erasure_list_fits_entry(B("\2/a\5")));
    assert_false(erasure_list_fits_entry(B("\2/a\5\0\0")));
    erasure_list_append(&list, BYTES_EMPTY, &(struct erasure_version){B("/a"), KV_PIN_BASE, 0});
    assert_false(erasure_list_fits_entry(buf_bytes(&list)));
    buf_clear(&list);
    erasure_list_append(&list, BYTES_EMPTY, &(struct erasure_version){B("/a"), 1, -1});
    assert_false(erasure_list_fits_entry(buf_bytes(&list)));
    buf_release(&list);
}

/* Cuts list into valid entries, and returns their number. */
static size_t count_entries(struct bytes list, size_t version_count)
{
    struct erasure_cursor cursor = {.list = cursor_of(list)};
    struct buf entry = {0};
    size_t count = 0;
    for (; erasure_cursor_take(&cursor, ERASURE_VERSIONS_MAX, &entry); count++) {
        struct history_change change = {.action = HISTORY_ERASE,
                                        .scope.kind = HISTORY_EVERYTHING,
                                        .revision = 1,
                                        .edits = buf_bytes(&entry)};
        assert_ok(history_change_validate(&change, NULL));
        for (struct erasure_cursor part = {.list = cursor_of(change.edits)};
             erasure_cursor_next(&part);)
            version_count--;
    }
    assert_int_equal(version_count, 0);
    buf_release(&entry);
    return count;
}

static void a_long_list_is_cut_by_count_and_by_size(void **state)
{
    (void)state;
    static uint8_t key[KEY_SIZE_MAX];
    struct buf list = {0};
    append_many(&list, B("/a"), ERASURE_VERSIONS_MAX);
    assert_true(erasure_list_fits_entry(buf_bytes(&list)));
    assert_int_equal(count_entries(buf_bytes(&list), ERASURE_VERSIONS_MAX), 1);
    erasure_list_append(&list, B("/a"), &(struct erasure_version){B("/a"), 5000, 0});
    assert_false(erasure_list_fits_entry(buf_bytes(&list)));
    assert_int_equal(count_entries(buf_bytes(&list), ERASURE_VERSIONS_MAX + 1), 2);
    buf_clear(&list);
    for (size_t i = 0; i < ERASURE_VERSIONS_MAX; i++) {
        key[0] = (uint8_t)i;
        append_many(&list, bytes_of(key, sizeof key), 1);
    }
    assert_true(count_entries(buf_bytes(&list), ERASURE_VERSIONS_MAX) > 1);
    buf_release(&list);
}

static void a_plan_survives_its_encoding(void **state)
{
    (void)state;
    const struct erasure_item items[] = {{ERASURE_FILE, B("/a"), BYTES_EMPTY, 3, 4000},
                                         {ERASURE_FILE, BYTES_EMPTY, BYTES_EMPTY, 0, 0},
                                         {ERASURE_MOVED, B("/b"), B("/c"), 0, 0}};
    struct erasure_plan plan = {
        .versions = B("\2/a\5\0"), .revision = 9, .items = items, .item_count = ARRAY_COUNT(items)};
    struct buf encoded = {0};
    struct arena arena = {0};
    erasure_plan_encode(&plan, &encoded);
    assert_true(erasure_plan_decode(buf_bytes(&encoded), &arena, &plan));
    assert_bytes_equal(plan.versions, B("\2/a\5\0"));
    assert_int_equal(plan.revision, 9);
    assert_int_equal(plan.item_count, ARRAY_COUNT(items));
    for (size_t i = 0; i < ARRAY_COUNT(items); i++) {
        assert_int_equal(plan.items[i].kind, items[i].kind);
        assert_bytes_equal(plan.items[i].key, items[i].key);
        assert_bytes_equal(plan.items[i].other, items[i].other);
        assert_int_equal(plan.items[i].version_count, items[i].version_count);
        assert_int_equal(plan.items[i].bytes, items[i].bytes);
    }
    assert_false(erasure_plan_decode(bytes_of(encoded.data, encoded.size - 1), &arena, &plan));
    assert_false(erasure_plan_decode(B("\x1a\2\x08\x7f"), &arena, &plan)); /* an unknown kind */
    assert_false(erasure_plan_decode(B("\x18\1"), &arena, &plan));         /* a number as item */
    arena_release(&arena);
    buf_release(&encoded);
}

static bool erases(struct entry_request request)
{
    struct blob *payload = entry_request_encode(&request);
    bool is_erasure = entry_request_erases(blob_bytes(payload));
    blob_unref(payload);
    return is_erasure;
}

static void only_the_entry_of_an_erasure_erases(void **state)
{
    (void)state;
    struct entry_request request = {
        .kind = ENTRY_HISTORY, .session = 3, .change = {.action = HISTORY_ERASE, .revision = 1}};
    assert_true(erases(request));
    request.change.action = HISTORY_RESTORE;
    assert_false(erases(request));
    assert_false(erases((struct entry_request){.kind = ENTRY_COMPACT, .compact.revision = 7}));
    assert_false(entry_request_erases(BYTES_EMPTY));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_list_has_the_bytes_of_the_log_format),
        cmocka_unit_test(malformed_lists_fit_no_entry),
        cmocka_unit_test(a_long_list_is_cut_by_count_and_by_size),
        cmocka_unit_test(a_plan_survives_its_encoding),
        cmocka_unit_test(only_the_entry_of_an_erasure_erases),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
