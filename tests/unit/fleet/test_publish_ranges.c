/* What a publishing credential gets of a range of files: the guard in front of a real store. */
#include "cluster/fleet/publish_guard.h"
#include "proto/history_edit.h"
#include "tests/unit/history/fixture.h"

#define T bytes_of_text

/* Sends range with a credential for prefix. ret lives until the next change. */
static enum err_code try_range(struct tree *tree, const char *prefix, struct kv_range range,
                               struct kv_range_result *ret)
{
    const struct publisher publisher = {.prefix = T(prefix)};
    const struct publish_request request = {.request = {.kind = SOCKET_RANGE, .range = range}};
    struct publish_guard guard = {.publisher = &publisher, .arena = &tree->arena};
    struct socket_response response = {0};
    struct err err;
    enum err_code code = publish_guard_admit(&guard, &request, &err);
    if (!code)
        code = store_read(tree->store, &guard.main, 0);
    if (!code)
        publish_guard_filter(&guard, &response);
    *ret = response.result.range;
    for (size_t i = 0; i < ret->count; i++) {
        ret->items[i].key = arena_copy(&tree->arena, ret->items[i].key);
        ret->items[i].value = arena_copy(&tree->arena, ret->items[i].value);
    }
    kv_request_release(&guard.main);
    return code;
}

/* Checks the result against expected, which has "KEY=VALUE " for each file, or the error's name. */
static void check(struct tree *tree, const char *prefix, struct kv_range range,
                  const char *expected)
{
    struct kv_range_result found;
    struct buf text = {0};
    enum err_code code = try_range(tree, prefix, range, &found);
    buf_append(&text, T(code ? err_name(code) : ""));
    for (size_t i = 0; i < found.count; i++) {
        const struct kv_item *item = &found.items[i];
        buf_append_format(&text, "%.*s=%.*s ", (int)item->key.size, (const char *)item->key.data,
                          (int)item->value.size, (const char *)item->value.data);
    }
    buf_append_u8(&text, 0);
    assert_string_equal(text.data, expected);
    buf_release(&text);
}

static struct kv_range between(const char *key, const char *end)
{
    return (struct kv_range){.key = T(key), .range_end = T(end)};
}

static struct kv_range all_at(kv_rev revision)
{
    return (struct kv_range){.key = B("/app/"), .range_end = B("/app/\xff"), .revision = revision};
}

static void both_ends_must_begin_with_the_prefix(void **state)
{
    static const char *const keys[] = {"/", "/app", "/app.old", "/app/a", "/app/b", "/app0", "/z"};
    static const char *const refused[][2] = {
        {"", "/app/b"},     {"/", "/app/b"},     {"/app", "/app/b"}, {"/app.", "/app/b"},
        {"/app/", "/app0"}, {"/app/", "/app00"}, {"/app/", "/z"},    {"/app/", "/app"},
        {"/z", "/app/b"},   {"/y", "/zz"}};
    struct tree *tree = *state;
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++)
        assert_ok(put_file(tree, keys[i], B("v")));
    check(tree, "/app/", all_at(0), "/app/a=v /app/b=v ");
    check(tree, "/app/", between("/app/a", "/app/b"), "/app/a=v ");
    for (size_t i = 0; i < ARRAY_COUNT(refused); i++)
        check(tree, "/app/", between(refused[i][0], refused[i][1]), err_name(ERR_DENIED));
    /* An end that precedes the key does not mean "no end", as a single NUL does. */
    check(tree, "/app/", between("/app/b", "/app/"), "");
    check(tree, "/app/", (struct kv_range){.key = B("/app/"), .range_end = bytes_of("", 1)},
          err_name(ERR_DENIED));
}

