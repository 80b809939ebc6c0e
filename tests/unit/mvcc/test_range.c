/* Ranges of random stores against what follows from all items of the interval: filtered, sorted and
 * cut by hand. */
#include <stdlib.h>

#include "mvcc/index/unchanged.h"
#include "proto/base/rand.h"
#include "tests/unit/mvcc/store_fixture.h"

#define SEEDS 40
#define RANGES 120
#define KEYS_MAX 400

struct world {
    struct rand rand;
    struct store *store;
    struct arena arena;
};

static void put_some(struct world *world)
{
    static const char *const parts[] = {"a", "b", "a.txt", "b-", "", "~", "a\x01"};
    static const uint8_t large[3000] = {7};
    size_t count = rand_below(&world->rand, KEYS_MAX);
    for (size_t i = 0; i < count; i++) {
        struct buf key = {0};
        for (uint64_t depth = rand_below(&world->rand, 4) + 1; depth; depth--)
            buf_append_format(&key, "/%s%llu", parts[rand_below(&world->rand, ARRAY_COUNT(parts))],
                              (unsigned long long)rand_below(&world->rand, 6));
        if (rand_below(&world->rand, 5) == 0)
            fixture_delete(world->store, buf_bytes(&key));
        else
            fixture_put(world->store, buf_bytes(&key),
                        bytes_of(large, rand_below(&world->rand, 8) * 200));
        buf_release(&key);
    }
}

static struct kv_range_result read_range(struct world *world, const struct kv_range *range)
{
    struct kv_range_result result;
    struct err err = {0};
    kv_rev revision;
    if (store_range(world->store, range, &world->arena, &result, &revision, &err) != ERR_OK)
        fail_msg("%s", err.text);
    return result;
}

/* ---- the model ---- */

static bool is_wanted(const struct kv_range *range, const struct kv_item *item)
{
    return (!range->min_mod_revision || item->mod_revision >= range->min_mod_revision) &&
           (!range->max_mod_revision || item->mod_revision <= range->max_mod_revision) &&
           (!range->min_create_revision || item->create_revision >= range->min_create_revision) &&
           (!range->max_create_revision || item->create_revision <= range->max_create_revision);
}

static int64_t order_of(const struct kv_range *range, const struct kv_item *a,
                        const struct kv_item *b)
{
    switch (range->sort_target) {
    case KV_SORT_VERSION:
        return a->version - b->version;
    case KV_SORT_CREATE:
        return a->create_revision - b->create_revision;
    case KV_SORT_MOD:
        return a->mod_revision - b->mod_revision;
    case KV_SORT_VALUE:
        return bytes_compare(a->value, b->value);
    case KV_SORT_KEY:
        break;
    }
    return bytes_compare(a->key, b->key);
}

/* Insertion sort: keeps equal ones in their order. */
static void sort(const struct kv_range *range, struct kv_item *items, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        for (size_t j = i; j > 0; j--) {
            int64_t order = order_of(range, &items[j - 1], &items[j]);
            if (range->sort_order == KV_SORT_DESCEND ? order >= 0 : order <= 0)
                break;
            struct kv_item other = items[j];
            items[j] = items[j - 1];
            items[j - 1] = other;
        }
    }
}

static size_t name_size(const struct kv_range *range, struct bytes key)
{
    for (size_t i = range->name_place; i < key.size; i++)
        if (key.data[i] == '/')
            return i + 1;
    return 0;
}

/* With one_of_name, a range returns only the first key below each name. Returns true if key is
 * skipped for that reason. */
static bool is_same_name(const struct kv_range *range, struct bytes before, struct bytes key)
{
    size_t size = name_size(range, before);
    return range->one_of_name && size && key.size >= size && !memcmp(before.data, key.data, size);
}

/* Reduces all to the items of the response, in their order, and returns their number. That
 * exceeds the limit if the response must say that there are more. */
static size_t expect(const struct kv_range *range, struct kv_range_result *all, int64_t *ret_total)
{
    size_t kept = 0;
    struct bytes before = BYTES_EMPTY;
    *ret_total = 0;
    for (size_t i = 0; i < all->count; i++) {
        struct kv_item *item = &all->items[i];
        if (before.size && is_same_name(range, before, item->key))
            continue;
        before = item->key;
        ++*ret_total;
        if (is_wanted(range, item))
            all->items[kept++] = *item;
    }
    bool has_filter = range->min_mod_revision || range->max_mod_revision ||
                      range->min_create_revision || range->max_create_revision;
    if (range->limit && range->sort_order == KV_SORT_NONE && !has_filter &&
        kept > (size_t)range->limit)
        kept = (size_t)range->limit + 1; /* etcd sorts what it has read */
    sort(range, all->items, kept);
    return range->count_only ? 0 : kept;
}

static void check(struct world *world, const struct kv_range *range)
{
    struct kv_range plain = {
        .key = range->key, .range_end = range->range_end, .revision = range->revision};
    struct kv_range_result all = read_range(world, &plain), got = read_range(world, range);
    int64_t total;
    size_t count = expect(range, &all, &total);
    bool more = range->limit && count > (size_t)range->limit;
    assert_int_equal(got.count, more ? (size_t)range->limit : count);
    assert_int_equal(got.more, more);
    if (range->any_total)
        assert_in_range(got.total, got.count, total);
    else
        assert_int_equal(got.total, total);
    for (size_t i = 0; i < got.count; i++) {
        assert_bytes_equal(got.items[i].key, all.items[i].key);
        assert_int_equal(got.items[i].mod_revision, all.items[i].mod_revision);
        assert_int_equal(got.items[i].size, all.items[i].size);
        assert_bytes_equal(got.items[i].value, range->keys_only ? BYTES_EMPTY : all.items[i].value);
    }
}

