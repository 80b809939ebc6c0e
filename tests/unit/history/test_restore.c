/* Restores and pins, case by case. test_random.c combines them. */
#include "proto/fleet_range.h"
#include "proto/rollout.h"
#include "tests/unit/history/fixture.h"

static struct meta meta_of(struct tree *tree, struct bytes record)
{
    struct meta meta;
    assert_ok(meta_decode(record, &tree->arena, &meta));
    return meta;
}

static struct store_history usage(struct tree *tree)
{
    struct store_history history;
    store_history_get(tree->store, &history);
    return history;
}

static void only_what_differs_is_written(void **state)
{
    struct tree *tree = *state;
    tree_put(tree, "/d/same", "1");
    tree_put(tree, "/d/changed", "old");
    tree_put(tree, "/d/mode", "1");
    tree_put(tree, "/d.txt", "outside");
    kv_rev then = newest(tree);
    tree_put(tree, "/d/changed", "new");
    tree_meta(tree, "/d/mode", &(struct meta){.for_create = then - 1, .has_mode = true});
    tree_put(tree, "/d/added", "1");
    tree_put(tree, "/d.txt", "kept");
    kv_rev before = newest(tree);
    assert_ok(restore(tree, "/d", then));
    assert_int_equal(newest(tree), before + 1);
    assert_string_equal(tree_names(tree, "/d/"), "changed mode same");
    assert_string_equal(tree_value(tree, "/d/changed"), "old");
    assert_string_equal(tree_value(tree, "/d.txt"), "kept");
    assert_true(name_of(tree, "/d/", "same").mod_revision <= then);
    assert_true(name_of(tree, "/d/", "mode").mod_revision <= then);
    assert_true(name_of(tree, "/d/", "changed").create_revision <= then);
    assert_false(meta_of(tree, name_of(tree, "/d/", "mode").meta).has_mode);

    assert_ok(restore(tree, "/d", then));
    assert_int_equal(newest(tree), before + 1);
}

static void a_file_that_comes_back_is_not_the_one_that_moved(void **state)
{
    struct tree *tree = *state;
    tree_put(tree, "/a", "1");
    kv_rev then = newest(tree);
    assert_ok(move(tree, "/a", "/b", false));
    assert_ok(restore(tree, "/a", then));
    assert_int_not_equal(meta_of(tree, name_of(tree, "/", "a").meta).file_id,
                         meta_of(tree, name_of(tree, "/", "b").meta).file_id);
}

static void missing_folders_above_get_their_old_mode(void **state)
{
    struct tree *tree = *state;
    tree_mkdir(tree, "/private");
    tree_put(tree, "/private/key", "secret");
    kv_rev then = newest(tree);
    assert_ok(move(tree, "/private", "/moved", false));
    tree_put(tree, "/private", "now a file");
    assert_err(restore(tree, "/private/key", then), EXISTS);
    tree_delete(tree, "/private");
    assert_ok(restore(tree, "/private/key", then));
    assert_int_equal(meta_of(tree, name_of(tree, "/", "private").directory_record).mode, 0700);
}

static void a_path_that_did_not_exist_is_deleted_only_on_request(void **state)
{
    struct tree *tree = *state;
    tree_put(tree, "/d/a", "1");
    assert_err(restore(tree, "/d", 1), NOT_FOUND);
    assert_ok(change(tree, (struct history_change){.action = HISTORY_RESTORE,
                                                   .scope = scope_of("/d"),
                                                   .revision = 1,
                                                   .may_be_empty = true}));
    assert_null(value_at(tree, B("/d/a"), 0).data);
}

