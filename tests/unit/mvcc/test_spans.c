/* Ranges that use the index of spans (mvcc/index/spans.h), which remembers the intervals of keys
 * that earlier ranges have walked. Their results must equal those of the plain walk. Their cost
 * is measured in steps of the walk, not in time. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "mvcc/index/range.h"
#include "mvcc/store/store_internal.h"
#include "proto/base/rand.h"
#include "tests/unit/mvcc/store_fixture.h"

#define SEEDS test_repetitions(15, 60)
#define ACTIONS 1500
#define SNAPSHOTS 4

/* A reader that took its snapshot a while ago. */
struct snapshot {
    struct view view;
    kv_rev floor, newest;
};

struct world {
    struct rand rand;
    struct store *store;
    struct span_limits limits;
    uint64_t names; /* how many different ones each folder may have */
    int name_size;
    struct snapshot snapshots[SNAPSHOTS];
    struct arena arena;
};

static void limits_set(struct store *store, struct span_limits limits)
{
    spans_free(store->spans);
    store->spans = spans_new(store_revision(store), limits);
}

static void assert_results_equal(const struct kv_range_result *got,
                                 const struct kv_range_result *expected)
{
    assert_int_equal(got->total, expected->total);
    assert_int_equal(got->more, expected->more);
    assert_int_equal(got->count, expected->count);
    for (size_t i = 0; i < got->count; i++) {
        const struct kv_item *a = &got->items[i], *b = &expected->items[i];
        assert_bytes_equal(a->key, b->key);
        assert_bytes_equal(a->value, b->value);
        assert_int_equal(a->create_revision, b->create_revision);
        assert_int_equal(a->mod_revision, b->mod_revision);
        assert_int_equal(a->version, b->version);
        assert_int_equal(a->size, b->size);
        assert_int_equal(a->create_time, b->create_time);
        assert_int_equal(a->mod_time, b->mod_time);
    }
}

/* Compares a range with the plain walk, and returns its steps. Nothing is compared after BUSY. */
static size_t check(struct store *store, struct view view, const struct kv_range *range, kv_rev at,
                    size_t steps_max)
{
    struct arena arena = {0};
    struct kv_range_result got, expected;
    struct err err = {0};
    size_t left = steps_max;
    assert_ok(range_read(&view, range, at, &arena, &expected, &err));
    view.steps = &left;
    enum err_code code = range_read_indexed(store->spans, &view, range, at, &arena, &got, &err);
    if (code != ERR_BUSY || steps_max == SIZE_MAX) {
        assert_ok(code);
        assert_results_equal(&got, &expected);
    }
    arena_release(&arena);
    return steps_max - left;
}

/* ---- random stores ---- */

static uint64_t below(struct world *world, uint64_t bound)
{
    return rand_below(&world->rand, bound);
}

/* Keys lie on both sides of the system range, and some differ only by a last byte of 0. */
static struct bytes draw_key(struct world *world)
{
    static const char *const folders[] = {
        "/registry/pods/a/", "/registry/pods/b/", "/registry/pods/b-1/", "/registry/", "-", "~"};
    char text[256];
    if (below(world, 100) == 0)
        return B("\0");
    int size = snprintf(text, sizeof text, "%s%0*u", folders[below(world, ARRAY_COUNT(folders))],
                        world->name_size, (unsigned)below(world, world->names));
    return arena_copy(&world->arena, bytes_of(text, (size_t)size + (below(world, 8) == 0)));
}

static struct bytes draw_bound(struct world *world)
{
    const struct bytes special[] = {B("\0"),         B("\0"),
                                    B("."),          B("/registry/"),
                                    B("/registry0"), B(KV_META_PREFIX "/registry/pods/b/")};
    return below(world, 2) ? draw_key(world) : special[below(world, ARRAY_COUNT(special))];
}

