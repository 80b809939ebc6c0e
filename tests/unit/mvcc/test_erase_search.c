/* mvcc/history/erasure_search.c against a plain search of each version. The contents have three
 * letters, so the text often lies across pieces, holes and overwritten bytes. SEEDS sets the number
 * of runs. */
#include "mvcc/index/pinned.h"
#include "proto/base/rand.h"
#include "tests/unit/mvcc/erase_fixture.h"

enum { STEPS = 40, PIECES_MAX = 4 * STEPS, TEXT_SIZE = 5 };

/* "/d/a" is the path of the search. Its neighbours sort before, between and after its keys. */
static const char *const keys[] = {"/d/0", "/d/a.x", "/d/a/1", "/d/a/2", "/d/a/s/3", "/d/b"};

struct run {
    struct rig *rig;
    struct rand rand;
    struct bytes text, pieces[PIECES_MAX + 1];
    size_t found_count, unpacked_count, page_count; /* of all runs */
};

static size_t below(struct run *run, size_t bound)
{
    return (size_t)rand_below(&run->rand, bound);
}

static struct bytes random_content(struct run *run, size_t size)
{
    uint8_t *data = arena_alloc(&run->rig->arena, size);
    for (size_t i = 0; i < size; i++)
        data[i] = (uint8_t) "\0ab"[below(run, 3)];
    return bytes_of(data, size);
}

/* ---- changes ---- */

static uint64_t add_piece(struct run *run)
{
    uint64_t id = ++run->rig->piece_id;
    run->pieces[id] = random_content(run, 1 + below(run, 60));
    assert_ok(run_put(run->rig, (struct kv_put){.key = piece_key(id, &run->rig->arena),
                                                .value = run->pieces[id],
                                                .lease = PIECE_LEASE}));
    return id;
}

static struct bytes list_of(struct run *run, const struct head *head)
{
    struct view view = view_open(store_backend(run->rig->member.store));
    struct bytes list = BYTES_EMPTY;
    if (head->list_size)
        assert_ok(large_list(&view, head, &run->rig->arena, &list, NULL));
    view_release(&view);
    return list;
}

/* Keeps parts of the file's pieces, and adds new ones and holes. */
static void patch_file(struct run *run, const char *key)
{
    struct view view = view_open(store_backend(run->rig->member.store));
    struct head head;
    if (index_get(&view, bytes_of_text(key), newest(run->rig), NULL, &head, NULL, NULL))
        head = (struct head){0};
    view_release(&view);
    struct piece_cursor cursor = {.list = cursor_of(list_of(run, &head))};
    struct piece_extent extent;
    struct buf list = {0};
    uint64_t last = 0;
    while (piece_cursor_next(&cursor, &extent)) {
        uint64_t cut = below(run, 3) ? 0 : below(run, extent.size);
        extent.offset += extent.id && below(run, 2) ? cut : 0;
        extent.size -= cut;
        if (below(run, 6))
            piece_list_append(&list, &last, &extent);
    }
    for (size_t count = 1 + below(run, 3); count--;) {
        uint64_t id = count && !below(run, 3) ? 0 : add_piece(run);
        extent = (struct piece_extent){id, 0, id ? run->pieces[id].size : 1 + below(run, 9)};
        piece_list_append(&list, &last, &extent);
    }
    assert_ok(run_put(run->rig, (struct kv_put){.key = bytes_of_text(key),
                                                .value = keep_buf(run->rig, &list),
                                                .is_list = true}));
}

static void take_step(struct run *run)
{
    const char *key = keys[below(run, ARRAY_COUNT(keys))];
    size_t kind = below(run, 20);
    if (kind < 10)
        patch_file(run, key);
    else if (kind < 14)
        assert_ok(run_put(
            run->rig, (struct kv_put){.key = bytes_of_text(key),
                                      .value = random_content(run, kind < 13 ? 90 : ROW_SIZE)}));
    else if (kind < 15)
        delete_file(run->rig, key);
    else if (kind < 17)
        (void)move(run->rig, key, keys[below(run, ARRAY_COUNT(keys))], false);
    else if (kind < 19)
        (void)pin(run->rig, kind == 17 ? "one" : "two", 0);
    else
        (void)unpin(run->rig, "one");
}