static void only_differing_keys_count_towards_the_limit(void **state)
{
    struct tree *tree = *state;
    const char *const keys[] = {"/d/1", "/d/2", "/d/3", "/d/4", "/d/5"};
    for (size_t i = 0; i < 5; i++)
        assert_ok(put_file(tree, keys[i], filled('a', 100000)));
    kv_rev then = newest(tree);
    tree_put(tree, KV_CONFIG_PREFIX "rename_keys", "2");
    tree_put(tree, KV_CONFIG_PREFIX "rename_bytes", "4096");
    for (size_t i = 0; i < 3; i++)
        tree_delete(tree, keys[i]);
    kv_rev before = newest(tree);
    uint64_t used = usage(tree).used;
    assert_err(restore(tree, "/d", then), TOO_WIDE);
    assert_non_null(strstr(tree->err.text, "rename_keys"));
    assert_int_equal(newest(tree), before);
    assert_ok(restore(tree, "/d/1", then));
    assert_ok(restore(tree, "/d", then));
    assert_bytes_equal(value_at(tree, B("/d/3"), 0), filled('a', 100000));
    assert_true(usage(tree).used < used + 1000); /* the content is shared, not copied */
}

static void a_lease_is_kept_only_while_it_exists(void **state)
{
    struct tree *tree = *state;
    assert_ok(apply_op(
        tree, (struct kv_op){.kind = KV_OP_PUT, .put = {.key = B("/a"), .lease = PIECE_LEASE}}));
    kv_rev then = newest(tree);
    tree_delete(tree, "/a");
    assert_ok(restore(tree, "/a", then));
    assert_int_equal(name_of(tree, "/", "a").lease, PIECE_LEASE);
    assert_ok(apply(
        tree, (struct entry_request){.kind = ENTRY_LEASE_REVOKE, .lease = {.id = PIECE_LEASE}},
        NULL));
    assert_ok(restore(tree, "/a", then));
    assert_int_equal(name_of(tree, "/", "a").lease, 0);
}

static void a_compacted_source_is_refused_before_the_walk(void **state)
{
    struct tree *tree = *state;
    tree_put(tree, "/a", "1");
    tree_put(tree, "/a", "2");
    assert_ok(announce(tree, newest(tree)));
    assert_err(restore(tree, "/a", newest(tree) - 1), COMPACTED);
    assert_err(restore(tree, "/a", newest(tree) + 1), FUTURE);
}

static void a_repeated_restore_takes_effect_once(void **state)
{
    struct tree *tree = *state;
    struct kv_op_result result;
    tree_put(tree, "/a", "1");
    struct entry_request request = {
        .kind = ENTRY_HISTORY,
        .change = {.action = HISTORY_RESTORE, .scope = scope_of("/a"), .revision = newest(tree)}};
    assert_err(tree_apply(tree, &request, NULL), DENIED); /* it is not privileged */
    assert_ok(tree_apply(tree, &(struct entry_request){.kind = ENTRY_SESSION_OPEN}, NULL));
    uint64_t session = tree->index;
    /* The same request of one session arrives twice, each time after a put from outside it. The
     * repeat reports success, but leaves the second put. */
    tree->number = tree->lowest_open = 1;
    for (int i = 0; i < 2; i++) {
        tree->session = 0;
        tree_put(tree, "/a", "2");
        tree->session = session;
        assert_ok(apply(tree, request, &result));
        assert_true(result.txn.succeeded);
        assert_string_equal(tree_value(tree, "/a"), i ? "2" : "1");
    }
}

static void pinned_content_counts_once(void **state)
{
    struct tree *tree = *state;
    assert_ok(put_file(tree, "/d/a", filled('a', 100000)));
    assert_ok(put_large(tree, "/d/b", filled('b', 100000)));
    kv_rev first = pin(tree, "/d", "first");
    pin(tree, "/d", "second");
    assert_in_range(usage(tree).used, 200000, 203000);
    assert_in_range(usage(tree).live, 200000, 203000);
    tree_delete(tree, "/d/a");
    tree_delete(tree, "/d/b");
    compact_all(tree);
    assert_in_range(usage(tree).live, 200000, 203000);
    assert_bytes_equal(value_at(tree, B("/d/a"), first), filled('a', 100000));
    assert_bytes_equal(value_at(tree, B("/d/b"), first), filled('b', 100000));

    assert_ok(pin_action(tree, HISTORY_UNPIN, "/d", "first"));
    assert_ok(pin_action(tree, HISTORY_UNPIN, "/d", "second"));
    compact_all(tree);
    assert_true(usage(tree).used < 1000);
    struct kv_name name;
    assert_err(tree_lookup_at(tree, "/d/", "a", first, &name), COMPACTED);
}