static struct kv_op draw_op(struct world *world)
{
    struct bytes key = draw_key(world);
    struct buf other = {0};
    uint64_t kind = below(world, 100);
    if (kind < 60) {
        size_t size = (kind < 25 ? VALUE_INLINE_MAX - 1 : 0) + below(world, 4);
        struct bytes value =
            bytes_of(memset(arena_alloc(&world->arena, size), (int)below(world, 256), size), size);
        return (struct kv_op){KV_OP_PUT, .put = {.key = key, .value = value}};
    }
    if (kind < 88)
        return (struct kv_op){KV_OP_DELETE, .del = {.key = key}};
    if (kind < 94)
        return (struct kv_op){KV_OP_RENAME, .rename = {key, draw_key(world), .replace = true}};
    buf_append(&other, kind < 96 ? BYTES_EMPTY : B(KV_META_PREFIX));
    buf_append(&other, key);
    buf_append_u8(&other, '~');
    struct bytes copy = arena_copy(&world->arena, buf_bytes(&other));
    buf_release(&other);
    return kind < 96 ? (struct kv_op){KV_OP_DELETE, .del = {.key = key, .range_end = copy}}
                     : (struct kv_op){KV_OP_PUT, .put = {.key = copy}};
}

/* The store refuses some, such as those with a key twice. */
static void write_some(struct world *world)
{
    struct kv_op ops[4];
    struct store_result result;
    struct kv_txn txn = {.success = ops, .success_count = 1 + below(world, ARRAY_COUNT(ops))};
    for (size_t i = 0; i < txn.success_count; i++)
        ops[i] = draw_op(world);
    (void)fixture_txn(world->store, &txn, &result);
    arena_release(&result.arena);
}

static void snapshot_renew(struct world *world, struct snapshot *snapshot)
{
    view_release(&snapshot->view);
    *snapshot =
        (struct snapshot){view_open(store_backend(world->store)),
                          store_compact_revision(world->store), store_revision(world->store)};
}

static void read_some(struct world *world)
{
    static const int64_t limits[] = {0, 0, 1, 2, 7, 50};
    static const uint64_t ages[] = {1, 1, 3, 30, 1000};
    struct snapshot *snapshot = &world->snapshots[below(world, SNAPSHOTS)];
    if (!snapshot->view.snapshot || below(world, 3))
        snapshot_renew(world, snapshot);
    kv_rev at = snapshot->newest - (kv_rev)below(world, ages[below(world, ARRAY_COUNT(ages))]);
    struct kv_range range = {.key = below(world, 20) ? draw_bound(world) : BYTES_EMPTY,
                             .range_end = draw_bound(world),
                             .limit = limits[below(world, ARRAY_COUNT(limits))],
                             .count_only = below(world, 3) == 0,
                             .keys_only = below(world, 5) == 0,
                             .want_times = true,
                             .sort_order = below(world, 8) ? KV_SORT_NONE : KV_SORT_DESCEND,
                             .min_mod_revision = below(world, 8) ? 0 : snapshot->newest / 2};
    if (at >= snapshot->floor && at > 0)
        check(world->store, snapshot->view, &range, at,
              below(world, 8) ? SIZE_MAX : below(world, 200));
}

static void compact_some(struct world *world)
{
    kv_rev revision = store_revision(world->store) - (kv_rev)below(world, 20);
    if (revision > 1 && fixture_compact(world->store, revision) == ERR_OK)
        fixture_walk(world->store, revision);
}

/* The limits are so small that each of them is reached. */
static void world_init(struct world *world, uint64_t seed)
{
    *world = (struct world){.store = fixture_open(backend_memory_lone())};
    rand_init(&world->rand, seed);
    world->names = 5 + below(world, 60);
    world->name_size = below(world, 3) ? 1 : 200;
    world->limits.keys = 1 + below(world, below(world, 2) ? 4 : 40);
    world->limits.steps_min = below(world, 20);
    world->limits.spans_bytes = below(world, 3) ? MIB : 4 * KIB;
    world->limits.rows_bytes = below(world, 3) ? MIB : 4 * KIB;
    world->limits.recent_count = 1 + below(world, below(world, 2) ? 16 : 400);
    limits_set(world->store, world->limits);
}