/* ---- the draw ---- */

static kv_rev draw_revision(struct world *world)
{
    bool is_set = rand_below(&world->rand, 4) == 0;
    return is_set ? 1 + (kv_rev)rand_below(&world->rand, (uint64_t)store_revision(world->store))
                  : 0;
}

static struct kv_range draw(struct world *world)
{
    static const int64_t limits[] = {0, 1, 2, 5, 31, 32, 33, 64, 100, 1000};
    struct rand *rand = &world->rand;
    struct kv_range range = {.key = B("/"),
                             .range_end = B("0"),
                             .limit = limits[rand_below(rand, ARRAY_COUNT(limits))],
                             .revision = draw_revision(world),
                             .min_mod_revision = draw_revision(world),
                             .max_mod_revision = draw_revision(world),
                             .min_create_revision = draw_revision(world),
                             .max_create_revision = draw_revision(world),
                             .keys_only = rand_below(rand, 3) == 0,
                             .count_only = rand_below(rand, 8) == 0,
                             .any_total = rand_below(rand, 2)};
    if (rand_below(rand, 3) == 0) {
        range.one_of_name = true;
        range.name_place = (uint32_t)rand_below(rand, 5);
    } else {
        range.sort_target = (enum kv_sort_target)rand_below(rand, KV_SORT_VALUE + 1);
        range.sort_order = (enum kv_sort_order)rand_below(rand, KV_SORT_DESCEND + 1);
    }
    return range;
}

static void test_ranges_are_what_a_model_says(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world world = {.store = fixture_open(backend_memory_lone())};
        rand_init(&world.rand, seed);
        put_some(&world);
        for (int i = 0; i < RANGES; i++) {
            struct kv_range range = draw(&world);
            check(&world, &range);
            arena_clear(&world.arena);
        }
        arena_release(&world.arena);
        store_close(world.store);
    }
}

/* ---- ranges whose answer is known ---- */

static bool is_unchanged(struct world *world, struct kv_range range, kv_rev known)
{
    range.known_revision = known;
    bool ret = read_range(world, &range).is_unchanged;
    arena_clear(&world->arena);
    return ret;
}

/* Puts or deletes a few random keys. Returns true if that has changed a key in range. */
static bool change_some(struct world *world, const struct kv_range *range)
{
    bool has_changed = false;
    for (uint64_t left = rand_below(&world->rand, 4); left; left--) {
        char name[2] = {(char)('a' + rand_below(&world->rand, 20)), 0};
        kv_rev before = store_revision(world->store);
        if (rand_below(&world->rand, 2))
            fixture_delete(world->store, B(name));
        else
            fixture_put(world->store, B(name), B("x"));
        has_changed |= store_revision(world->store) > before &&
                       name[0] >= (char)range->key.data[0] &&
                       name[0] < (char)range->range_end.data[0];
    }
    return has_changed;
}

static void test_a_known_answer_holds_until_a_key_of_the_range_changes(void **state)
{
    (void)state;
    struct world world = {.store = fixture_open(backend_memory_lone())};
    rand_init(&world.rand, 1);
    int unchanged = 0;
    for (int i = 0; i < 2000; i++) {
        char from[2] = {(char)('a' + rand_below(&world.rand, 10)), 0};
        char to[2] = {(char)(from[0] + 1 + (char)rand_below(&world.rand, 8)), 0};
        struct kv_range range = {.key = B(from), .range_end = B(to)};
        kv_rev known = store_revision(world.store);
        bool has_changed = change_some(&world, &range);
        assert_int_equal(is_unchanged(&world, range, known), !has_changed);
        unchanged += !has_changed;
    }
    assert_in_range(unchanged, 200, 1800);
    arena_release(&world.arena);
    store_close(world.store);
}

static void test_what_is_not_certain_is_read_again(void **state)
{
    (void)state;
    struct world world = {.store = fixture_open(backend_memory_lone())};
    struct kv_range range = {.key = B("/a"), .range_end = B("/b")};
    fixture_put(world.store, B("/a"), B("1"));
    kv_rev known = store_revision(world.store);
    for (int i = 0; i < UNCHANGED_ROWS_MAX - 1; i++)
        fixture_put(world.store, B("/c"), B("1"));
    assert_true(is_unchanged(&world, range, known));
    fixture_put(world.store, B("/c"), B("1"));
    assert_false(is_unchanged(&world, range, known)); /* too much to look through */
    known = store_revision(world.store);
    fixture_put(world.store, B("/c"), B("1"));
    /* This key lies between "." and "/". But a range shows system keys only if it begins among them
     * (system_is_visible), so the second range below is unchanged too. */
    fixture_put(world.store, B(".concordfs/meta//a"), B(""));
    assert_true(is_unchanged(&world, range, known));
    assert_true(is_unchanged(&world, (struct kv_range){.key = B("."), .range_end = B("/")}, known));
    assert_ok(fixture_compact(world.store, store_revision(world.store)));
    assert_false(is_unchanged(&world, range, known)); /* what has changed may be forgotten */
    arena_release(&world.arena);
    store_close(world.store);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ranges_are_what_a_model_says),
        cmocka_unit_test(test_a_known_answer_holds_until_a_key_of_the_range_changes),
        cmocka_unit_test(test_what_is_not_certain_is_read_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