static void pins_belong_to_their_folder(void **state)
{
    struct tree *tree = *state;
    tree_put(tree, "/d/sub/a", "1");
    tree_put(tree, "/d2/a", "1");
    kv_rev source = newest(tree);
    kv_time time = tree->clock;
    kv_rev outer = pin(tree, "/d", "x");
    assert_err(pin_action(tree, HISTORY_PIN, "/d", "x"), EXISTS);
    assert_err(pin_action(tree, HISTORY_PIN, "/d2/a", "x"), NOT_FOUND);
    assert_err(pin_action(tree, HISTORY_PIN, "/d", "a/b"), INVALID);
    assert_err(pin_action(tree, HISTORY_UNPIN, "/d/sub", "x"), NOT_FOUND);
    assert_err(restore(tree, "/d2", outer), INVALID);
    assert_null(value_at(tree, B("/d2/a"), outer).data);

    struct history_query find = {.kind = HISTORY_PINS, .scope = scope_of("/d/sub"), .name = B("x")};
    struct history_pin found = query(tree, find).pins[0];
    assert_int_equal(found.revision, outer);
    assert_int_equal(found.source, source);
    assert_int_equal(found.time, time);
    kv_rev inner = pin(tree, "/d/sub", "x");
    pin(tree, "/d2", "x");
    assert_int_equal(query(tree, find).pins[0].revision, inner);
    assert_int_equal(
        query(tree, (struct history_query){.kind = HISTORY_PINS, .scope = scope_of("/d")}).count,
        2);
}

static void a_pin_can_keep_the_absence_of_a_folder(void **state)
{
    struct tree *tree = *state;
    struct history_change request = {
        .action = HISTORY_PIN, .scope = scope_of("/new/d"), .name = B("x"), .may_be_empty = true};
    assert_ok(put_file(tree, "/file", B("1")));
    tree->store->level = LEVEL_EMPTY_PINS - 1;
    assert_err(change(tree, request), NOT_FOUND);
    tree->store->level = LEVEL_KNOWN;
    assert_ok(change(tree, request));
    struct history_change back = {.action = HISTORY_RESTORE,
                                  .scope = request.scope,
                                  .revision = KV_PIN_BASE + newest(tree),
                                  .may_be_empty = true};
    assert_ok(put_file(tree, "/new/d/a", B("1")));
    assert_ok(change(tree, back));
    assert_err(pin_action(tree, HISTORY_PIN, "/new/d", "y"), NOT_FOUND);
    request.scope = scope_of("/file");
    assert_err(change(tree, request), NOT_FOUND);
}

static void a_pin_of_everything_has_no_system_keys(void **state)
{
    struct tree *tree = *state;
    struct history_change all = {
        .action = HISTORY_PIN, .scope = {.kind = HISTORY_EVERYTHING}, .name = B("all")};
    tree_put(tree, "plain", "1");
    tree_put(tree, KV_CONFIG_PREFIX "rename_keys", "50");
    assert_ok(change(tree, all));
    all = (struct history_change){
        .action = HISTORY_RESTORE, .scope = all.scope, .revision = KV_PIN_BASE + newest(tree)};
    assert_string_equal(tree_names_at(tree, "", all.revision), "plain");
    tree_put(tree, "plain", "2");
    tree_put(tree, "/added", "2");
    assert_ok(change(tree, all));
    assert_string_equal(tree_names(tree, ""), "plain");
    assert_string_equal(tree_value(tree, "plain"), "1");
    assert_string_equal(tree_value(tree, KV_CONFIG_PREFIX "rename_keys"), "50");
}

