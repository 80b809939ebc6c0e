/* Notes, times, the log of a folder, and pages of differences. */
#include <inttypes.h>

#include "proto/history_edit.h"
#include "tests/unit/history/fixture.h"

static struct note note_of_newest(struct tree *tree, const char *key)
{
    struct note note;
    struct history_result log = query(
        tree, (struct history_query){
                  .kind = HISTORY_LOG, .scope = scope_of(key), .limit = 1, .want_notes = true});
    assert_int_equal(log.count, 1);
    assert_true(note_decode(log.points[0].note, &tree->arena, &note));
    return note;
}

/* Release 2.0 set field 24 when a mount removed a file for which there was no space. */
static void a_note_with_a_former_field_is_read(void **state)
{
    struct tree *tree = *state;
    struct kv_op op = {.kind = KV_OP_PUT, .put.key = B("/a")};
    struct entry_request request = {.kind = ENTRY_TXN,
                                    .author = B("\xc0\x01\x01\x0a\x04host"),
                                    .txn = {.success = &op, .success_count = 1}};
    assert_ok(tree_apply(tree, &request, NULL));
    assert_bytes_equal(note_of_newest(tree, "").host, B("host"));
}

static void a_note_has_author_and_renames(void **state)
{
    struct tree *tree = *state;
    assert_ok(put_file(tree, "/a", B("1")));
    assert_ok(move(tree, "/a", "/b", false));
    struct note note = note_of_newest(tree, "/b");
    assert_bytes_equal(note.host, B("host"));
    assert_int_equal(note.rename_count, 1);
    assert_bytes_equal(note.renames[0].from, B("/a"));
    assert_bytes_equal(note.renames[0].to, B("/b"));

    tree_put(tree, "/b", "without an author");
    assert_int_equal(note_of_newest(tree, "/b").host.size, 0);
}

static void a_note_is_written_only_with_a_save(void **state)
{
    struct tree *tree = *state;
    assert_ok(put_file(tree, KV_LOCK_PREFIX "1/9", B("lock")));
    kv_rev revision = newest(tree);
    assert_ok(apply_op(tree, (struct kv_op){.kind = KV_OP_DELETE, .del = {.key = B("/none")}}));
    assert_int_equal(newest(tree), revision);
    assert_null(value_at(tree, B(KV_NOTE_KEY), 0).data);
}

static void requests_cannot_change_notes_or_pins(void **state)
{
    struct tree *tree = *state;
    assert_ok(put_file(tree, "/d/a", B("1")));
    kv_rev pinned = pin(tree, "/d", "keep");
    assert_err(put_file(tree, KV_NOTE_KEY, B("")), INVALID);
    assert_err(put_file(tree, PIN_NAME_PREFIX "/d/other", B("")), INVALID);
    assert_ok(apply_op(tree, (struct kv_op){.kind = KV_OP_DELETE,
                                            .del = {.key = B(KV_META_PREFIX "/"),
                                                    .range_end = B(KV_SYSTEM_PREFIX "z")}}));
    assert_bytes_equal(value_at(tree, B("/d/a"), pinned), B("1"));
    assert_non_null(value_at(tree, B(KV_NOTE_KEY), 0).data);
}

static void a_note_never_makes_a_delete_fail(void **state)
{
    struct tree *tree = *state;
    for (int i = 0; i < 40; i++) /* beyond the ceiling and its reserve */
        assert_ok(put_file(tree, "/a", filled(i, 100000)));
    assert_ok(put_file(tree, KV_CONFIG_PREFIX "quota", B("1048576")));
    assert_err(put_file(tree, "/b", B("1")), NO_SPACE);
    assert_ok(apply_op(tree, (struct kv_op){.kind = KV_OP_DELETE, .del = {.key = B("/a")}}));
    assert_bytes_equal(note_of_newest(tree, "/a").host, B("host"));
}

