/* The rows that an import builds, and the ranges in which it reads its source. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "cluster/import/pager.h"
#include "mvcc/home/load.h"
#include "mvcc/home/restore.h"
#include "proto/base/limits.h"
#include "proto/level.h"
#include "tests/helpers/store.h"

#define KEYS 100000

static struct err err;

static void put(struct load *load, const char *key, size_t size, kv_rev revision, int64_t lease)
{
    static const uint8_t value[2000];
    struct kv_item item = {.key = bytes_of_text(key),
                           .value = bytes_of(value, size),
                           .create_revision = 2,
                           .mod_revision = revision,
                           .version = 3,
                           .lease = lease};
    assert_int_equal(load_put(load, &item, &err), ERR_OK);
}

static void loaded_rows_make_a_valid_store(void **state)
{
    struct store_options options = {
        .backend = backend_memory_lone(), .cluster_id = 1, .member_id = 2, .level = LEVEL_KNOWN};
    struct load *load = load_new(options.backend, NS_PER_S);
    struct store *store;
    uint64_t used, limit, keys;
    int64_t id = 0;
    (void)state;
    /* Leases 5 and 6 lose their only keys again, so only 7 and -1 remain in use. */
    put(load, "/a/b", 2000, 9, 7);
    put(load, "/a/c", 2000, 9, -1);
    put(load, "/a", 10, 4, 5);
    put(load, "/gone/x", 2000, 5, 6);
    put(load, "/a", 2000, 11, 0);
    assert_int_equal(load_delete(load, BYTES_LITERAL("/gone/x"), &err), ERR_OK);
    assert_int_equal(load_lease(load, 7, 60, &err), ERR_OK);
    assert_int_equal(load_next_missing_lease(load, &id, &err), ERR_OK);
    assert_int_equal(id, -1);
    assert_int_equal(load_lease(load, id, 0, &err), ERR_OK);
    assert_int_equal(load_next_missing_lease(load, &id, &err), ERR_OK);
    assert_int_equal(id, 0);
    assert_int_equal(load_finish(load, 12, 3 * QUOTA_DEFAULT, &err), ERR_OK);
    load_free(load);

    assert_int_equal(restore_finish(&options, RESTORE_REVISION_GAP, &err), ERR_OK);
    assert_int_equal(store_open(&store, &options, &err), ERR_OK);
    assert_int_equal(store_validate(store, &err), ERR_OK);
    assert_int_equal(store_revision(store), 12 + RESTORE_REVISION_GAP);
    assert_int_equal(store_watch_floor(store), 12 + RESTORE_REVISION_GAP);
    store_quota_get(store, &used, &limit, &keys);
    /* Three keys, their values and two leases. */
    assert_int_equal(used, 4 + 4 + 2 + 3 * 2000 + 2 * LEASE_BYTES);
    assert_int_equal(limit, 3 * QUOTA_DEFAULT);
    assert_int_equal(keys, 3);
    store_close(store);
}

static struct kv_item items[KEYS];

static size_t count_below(struct bytes key)
{
    size_t low = 0, high = KEYS;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (bytes_compare(items[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Plays etcd for the pager, with items of size bytes, and checks that each is read once. etcd
 * counts all keys of a range whatever the limit, so the sum of those counts is the cost. */
static void read_all(size_t size)
{
    struct range_pager pager;
    size_t next = 0, counted = 0, pages = 0;
    for (pager_init(&pager); !pager.is_done; pages++) {
        struct kv_range range = pager_range(&pager);
        size_t end = bytes_equal(range.range_end, SOURCE_ALL) ? KEYS : count_below(range.range_end);
        assert_int_equal(count_below(range.key), next);
        size_t total = end - next,
               count = total < (size_t)range.limit ? total : (size_t)range.limit;
        struct source_page page = {.range = {.items = &items[next],
                                             .count = count,
                                             .total = (int64_t)total,
                                             .more = count < total},
                                   .size = count * size};
        assert_true(page.size <= (size_t)8 * MIB);
        pager_advance(&pager, &page);
        next += count;
        counted += total;
    }
    assert_int_equal(next, KEYS);
    if (size < KIB) {
        assert_in_range(counted, KEYS, 100 * KEYS); /* about 780 * KEYS without prefixes */
        assert_in_range(pages, 1, KEYS / 32);
    }
    pager_release(&pager);
}

static void pages_cover_all_keys_cheaply(void **state)
{
    static const char *const prefixes[] = {"", "/registry/pods/default/item-", "\xff\xff"};
    static char names[KEYS][48];
    (void)state;
    for (size_t p = 0; p < ARRAY_COUNT(prefixes); p++) {
        for (size_t i = 0; i < KEYS; i++) {
            snprintf(names[i], sizeof names[i], "%s%08zu", prefixes[p], i);
            items[i].key = bytes_of_text(names[i]);
        }
        read_all(100);
    }
    read_all((size_t)REQUEST_SIZE_MAX);
}

static void a_page_that_does_not_advance_is_refused(void **state)
{
    struct kv_item item = {.key = BYTES_LITERAL("/p/b")};
    struct source_page page = {.range = {.items = &item, .count = 1, .total = 2, .more = true}};
    struct range_pager pager;
    (void)state;
    pager_init_below(&pager, BYTES_LITERAL("/p/"));
    assert_false(pager_accepts(&pager, &(struct kv_range_result){.more = true}));
    assert_true(pager_accepts(&pager, &page.range));
    pager_advance(&pager, &page);
    assert_false(pager_accepts(&pager, &page.range));
    item.key = BYTES_LITERAL("/p/b\0");
    assert_true(pager_accepts(&pager, &page.range));
    assert_true(pager_accepts(&pager, &(struct kv_range_result){0}));
    pager_release(&pager);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(loaded_rows_make_a_valid_store),
        cmocka_unit_test(pages_cover_all_keys_cheaply),
        cmocka_unit_test(a_page_that_does_not_advance_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