static kv_time mtime_of(struct tree *tree, const char *key)
{
    struct history_query listing = {.kind = HISTORY_DIFF, .scope = scope_of(key)};
    return query(tree, listing).differences[0].after.meta.mtime;
}

static void new_times_go_to_the_files_that_are_written(void **state)
{
    struct tree *tree = *state;
    const char *const written[] = {"/d/changed", "/d/deleted", "/d/linked", "/d/linked2"};
    tree_put(tree, "/d/changed", "old");
    tree_put(tree, "/d/deleted", "old");
    tree_put(tree, "/d/linked", "old");
    tree_put(tree, "/d/touched", "same");
    tree_put(tree, "/d/twin", "same");
    assert_ok(move(tree, "/d/linked", "/d/linked2", true));
    assert_ok(move(tree, "/d/twin", "/d/twin2", true));
    struct history_change undo = {.action = HISTORY_RESTORE,
                                  .scope = scope_of("/d"),
                                  .revision = newest(tree),
                                  .has_new_times = true};
    tree_put(tree, "/d/changed", "new");
    tree_delete(tree, "/d/deleted");
    assert_ok(put_file(tree, "/d/linked", B("new")));
    assert_ok(put_file(tree, "/d/twin", B("same")));
    tree_put(tree, "/d/touched", "same");
    kv_time touched = mtime_of(tree, "/d/touched"), twin = mtime_of(tree, "/d/twin");
    tree_set_level(tree, LEVEL_ROLLOUTS - 1);
    assert_err(change(tree, undo), INVALID);

    tree_set_level(tree, LEVEL_ROLLOUTS);
    assert_ok(change(tree, undo));
    for (size_t i = 0; i < ARRAY_COUNT(written); i++) {
        assert_string_equal(tree_value(tree, written[i]), "old");
        assert_int_equal(mtime_of(tree, written[i]), tree->clock);
    }
    assert_int_equal(mtime_of(tree, "/d/touched"), touched);
    assert_int_equal(mtime_of(tree, "/d/twin2"), twin);
    kv_rev restored = newest(tree);
    assert_ok(change(tree, undo));
    assert_int_equal(newest(tree), restored);
}

static void a_restore_renews_times_from_its_level_on(void **state)
{
    struct tree *tree = *state;
    for (unsigned level = LEVEL_RESTORE_TIMES - 1; level <= LEVEL_RESTORE_TIMES; level++) {
        bool renews = level == LEVEL_RESTORE_TIMES;
        tree_set_level(tree, level);
        tree_put(tree, "/d/changed", "old");
        tree_put(tree, "/d/touched", "same");
        kv_time old = mtime_of(tree, "/d/changed");
        struct history_query plan = {
            .kind = HISTORY_PLAN, .scope = scope_of("/d"), .revision = newest(tree)};
        struct history_change restore = {
            .action = HISTORY_RESTORE, .scope = plan.scope, .revision = plan.revision};
        tree_put(tree, "/d/changed", "new");
        tree_put(tree, "/d/touched", "same");
        kv_time touched = mtime_of(tree, "/d/touched");
        assert_int_equal(query(tree, plan).count, renews ? 1 : 2);
        assert_ok(change(tree, restore));
        assert_int_equal(mtime_of(tree, "/d/changed"), renews ? tree->clock : old);
        assert_int_equal(mtime_of(tree, "/d/touched") == touched, renews);
        assert_int_equal(query(tree, plan).count, 0);
    }
}

/* has_new_times makes a restore a rollback, which may exceed the quota. This one is larger than the
 * reserve, which must stay for the writes that free space. */
