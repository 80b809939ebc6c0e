/* mvcc/history/erasure_plan.c after random changes of files that share pieces, by renames, hard
 * links, restores and undos. Compactions and earlier erasures hide how they came to share them.
 * In every other run, a part of the history is from before the level that notes such changes.
 * SEEDS sets the number of runs. */
#include "mvcc/index/piece_changes.h"
#include "proto/base/rand.h"
#include "tests/unit/mvcc/erase_fixture.h"

enum { STEPS = 120 };

static const char *const keys[] = {"/d/a", "/d/b", "/d/c", "/d/s/e"};

struct run {
    struct rig *rig;
    struct rand rand;
    bool compacts;
    unsigned remark_count; /* of shared pieces, in all runs */
};

static size_t below(struct run *run, size_t bound)
{
    return (size_t)rand_below(&run->rand, bound);
}

static const char *any_key(struct run *run)
{
    return keys[below(run, ARRAY_COUNT(keys))];
}

static kv_rev any_revision(struct run *run)
{
    kv_rev floor = store_compact_revision(run->rig->member.store), lowest = floor ? floor : 1;
    return lowest + (kv_rev)below(run, (size_t)(newest(run->rig) - lowest + 1));
}

/* ---- what an erasure leaves ---- */

static bool has_content(struct run *run, const struct versions *versions, size_t place)
{
    const struct version *version = &versions->items[place];
    bool is_compacted = place && bytes_equal(version[-1].key, version->key) &&
                        version[-1].head.mod.main <= store_compact_revision(run->rig->member.store);
    return !is_compacted && !version->head.is_tombstone && !version->head.is_erased;
}

/* Sets is_used for the pieces of the version, which must all be there. */
static void note_pieces(struct run *run, const struct view *view, const struct version *version,
                        bool *is_used)
{
    struct piece_extent extent;
    struct bytes list;
    bool is_erased;
    assert_ok(large_is_erased(view, &version->head, &is_erased, NULL));
    if (is_erased)
        fail_msg("%.*s of revision %lld has lost pieces, and is not marked", (int)version->key.size,
                 version->key.data, (long long)version->head.mod.main);
    assert_ok(large_list(view, &version->head, &run->rig->arena, &list, NULL));
    for (struct piece_cursor cursor = {.list = cursor_of(list)};
         piece_cursor_next(&cursor, &extent);)
        is_used[extent.id] = true;
}

/* Returns for each id whether a version with content uses that piece. */
static bool *find_used_pieces(struct run *run)
{
    struct versions versions = read_versions(run->rig);
    struct view view = view_open(store_backend(run->rig->member.store));
    bool *is_used = ARENA_NEW_ARRAY(&run->rig->arena, bool, run->rig->piece_id + 1);
    for (size_t i = 0; i < versions.count; i++)
        if (versions.items[i].head.list_size && has_content(run, &versions, i))
            note_pieces(run, &view, &versions.items[i], is_used);
    view_release(&view);
    return is_used;
}

/* Exactly those pieces are erased that have no user. */
static void check_pieces(struct run *run)
{
    const bool *is_used = find_used_pieces(run);
    struct versions versions = read_versions(run->rig);
    for (size_t i = 0; i < versions.count; i++) {
        uint64_t id = piece_id_of_key(versions.items[i].key);
        if (id && id <= run->rig->piece_id && !is_used[id] && has_content(run, &versions, i))
            fail_msg("piece %llu stays without a user", (unsigned long long)id);
    }
}

static enum err_code fail_on_row(void *context, struct bytes key)
{
    (void)context;
    fail_msg("a compacted change of %.*s is still noted", (int)key.size, key.data);
    return ERR_OK;
}

static void walk_and_check(struct rig *rig)
{
    walk_and_credit(rig);
    struct view view = view_open(store_backend(rig->member.store));
    assert_ok(piece_changes_visit(&view, 0, store_compact_revision(rig->member.store), fail_on_row,
                                  NULL, NULL));
    view_release(&view);
}

/* ---- steps ---- */

static void drop_new_piece(struct rig *rig)
{
    struct bytes key = piece_key(upload_piece(rig, ROW_SIZE), &rig->arena);
    assert_ok(run_op(rig, (struct kv_op){.kind = KV_OP_DELETE, .del.key = key}));
}

