/* What the store refuses of a publish. test_random.c checks what it applies. */
#include "proto/history_edit.h"
#include "proto/rollout.h"
#include "tests/unit/history/fixture.h"

/* Publishes edits in /d, on condition that it is unchanged since the revision since. */
static enum err_code publish(struct tree *tree, kv_rev since, const struct history_edit *edits,
                             size_t count)
{
    struct buf encoded = {0};
    for (size_t i = 0; i < count; i++)
        history_edit_append(&edits[i], &encoded);
    enum err_code code = change(tree, (struct history_change){.action = HISTORY_PUBLISH,
                                                              .scope = scope_of("/d"),
                                                              .unchanged_since = since,
                                                              .edits = buf_bytes(&encoded)});
    buf_release(&encoded);
    return code;
}

static struct history_edit file(const char *key)
{
    return (struct history_edit){
        .key = bytes_of_text(key), .kind = HISTORY_EDIT_BYTES, .data = B("new")};
}

static void a_restore_keeps_the_paths_of_its_edits(void **state)
{
    struct tree *tree = *state;
    struct history_edit edits[] = {file("/d/a"), file("/d/b")};
    struct history_change undo = {.action = HISTORY_RESTORE, .scope = scope_of("/d")};
    struct buf kept = {0};
    assert_ok(put_file(tree, "/d/a", B("old")));
    undo.revision = newest(tree);
    assert_ok(publish(tree, newest(tree), &edits[0], 1));
    undo.unchanged_since = newest(tree);
    assert_ok(put_file(tree, "/d/b", B("other")));
    assert_err(change(tree, undo), CONFLICT);
    undo.edits = B("\xff");
    assert_err(change(tree, undo), INVALID);
    history_edit_append(&edits[1], &kept);
    undo.edits = buf_bytes(&kept);
    kv_rev before = newest(tree);
    assert_ok(change(tree, undo));
    assert_int_equal(newest(tree), before + 1);
    /* Only the kept file differs from the restored state. */
    undo.unchanged_since = newest(tree);
    assert_ok(put_file(tree, "/d/b", B("again")));
    assert_ok(change(tree, undo));
    undo.edits = BYTES_EMPTY;
    assert_err(change(tree, undo), CONFLICT);
    buf_release(&kept);
}

static void applies_only_to_an_unchanged_folder(void **state)
{
    struct tree *tree = *state;
    struct history_edit edit = file("/d/a");
    assert_ok(put_file(tree, "/d/a", B("old")));
    kv_rev first = newest(tree);
    assert_ok(put_file(tree, "/d/b", B("other")));
    assert_err(publish(tree, first, &edit, 1), CONFLICT);
    assert_err(publish(tree, newest(tree) + 1, &edit, 1), FUTURE);
    assert_err(publish(tree, 0, &edit, 1), INVALID);
    assert_ok(put_file(tree, "/d2/a", B("a sibling")));
    assert_ok(publish(tree, first + 1, &edit, 1));

    struct history_change rollback = {.action = HISTORY_RESTORE,
                                      .scope = scope_of("/d"),
                                      .revision = newest(tree) - 1,
                                      .unchanged_since = newest(tree)};
    tree_delete(tree, "/d/b");
    assert_err(change(tree, rollback), CONFLICT);
    assert_true(bytes_equal(value_at(tree, B("/d/a"), 0), B("new")));
    compact_all(tree);
    assert_err(publish(tree, first, &edit, 1), COMPACTED);
}

static void an_invalid_edit_changes_nothing(void **state)
{
    struct tree *tree = *state;
    const struct history_edit invalid[] = {
        file("/d/a"),
        file("/d"),
        file("/d2/a"),
        {.key = B("/d/b"), .kind = HISTORY_EDIT_ATTRIBUTES},
        {.key = B("/d/b"), .kind = HISTORY_EDIT_BYTES, .is_directory = true},
        {.key = B("/d/b"), .kind = HISTORY_EDIT_BYTES, .record = B("\xff")},
        {.key = B("/d/b"), .kind = HISTORY_EDIT_LIST, .data = B("\xff")},
        {.key = B("/d/b"), .kind = HISTORY_EDIT_LIST + 1},
    };
    kv_rev before = newest(tree);
    for (size_t i = 0; i < ARRAY_COUNT(invalid); i++)
        assert_err(publish(tree, before, (struct history_edit[]){file("/d/a"), invalid[i]}, 2),
                   INVALID);
    assert_int_equal(newest(tree), before);
}

static void expired_pieces_are_a_conflict(void **state)
{
    struct tree *tree = *state;
    struct buf list = {0};
    piece_list_append(&list, &(uint64_t){0}, &(struct piece_extent){.id = 7, .size = 1});
    struct history_edit edit = {.key = B("/d/a"), .kind = HISTORY_EDIT_PIECE, .piece = 7};
    assert_err(publish(tree, 1, &edit, 1), CONFLICT);
    edit.kind = HISTORY_EDIT_LIST;
    edit.data = buf_bytes(&list);
    assert_err(publish(tree, 1, &edit, 1), CONFLICT);
    assert_err(change(tree, (struct history_change){.action = HISTORY_PUBLISH,
                                                    .scope = scope_of("/d"),
                                                    .unchanged_since = 1,
                                                    .edits = buf_bytes(&list),
                                                    .are_edits_staged = true}),
               CONFLICT);
    buf_release(&list);
}

