/* How much history there is, how far it reaches, and which refusals a compaction would lift. */
#include "tests/unit/mvcc/store_fixture.h"

#include "mvcc/store/store_internal.h"
#include "proto/base/limits.h"
#include "proto/base/rand.h"

static struct store_history history_of(struct store *store)
{
    struct store_history history;
    store_history_get(store, &history);
    return history;
}

static int begin(void **state)
{
    static struct member member;
    member_begin(&member);
    *state = &member;
    return 0;
}

static int end(void **state)
{
    struct member *member = *state;
    fixture_validate(member->store);
    member_end(member);
    return 0;
}

static void what_is_not_live_is_history(void **state)
{
    struct member *member = *state;
    fixture_put(member->store, B("/a"), B("12"));
    fixture_put(member->store, B("/a"), B("345"));
    fixture_put(member->store, B("/b"), B("1"));
    fixture_delete(member->store, B("/b"));
    struct store_history history = history_of(member->store);
    /* Each version counts with its key and value, and a deletion with its key. */
    assert_int_equal(history.live, 5);
    assert_int_equal(history.used, 4 + 5 + 3 + 2);
    member_reopen(member);
    assert_int_equal(history_of(member->store).live, 5);
}

/* An older release changes the quota without updating the row _live (mvcc/FORMAT). The test
 * makes the two disagree, so the store must count its live bytes again. */
static void the_count_is_made_again_behind_another_program(void **state)
{
    struct member *member = *state;
    static uint8_t large[VALUE_INLINE_MAX + 1];
    fixture_put(member->store, B("/a"), B("12"));
    fixture_put(member->store, B("/large"), bytes_of(large, sizeof(large)));
    fixture_put(member->store, B("/a"), B("3"));
    uint64_t live = history_of(member->store).live;
    store_close(member->store);
    struct backend *backend = backend_memory_open(member->memory);
    struct buf row = {0};
    assert_ok(backend->ops->get(backend, NULL, B("m_live"), &row, NULL));
    row.data[8]++;
    struct backend_op op = {.key = B("m_live"), .value = buf_bytes(&row)};
    assert_ok(backend->ops->write(backend, &op, 1, NULL));
    assert_ok(backend->ops->flush(backend, NULL));
    backend_close(backend);
    buf_release(&row);
    member->store = fixture_open(backend_memory_open(member->memory));
    assert_int_equal(live, 3 + 6 + sizeof(large));
    assert_int_equal(history_of(member->store).live, live);
}

/* The fixture stamps entry N with 1000 * N; entry N makes revision N, after the level. */
static void revisions_are_found_by_time(void **state)
{
    struct member *member = *state;
    kv_rev found;
    assert_ok(store_revision_at(member->store, 5000, INT64_MAX, 1000, &found, NULL));
    assert_int_equal(found, 0); /* nothing has a time yet */
    for (int i = 0; i < 300; i++)
        fixture_put(member->store, B("/a"), B("1"));
    for (kv_rev want = 2; want <= 301; want += 7) {
        assert_ok(
            store_revision_at(member->store, want * 1000 + 999, INT64_MAX, 1000, &found, NULL));
        assert_int_equal(found, want);
    }
    assert_ok(store_revision_at(member->store, INT64_MAX, INT64_MAX, 1000, &found, NULL));
    assert_int_equal(found, 301);
    assert_int_equal(fixture_compact(member->store, 100), ERR_OK);
    fixture_walk(member->store, 100);
    assert_ok(store_revision_at(member->store, 50000, INT64_MAX, 1000, &found, NULL));
    assert_int_equal(found, 100);
    assert_ok(store_revision_at(member->store, 101000, INT64_MAX, 1000, &found, NULL));
    assert_int_equal(found, 101);
    /* The search looks at no more than 50 revisions above the floor. */
    assert_ok(store_revision_at(member->store, INT64_MAX, INT64_MAX, 50, &found, NULL));
    assert_int_equal(found, 150);
}