/* ---- the expected result ---- */

static bool has_text(const struct run *run, struct bytes data)
{
    return data.size && memmem(data.data, data.size, run->text.data, run->text.size);
}

static bool is_in_content(struct run *run, const struct version *version)
{
    struct view view = view_open(store_backend(run->rig->member.store));
    struct bytes content;
    struct head head;
    assert_ok(index_get_exact(&view, version->key, version->head.mod, &run->rig->arena, &head,
                              &content, NULL));
    view_release(&view);
    return has_text(run, content);
}

static bool is_in_a_piece(struct run *run, const struct version *version)
{
    struct piece_cursor cursor = {.list = cursor_of(list_of(run, &version->head))};
    for (struct piece_extent extent; piece_cursor_next(&cursor, &extent);)
        if (extent.id && has_text(run, run->pieces[extent.id]))
            return true;
    return false;
}

static void expect(struct run *run, kv_rev since, struct buf *found, struct buf *unpacked)
{
    struct versions all = read_versions(run->rig);
    for (const struct version *version = all.items; version < all.items + all.count; version++) {
        struct bytes copied = pin_copied_key(version->key);
        bool is_current = version == all.items || !bytes_equal(version[-1].key, version->key);
        if (!history_is_within(copied.size ? copied : version->key, B("/d/a")) ||
            version->head.is_tombstone || version->head.mod.main <= since)
            continue;
        if (is_in_content(run, version))
            list_version(found, version);
        else if (is_in_a_piece(run, version))
            list_version(is_current && !copied.size ? unpacked : found, version);
    }
}

/* ---- the search ---- */

/* Appends list in the form of list_version, which repeats each key. */
static void append_plain(struct buf *ret, struct bytes list)
{
    for (struct erasure_cursor cursor = {.list = cursor_of(list)}; erasure_cursor_next(&cursor);)
        erasure_list_append(ret, BYTES_EMPTY, &cursor.version);
}

static enum err_code read_page(struct rig *rig, const struct history_query *query,
                               struct erasure_page *ret)
{
    struct kv_request request = {.kind = KV_HISTORY_QUERY, .query = query};
    enum err_code code = store_read(rig->member.store, &request, 0);
    *ret = (struct erasure_page){0};
    assert_true(code ||
                erasure_page_decode(arena_copy(&rig->arena, request.history->erasure), ret));
    kv_request_release(&request);
    return code;
}

static void search_and_check(struct run *run, kv_rev since, uint32_t limit)
{
    struct history_query query = {.kind = HISTORY_ERASE_SEARCH,
                                  .scope = {HISTORY_TREE, B("/d/a")},
                                  .text = run->text,
                                  .revision = since,
                                  .limit = limit};
    struct buf found = {0}, unpacked = {0}, wanted = {0}, wanted_unpacked = {0};
    struct erasure_page page;
    do {
        assert_ok(read_page(run->rig, &query, &page));
        append_plain(&found, page.versions);
        append_plain(&unpacked, page.unpacked);
        query.bookmark = page.bookmark;
        run->page_count++;
    } while (page.bookmark.size);
    expect(run, since, &wanted, &wanted_unpacked);
    run->found_count += found.size;
    run->unpacked_count += unpacked.size;
    assert_true(bytes_equal(keep_buf(run->rig, &found), keep_buf(run->rig, &wanted)));
    assert_true(bytes_equal(keep_buf(run->rig, &unpacked), keep_buf(run->rig, &wanted_unpacked)));
}

