/* HISTORY_UNDO, and keys with a lease in restores, publishes and undos. */
#include "proto/history_edit.h"
#include "proto/level.h"
#include "proto/revision_set.h"
#include "tests/unit/history/fixture.h"

enum { COMMAND_MAX = 16 };

/* The revisions of the command that a test undoes. */
static struct {
    kv_rev revisions[COMMAND_MAX];
    size_t count;
} command;

static int setup_undo(void **state)
{
    setup(state);
    command.count = 0;
    return 0;
}

#define UNDO_TEST(test) cmocka_unit_test_setup_teardown(test, setup_undo, teardown)

/* Adds the newest revision to the command. */
static void own(struct tree *tree)
{
    command.revisions[command.count++] = newest(tree);
}

static void set_mode(struct tree *tree, const char *key, uint32_t mode)
{
    struct kv_name name = name_of(tree, "/", key + 1);
    struct meta meta;
    assert_ok(meta_decode(name.meta, &tree->arena, &meta));
    meta.for_create = name.create_revision;
    meta.has_mode = true;
    meta.mode = mode;
    tree_meta(tree, key, &meta);
}

static struct meta meta_of(struct tree *tree, const char *key)
{
    struct history_query listing = {.kind = HISTORY_DIFF,
                                    .scope = {HISTORY_FILE, bytes_of_text(key)}};
    struct history_result result = query(tree, listing);
    assert_int_equal(result.count, 1);
    return result.differences[0].after.meta;
}

static void make_folder(struct tree *tree, const char *key)
{
    tree_record(tree, KV_DIR_PREFIX, key,
                &(struct meta){.type = META_DIRECTORY, .has_mode = true, .mode = 0700});
}

static void assert_value(struct tree *tree, const char *key, const char *wanted)
{
    struct bytes value = value_at(tree, bytes_of_text(key), 0);
    assert_true(wanted ? value.data && bytes_equal(value, bytes_of_text(wanted)) : !value.data);
}

static enum err_code undo(struct tree *tree, const char *key)
{
    struct buf set = {0};
    revision_set_encode(command.revisions, command.count, &set);
    enum err_code code = change(tree, (struct history_change){.action = HISTORY_UNDO,
                                                              .scope = scope_of(key),
                                                              .undone = buf_bytes(&set)});
    buf_release(&set);
    validate(tree);
    return code;
}

/* Checks that the plan of the undo ends with this obstacle at key, and that the undo changes
 * nothing. It fails for an overlap, and otherwise only skips the key. */
static void assert_obstacle(struct tree *tree, const char *key, enum history_obstacle wanted)
{
    struct buf set = {0};
    revision_set_encode(command.revisions, command.count, &set);
    struct history_result plan = query(tree, (struct history_query){.kind = HISTORY_UNDO_PLAN,
                                                                    .scope = scope_of(""),
                                                                    .undone = buf_bytes(&set)});
    buf_release(&set);
    assert_true(plan.count > 0 &&
                bytes_equal(plan.differences[plan.count - 1].key, bytes_of_text(key)));
    assert_int_equal(plan.differences[plan.count - 1].obstacle, wanted);
    kv_rev before = newest(tree);
    assert_int_equal(undo(tree, ""), history_is_overlap(wanted) ? ERR_CONFLICT : ERR_OK);
    assert_int_equal(newest(tree), before);
}

static void interleaved_changes_stay_and_times_are_new(void **state)
{
    struct tree *tree = *state;
    tree_put(tree, "/a", "1");
    tree_put(tree, "/b", "1");
    tree_delete(tree, "/a");
    own(tree);
    tree_put(tree, "/b", "2");
    tree_put(tree, "/c", "other");
    tree_put(tree, "/b", "3");
    own(tree);
    kv_rev before = newest(tree);
    kv_time last = meta_of(tree, "/b").mtime;
    assert_ok(undo(tree, ""));
    assert_int_equal(newest(tree), before + 1);
    assert_value(tree, "/a", "1");
    assert_value(tree, "/b", "2");
    assert_value(tree, "/c", "other");
    assert_true(meta_of(tree, "/a").mtime > last && meta_of(tree, "/b").mtime > last);
    assert_ok(undo(tree, ""));
    assert_int_equal(newest(tree), before + 1);
}