/* A leader whose clock is behind makes no history old. */
static void a_wrong_time_hides_no_younger_one(void **state)
{
    struct member *member = *state;
    static const kv_time times[] = {5000, 9000, 10, 9500};
    struct kv_op op = {.kind = KV_OP_PUT, .put = {.key = B("/a"), .value = B("1")}};
    struct store_result result;
    kv_rev found;
    for (size_t i = 0; i < ARRAY_COUNT(times); i++) {
        struct entry_request request = {
            .kind = ENTRY_TXN, .time = times[i], .txn = {.success = &op, .success_count = 1}};
        assert_ok(fixture_apply(member->store, &request, &result, NULL));
        assert_ok(result.code);
        arena_release(&result.arena);
    }
    assert_ok(store_revision_at(member->store, 6000, INT64_MAX, 1000, &found, NULL));
    assert_int_equal(found, 2);
    assert_ok(store_revision_at(member->store, 9000, INT64_MAX, 1000, &found, NULL));
    assert_int_equal(found, 3);
    assert_ok(store_revision_at(member->store, 9500, INT64_MAX, 1000, &found, NULL));
    assert_int_equal(found, 5);
    /* The limit of one walk does not make revision 4 old, unless nothing else would ever expire. */
    assert_ok(store_revision_at(member->store, 9500, INT64_MAX, 3, &found, NULL));
    assert_int_equal(found, 3);
    member->store->floor = 3;
    member->store->floor_time = 9000;
    assert_ok(store_revision_at(member->store, 9500, INT64_MAX, 1, &found, NULL));
    assert_int_equal(found, 4);
    /* A young floor protects it too, unless the floor's time is in the future. */
    assert_ok(store_revision_at(member->store, 100, 9000, 1000, &found, NULL));
    assert_int_equal(found, 3);
    assert_ok(store_revision_at(member->store, 100, 8999, 1000, &found, NULL));
    assert_int_equal(found, 4);
    member->store->floor = member->store->floor_time = 0;
}

static struct store_result put_large(struct store *store, struct bytes key, size_t size)
{
    static uint8_t large[MIB];
    struct kv_op op = {.kind = KV_OP_PUT, .put = {.key = key, .value = bytes_of(large, size)}};
    struct store_result result;
    fixture_txn(store, &(struct kv_txn){.success = &op, .success_count = 1}, &result);
    arena_release(&result.arena);
    return result;
}

/* So many versions of a large file leave no space for another one below the ceiling. */
static void check_refusals(struct member *member, int versions)
{
    fixture_put(member->store, B(KV_CONFIG_PREFIX "quota"), B("1048576"));
    while (versions--)
        assert_ok(put_large(member->store, B("/a"), 600000).code);
    struct store_result result = put_large(member->store, B("/b"), 600000);
    assert_int_equal(result.code, ERR_NO_SPACE);
    assert_false(result.fits_compacted);
    assert_int_equal(history_of(member->store).refused_bytes, 0);
    assert_ok(put_large(member->store, B("/a"), 10).code);
    result = put_large(member->store, B("/b"), 600000);
    assert_int_equal(result.code, ERR_NO_SPACE);
    assert_true(result.fits_compacted);
    assert_int_equal(history_of(member->store).refused_bytes, 600002);
    kv_rev at = store_revision(member->store);
    assert_int_equal(fixture_compact(member->store, at), ERR_OK);
    struct entry_request request = {.kind = ENTRY_COMPACTED,
                                    .compact.revision = at,
                                    .compacted_bytes = fixture_walk(member->store, at)};
    assert_ok(fixture_apply(member->store, &request, &result, NULL));
    assert_ok(put_large(member->store, B("/b"), 600000).code);
    assert_int_equal(history_of(member->store).refused_bytes, 0);
}

static void a_refusal_says_whether_a_compaction_helps(void **state)
{
    check_refusals(*state, 3);
}

static void so_it_does_where_the_ceiling_is_the_quota(void **state)
{
    struct member *member = *state;
    member->store->level = LEVEL_HISTORY_SPACE - 1;
    check_refusals(member, 1);
}

static void the_reason_of_a_compaction_is_kept(void **state)
{
    struct member *member = *state;
    struct store_result result;
    fixture_put(member->store, B("/a"), B("1"));
    fixture_put(member->store, B("/a"), B("2"));
    struct entry_request request = {
        .kind = ENTRY_COMPACT, .number = KV_HISTORY_QUOTA, .compact.revision = 2};
    assert_ok(fixture_apply(member->store, &request, &result, NULL));
    fixture_walk(member->store, 2);
    member_reopen(member);
    assert_int_equal(history_of(member->store).reason, KV_HISTORY_QUOTA);
    assert_int_equal(history_of(member->store).since, 2000);
    request.number = 77; /* an unknown reason */
    request.compact.revision = 3;
    assert_ok(fixture_apply(member->store, &request, &result, NULL));
    fixture_walk(member->store, 3);
    assert_int_equal(history_of(member->store).reason, KV_HISTORY_ASKED);
}