static void a_rollback_overdraws_the_quota(void **state)
{
    struct tree *tree = *state;
    char key[1000];
    tree->store->level = LEVEL_HISTORY_SPACE - 1; /* test_quota.c has the later ones */
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(key, sizeof key, "/d/%0200d/%0200d/%0200d", 0, 0, i);
        assert_ok(put_file(tree, key, B("good")));
    }
    struct history_change undo = {
        .action = HISTORY_RESTORE, .scope = scope_of("/d"), .revision = newest(tree)};
    assert_ok(apply_op(tree, (struct kv_op){.kind = KV_OP_DELETE,
                                            .del = {.key = B("/d/"), .range_end = B("/d0")}}));
    assert_ok(put_file(tree, KV_CONFIG_PREFIX "quota", B("1048576")));
    uint64_t before = usage(tree).used;
    assert_err(change(tree, undo), NO_SPACE); /* new times alone do not */
    undo.has_new_times = true;
    assert_ok(change(tree, undo));
    assert_string_equal(tree_value(tree, key), "good");
    assert_true(usage(tree).overdraft > QUOTA_RESERVE);
    assert_int_equal(usage(tree).used - usage(tree).overdraft, before);
    assert_err(put_file(tree, "/other", B("1")), NO_SPACE);
    assert_ok(put_file(tree, KV_FLEET_PREFIX "record", B("1")));
    compact_all(tree);
    assert_true(usage(tree).overdraft < KIB * 100);
}

static enum err_code undo_as_leader(struct tree *tree, enum rollout_state state, kv_rev base)
{
    struct buf record = {0}, author = {0};
    rollout_record_encode(&(struct rollout_record){.state = state}, &record);
    assert_ok(put_file(tree, ROLLOUT_RECORD_PREFIX "/d/", buf_bytes(&record)));
    note_encode(&(struct note){.author.program = ROLLOUT_AUTHOR}, &author);
    struct entry_request request = {
        .kind = ENTRY_HISTORY,
        .privileged = true,
        .author = buf_bytes(&author),
        .change = {.action = HISTORY_RESTORE, .scope = scope_of("/d"), .revision = base}};
    enum err_code code = tree_apply(tree, &request, NULL);
    buf_release(&record);
    buf_release(&author);
    return code;
}

static void a_delayed_undo_of_a_rollout_leaves_promoted_files(void **state)
{
    struct tree *tree = *state;
    tree_put(tree, "/d/conf", "confirmed");
    kv_rev base = newest(tree);
    tree_put(tree, "/d/conf", "promoted");
    assert_int_equal(undo_as_leader(tree, ROLLOUT_IDLE, base), ERR_CONFLICT);
    assert_int_equal(undo_as_leader(tree, ROLLOUT_RUNNING, base), ERR_CONFLICT);
    assert_string_equal(tree_value(tree, "/d/conf"), "promoted");
    assert_ok(undo_as_leader(tree, ROLLOUT_UNDOING, base));
    assert_string_equal(tree_value(tree, "/d/conf"), "confirmed");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_what_differs_is_written),
        TEST(new_times_go_to_the_files_that_are_written),
        TEST(a_restore_renews_times_from_its_level_on),
        TEST(a_rollback_overdraws_the_quota),
        TEST(a_file_that_comes_back_is_not_the_one_that_moved),
        TEST(missing_folders_above_get_their_old_mode),
        TEST(a_path_that_did_not_exist_is_deleted_only_on_request),
        TEST(only_differing_keys_count_towards_the_limit),
        TEST(a_lease_is_kept_only_while_it_exists),
        TEST(a_compacted_source_is_refused_before_the_walk),
        TEST(a_repeated_restore_takes_effect_once),
        TEST(a_delayed_undo_of_a_rollout_leaves_promoted_files),
        TEST(pinned_content_counts_once),
        TEST(pins_belong_to_their_folder),
        TEST(a_pin_can_keep_the_absence_of_a_folder),
        TEST(a_pin_of_everything_has_no_system_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