/* As a mount that saves an open file under another name: only the pieces connect the two. */
static void copy_list(struct rig *rig, const char *from, const char *to, bool deletes_first)
{
    struct view view = view_open(store_backend(rig->member.store));
    struct kv_put put = {.key = bytes_of_text(to), .is_list = true, .to_all_links = true};
    struct head head;
    assert_ok(index_get(&view, bytes_of_text(from), newest(rig), NULL, &head, NULL, NULL));
    if (head.list_size)
        assert_ok(large_list(&view, &head, &rig->arena, &put.value, NULL));
    view_release(&view);
    const struct kv_op ops[] = {{.kind = KV_OP_DELETE, .del.key = bytes_of_text(from)},
                                {.kind = KV_OP_PUT, .put = put}};
    struct kv_txn txn = {.success = ops + !deletes_first, .success_count = 1u + deletes_first};
    if (head.list_size)
        assert_ok(rig_apply(rig, (struct entry_request){.kind = ENTRY_TXN, .txn = txn}));
}

/* The search also reads the changes close to those that it needs. */
static void pass_revisions(struct rig *rig)
{
    for (int i = 0; i < 20; i++)
        put(rig, "/e", 1);
}

static void erase_and_check(struct run *run, const char *key)
{
    struct rig *rig = run->rig;
    struct history_query query = {.kind = HISTORY_ERASE_PLAN,
                                  .scope = {HISTORY_TREE, bytes_of_text(key)}};
    struct kv_request request = {.kind = KV_HISTORY_QUERY, .query = &query};
    struct erasure_plan plan = {0};
    enum err_code code = store_read(rig->member.store, &request, 0);
    assert_true(code == ERR_NOT_FOUND ||
                (!code && erasure_plan_decode(request.history->erasure, &rig->arena, &plan)));
    for (size_t i = 0; i < plan.item_count; i++)
        run->remark_count += plan.items[i].kind == ERASURE_SHARED;
    if (plan.versions.size)
        assert_ok(rig_apply(rig, erasure_of(plan.versions, plan.revision)));
    kv_request_release(&request);
    if (!code)
        check_pieces(run);
}

static void change_file(struct run *run)
{
    const char *key = any_key(run), *other = any_key(run);
    size_t kind = below(run, 14);
    struct bytes value;
    assert_ok(read_at(run->rig, key, 0, &value));
    if (kind == 0) {
        put(run->rig, key, ROW_SIZE);
    } else if (kind < 3 || !value.size) {
        put_pieces(run->rig, key, below(run, 2) ? 2 : MANY_EXTENTS);
    } else if (kind < 7) {
        append_piece(run->rig, key);
    } else if (kind == 7) {
        delete_file(run->rig, key);
    } else if (kind == 12) {
        copy_list(run->rig, key, other, key != other && below(run, 2));
    } else if (kind == 13) {
        drop_new_piece(run->rig);
    } else if (key != other) {
        enum err_code code = move(run->rig, key, other, kind < 10);
        assert_true(code == ERR_OK || code == ERR_EXISTS);
    }
}

static enum err_code restore_file(struct rig *rig, const char *key, kv_rev revision)
{
    struct history_change change = {.action = HISTORY_RESTORE,
                                    .scope = {HISTORY_TREE, bytes_of_text(key)},
                                    .revision = revision,
                                    .may_be_empty = true};
    return rig_apply(rig, (struct entry_request){.kind = ENTRY_HISTORY, .change = change});
}

static void take_step(struct run *run, bool may_erase)
{
    size_t kind = below(run, 100);
    kv_rev revision = any_revision(run), floor = store_compact_revision(run->rig->member.store);
    enum err_code code = ERR_OK;
    if (kind < 5)
        pass_revisions(run->rig);
    else if (kind < 70)
        change_file(run);
    else if (kind < 84)
        code = restore_file(run->rig, any_key(run), revision);
    else if (kind < 90 && revision > floor + 1)
        code = undo(run->rig, revision);
    else if (kind < 93 && revision > floor && run->compacts)
        assert_ok(announce(run->rig, revision));
    else if (kind < 95)
        walk_and_check(run->rig);
    else if (may_erase)
        erase_and_check(run, any_key(run));
    assert_true(!code || code == ERR_COMPACTED || code == ERR_CONFLICT);
    arena_clear(&run->rig->arena);
}

