/* The retention policy (cluster/member/history/retention.h), times as people type them, and the
 * default quota. */
#include "cluster/member/history/retention.h"
#include "cluster/member/storage/space.h"
#include "cluster/write/setting_units.h"
#include "proto/base/rand.h"
#include "proto/quota_room.h"
#include "tests/test.h"

#define GIB ((uint64_t)1024 * MIB)

/* Returns a quota of 2 GiB with so many bytes of live data and history, and 8000 revisions above
 * the floor 1000. A step that frees a part of the history takes that part of the revisions, at
 * least an eighth, plus one. So an eighth ends at 2001, a seventh at 2143, a quarter at 3001, and
 * half at 5001. */
static struct store_history sample(uint64_t live, uint64_t history)
{
    return (struct store_history){
        .floor = 1000, .revision = 9000, .limit = 2 * GIB, .live = live, .used = live + history};
}

static const struct retention_demand steady = {.level = DEMAND_STEADY};

/* Expects a compaction at revision (0: none) for reason, with steady writers. aged is the newest
 * expired revision, and for_disks the bytes that disks want freed. */
static void assert_step(const struct store_history *history, kv_rev aged, uint64_t for_disks,
                        kv_rev revision, enum kv_history_reason reason)
{
    struct retention_step step =
        retention_decide(history, &steady, (struct retention_ages){.expired = aged}, for_disks);
    assert_int_equal(step.revision, revision);
    assert_int_equal(step.reason, revision ? reason : 0);
}

static void what_is_young_and_fits_stays(void **state)
{
    (void)state;
    struct store_history small = sample(GIB, GIB / 2), none = sample(GIB, 0);
    assert_step(&small, 0, 0, 0, 0);
    assert_step(&small, 1000, 0, 0, 0);
    none.revision = none.floor;
    none.limit = 1;
    assert_step(&none, 2000, MIB, 0, 0);
}

static void the_overdraft_of_locks_is_freed_while_space_is_short(void **state)
{
    (void)state;
    struct store_history history = sample(3 * GIB, RETENTION_OVERDRAFT + 1);
    history.overdraft = RETENTION_OVERDRAFT;
    assert_step(&history, 0, 0, 0, 0);
    history.overdraft++;
    assert_step(&history, 0, 0, history.revision, KV_HISTORY_QUOTA);
    history.limit = 4 * GIB;
    assert_step(&history, 0, 0, 0, 0);
    history.is_alarmed = true;
    assert_step(&history, 0, 0, history.revision, KV_HISTORY_DISK);
}

static void what_is_too_old_goes_in_pieces(void **state)
{
    (void)state;
    struct store_history history = sample(GIB, 1);
    assert_step(&history, 1001, 0, 1001, KV_HISTORY_AGE);
    history.revision = 10 * RETENTION_STEP_MAX;
    assert_step(&history, 5 * RETENTION_STEP_MAX, 0, 1000 + RETENTION_STEP_MAX, KV_HISTORY_AGE);
}

static void revisions_that_a_restore_skipped_are_one_step(void **state)
{
    (void)state;
    struct store_history history = sample(GIB, GIB / 8 * 7 + 10);
    history.gap_after = 9000;
    history.gap_end = 1000009000;
    history.revision = history.gap_end + 50;
    assert_step(&history, 0, 0, 2143, KV_HISTORY_QUOTA);
    history.floor = 9000;
    assert_step(&history, 0, 0, history.gap_end, KV_HISTORY_QUOTA);
    assert_step(&history, history.revision, 0, history.gap_end, KV_HISTORY_AGE);
}

static void in_a_nearly_full_quota_history_shrinks_to_its_share(void **state)
{
    (void)state;
    /* With 1 GiB live, the quota is nearly full above 7/8 GiB of history, whose share is 3/4
     * GiB. */
    struct store_history below = sample(GIB, GIB / 8 * 7), above = sample(GIB, GIB / 8 * 7 + 1);
    assert_step(&below, 0, 0, 0, 0);
    assert_step(&above, 0, 0, 2143, KV_HISTORY_QUOTA); /* a seventh is above the share */
    /* The share is three quarters of the 200 MiB that live data leaves. */
    struct store_history within = sample(2 * GIB - 200 * MIB, 150 * MIB);
    assert_step(&within, 0, 0, 0, 0);
    within.used++;
    assert_step(&within, 0, 0, 2001, KV_HISTORY_QUOTA);
    /* Half of the history is above it: half of the revisions go. */
    struct store_history twice = sample(0, 3 * GIB);
    assert_step(&twice, 0, 0, 5001, KV_HISTORY_QUOTA);
    /* Nearly all of the quota is live: not after every write. */
    struct store_history live = sample(2 * GIB - MIB, MIB);
    assert_step(&live, 0, 0, 0, 0);
}

