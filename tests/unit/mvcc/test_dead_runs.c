/* Folders that once had many files (mvcc/index/dead_runs.h, mvcc/store/slow_listings.c). Results must
 * equal those of a store that remembers no runs. Costs are calls of the backend. */
#include <stdio.h>
#include <time.h>

#include "mvcc/store/store_internal.h"
#include "proto/base/rand.h"
#include "tests/helpers/store.h"
#include "tests/unit/mvcc/store_fixture.h"

#define SEEDS test_repetitions(6, 100)
#define ACTIONS 250
#define NAMES 400
#define FILES 2000

static struct bytes key_of(struct arena *arena, const char *folder, uint64_t number)
{
    char text[32];
    snprintf(text, sizeof text, "%s/%04u", folder, (unsigned)number);
    return arena_copy(arena, bytes_of_text(text));
}

static struct bytes joined(struct arena *arena, const char *folder, char last)
{
    char text[32];
    snprintf(text, sizeof text, "%s%c", folder, last);
    return arena_copy(arena, bytes_of_text(text));
}

static struct kv_list_result list_at(struct store *store, struct bytes folder, kv_rev revision,
                                     struct arena *arena)
{
    struct kv_list list = {.directory = folder, .revision = revision, .limit = NAMES};
    struct kv_list_result result;
    kv_rev newest;
    assert_ok(store_list(store, &list, arena, &result, &newest, NULL));
    return result;
}

/* ---- random stores ---- */

struct world {
    struct rand rand;
    struct store *store, *plain;
    struct arena arena;
};

static uint64_t below(struct world *world, uint64_t bound)
{
    return rand_below(&world->rand, bound);
}

static const char *draw_folder(struct world *world)
{
    static const char *const folders[] = {"/a", "/b", "/c", "/a/0200"};
    return folders[below(world, ARRAY_COUNT(folders))];
}

static struct kv_op draw_op(struct world *world)
{
    const char *folder = draw_folder(world);
    uint64_t kind = below(world, 10), first = below(world, NAMES);
    struct bytes key = key_of(&world->arena, folder, first);
    if (kind < 4)
        return (struct kv_op){KV_OP_PUT, .put = {.key = key}};
    if (kind < 7)
        return (struct kv_op){KV_OP_DELETE,
                              .del = {.key = key_of(&world->arena, folder, first / 8),
                                      .range_end = key_of(&world->arena, folder, first * 3)}};
    return (struct kv_op){KV_OP_RENAME,
                          .rename = {bytes_of_text(folder), bytes_of_text(draw_folder(world)),
                                     .exchange = kind == 9}};
}

static void apply_to_both(struct world *world, const struct kv_txn *txn)
{
    struct store_result got, expected;
    assert_int_equal(fixture_txn(world->store, txn, &got),
                     fixture_txn(world->plain, txn, &expected));
    assert_int_equal(world->store->state.revision, world->plain->state.revision);
    assert_int_equal(world->store->state.hash, world->plain->state.hash);
    arena_release(&got.arena);
    arena_release(&expected.arena);
}

static void fill(struct world *world)
{
    struct kv_op ops[100];
    const char *folder = draw_folder(world);
    uint64_t first = below(world, NAMES - ARRAY_COUNT(ops));
    for (size_t i = 0; i < ARRAY_COUNT(ops); i++)
        ops[i] = (struct kv_op){KV_OP_PUT, .put.key = key_of(&world->arena, folder, first + i)};
    apply_to_both(world, &(struct kv_txn){.success = ops, .success_count = ARRAY_COUNT(ops)});
}

/* A third of the transactions require that a folder is empty. */
static void write_some(struct world *world)
{
    const char *folder = draw_folder(world);
    const struct kv_op ops[] = {draw_op(world), draw_op(world)};
    const struct kv_compare compare = {.key = joined(&world->arena, folder, '/'),
                                       .range_end = joined(&world->arena, folder, '0'),
                                       .target = KV_COMPARE_CREATE,
                                       .result = KV_EQUAL};
    struct kv_txn txn = {.compares = &compare, .success = ops};
    txn.compare_count = below(world, 3) == 0;
    txn.success_count = 1 + below(world, 2);
    apply_to_both(world, &txn);
}

static void read_some(struct world *world)
{
    kv_rev age = (kv_rev)below(world, below(world, 2) ? 2 : 20);
    kv_rev at = store_revision(world->store) - age;
    if (at < 1 || at < store_compact_revision(world->store))
        return;
    struct bytes folder = joined(&world->arena, draw_folder(world), '/');
    struct kv_list_result got = list_at(world->store, folder, at, &world->arena);
    struct kv_list_result expected = list_at(world->plain, folder, at, &world->arena);
    assert_int_equal(got.count, expected.count);
    for (size_t i = 0; i < got.count; i++) {
        assert_bytes_equal(got.names[i].name, expected.names[i].name);
        assert_int_equal(got.names[i].mod_revision, expected.names[i].mod_revision);
        assert_int_equal(got.names[i].is_directory, expected.names[i].is_directory);
    }
}