static void world_release(struct world *world)
{
    for (size_t i = 0; i < SNAPSHOTS; i++)
        view_release(&world->snapshots[i].view);
    arena_release(&world->arena);
    store_close(world->store);
}

static void test_ranges_equal_the_plain_walk(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world world;
        world_init(&world, seed);
        uint64_t writes = 10 + below(&world, 80);
        for (int i = 0; i < ACTIONS; i++) {
            if (below(&world, 300) == 0)
                compact_some(&world);
            else if (below(&world, 100) < writes)
                write_some(&world);
            else
                read_some(&world);
            arena_clear(&world.arena);
            assert_true(spans_memory(world.store->spans) <=
                        world.limits.spans_bytes + world.limits.rows_bytes + KIB);
        }
        world_release(&world);
    }
}

/* ---- readers beside the writer ---- */

struct pager {
    pthread_t thread;
    struct store *store;
    atomic_bool *is_done;
    bool has_failed;
};

/* Compares pages with the same range when it is sorted, which is never read from the index. */
static void *pager_run(void *context)
{
    struct pager *pager = context;
    for (int64_t limit = 1; !*pager->is_done && !pager->has_failed; limit = limit % 50 + 1) {
        struct arena arena = {0};
        struct kv_range range = {.key = B("/"), .range_end = B("0"), .limit = limit};
        struct kv_range_result got, expected;
        kv_rev revision;
        pager->has_failed = store_range(pager->store, &range, &arena, &got, &revision, NULL);
        range.revision = revision;
        range.sort_target = KV_SORT_MOD;
        pager->has_failed = pager->has_failed ||
                            store_range(pager->store, &range, &arena, &expected, &revision, NULL) ||
                            got.total != expected.total || got.count != expected.count;
        arena_release(&arena);
    }
    return NULL;
}

static void test_counts_are_exact_beside_the_writer(void **state)
{
    (void)state;
    struct world world;
    struct pager pagers[2];
    atomic_bool is_done = false;
    world_init(&world, 1);
    limits_set(world.store, (struct span_limits){2, 0, MIB, MIB, 64});
    for (size_t i = 0; i < ARRAY_COUNT(pagers); i++) {
        pagers[i] = (struct pager){.store = world.store, .is_done = &is_done};
        assert_int_equal(pthread_create(&pagers[i].thread, NULL, pager_run, &pagers[i]), 0);
    }
    for (int i = 0; i < 3000; i++)
        write_some(&world);
    is_done = true;
    for (size_t i = 0; i < ARRAY_COUNT(pagers); i++) {
        pthread_join(pagers[i].thread, NULL);
        assert_false(pagers[i].has_failed);
    }
    world_release(&world);
}

/* ---- costs, with the real limits ---- */

#define PODS 10000
#define PAGE 500

static struct bytes pod_key(char text[64], unsigned number, unsigned namespaces)
{
    snprintf(text, 64, "/registry/pods/team-%05u/web-%05u", number * namespaces / PODS, number);
    return bytes_of_text(text);
}

static struct store *pods_new(unsigned count, unsigned namespaces, unsigned versions)
{
    struct store *store = fixture_open(backend_memory_lone());
    char text[64];
    for (unsigned i = 0; i < count * versions; i++)
        fixture_put(store, pod_key(text, i % count, namespaces), B("pod"));
    return store;
}

/* Checks range over the pods at the revision at (0: the newest), and returns its steps. The read
 * also fills the index, so repeating it costs less. */
static size_t steps_of(struct store *store, struct kv_range range, kv_rev at)
{
    struct view view = view_open(store_backend(store));
    range.key = range.key.size ? range.key : B("/registry/pods/");
    range.range_end = B("/registry/pods0");
    size_t steps = check(store, view, &range, at ? at : store_revision(store), SIZE_MAX);
    view_release(&view);
    return steps;
}