static void a_refused_write_gets_room_if_history_has_it(void **state)
{
    (void)state;
    struct store_history history = sample(2 * GIB - 4 * MIB, 4 * MIB);
    history.refused_bytes = MIB;
    assert_step(&history, 0, 0, 3001, KV_HISTORY_QUOTA);
    history.refused_bytes = 5 * MIB;
    assert_step(&history, 0, 0, 0, 0);
    history.refused_bytes = UINT64_MAX;
    assert_step(&history, 0, 0, 0, 0);
}

struct observed {
    struct store_history history;
    struct retention_demand demand;
    struct retention_ages ages;
    int64_t now_ns;
};

/* Writes and deletes so many MiB in one revision. Returns the revision of the next step. */
static kv_rev change(struct observed *store, uint64_t written, uint64_t deleted)
{
    store->history.used += written * MIB + 100;
    store->history.live = store->history.live + written * MIB - deleted * MIB;
    retention_observe(&store->demand, &store->history, store->now_ns);
    return retention_decide(&store->history, &store->demand, store->ages, 0).revision;
}

/* Deletions alone compact nothing. Any write displaces history that is older than a day. The last
 * day goes only for writers that replace or recreate files, after they have used half of the 100
 * MiB that were free. */
static void only_steady_writers_displace_the_last_day(void **state)
{
    (void)state;
    struct observed removed = {.history = sample(2 * GIB - 100 * MIB, 0), .ages.day_old = 1200};
    for (int i = 0; i < 1900; i++)
        assert_int_equal(change(&removed, 0, 1), 0);
    struct observed old = removed;
    assert_int_equal(change(&old, 1, 0), 1200);

    removed.ages.day_old = 0;
    struct observed grows = removed, replaces = removed, recreates = removed;
    for (int i = 0; i < 49; i++) {
        assert_int_equal(change(&grows, 2, 0), 0);
        assert_int_equal(change(&replaces, 1, 1), 0);
        assert_int_equal(change(&recreates, 1, 0), 0);
        assert_int_equal(change(&recreates, 0, 1), 0);
    }
    assert_int_not_equal(change(&replaces, 3, 3), 0);
    assert_int_not_equal(change(&recreates, 3, 0), 0);
}

/* "cp -r" goes on at a full quota. Each of its files is created, refused, and deleted. In the end,
 * only its folders are admitted. */
static void refused_files_do_not_displace_the_last_day(void **state)
{
    (void)state;
    struct observed store = {.history = sample(GIB, 10 * MIB), .now_ns = 1};
    assert_int_equal(change(&store, 0, 0), 0);
    assert_int_equal(change(&store, 1013, 0), 0);
    while (store.history.used < store.history.limit) {
        assert_int_equal(change(&store, 0, 0), 0);
        store.history.refused_files++;
        assert_int_equal(change(&store, 0, 0), 0);
    }
    while (store.history.used < store.history.limit + QUOTA_RESERVE)
        assert_int_equal(change(&store, 0, 0), 0);
}

static void a_copy_displaces_a_small_old_history_only_after_an_hour(void **state)
{
    (void)state;
    struct observed store = {.history = sample(0, 100 * MIB), .ages.day_old = 8000, .now_ns = 1};
    while (store.history.used < store.history.limit - 3 * MIB)
        assert_int_equal(change(&store, 1, 0), 0);
    struct observed removed = store;
    while (removed.history.live)
        assert_int_equal(change(&removed, 0, 1), 0);
    store.now_ns += 3601 * NS_PER_S;
    retention_observe(&store.demand, &store.history, store.now_ns);
    assert_int_not_equal(retention_decide(&store.history, &store.demand, store.ages, 0).revision,
                         0);
}