static void a_prefix_needs_its_final_slash_but_no_leading_one(void **state)
{
    static const char *const invalid[] = {"",           "/app",           ".",
                                          ".concordfs", KV_SYSTEM_PREFIX, (KV_FLEET_PREFIX)};
    struct tree *tree = *state;
    for (size_t i = 0; i < ARRAY_COUNT(invalid); i++) {
        struct publisher publisher = {.name = "ci", .prefix = T(invalid[i])};
        struct buf stored = {0};
        publisher_encode(&publisher, &stored);
        assert_err(publisher_load(buf_bytes(&stored), 0, &publisher, &tree->err), DENIED);
        buf_release(&stored);
    }
    assert_ok(put_file(tree, "app/a", B("own")));
    assert_ok(put_file(tree, "app2/a", B("other")));
    assert_ok(put_file(tree, "/app/a", B("other")));
    check(tree, "app/", between("app/", "app/\xff"), "app/a=own ");
    check(tree, "app/", between("app/", "app2/b"), err_name(ERR_DENIED));
    check(tree, "app/", between("/app/", "app/b"), err_name(ERR_DENIED));
}

static void no_range_reaches_the_system_keys(void **state)
{
    static const char *const refused[][2] = {{KV_META_PREFIX "/app/a", "/app/b"},
                                             {KV_META_PREFIX "/app/a", KV_META_PREFIX "/app/b"},
                                             {KV_DIR_PREFIX "/app", "/app/b"},
                                             {KV_PIECE_PREFIX, "/app/b"},
                                             {KV_LOCK_PREFIX, "/app/b"},
                                             {FLEET_HOST_PREFIX, "/app/b"},
                                             {"/app/", KV_FLEET_END}};
    struct tree *tree = *state;
    assert_ok(put_large(tree, "/app/a", B("v")));
    for (size_t i = 0; i < ARRAY_COUNT(refused); i++) {
        check(tree, "/app/", between(refused[i][0], refused[i][1]), err_name(ERR_DENIED));
        check(tree, "/", between(refused[i][0], refused[i][1]), err_name(ERR_DENIED));
    }
    /* These prefixes are the neighbours of the system range. */
    check(tree, "./", between("./", "./\xff"), "");
    check(tree, ".concordfs./", between(".concordfs./", ".concordfs./\xff"), "");
    check(tree, "/", between("/", "/\xff"), "/app/a=v ");
}

static void a_hard_link_shows_only_its_name_in_the_prefix(void **state)
{
    struct tree *tree = *state;
    assert_ok(put_file(tree, "/secret/a", B("shared")));
    assert_ok(move(tree, "/secret/a", "/app/a", true));
    check(tree, "/app/", between("/app/a", ""), "/app/a=shared ");
    check(tree, "/app/", all_at(0), "/app/a=shared ");
    kv_rev linked = newest(tree);
    tree_delete(tree, "/app/a");
    assert_ok(put_file(tree, "/secret/a", B("later")));
    check(tree, "/app/", all_at(0), "");
    check(tree, "/app/", all_at(linked), "/app/a=shared ");
}

static void a_shared_chunk_shows_only_the_extents_of_the_file(void **state)
{
    struct tree *tree = *state;
    struct buf list = {0};
    struct piece_extent extent = {.id = tree->index + 1, .offset = 6, .size = 3};
    assert_ok(put_large(tree, "/secret/a", B("secretownsecret")));
    piece_list_append(&list, &(uint64_t){0}, &extent);
    assert_ok(apply_op(
        tree,
        (struct kv_op){.kind = KV_OP_PUT,
                       .put = {.key = B("/app/a"), .value = buf_bytes(&list), .is_list = true}}));
    check(tree, "/app/", all_at(0), "/app/a=own ");
    buf_release(&list);
}

static void an_old_revision_shows_what_was_in_the_prefix_then(void **state)
{
    struct tree *tree = *state;
    assert_ok(put_file(tree, "/secret/a", B("secret")));
    assert_ok(put_file(tree, "/app/b", B("old")));
    kv_rev old = newest(tree), pinned = pin(tree, "", "all");
    assert_ok(put_file(tree, "/secret/a", B("public")));
    assert_ok(move(tree, "/secret/a", "/app/a", false));
    assert_ok(move(tree, "/app/b", "/secret/b", false));
    check(tree, "/app/", all_at(old), "/app/b=old ");
    check(tree, "/app/", all_at(0), "/app/a=public ");
    check(tree, "/app/", all_at(newest(tree) + 1), err_name(ERR_FUTURE));
    compact_all(tree);
    check(tree, "/app/", all_at(old), err_name(ERR_COMPACTED));
    check(tree, "/app/", all_at(pinned), "/app/b=old ");
}