static void an_erasure_takes_the_pieces_that_no_other_version_uses(void **state)
{
    (void)state;
    const char *seeds = getenv("SEEDS");
    uint64_t count = seeds ? strtoull(seeds, NULL, 10) : test_repetitions(30, 1000);
    struct run run = {0};
    for (uint64_t seed = 1; seed <= count; seed++) {
        run.rig = rig_at_level(LEVEL_ERASURES - 1);
        rand_init(&run.rand, seed);
        size_t first_new = seed % 2 ? 0 : below(&run, STEPS);
        run.compacts = seed % 3;
        for (size_t step = 0; step < STEPS; step++) {
            if (step == first_new)
                apply_level(run.rig->member.store, LEVEL_ERASURES);
            take_step(&run, step >= first_new);
        }
        rig_free(run.rig);
    }
    assert_true(run.remark_count > 0);
}

static void a_version_keeps_its_pieces_if_only_its_end_is_in_the_history(void **state)
{
    (void)state;
    struct run run = {.rig = rig_new()};
    kv_rev created = put_pieces(run.rig, "/d/a", 2);
    assert_ok(move(run.rig, "/d/a", "/d/b", false));
    assert_ok(restore_file(run.rig, "/d/a", created));
    append_piece(run.rig, "/d/a");
    assert_ok(announce(run.rig, put(run.rig, "/d/c", 1)));
    delete_file(run.rig, "/d/b");
    put(run.rig, "/d/a", 1);
    erase_and_check(&run, "/d/b");
    assert_int_equal(run.remark_count, 1);
    rig_free(run.rig);
}

static void a_spared_piece_goes_once_its_user_is_compacted(void **state)
{
    (void)state;
    struct run run = {.rig = rig_new()};
    kv_rev created = put_pieces(run.rig, "/d/a", 2);
    assert_ok(move(run.rig, "/d/a", "/d/b", false));
    assert_ok(restore_file(run.rig, "/d/a", created));
    kv_rev replaced = put(run.rig, "/d/a", 1);
    delete_file(run.rig, "/d/b");
    erase_and_check(&run, "/d/b");
    assert_ok(announce(run.rig, replaced));
    erase_and_check(&run, "/d/a");
    assert_int_equal(run.remark_count, 1);
    rig_free(run.rig);
}

static void a_user_is_found_long_before_the_deletion(void **state)
{
    (void)state;
    for (unsigned level = LEVEL_ERASURES - 1; level <= LEVEL_ERASURES; level++) {
        struct run run = {.rig = rig_at_level(level)};
        put_pieces(run.rig, "/d/a", 2);
        copy_list(run.rig, "/d/a", "/d/b", true);
        apply_level(run.rig->member.store, LEVEL_ERASURES);
        pass_revisions(run.rig);
        delete_file(run.rig, "/d/b");
        erase_and_check(&run, "/d/b");
        assert_int_equal(run.remark_count, 1);
        rig_free(run.rig);
    }
}

static void a_plan_reads_neither_the_changes_nor_the_pieces_of_other_files(void **state)
{
    (void)state;
    enum { OTHERS = 500 };
    struct rig *rig = rig_new();
    struct history_query query = {.kind = HISTORY_ERASE_PLAN, .scope = {HISTORY_TREE, B("/d/a")}};
    struct kv_request request = {.kind = KV_HISTORY_QUERY, .query = &query};
    put_pieces(rig, "/d/a", 2);
    put(rig, "/e/log", ROW_SIZE);
    for (size_t i = 0; i < OTHERS; i++)
        append_piece(rig, "/e/log");
    delete_file(rig, "/d/a");
    assert_ok(store_read(rig->member.store, &request, OTHERS));
    kv_request_release(&request);
    rig_free(rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_erasure_takes_the_pieces_that_no_other_version_uses),
        cmocka_unit_test(a_version_keeps_its_pieces_if_only_its_end_is_in_the_history),
        cmocka_unit_test(a_spared_piece_goes_once_its_user_is_compacted),
        cmocka_unit_test(a_user_is_found_long_before_the_deletion),
        cmocka_unit_test(a_plan_reads_neither_the_changes_nor_the_pieces_of_other_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