/* The last file of the copy has taken the history above its share. */
static void the_end_of_a_copy_is_no_demand(void **state)
{
    (void)state;
    struct observed store = {.history = sample(0, 60 * MIB), .ages.day_old = 8000, .now_ns = 1};
    while (store.history.used + 30 * MIB < store.history.limit)
        assert_int_equal(change(&store, 30, 0), 0);
    struct observed idle = store;
    assert_int_equal(change(&store, 0, 30), 0);
    assert_int_equal(change(&store, 0, 0), 0);
    idle.now_ns += 3601 * NS_PER_S;
    assert_int_equal(change(&idle, 0, 0), 0);
}

static void an_erased_part_of_a_copy_is_no_demand(void **state)
{
    (void)state;
    struct observed store = {.history = sample(0, 90 * MIB), .now_ns = 1};
    while (store.history.used + 2 * MIB < store.history.limit)
        assert_int_equal(change(&store, 1, 0), 0);
    assert_int_equal(change(&store, 0, 20), 0);
    assert_int_not_equal(change(&store, 0, 0), 0); /* the retainer erases first */
    struct observed rewrites = store;
    store.history.used -= 20 * MIB;
    assert_int_equal(change(&store, 0, 0), 0);
    assert_int_not_equal(change(&rewrites, 1, 1), 0);
    rewrites.history.used -= MIB; /* a small erasure leaves the demand */
    assert_int_not_equal(change(&rewrites, 0, 0), 0);
}

static void a_writer_of_temporary_files_is_steady_despite_erasures(void **state)
{
    (void)state;
    struct observed store = {.history = sample(0, 40 * MIB), .now_ns = 1};
    while (store.history.used + 25 * MIB < store.history.limit)
        assert_int_equal(change(&store, 1, 0), 0);
    for (int round = 0; !change(&store, 20, 0); round++) {
        assert_true(round < 5);
        (void)change(&store, 0, 20);
        store.history.used -= 20 * MIB;
        retention_observe(&store.demand, &store.history, store.now_ns);
    }
}

/* Only one of its files fits between the share of the history and the limit. */
static void a_steady_writer_is_served_right_after_a_copy(void **state)
{
    (void)state;
    struct observed store = {.history = sample(0, 8 * MIB), .ages.day_old = 8000, .now_ns = 1};
    while (store.history.live < store.history.limit - 40 * MIB)
        assert_int_equal(change(&store, 1, 0), 0);
    store.history.refused_files++;
    while (!change(&store, 7, 0) && !change(&store, 0, 7))
        assert_true(store.history.used + 7 * MIB <= store.history.limit);
}

static void without_a_copy_writers_are_served_close_to_the_limit(void **state)
{
    (void)state;
    struct observed store = {.history = sample(2 * GIB - 11 * MIB, 10 * MIB), .now_ns = 1};
    struct observed old = store;
    for (; !change(&store, 0, 0); store.history.refused_files++)
        assert_true(store.history.used < store.history.limit);
    old.ages.day_old = 8000;
    assert_int_equal(change(&old, 0, 0), 0);
    assert_int_not_equal(change(&old, 1, 0), 0);
}

static void a_deleted_copy_spares_the_history(void **state)
{
    (void)state;
    for (uint64_t copy = 1500; copy <= 1900; copy += 100) {
        struct observed store = {.history = sample(MIB, MIB), .ages.day_old = 8000};
        assert_int_equal(change(&store, copy, 0), 0);
        assert_int_equal(change(&store, 0, copy), 0);
        for (int i = 0; i < 10; i++)
            assert_int_equal(change(&store, 1, 1), 0);
    }
}

/* Asserts that the write is admitted, and compacts as long as the policy wants. All of the history
 * is old, and its revisions are alike. Each write takes ten minutes. */
static void save(struct observed *store, uint64_t written, uint64_t deleted)
{
    struct store_history *history = &store->history;
    struct quota_usage usage = {history->used, history->live, history->limit, KV_HISTORY_QUOTA,
                                2 * QUOTA_RECENT_S * NS_PER_S};
    assert_true(quota_room(&usage) > written * MIB);
    store->ages.day_old = history->revision += 100;
    store->now_ns += 600 * NS_PER_S;
    for (kv_rev floor = change(store, written, deleted); floor;
         floor = retention_decide(history, &store->demand, store->ages, 0).revision) {
        history->used -= retention_history_bytes(history) * (uint64_t)(floor - history->floor) /
                         (uint64_t)(history->revision - history->floor);
        history->floor = floor;
        retention_observe(&store->demand, history, store->now_ns);
    }
}