static void a_change_since_or_between_is_an_overlap(void **state)
{
    struct tree *tree = *state;
    tree_put(tree, "/a", "1");
    tree_put(tree, "/a", "2");
    own(tree);
    tree_put(tree, "/a", "other");
    assert_obstacle(tree, "/a", HISTORY_CHANGED_SINCE);
    tree_delete(tree, "/a");
    assert_obstacle(tree, "/a", HISTORY_CHANGED_SINCE);
    tree_put(tree, "/a", "3");
    own(tree);
    assert_obstacle(tree, "/a", HISTORY_CHANGED_BETWEEN);
}

static void content_and_attributes_merge_without_privileges(void **state)
{
    struct tree *tree = *state;
    tree_put(tree, "/a", "1");
    set_mode(tree, "/a", 0600);
    set_mode(tree, "/a", 0666);
    own(tree);
    tree_put(tree, "/a", "other");
    assert_ok(undo(tree, ""));
    assert_value(tree, "/a", "other");
    assert_int_equal(meta_of(tree, "/a").mode, 0600);
    /* Undoing this chmod would make content that someone else has written set-user-ID. */
    set_mode(tree, "/a", 04755);
    set_mode(tree, "/a", 0777);
    command.count = 0;
    own(tree);
    tree_put(tree, "/a", "anybody's");
    assert_obstacle(tree, "/a", HISTORY_CHANGED_SINCE);
}

static void folders_must_be_empty_to_go_and_present_to_be_filled(void **state)
{
    struct tree *tree = *state;
    make_folder(tree, "/d");
    own(tree);
    tree_put(tree, "/d/other", "1");
    assert_obstacle(tree, "/d/other", HISTORY_IN_THE_WAY);
    command.count = 0;
    tree_delete(tree, "/d/other");
    own(tree);
    tree_delete(tree, KV_DIR_PREFIX "/d");
    assert_obstacle(tree, "/d", HISTORY_FOLDER_GONE);
    make_folder(tree, "/d");
    make_folder(tree, "/d/other");
    assert_obstacle(tree, "/d/other", HISTORY_IN_THE_WAY);
}

static void hard_links_are_written_through_and_rejoined(void **state)
{
    struct tree *tree = *state;
    assert_ok(put_large(tree, "/a", filled('1', 3000)));
    assert_ok(move(tree, "/a", "/b", true));
    assert_ok(put_file(tree, "/a", B("2")));
    own(tree);
    assert_ok(move(tree, "/a", "/c", true));
    assert_ok(undo(tree, "/a"));
    assert_true(bytes_equal(value_at(tree, B("/c"), 0), filled('1', 3000)));
    command.count = 0;
    tree_delete(tree, "/b");
    own(tree);
    assert_ok(undo(tree, "/b"));
    assert_int_equal(meta_of(tree, "/b").file_id, meta_of(tree, "/a").file_id);
    assert_int_equal(meta_of(tree, "/c").links, 3);
    tree_delete(tree, "/b");
    assert_ok(put_file(tree, "/a", B("other")));
    assert_obstacle(tree, "/b", HISTORY_LINK_CHANGED);
}

static void limits_levels_and_compaction_refuse(void **state)
{
    struct tree *tree = *state;
    make_folder(tree, "/d");
    tree_put(tree, "/d/a", "1");
    tree_put(tree, "/d/b", "1");
    assert_ok(move(tree, "/d", "/e", false));
    own(tree);
    tree->store->level = LEVEL_MOUNTS;
    assert_err(undo(tree, ""), INVALID);
    tree->store->level = LEVEL_KNOWN;
    assert_ok(put_file(tree, KV_CONFIG_PREFIX "rename_keys", B("1")));
    assert_err(undo(tree, ""), TOO_WIDE);
    assert_ok(put_file(tree, KV_CONFIG_PREFIX "rename_keys", B("2")));
    assert_ok(undo(tree, ""));
    assert_value(tree, "/d/b", "1");
    assert_ok(announce(tree, command.revisions[0]));
    assert_err(undo(tree, ""), COMPACTED);
    command.revisions[0] = newest(tree) + 1;
    assert_err(undo(tree, ""), FUTURE);
    command.count = 0;
    assert_err(undo(tree, ""), INVALID);
}