static void a_response_is_bounded_whatever_the_request_says(void **state)
{
    struct tree *tree = *state;
    const size_t size = 100000, count = PUBLISH_GUARD_RANGE_BYTES / size + 5;
    struct kv_range range = all_at(0);
    struct kv_range_result found;
    for (size_t i = 0; i < count; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "/app/%03zu", i);
        assert_ok(i % 2 ? put_file(tree, key, filled('x', size))
                        : put_large(tree, key, filled('x', size)));
    }
    /* Sorting would read all values first. */
    range.sort_order = KV_SORT_DESCEND;
    range.sort_target = KV_SORT_VALUE;
    range.limit = INT64_MAX;
    range.size_max = SIZE_MAX;
    assert_ok(try_range(tree, "/app/", range, &found));
    assert_true(found.more);
    assert_in_range(found.count, 1, PUBLISH_GUARD_RANGE_BYTES / size + 1);
    assert_true(found.count && bytes_equal(found.items[0].key, B("/app/000")));
}

static void a_range_omits_the_content_of_a_huge_file(void **state)
{
    struct tree *tree = *state;
    struct kv_range_result found;
    struct buf list = {0};
    assert_ok(put_file(tree, KV_CONFIG_PREFIX "max_file_size", B("1073741824")));
    piece_list_append(&list, &(uint64_t){0}, &(struct piece_extent){.size = 100ULL * MIB});
    assert_ok(apply_op(
        tree,
        (struct kv_op){.kind = KV_OP_PUT,
                       .put = {.key = B("/app/a"), .value = buf_bytes(&list), .is_list = true}}));
    assert_ok(try_range(tree, "/app/", all_at(0), &found));
    assert_true(found.count == 1 && found.items[0].value.size < KIB);
    buf_release(&list);
}

static enum err_code try_paths(struct tree *tree, enum history_query_kind kind, const char *last)
{
    const struct publisher publisher = {.prefix = B("/app/")};
    struct publish_guard guard = {.publisher = &publisher, .arena = &tree->arena};
    struct buf paths = {0};
    history_edit_append(&(struct history_edit){.key = B("/app/a")}, &paths);
    history_edit_append(&(struct history_edit){.key = T(last)}, &paths);
    const struct publish_request request = {
        .request = {.kind = SOCKET_HISTORY_QUERY,
                    .query = {.kind = kind, .edits = buf_bytes(&paths)}}};
    enum err_code code = publish_guard_admit(&guard, &request, &tree->err);
    buf_release(&paths);
    return code;
}

static void each_path_of_a_query_must_be_in_the_prefix(void **state)
{
    static const char *const refused[] = {"", "/app", "/app.old", "/z", (KV_META_PREFIX "/z")};
    for (enum history_query_kind kind = HISTORY_CONTENTS; kind <= HISTORY_LOCKS; kind++) {
        assert_ok(try_paths(*state, kind, "/app/b"));
        for (size_t i = 0; i < ARRAY_COUNT(refused); i++)
            assert_err(try_paths(*state, kind, refused[i]), DENIED);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(both_ends_must_begin_with_the_prefix),
        TEST(a_prefix_needs_its_final_slash_but_no_leading_one),
        TEST(no_range_reaches_the_system_keys),
        TEST(a_hard_link_shows_only_its_name_in_the_prefix),
        TEST(a_shared_chunk_shows_only_the_extents_of_the_file),
        TEST(an_old_revision_shows_what_was_in_the_prefix_then),
        TEST(a_response_is_bounded_whatever_the_request_says),
        TEST(a_range_omits_the_content_of_a_huge_file),
        TEST(each_path_of_a_query_must_be_in_the_prefix),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