/* A refused write does not get the last sixteenth of history (quota_room.h), so that has to go
 * earlier, also if most of the writes were new files. */
static void rewrites_are_not_refused_while_old_history_can_go(void **state)
{
    (void)state;
    for (uint64_t percent = 5; percent <= 95; percent += 5) {
        struct observed store = {.history = sample(0, 100 * MIB), .now_ns = 1};
        while (store.history.live < store.history.limit / 100 * percent)
            save(&store, 1, 0);
        for (int i = 0; i < 1000; i++)
            save(&store, 10, 10);
    }
}

static void disks_get_the_bytes_that_they_want(void **state)
{
    (void)state;
    struct store_history history = sample(MIB, MIB);
    assert_step(&history, 0, 1, 2001, KV_HISTORY_DISK);
    assert_step(&history, 0, MIB / 2, 5001, KV_HISTORY_DISK);
    assert_step(&history, 0, MIB, history.revision, KV_HISTORY_DISK);
}

/* Whatever the numbers are: a step lies in the history, and the steps end with room for what
 * fits. */
static void steps_end_with_room(void **state)
{
    (void)state;
    struct rand rand;
    rand_init(&rand, 1);
    for (int run = 0; run < 10000; run++) {
        struct store_history history = {.limit = MIB + rand_below(&rand, GIB)};
        history.live = rand_below(&rand, history.limit + MIB);
        history.used = history.live + rand_below(&rand, GIB);
        history.floor = (kv_rev)rand_below(&rand, 1000);
        history.revision = history.floor + (kv_rev)rand_below(&rand, 200000);
        history.refused_bytes = rand_below(&rand, 2 * MIB);
        struct retention_step step;
        while (
            (step = retention_decide(&history, &steady, (struct retention_ages){0}, 0)).revision) {
            assert_true(step.revision > history.floor && step.revision <= history.revision);
            double part = (double)(step.revision - history.floor) /
                          (double)(history.revision - history.floor);
            uint64_t bytes = history.used - history.live;
            history.used -=
                step.revision == history.revision ? bytes : (uint64_t)(part * (double)bytes);
            history.floor = step.revision;
        }
        bool fits = history.live + history.refused_bytes <= history.limit;
        assert_true(!fits || history.used + history.refused_bytes <= history.limit ||
                    history.floor == history.revision);
    }
}

/* ---- times ---- */

/* seconds is -1 for a text that must be refused. */
static void assert_time(const char *text, int64_t seconds)
{
    uint64_t got = 0;
    bool is_time = setting_units_parse_time(bytes_of_text(text), &got);
    if (is_time != (seconds >= 0) || (is_time && got != (uint64_t)seconds))
        fail_msg("\"%s\": %d, %llu", text, is_time, (unsigned long long)got);
}

static void times_are_read_as_people_type_them(void **state)
{
    (void)state;
    assert_time("30d", 30 * 86400);
    assert_time("12h\n", 12 * 3600);
    assert_time(" 90 m ", 5400);
    assert_time("1 week", 7 * 86400);
    assert_time("2 days 1hour", 2 * 86400 + 3600);
    assert_time("86400", 86400);
    assert_time("0", 0);
    assert_time("1.5h", 5400);
    assert_time("0.1d", 8640);
    assert_time(".5m", 30);
    assert_time("1y", 365LL * 86400);
    assert_time("6 MIN", 360);
    assert_time("\xef\xbb\xbf"
                "12H\r\n",
                12LL * 3600);
    static const char *const wrong[] = {"",
                                        " ",
                                        "d",
                                        "30x",
                                        "-1d",
                                        "6M",
                                        "1d 6M",
                                        "1.5s",
                                        "3.000",
                                        "1,5h",
                                        "0.0001s",
                                        "1.5.5h",
                                        ".h",
                                        "30d,",
                                        "1 2",
                                        "3 da",
                                        "18446744073709551616",
                                        "99999999999999999999d",
                                        "5 dayss"};
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++)
        assert_time(wrong[i], -1);
}