static void a_search_finds_exactly_the_versions_that_have_the_text(void **state)
{
    (void)state;
    const char *seeds = getenv("SEEDS");
    uint64_t count = seeds ? strtoull(seeds, NULL, 10) : test_repetitions(300, 3000);
    struct run run = {0};
    for (uint64_t seed = 1; seed <= count; seed++) {
        run.rig = rig_new();
        rand_init(&run.rand, seed);
        run.text = seed % 10 ? random_content(&run, TEXT_SIZE) : bytes_of("\0\0\0\0\0", TEXT_SIZE);
        patch_file(&run, "/d/a/1");
        for (size_t step = 1; step < STEPS; step++)
            take_step(&run);
        search_and_check(&run, 0, 0);
        search_and_check(&run, 0, 1 + (uint32_t)below(&run, 7));
        search_and_check(&run, (kv_rev)below(&run, (size_t)newest(run.rig)), 3);
        rig_free(run.rig);
    }
    assert_true(run.found_count > 0);
    assert_true(run.unpacked_count > 0);
    assert_true(run.page_count > 6 * count);
}

static void the_versions_of_a_growing_file_share_the_search_of_their_pieces(void **state)
{
    (void)state;
    enum { APPENDS = 200 };
    struct rig *rig = rig_new();
    struct history_query query = {.kind = HISTORY_ERASE_SEARCH,
                                  .scope.kind = HISTORY_EVERYTHING,
                                  .text = B("no"),
                                  .limit = 9};
    struct erasure_page page;
    uint64_t searched = 0;
    put(rig, "/d/log", ROW_SIZE);
    for (size_t i = 0; i < APPENDS; i++)
        append_piece(rig, "/d/log");
    do {
        assert_ok(read_page(rig, &query, &page));
        searched += page.searched_bytes;
        query.bookmark = page.bookmark;
    } while (page.bookmark.size);
    assert_in_range(searched, APPENDS * INLINE_SIZE, 2 * (ROW_SIZE + APPENDS * INLINE_SIZE));
    rig_free(rig);
}

static void a_file_that_changes_after_the_search_still_has_the_text(void **state)
{
    (void)state;
    struct rig *rig = rig_new();
    struct history_query query = {
        .kind = HISTORY_ERASE_SEARCH, .scope.kind = HISTORY_EVERYTHING, .text = B("<content-1>")};
    struct kv_request request = {.kind = KV_HISTORY_QUERY, .query = &query};
    struct erasure_page page;
    struct erasure_plan plan;
    kv_rev searched = put(rig, "/d/log", ROW_SIZE);
    assert_ok(read_page(rig, &query, &page));
    append_piece(rig, "/d/log");
    query.kind = HISTORY_ERASE_FOUND_PLAN;
    query.revision = searched;
    query.versions = page.versions;
    assert_ok(store_read(rig->member.store, &request, 0));
    assert_true(erasure_plan_decode(request.history->erasure, &rig->arena, &plan));
    assert_int_equal(plan.items[0].kind, ERASURE_CURRENT);
    kv_request_release(&request);
    rig_free(rig);
}

static void bad_queries_are_refused(void **state)
{
    (void)state;
    struct rig *rig = rig_new();
    struct history_query query = {.kind = HISTORY_ERASE_SEARCH, .scope = {HISTORY_TREE, B("/d")}};
    struct erasure_page page;
    struct rand rand;
    assert_err(read_page(rig, &query, &page), INVALID);
    query.text = B("content");
    assert_err(read_page(rig, &query, &page), NOT_FOUND);
    put_pieces(rig, "/d/a", 4);
    rand_init(&rand, 1);
    for (int i = 0; i < 300; i++) {
        uint8_t bookmark[24];
        for (size_t k = 0; k < sizeof bookmark; k++)
            bookmark[k] = (uint8_t)rand_below(&rand, k % 4 ? 256 : 6);
        query.bookmark = bytes_of(bookmark, 1 + rand_below(&rand, sizeof bookmark));
        enum err_code code = read_page(rig, &query, &page);
        assert_true(code == ERR_OK || code == ERR_INVALID);
    }
    rig_free(rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_search_finds_exactly_the_versions_that_have_the_text),
        cmocka_unit_test(the_versions_of_a_growing_file_share_the_search_of_their_pieces),
        cmocka_unit_test(a_file_that_changes_after_the_search_still_has_the_text),
        cmocka_unit_test(bad_queries_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