static void put_leased(struct tree *tree, const char *key)
{
    assert_ok(apply_op(
        tree, (struct kv_op){
                  .kind = KV_OP_PUT,
                  .put = {.key = bytes_of_text(key), .value = B("up"), .lease = PIECE_LEASE}}));
}

static void an_undo_leaves_keys_with_a_lease(void **state)
{
    struct tree *tree = *state;
    put_leased(tree, "/lock");
    own(tree);
    assert_obstacle(tree, "/lock", HISTORY_HAS_LEASE);
    tree_delete(tree, "/lock");
    command.revisions[0] = newest(tree);
    assert_obstacle(tree, "/lock", HISTORY_HAS_LEASE);
}

static void a_restore_leaves_keys_with_a_lease_also_from_a_pin(void **state)
{
    struct tree *tree = *state;
    struct history_change request = {
        .action = HISTORY_PIN, .scope = scope_of(""), .name = B("p"), .skips_leases = true};
    put_leased(tree, "/ended");
    tree_put(tree, "/conf", "good");
    assert_ok(change(tree, request));
    const kv_rev sources[] = {newest(tree), KV_PIN_BASE + newest(tree)};
    tree_delete(tree, "/ended");
    make_folder(tree, "/d");
    for (size_t i = 0; i < ARRAY_COUNT(sources); i++) {
        tree_put(tree, "/conf", "bad");
        request = (struct history_change){.action = HISTORY_RESTORE,
                                          .scope = scope_of(""),
                                          .revision = sources[i],
                                          .unchanged_since = newest(tree),
                                          .skips_leases = true};
        put_leased(tree, "/d/held");
        assert_ok(change(tree, request));
        assert_value(tree, "/conf", "good");
        assert_value(tree, "/ended", NULL);
        assert_int_equal(name_of(tree, "/d/", "held").lease, PIECE_LEASE);
        assert_true(name_of(tree, "/", "d").directory_record.size > 0);
    }
}

static void a_publish_leaves_keys_with_a_lease(void **state)
{
    struct tree *tree = *state;
    struct buf edits = {0};
    put_leased(tree, "/a");
    put_leased(tree, "/b");
    history_edit_append(&(struct history_edit){.key = B("/a")}, &edits);
    history_edit_append(&(struct history_edit){.key = B("/b"), .kind = HISTORY_EDIT_BYTES}, &edits);
    kv_rev before = newest(tree);
    assert_ok(change(tree, (struct history_change){.action = HISTORY_PUBLISH,
                                                   .scope = scope_of(""),
                                                   .unchanged_since = before,
                                                   .edits = buf_bytes(&edits),
                                                   .skips_leases = true}));
    assert_int_equal(newest(tree), before);
    buf_release(&edits);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        UNDO_TEST(interleaved_changes_stay_and_times_are_new),
        UNDO_TEST(a_change_since_or_between_is_an_overlap),
        UNDO_TEST(content_and_attributes_merge_without_privileges),
        UNDO_TEST(folders_must_be_empty_to_go_and_present_to_be_filled),
        UNDO_TEST(hard_links_are_written_through_and_rejoined),
        UNDO_TEST(limits_levels_and_compaction_refuse),
        UNDO_TEST(an_undo_leaves_keys_with_a_lease),
        UNDO_TEST(a_restore_leaves_keys_with_a_lease_also_from_a_pin),
        UNDO_TEST(a_publish_leaves_keys_with_a_lease),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