static void the_settings_limit_it(void **state)
{
    struct tree *tree = *state;
    struct history_edit edits[] = {file("/d/a"), file("/d/b")};
    edits[0].data = filled('x', 5000);
    assert_ok(put_file(tree, KV_CONFIG_PREFIX "rename_keys", B("1")));
    assert_err(publish(tree, 1, edits, 2), TOO_WIDE);
    assert_ok(put_file(tree, KV_CONFIG_PREFIX "rename_bytes", B("4096")));
    assert_err(publish(tree, 1, edits, 1), TOO_WIDE);
    assert_ok(put_file(tree, KV_CONFIG_PREFIX "max_file_size", B("4096")));
    assert_err(publish(tree, 1, edits, 1), TOO_BIG);
}

/* ---- guards ---- */

/* Publishes key with a guard, the record from which the leader can roll back to a base revision.
 * continues: if the folder has a guard already, keep the base of that one. */
static enum err_code publish_guarded(struct tree *tree, const char *key, bool continues)
{
    struct buf edits = {0};
    struct history_edit edit = file(key);
    history_edit_append(&edit, &edits);
    enum err_code code = change(tree, (struct history_change){.action = HISTORY_PUBLISH,
                                                              .scope = scope_of("/d"),
                                                              .unchanged_since = newest(tree),
                                                              .edits = buf_bytes(&edits),
                                                              .guard = filled('g', 5000),
                                                              .continues_guard = continues});
    buf_release(&edits);
    return code;
}

/* Returns the revision to which the guard of /d would roll back; 0: there is no guard. */
static kv_rev guard_base(struct tree *tree)
{
    return rollout_guard_base(value_at(tree, B(ROLLOUT_GUARD_PREFIX "/d/"), 0), newest(tree));
}

static enum err_code unguard(struct tree *tree, kv_rev published)
{
    return change(tree, (struct history_change){.action = HISTORY_UNGUARD,
                                                .scope = scope_of("/d"),
                                                .unchanged_since = published});
}

static void a_guard_keeps_only_the_base_of_one_that_exists(void **state)
{
    struct tree *tree = *state;
    assert_ok(put_file(tree, "/d/a", B("old")));
    kv_rev good = newest(tree);
    tree_set_level(tree, LEVEL_ROLLOUTS - 1);
    assert_err(publish_guarded(tree, "/d/a", false), INVALID);
    assert_err(unguard(tree, good), INVALID);
    tree_set_level(tree, LEVEL_KNOWN);
    assert_ok(publish_guarded(tree, "/d/a", true));
    assert_ok(publish_guarded(tree, "/d/b", true));
    assert_int_equal(guard_base(tree), good);
    /* That publish no longer has the guard, so this changes nothing. */
    assert_ok(unguard(tree, good + 1));
    assert_int_equal(newest(tree), good + 2);
    assert_ok(publish_guarded(tree, "/d/c", false));
    assert_int_equal(guard_base(tree), good + 2);
    compact_all(tree);
    assert_ok(publish_guarded(tree, "/d/d", true));
    assert_int_equal(guard_base(tree), good + 3); /* the earlier base is compacted */
    assert_ok(unguard(tree, newest(tree)));
    assert_int_equal(guard_base(tree), 0);
    assert_ok(publish_guarded(tree, "/d/e", true));
    assert_int_equal(guard_base(tree), newest(tree) - 1);
}

static void a_guarded_rollback_needs_its_guard_and_ends_it(void **state)
{
    struct tree *tree = *state;
    assert_ok(put_file(tree, "/d/a", B("old")));
    assert_ok(publish_guarded(tree, "/d/a", false));
    assert_ok(publish_guarded(tree, "/d/b", true));
    struct history_change undo = {.action = HISTORY_RESTORE,
                                  .scope = scope_of("/d"),
                                  .revision = newest(tree) - 1,
                                  .unchanged_since = newest(tree),
                                  .ends_guard = true};
    assert_err(change(tree, undo), CONFLICT);
    undo.revision--;
    assert_ok(change(tree, undo));
    assert_int_equal(newest(tree), undo.unchanged_since + 1);
    assert_string_equal(tree_value(tree, "/d/a"), "old");
    assert_int_equal(guard_base(tree), 0);

    assert_ok(publish_guarded(tree, "/d/a", false));
    undo.unchanged_since = newest(tree);
    undo.revision = newest(tree) - 1;
    assert_ok(unguard(tree, newest(tree)));
    assert_err(change(tree, undo), CONFLICT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(applies_only_to_an_unchanged_folder),
        TEST(a_restore_keeps_the_paths_of_its_edits),
        TEST(an_invalid_edit_changes_nothing),
        TEST(expired_pieces_are_a_conflict),
        TEST(the_settings_limit_it),
        TEST(a_guard_keeps_only_the_base_of_one_that_exists),
        TEST(a_guarded_rollback_needs_its_guard_and_ends_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