static void a_txn_is_copied_where_a_time_is_put(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct bytes history = BYTES_LITERAL(KV_CONFIG_PREFIX "history");
    struct kv_op inner = {.kind = KV_OP_PUT, .put = {.key = history, .value = BYTES_LITERAL("1h")}};
    struct kv_op ops[] = {
        {.kind = KV_OP_PUT, .put = {.key = BYTES_LITERAL("/a"), .value = BYTES_LITERAL("1h")}},
        {.kind = KV_OP_PUT, .put = {.key = history, .value = BYTES_LITERAL("soon")}},
        {.kind = KV_OP_TXN, .txn = {.failure = &inner, .failure_count = 1}},
        {.kind = KV_OP_DELETE, .del = {.key = history, .range_end = BYTES_LITERAL("1h")}},
    };
    struct kv_txn txn = {.success = ops, .success_count = 4};
    struct kv_txn typed = setting_units_convert_txn(&txn, &arena);
    assert_bytes_equal(typed.success[0].put.value, BYTES_LITERAL("1h"));
    assert_bytes_equal(typed.success[1].put.value, BYTES_LITERAL("soon"));
    assert_bytes_equal(typed.success[2].txn.failure[0].put.value, BYTES_LITERAL("3600"));
    assert_bytes_equal(typed.success[3].del.range_end, BYTES_LITERAL("1h"));
    assert_bytes_equal(inner.put.value, BYTES_LITERAL("1h"));
    struct kv_txn plain = {.success = ops, .success_count = 1};
    assert_ptr_equal(setting_units_convert_txn(&plain, &arena).success, ops);
    assert_ok(setting_units_check_txn(&txn, NULL));
    inner.put.value = BYTES_LITERAL("3600");
    assert_int_equal(setting_units_check_txn(&txn, NULL), ERR_INVALID);
    arena_release(&arena);
}

static void the_default_quota_follows_the_smallest_disk(void **state)
{
    (void)state;
    /* The arguments are the smallest disk, the present quota and the live data. */
    assert_int_equal(space_quota_for(8 * GIB, 0, 0), 2 * GIB);
    assert_int_equal(space_quota_for(259 * GIB, 2 * GIB, GIB), 25 * GIB);
    assert_int_equal(space_quota_for(40 * GIB, 25 * GIB, GIB), 4 * GIB);
    /* a small new member stops no saves */
    assert_int_equal(space_quota_for(40 * GIB, 25 * GIB, 5 * GIB), 10 * GIB);
    assert_int_equal(space_quota_for(40 * GIB, 10 * GIB, 9 * GIB), 10 * GIB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_young_and_fits_stays),
        cmocka_unit_test(the_overdraft_of_locks_is_freed_while_space_is_short),
        cmocka_unit_test(what_is_too_old_goes_in_pieces),
        cmocka_unit_test(in_a_nearly_full_quota_history_shrinks_to_its_share),
        cmocka_unit_test(a_deleted_copy_spares_the_history),
        cmocka_unit_test(rewrites_are_not_refused_while_old_history_can_go),
        cmocka_unit_test(revisions_that_a_restore_skipped_are_one_step),
        cmocka_unit_test(a_refused_write_gets_room_if_history_has_it),
        cmocka_unit_test(only_steady_writers_displace_the_last_day),
        cmocka_unit_test(refused_files_do_not_displace_the_last_day),
        cmocka_unit_test(a_copy_displaces_a_small_old_history_only_after_an_hour),
        cmocka_unit_test(the_end_of_a_copy_is_no_demand),
        cmocka_unit_test(an_erased_part_of_a_copy_is_no_demand),
        cmocka_unit_test(a_writer_of_temporary_files_is_steady_despite_erasures),
        cmocka_unit_test(a_steady_writer_is_served_right_after_a_copy),
        cmocka_unit_test(without_a_copy_writers_are_served_close_to_the_limit),
        cmocka_unit_test(disks_get_the_bytes_that_they_want),
        cmocka_unit_test(the_default_quota_follows_the_smallest_disk),
        cmocka_unit_test(steps_end_with_room),
        cmocka_unit_test(times_are_read_as_people_type_them),
        cmocka_unit_test(a_txn_is_copied_where_a_time_is_put),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