/* ---- etcd's clients compact what they read themselves ---- */

static enum err_code compact_for_clients(struct store *store, kv_rev revision, const char *text)
{
    struct entry_request request = {.kind = ENTRY_COMPACT,
                                    .compact = {.revision = revision, .for_clients = true}};
    struct store_result result;
    assert_ok(fixture_apply(store, &request, &result, NULL));
    if (result.code)
        assert_string_equal(result.err.text, text);
    return result.code;
}

static void clients_compact_nothing_of_others(void **state)
{
    struct member *member = *state;
    for (int i = 0; i < 4; i++)
        fixture_put(member->store, B("/a"), B("1"));
    assert_int_equal(store_client_floor(member->store), store_compact_revision(member->store));
    assert_ok(compact_for_clients(member->store, 4, NULL));
    assert_err(compact_for_clients(member->store, 4, "mvcc: required revision has been compacted"),
               COMPACTED);
    assert_err(
        compact_for_clients(member->store, 6, "mvcc: required revision is a future revision"),
        FUTURE);
    assert_int_equal(store_client_floor(member->store), 4);
    assert_false(store_compact_pending(member->store));
    member_reopen(member);
    assert_int_equal(store_client_floor(member->store), 4);
    struct kv_range range = {.key = B("/a"), .revision = 2};
    struct arena arena = {0};
    struct kv_range_result result;
    kv_rev revision;
    assert_ok(store_range(member->store, &range, &arena, &result, &revision, NULL));
    assert_int_equal(result.count, 1);
    arena_release(&arena);
    /* A compaction of the store counts for clients, too. */
    assert_ok(fixture_compact(member->store, 5));
    assert_int_equal(store_client_floor(member->store), 5);
    assert_err(compact_for_clients(member->store, 5, "mvcc: required revision has been compacted"),
               COMPACTED);
}

/* ---- what compactions have deleted takes no disk space for long ---- */

#define ROUND 100 /* writes of nearly 1 MiB between two compactions */

static uint64_t disk_bytes(const struct store *store)
{
    return store->backend->ops->disk_size(store->backend, BYTES_LITERAL("v"), BYTES_LITERAL("w"));
}

static void reclaim(struct store *store)
{
    while (store_reclaim_is_due(store, false))
        store_reclaim_step(store);
}

static void deleted_versions_take_no_space(void **state)
{
    (void)state;
    static uint64_t value[MIB / 8 - 1];
    char *folder = test_folder_new();
    struct backend *backend;
    struct rand rand;
    struct err err;
    assert_ok(backend_leveldb_open(
        &backend, &(struct backend_leveldb_options){.folder = folder, .create = true}, &err));
    struct store *store = fixture_open(backend);
    rand_init(&rand, 1);
    for (int i = 0; i < 5 * ROUND; i++) {
        for (size_t k = 0; k < ARRAY_COUNT(value); k++)
            value[k] = rand_u64(&rand); /* what does not get smaller in a table */
        fixture_put(store, i % 2 ? BYTES_LITERAL("/a") : BYTES_LITERAL("/b"),
                    bytes_of(value, sizeof(value)));
        if (i % ROUND != ROUND - 1)
            continue;
        kv_rev revision = store_revision(store);
        assert_int_equal(fixture_compact(store, revision), ERR_OK);
        fixture_walk(store, revision);
        assert_true(store_reclaim_is_due(store, false));
        reclaim(store);
        assert_true(disk_bytes(store) < ROUND / 2 * MIB);
    }
    fixture_validate(store);
    store_close(store);
    test_folder_remove(folder);
}

/* A backend in memory has nothing to free. */
static void it_is_due_for_tables_alone(void **state)
{
    (void)state;
    struct member member;
    member_begin(&member);
    member.store->deleted_bytes = 1024 * MIB;
    assert_false(store_reclaim_is_due(member.store, true));
    member_end(&member);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
        TEST(what_is_not_live_is_history),
        TEST(the_count_is_made_again_behind_another_program),
        TEST(revisions_are_found_by_time),
        TEST(a_wrong_time_hides_no_younger_one),
        TEST(a_refusal_says_whether_a_compaction_helps),
        TEST(so_it_does_where_the_ceiling_is_the_quota),
        TEST(the_reason_of_a_compaction_is_kept),
        TEST(clients_compact_nothing_of_others),
        cmocka_unit_test(deleted_versions_take_no_space),
        cmocka_unit_test(it_is_due_for_tables_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
