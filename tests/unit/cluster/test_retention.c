/* The retention policy (cluster/member/history/retention.h), times as people type them, and the
 * default quota. */
#include "cluster/member/history/retention.h"
#include "cluster/member/storage/space.h"
#include "cluster/write/setting_units.h"
#include "proto/base/rand.h"
#include "proto/level.h"
#include "proto/quota_room.h"
#include "tests/test.h"

#define GIB ((uint64_t)1024 * MIB)
#define OLD_LEVEL (LEVEL_HISTORY_SPACE - 1)
/* Both for the quota of sample. */
#define EXTRA (2 * GIB / RETENTION_EXTRA_PARTS)
#define SLACK (2 * GIB / 16)

/* Returns a quota of 2 GiB with so many bytes of live data and history, and 8000 revisions above
 * the floor 1000. A step that frees a part of the history takes that part of the revisions, plus
 * one. So a quarter ends at 3001, and half at 5001. */
static struct store_history sample(uint64_t live, uint64_t history)
{
    return (struct store_history){
        .floor = 1000, .revision = 9000, .limit = 2 * GIB, .live = live, .used = live + history};
}

/* Expects a compaction at revision (0: none) for reason. aged is the newest expired revision, and
 * for_disks the bytes that disks want freed. */
static void assert_step_at(unsigned level, const struct store_history *history, kv_rev aged,
                           uint64_t for_disks, kv_rev revision, enum kv_history_reason reason)
{
    struct retention_step step = retention_decide(history, level, aged, for_disks);
    assert_int_equal(step.revision, revision);
    assert_int_equal(step.reason, revision ? reason : 0);
}

static void assert_step(const struct store_history *history, kv_rev aged, uint64_t for_disks,
                        kv_rev revision, enum kv_history_reason reason)
{
    assert_step_at(LEVEL_KNOWN, history, aged, for_disks, revision, reason);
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
    assert_step_at(OLD_LEVEL, &history, 0, 0, 0, 0);
    history.overdraft++;
    assert_step_at(OLD_LEVEL, &history, 0, 0, history.revision, KV_HISTORY_QUOTA);
    assert_step(&history, 0, 0, 0, 0); /* its ceiling is higher */
    history.limit = 4 * GIB;
    assert_step_at(OLD_LEVEL, &history, 0, 0, 0, 0);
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
    struct store_history history = sample(0, 8 * GIB - 2 * EXTRA);
    history.gap_after = 9000;
    history.gap_end = 1000009000;
    history.revision = history.gap_end + 50;
    assert_step(&history, 0, 0, 5001, KV_HISTORY_QUOTA);
    history.floor = 9000;
    assert_step(&history, 0, 0, history.gap_end, KV_HISTORY_QUOTA);
    assert_step(&history, history.revision, 0, history.gap_end, KV_HISTORY_AGE);
}

static void history_goes_beyond_twice_the_quota(void **state)
{
    (void)state;
    /* Deleting files only moves their bytes. */
    for (uint64_t live = 0; live <= 2 * GIB; live += GIB) {
        struct store_history full = sample(live, 4 * GIB - live);
        assert_step(&full, 0, 0, 0, 0);
    }
    struct store_history above = sample(2 * GIB, 2 * GIB + 1);
    assert_step(&above, 0, 0, 1000 + 8000 / RETENTION_EXTRA_PARTS + 1, KV_HISTORY_QUOTA);
    struct store_history half = sample(0, 8 * GIB - 2 * EXTRA);
    assert_step(&half, 0, 0, 5001, KV_HISTORY_QUOTA);
    assert_step(&half, 1001, 0, 1001, KV_HISTORY_AGE);
    assert_step(&half, 0, half.used, half.revision, KV_HISTORY_QUOTA);
    half.revision = 10 * RETENTION_STEP_MAX;
    assert_step(&half, 0, 0, 1000 + RETENTION_STEP_MAX, KV_HISTORY_QUOTA);
}

static void a_waiting_write_gets_room_if_history_has_it(void **state)
{
    (void)state;
    struct store_history history = sample(2 * GIB, 2 * GIB);
    history.refused_bytes = SLACK;
    assert_step(&history, 0, 0, 0, 0);
    history.refused_bytes = SLACK + GIB - EXTRA;
    assert_step(&history, 0, 0, 5001, KV_HISTORY_QUOTA);
    history.refused_bytes = SLACK + 2 * GIB;
    assert_step(&history, 0, 0, history.revision, KV_HISTORY_QUOTA);
    history.refused_bytes++;
    assert_step(&history, 0, 0, 0, 0);
    history.refused_bytes = UINT64_MAX;
    assert_step(&history, 0, 0, 0, 0);
}

static void at_the_old_level_history_goes_only_for_a_waiting_write(void **state)
{
    (void)state;
    struct store_history history = sample(GIB, GIB), beyond = sample(GIB, 7 * GIB);
    assert_step_at(OLD_LEVEL, &history, 0, 0, 0, 0);
    assert_step_at(OLD_LEVEL, &beyond, 0, 0, 0, 0);
    history.refused_bytes = GIB / 4 - EXTRA;
    assert_step_at(OLD_LEVEL, &history, 0, 0, 3001, KV_HISTORY_QUOTA);
    history.refused_bytes = GIB + 1;
    assert_step_at(OLD_LEVEL, &history, 0, 0, 0, 0);
}

static void disks_get_the_bytes_that_they_want(void **state)
{
    (void)state;
    struct store_history history = sample(MIB, MIB);
    assert_step(&history, 0, 1, 1001, KV_HISTORY_DISK);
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
        unsigned level = run % 2 ? OLD_LEVEL : LEVEL_KNOWN;
        struct store_history history = {.limit = MIB + rand_below(&rand, GIB)};
        uint64_t ceiling = quota_ceiling(history.limit, level);
        history.live = rand_below(&rand, history.limit + MIB);
        history.used = history.live + rand_below(&rand, 2 * GIB);
        history.floor = (kv_rev)rand_below(&rand, 1000);
        history.revision = history.floor + (kv_rev)rand_below(&rand, 200000);
        history.refused_bytes = rand_below(&rand, 2 * MIB);
        struct retention_step step;
        while ((step = retention_decide(&history, level, 0, 0)).revision) {
            assert_true(step.revision > history.floor && step.revision <= history.revision);
            double part = (double)(step.revision - history.floor) /
                          (double)(history.revision - history.floor);
            uint64_t bytes = history.used - history.live;
            history.used -=
                step.revision == history.revision ? bytes : (uint64_t)(part * (double)bytes);
            history.floor = step.revision;
        }
        if (history.floor == history.revision)
            continue;
        bool fits = history.live + history.refused_bytes <= ceiling;
        assert_true(!fits || history.used + history.refused_bytes <= ceiling);
        assert_true(level == OLD_LEVEL || history.used <= 2 * history.limit);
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
        cmocka_unit_test(history_goes_beyond_twice_the_quota),
        cmocka_unit_test(a_waiting_write_gets_room_if_history_has_it),
        cmocka_unit_test(at_the_old_level_history_goes_only_for_a_waiting_write),
        cmocka_unit_test(revisions_that_a_restore_skipped_are_one_step),
        cmocka_unit_test(disks_get_the_bytes_that_they_want),
        cmocka_unit_test(the_default_quota_follows_the_smallest_disk),
        cmocka_unit_test(steps_end_with_room),
        cmocka_unit_test(times_are_read_as_people_type_them),
        cmocka_unit_test(a_txn_is_copied_where_a_time_is_put),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