static void earlier_levels_refuse_the_new_entries(void **state)
{
    struct tree *tree = *state;
    tree->store->level = LEVEL_FILES;
    assert_err(put_file(tree, "/a", B("1")), INVALID);
    struct entry_request request = {.kind = ENTRY_HISTORY,
                                    .privileged = true,
                                    .change = {.action = HISTORY_PIN, .name = B("x")}};
    assert_err(tree_apply(tree, &request, NULL), INVALID);
}

static struct history_point point_at(struct tree *tree, kv_time time)
{
    return query(tree,
                 (struct history_query){.kind = HISTORY_TIMES, .times = &time, .time_count = 1})
        .points[0];
}

static void times_resolve_over_pauses_gaps_and_compaction(void **state)
{
    enum { COUNT = 300 };
    struct tree *tree = *state;
    struct history_point made[COUNT];
    tree->unchecked = true;
    for (int i = 0; i < COUNT; i++) {
        tree->clock += i % 70 == 69 ? 100000 * SECOND : 0;
        if (i == 100)
            history_skip(tree->store, 1000000000);
        tree_put(tree, "/a", "x");
        made[i] = (struct history_point){.revision = newest(tree), .time = tree->clock};
    }
    assert_false(point_at(tree, tree->clock).is_final);
    for (int first = 0; first < COUNT; first += 150) {
        if (first)
            assert_ok(announce(tree, made[first].revision));
        walk(tree, SIZE_MAX);
        assert_int_equal(point_at(tree, made[first].time - 1).revision, 0);
        for (int i = first; i < COUNT - 1; i++) {
            assert_int_equal(point_at(tree, made[i].time).revision, made[i].revision);
            struct history_point last = point_at(tree, made[i + 1].time - 1);
            assert_int_equal(last.revision, made[i].revision);
            assert_int_equal(last.time, made[i].time);
            assert_true(last.is_final);
        }
    }
    assert_true(point_at(tree, made[COUNT - 1].time).is_final);
    assert_int_equal(point_at(tree, INT64_MAX).revision, newest(tree));
}

/* Returns the steps that the first page of a log takes, within a factor of two. */
static size_t log_steps(struct tree *tree, const char *key)
{
    struct history_query log = {.kind = HISTORY_LOG, .scope = scope_of(key), .limit = 20};
    struct kv_request request = {.kind = KV_HISTORY_QUERY, .query = &log};
    size_t steps = 1;
    while (store_read(tree->store, &request, steps) == ERR_BUSY)
        steps *= 2;
    assert_int_equal(request.history->count, 20);
    kv_request_release(&request);
    return steps;
}

static void put_many(struct tree *tree, const char *folder, int count)
{
    char key[32];
    tree->unchecked = true;
    for (int i = 0; i < count; i++) {
        snprintf(key, sizeof key, "%s/%d", folder, i);
        tree_put(tree, key, "x");
    }
}

static void the_cost_of_a_log_does_not_grow_with_other_revisions(void **state)
{
    struct tree *tree = *state;
    put_many(tree, "/quiet", 30);
    put_many(tree, "/busy", 100);
    size_t quiet = log_steps(tree, "/quiet"), busy = log_steps(tree, "/busy");
    put_many(tree, "/busy", 5000);
    assert_int_equal(log_steps(tree, "/quiet"), quiet);
    assert_true(log_steps(tree, "/busy") <= 2 * busy);
}

static void put_batches(struct tree *tree, const char *folder, int count, int keys_each)
{
    char keys[100][32];
    struct kv_op ops[100];
    tree->unchecked = true;
    for (int i = 0; i < count; i++) {
        for (int k = 0; k < keys_each; k++) {
            snprintf(keys[k], sizeof keys[k], "%s/%d", folder, i * keys_each + k);
            ops[k] = (struct kv_op){.kind = KV_OP_PUT, .put = {.key = bytes_of_text(keys[k])}};
        }
        assert_ok(tree_ops(tree, ops, (size_t)keys_each, NULL));
    }
}

/* Returns the steps for the events of one revision that fills a new folder, within a factor of two.
 */