/* Between the pages, a pod is deleted, one is created and one is updated. */
static void test_pages_do_not_walk_the_keys_that_they_count(void **state)
{
    (void)state;
    for (unsigned namespaces = 1; namespaces <= PODS; namespaces *= PODS) {
        struct store *store = pods_new(PODS, namespaces, 1);
        kv_rev at = store_revision(store);
        char text[64];
        assert_true(steps_of(store, (struct kv_range){.count_only = true}, 0) >= PODS);
        assert_in_range(steps_of(store, (struct kv_range){.count_only = true}, 0), 0, 64);
        for (unsigned first = 0; first < PODS; first += PAGE) {
            struct bytes key = pod_key(text, (first * 7 + 300) % PODS, namespaces);
            fixture_delete(store, key);
            fixture_put(store, bytes_of(key.data, key.size + 1), B("new"));
            fixture_put(store, pod_key(text, (first * 3 + 100) % PODS, namespaces), B("changed"));
            struct kv_range page = {.key = pod_key(text, first, namespaces), .limit = PAGE};
            assert_in_range(steps_of(store, page, at), PAGE, 3 * PAGE);
        }
        store_close(store);
    }
}

static void test_a_list_does_not_walk_old_versions(void **state)
{
    (void)state;
    struct store *store = pods_new(1000, 10, 10);
    char text[64];
    assert_true(steps_of(store, (struct kv_range){0}, 0) > 10000);
    assert_in_range(steps_of(store, (struct kv_range){0}, 0), 1000, 1010);
    for (unsigned i = 0; i < 10; i++)
        fixture_put(store, pod_key(text, i * 100, 10), B("changed"));
    assert_in_range(steps_of(store, (struct kv_range){0}, 0), 1000, 1200);
    assert_in_range(steps_of(store, (struct kv_range){0}, 0), 1000, 1010);
    store_close(store);
}

static void test_a_full_index_makes_room_for_what_is_read_now(void **state)
{
    (void)state;
    struct store *store = pods_new(400, 1, 1);
    struct kv_range tail = {.key = B("/registry/pods/team-00000/web-00360"), .count_only = true};
    limits_set(store, (struct span_limits){10, 0, 4 * KIB, MIB, 64});
    steps_of(store, (struct kv_range){.count_only = true}, 0);
    assert_true(steps_of(store, tail, 0) >= 40);
    /* A full index drops the spans that SWEEP_READS (1,024) reads have not used. These are
     * enough for two sweeps. */
    for (int i = 0; i < 2100; i++)
        steps_of(store, tail, 0);
    assert_int_equal(steps_of(store, tail, 0), 0);
    store_close(store);
}

/* Another backend can have other keys at the same revision. */
static void test_a_replaced_store_has_a_new_index(void **state)
{
    (void)state;
    struct store *store = pods_new(300, 1, 1);
    struct store_options options = fixture_options;
    struct member other;
    char text[64];
    member_begin(&other);
    for (unsigned i = 0; i < 300; i++)
        fixture_put(other.store, pod_key(text, i % 200, 1), B("other"));
    store_close(other.store);
    steps_of(store, (struct kv_range){0}, 0);
    store_detach(store);
    options.backend = backend_memory_open(other.memory);
    assert_ok(store_attach(store, &options, NULL));
    steps_of(store, (struct kv_range){0}, 0);
    assert_int_equal(steps_of(store, (struct kv_range){.count_only = true}, 0), 0);
    other.store = store;
    member_end(&other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ranges_equal_the_plain_walk),
        cmocka_unit_test(test_counts_are_exact_beside_the_writer),
        cmocka_unit_test(test_pages_do_not_walk_the_keys_that_they_count),
        cmocka_unit_test(test_a_list_does_not_walk_old_versions),
        cmocka_unit_test(test_a_full_index_makes_room_for_what_is_read_now),
        cmocka_unit_test(test_a_replaced_store_has_a_new_index),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