static void compact(struct store *store, kv_rev revision)
{
    if (revision > 1 && fixture_compact(store, revision) == ERR_OK)
        fixture_walk(store, revision);
}

static void act(struct world *world)
{
    uint64_t kind = below(world, 100);
    if (kind < 1) {
        kv_rev revision = store_revision(world->store) - (kv_rev)below(world, 10);
        compact(world->store, revision);
        compact(world->plain, revision);
    } else if (kind < 8) {
        fill(world);
    } else if (kind < 55) {
        write_some(world);
    } else {
        read_some(world);
    }
    arena_clear(&world->arena);
}

static void results_equal_those_without_runs(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world world = {.store = fixture_open(backend_memory_lone()),
                              .plain = fixture_open(backend_memory_lone())};
        dead_runs_free(world.plain->dead_runs);
        world.plain->dead_runs = NULL;
        rand_init(&world.rand, seed);
        for (int i = 0; i < ACTIONS; i++)
            act(&world);
        arena_release(&world.arena);
        store_close(world.store);
        store_close(world.plain);
    }
}

/* ---- costs ---- */

static void rename_folder(struct store *store, const char *from, const char *to)
{
    struct kv_op op = {KV_OP_RENAME,
                       .rename = {.from = bytes_of_text(from), .to = bytes_of_text(to)}};
    assert_ok(fixture_op(store, op, NULL));
}

/* Saves a file under a new name among the deleted ones, lists the snapshot, and renames the folder
 * there and back. */
static void use_folder(struct store *store, uint64_t round, struct arena *arena)
{
    struct bytes name = key_of(arena, "/f", round * 37 % FILES);
    fixture_put(store, name, B("new"));
    assert_int_equal(list_at(store, B("/f/"), store_revision(store), arena).count, 2);
    fixture_delete(store, name);
    rename_folder(store, "/f", "/g");
    rename_folder(store, "/g", "/f");
}

static void deleted_files_are_walked_once(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct fault_backend counted;
    fault_init(&counted, backend_memory_lone(), 0);
    struct store *store = fixture_open(&counted.backend);
    for (uint64_t i = 0; i < FILES; i++) {
        fixture_put(store, key_of(&arena, "/f", i), B("old"));
        fixture_delete(store, key_of(&arena, "/f", i));
    }
    fixture_put(store, B("/f/kept"), B("kept"));
    use_folder(store, 0, &arena);
    for (uint64_t round = 1; round < 60; round++) {
        counted.calls = 0;
        use_folder(store, round, &arena);
        assert_in_range(counted.calls, 1, FILES / 2);
    }
    store_close(store);
    arena_release(&arena);
}

/* ---- deleted rows of LevelDB ---- */

static unsigned merges;

/* Uses the CPU for 10 ms, as LevelDB does when it steps over many deleted rows. */
static struct backend_iterator *slow_iterator_new(struct backend *backend,
                                                  const struct backend_snapshot *snapshot)
{
    for (clock_t end = clock() + CLOCKS_PER_SEC / 100; clock() < end;)
        continue;
    return fault_iterator_new(backend, snapshot);
}

static uint64_t small_size(struct backend *backend, struct bytes from, struct bytes to)
{
    (void)backend, (void)from, (void)to;
    return KIB;
}

static void count_merge(struct backend *backend, struct bytes from, struct bytes to)
{
    (void)backend;
    merges += from.data[0] == COLUMN_NAMES && to.data[0] == COLUMN_NAMES + 1;
}

static void slow_listings_make_a_merge_due(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct fault_backend slow;
    struct backend_ops ops = fault_ops;
    fault_init(&slow, backend_memory_lone(), 0);
    struct store *store = fixture_open(&slow.backend);
    fixture_put(store, B("/f/kept"), B("kept"));
    ops.iterator_new = slow_iterator_new;
    ops.disk_size = small_size;
    ops.reclaim = count_merge;
    slow.backend.ops = &ops;
    assert_false(store_merge_names_is_due(store));
    for (int i = 0; i < 10; i++)
        list_at(store, B("/f/"), 0, &arena);
    assert_true(store_merge_names_is_due(store));
    store_merge_names(store);
    assert_int_equal(merges, 1);
    assert_false(store_merge_names_is_due(store));
    store_close(store);
    arena_release(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(results_equal_those_without_runs),
        cmocka_unit_test(deleted_files_are_walked_once),
        cmocka_unit_test(slow_listings_make_a_merge_due),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