static size_t new_folder_steps(struct tree *tree, const char *folder, int keys)
{
    put_batches(tree, folder, 1, keys);
    struct history_query missed = {.kind = HISTORY_EVENTS,
                                   .revision = newest(tree) - 1,
                                   .other = newest(tree),
                                   .is_internal = true};
    struct kv_request request = {.kind = KV_HISTORY_QUERY, .query = &missed};
    size_t steps = 1;
    while (store_read(tree->store, &request, steps) == ERR_BUSY)
        steps *= 2;
    assert_int_equal(request.history->count, keys);
    kv_request_release(&request);
    return steps;
}

static void missed_events_cost_in_proportion_to_their_number(void **state)
{
    tree_put(*state, "/first", "x");
    size_t few = new_folder_steps(*state, "/few", 6);
    assert_in_range(new_folder_steps(*state, "/many", 96), few, 32 * few);
}

static void a_search_that_reaches_its_bound_can_be_continued(void **state)
{
    struct tree *tree = *state;
    /* So many keys in the folder, and so many later revisions outside it, that one query gives up
     * before its first result. */
    put_batches(tree, "/wide", 1300, 100);
    kv_rev last = newest(tree);
    put_batches(tree, "/other", 41000, 1);
    struct history_query log = {.kind = HISTORY_LOG, .scope = scope_of("/wide"), .limit = 5};
    struct history_result page = query(tree, log);
    assert_int_equal(page.count, 0);
    assert_in_range(page.next, last, last + 2000);
    log.revision = page.next;
    page = query(tree, log);
    assert_int_equal(page.count, 5);
    assert_int_equal(page.points[0].revision, last);
    assert_int_equal(page.next, last - 5);
}

/* A client can name any key, also one outside the scope or among the records. */
static void a_page_of_differences_begins_after_any_key(void **state)
{
    static const char *const keys[] = {".a", "/a", "/d", "/d-", "/d/e", "/d/e/f", "/d/g", "/d0"};
    static const char *const others[] = {"", "/d/", KV_SYSTEM_PREFIX, (KV_DIR_PREFIX "/d"), "\xff"};
    const struct history_scope scopes[] = {
        scope_of("/d"), {HISTORY_FILE, B("/d")}, {HISTORY_EVERYTHING, BYTES_EMPTY}};
    struct tree *tree = *state;
    assert_ok(put_file(tree, "/first", B("1")));
    kv_rev first = newest(tree);
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        assert_ok(put_file(tree, keys[i], B("1")));
        tree_mkdir(tree, keys[i]);
    }
    for (size_t i = 0; i < ARRAY_COUNT(keys) + ARRAY_COUNT(others); i++) {
        const char *after = i < ARRAY_COUNT(keys) ? keys[i] : others[i - ARRAY_COUNT(keys)];
        /* From revision 0, the trees are walked. From a later one, the changed keys are read. */
        for (size_t k = 0; k < 2 * ARRAY_COUNT(scopes); k++) {
            struct history_query diff = {.kind = HISTORY_DIFF,
                                         .scope = scopes[k / 2],
                                         .revision = k % 2 ? first : 0,
                                         .after = bytes_of_text(after),
                                         .has_after = true,
                                         .limit = 1};
            struct history_result page = query(tree, diff);
            assert_true(page.count || !page.more);
            for (size_t d = 0; d < page.count; d++)
                assert_true(bytes_compare(page.differences[d].key, diff.after) > 0);
        }
    }
}

/* Sends request with the keys, and checks its answers. expected has a "|" after each. */
static void check_answers(struct tree *tree, struct history_query request, const char *const *keys,
                          size_t count, const char *expected)
{
    struct buf paths = {0}, text = {0};
    for (size_t i = 0; i < count; i++)
        history_edit_append(&(struct history_edit){.key = bytes_of_text(keys[i])}, &paths);
    request.edits = buf_bytes(&paths);
    struct history_result result = query(tree, request);
    for (size_t i = 0; i < result.answer_count; i++) {
        struct bytes answer = result.answers[i];
        buf_append(&text, answer.size > 8 ? B("long") : answer);
        buf_append_u8(&text, '|');
    }
    buf_append_u8(&text, 0);
    assert_string_equal(text.data, expected);
    buf_release(&paths);
    buf_release(&text);
}

static void contents_are_read_at_their_own_revisions(void **state)
{
    static const char *const keys[] = {"/d/f", "/d/f", "/d/none", "/d/f", "/d/large"};
    struct tree *tree = *state;
    assert_ok(put_file(tree, "/d/f", B("old")));
    kv_rev old = newest(tree), pinned = pin(tree, "/d", "kept");
    assert_ok(put_file(tree, "/d/f", B("new")));
    assert_ok(put_large(tree, "/d/large", B("chunk")));
    const kv_rev revisions[] = {newest(tree), old, old, pinned, newest(tree)};
    struct history_query request = {
        .kind = HISTORY_CONTENTS, .revisions = revisions, .revision_count = ARRAY_COUNT(keys)};
    check_answers(tree, request, keys, ARRAY_COUNT(keys), "new|old||old|chunk|");
    compact_all(tree);
    check_answers(tree, request, keys, ARRAY_COUNT(keys), "new|||old|chunk|");
    assert_ok(pin_action(tree, HISTORY_UNPIN, "/d", "kept"));
    request.revision_count = 4;
    check_answers(tree, request, keys, ARRAY_COUNT(keys), "new||||");
}

static void a_result_of_contents_is_bounded(void **state)
{
    static const char *const keys[] = {"/f", "/f", "/f", "/f", "/f"};
    static const uint8_t content[CLIENT_CHUNK_BYTES];
    struct tree *tree = *state;
    assert_ok(put_file(tree, "/f", bytes_of(content, sizeof content)));
    kv_rev now = newest(tree);
    const struct history_query request = {.kind = HISTORY_CONTENTS,
                                          .revisions = (kv_rev[]){now, now, now, now, now},
                                          .revision_count = ARRAY_COUNT(keys)};
    check_answers(tree, request, keys, ARRAY_COUNT(keys), "long|long|long|");
}

static void a_lock_protects_its_file_and_the_companions(void **state)
{
    static const char *const keys[] = {"/db", "/db-wal", "/other", "/other-wal", "/none"};
    const struct history_query request = {.kind = HISTORY_LOCKS};
    struct tree *tree = *state;
    char lock[64];
    assert_ok(put_file(tree, "/db", B("1")));
    assert_ok(put_file(tree, "/other", B("1")));
    check_answers(tree, request, keys, ARRAY_COUNT(keys), "|||||");
    struct history_result listing =
        query(tree, (struct history_query){.kind = HISTORY_DIFF, .scope = scope_of("/db")});
    (void)snprintf(lock, sizeof lock, KV_LOCK_PREFIX "%016" PRIx64 "/9",
                   listing.differences[0].after.meta.file_id);
    assert_ok(apply_op(
        tree, (struct kv_op){.kind = KV_OP_PUT, .put = {.key = bytes_of_text(lock), .lease = 9}}));
    check_answers(tree, request, keys, ARRAY_COUNT(keys), "locked|locked||||");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_note_has_author_and_renames),
        TEST(a_note_with_a_former_field_is_read),
        TEST(a_note_is_written_only_with_a_save),
        TEST(requests_cannot_change_notes_or_pins),
        TEST(a_note_never_makes_a_delete_fail),
        TEST(earlier_levels_refuse_the_new_entries),
        TEST(times_resolve_over_pauses_gaps_and_compaction),
        TEST(the_cost_of_a_log_does_not_grow_with_other_revisions),
        TEST(missed_events_cost_in_proportion_to_their_number),
        TEST(a_search_that_reaches_its_bound_can_be_continued),
        TEST(a_page_of_differences_begins_after_any_key),
        TEST(contents_are_read_at_their_own_revisions),
        TEST(a_result_of_contents_is_bounded),
        TEST(a_lock_protects_its_file_and_the_companions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
