/* The selection of a revision by time (mvcc/history/times.h), where the leader's clock steps. */
#include "tests/unit/history/fixture.h"

#include "tests/helpers/chance.h"

#define YEAR (SECOND * 86400 * 365)
#define NOW (50 * YEAR)
#define SEEDS 60
#define SAVES 150

/* Makes a revision with count changes. */
static struct history_point save_at(struct tree *tree, kv_time time, size_t count)
{
    const struct kv_op ops[] = {{.kind = KV_OP_PUT, .put = {.key = B("/a")}},
                                {.kind = KV_OP_PUT, .put = {.key = B("/b")}}};
    struct entry_request request = {
        .kind = ENTRY_TXN, .time = time, .txn = {.success = ops, .success_count = count}};
    kv_rev revision = tree->store->state.revision + 1;
    tree->unchecked = true;
    assert_ok(tree_apply(tree, &request, NULL));
    return (struct history_point){.revision = revision, .time = time};
}

static enum err_code try_select(struct tree *tree, kv_time time, size_t steps,
                                struct history_point *ret)
{
    struct history_query query = {.kind = HISTORY_TIMES, .times = &time, .time_count = 1};
    struct kv_request request = {.kind = KV_HISTORY_QUERY, .query = &query};
    enum err_code code = store_read(tree->store, &request, steps);
    *ret = code ? (struct history_point){0} : request.history->points[0];
    kv_request_release(&request);
    return code;
}

static kv_rev select_at(struct tree *tree, kv_time time)
{
    struct history_point point;
    assert_ok(try_select(tree, time, 0, &point));
    return point.revision;
}

/* Puts the store of other into tree, as a state transfer does. Both may be the same. */
static void replace_store(struct tree *tree, struct tree *other)
{
    assert_ok(store_checkpoint(other->store, NULL));
    struct backend_memory *memory = backend_memory_clone(other->memory);
    store_detach(tree->store);
    backend_memory_free(tree->memory);
    tree->memory = memory;
    tree->index = other->index;
    attach_store(tree);
}

static void a_wrong_clock_hides_no_revision(void **state)
{
    static const kv_time times[] = {50, 99, 60, 70, 1, 80}; /* of revisions 2 to 7 */
    static const struct {
        kv_rev revision;
        kv_time time;
    } cases[] = {{0, 0},  {6, 1},  {6, 20}, {0, 40}, {2, 50},
                 {2, 59}, {4, 65}, {4, 69}, {2, 70}, {7, 100}};
    struct tree *tree = *state;
    for (size_t i = 0; i < ARRAY_COUNT(times); i++)
        save_at(tree, NOW + times[i], 1);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++)
        assert_int_equal(select_at(tree, NOW + cases[i].time), cases[i].revision);
}

static void a_time_after_the_last_change_selects_it(void **state)
{
    struct tree *tree = *state;
    save_at(tree, NOW + 100, 1); /* the history begins while the clock is ahead */
    save_at(tree, NOW + 120, 1);
    kv_rev corrected = save_at(tree, NOW + 10, 1).revision;
    for (int round = 0; round < 2; round++) {
        assert_int_equal(select_at(tree, NOW + 9), 0);
        for (kv_time time = 10; time <= 130; time += 10)
            assert_int_equal(select_at(tree, NOW + time), corrected);
        history_skip(tree->store, 1000000000); /* skipped revisions are no successors */
    }
}

/* The rule, without a search. made has the readable revisions. */
static struct history_point select_plainly(const struct history_point *made, size_t count,
                                           kv_time time)
{
    struct history_point best = {0};
    if (made[count - 1].time <= time)
        return made[count - 1];
    for (size_t i = 0; i + 1 < count; i++)
        if (made[i].time <= time && made[i + 1].time > time && made[i].time >= best.time)
            best = made[i];
    bool is_before_history = time < made[0].time && made[0].time - time < time - best.time;
    return is_before_history ? (struct history_point){0} : best;
}

static kv_time draw_offset(struct rand *rand)
{
    static const kv_time offsets[] = {0, 0, 0, 5 * SECOND, 100 * SECOND, 7200 * SECOND, YEAR};
    return offsets[rand_below(rand, ARRAY_COUNT(offsets))] * (rand_chance(rand, 1, 2) ? 1 : -1);
}

static void compare(struct tree *tree, struct rand *rand, const struct history_point *made,
                    size_t count, uint64_t seed)
{
    for (int i = 0; i < 20; i++) {
        kv_time time = made[rand_below(rand, count)].time + (kv_time)rand_below(rand, 3) - 1;
        time += rand_chance(rand, 1, 3) ? draw_offset(rand) / 3 : 0;
        struct history_point found, wanted = select_plainly(made, count, time);
        /* As on a member, a read that runs out of steps is repeated with more. */
        for (size_t steps = 16; try_select(tree, time, steps, &found) == ERR_BUSY;)
            steps *= 4;
        if (found.revision != wanted.revision || found.time != wanted.time)
            fail_msg("seed %d: time %lld selects revision %lld instead of %lld", (int)seed,
                     (long long)time, (long long)found.revision, (long long)wanted.revision);
    }
}

static void run_seed(struct tree *tree, uint64_t seed)
{
    struct history_point made[SAVES];
    struct rand rand;
    rand_init(&rand, seed);
    kv_time now = NOW, offset = draw_offset(&rand);
    uint64_t run_length = 1 + rand_below(&rand, 30);
    size_t first = 0;
    for (size_t count = 1; count <= SAVES; count++) {
        now += (kv_time)rand_below(&rand, 4) * SECOND;
        offset = rand_chance(&rand, 1, run_length) ? draw_offset(&rand) : offset;
        if (rand_chance(&rand, 1, 60))
            history_skip(tree->store, 1000000000);
        tree->group = 1 + (unsigned)rand_below(&rand, 8);
        made[count - 1] = save_at(tree, now + offset, 1 + rand_below(&rand, 2));
        if (!rand_chance(&rand, 1, 10))
            continue;
        tree_commit(tree);
        tree->group = 0;
        size_t floor = first + 1 + rand_below(&rand, 100);
        if (floor < count) {
            assert_ok(announce(tree, made[floor].revision));
            first = floor;
        }
        if (rand_chance(&rand, 1, 2))
            walk(tree, SIZE_MAX);
        if (rand_chance(&rand, 1, 5))
            replace_store(tree, tree);
        compare(tree, &rand, made + first, count - first, seed);
    }
    tree_commit(tree);
}

static void the_selection_equals_a_plain_scan(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        void *tree;
        setup(&tree);
        run_seed(tree, seed);
        teardown(&tree);
    }
}

static void another_store_has_its_own_steps(void **state)
{
    struct tree *tree = *state;
    void *other;
    setup(&other);
    for (int i = 0; i < 9; i++) {
        save_at(tree, NOW + i, 1);
        save_at(other, i == 0 || i > 6 ? NOW + 2 * (kv_time)i : NOW + YEAR, 1);
    }
    assert_int_equal(select_at(tree, NOW + 15), 10);
    replace_store(tree, other);
    assert_int_equal(select_at(tree, NOW + 15), 9);
    teardown(&other);
}

static void a_scan_keeps_its_progress(void **state)
{
    enum { COUNT = 4000 };
    struct tree *tree = *state;
    struct history_point found;
    int attempts = 1;
    for (int i = 0; i < COUNT; i++)
        save_at(tree, NOW + (i % 1000 == 500 ? YEAR : i), 1);
    while (try_select(tree, NOW + 700, READ_LOOP_STEPS, &found) == ERR_BUSY)
        assert_in_range(++attempts, 2, COUNT / 100);
    assert_true(attempts > 1);
    assert_int_equal(found.time, NOW + 700);

    assert_int_equal(tree->store->clock_steps.list.size, 4 * 32);
    assert_ok(announce(tree, 3000));
    assert_int_equal(select_at(tree, NOW + 700), 0);
    assert_int_equal(tree->store->clock_steps.list.size, 32);
}

/* Each seek to the start of column r costs LevelDB a step for every version of the row before. A
 * time before the history needs no other seek. */
static void the_first_revision_is_found_once_for_all_times(void **state)
{
    struct tree *tree = *state;
    kv_time times[HISTORY_TIMES_MAX] = {0};
    struct history_query query = {
        .kind = HISTORY_TIMES, .times = times, .time_count = ARRAY_COUNT(times)};
    struct kv_request request = {.kind = KV_HISTORY_QUERY, .query = &query};
    save_at(tree, NOW, 1);
    assert_ok(store_read(tree->store, &request, ARRAY_COUNT(times)));
    kv_request_release(&request);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_wrong_clock_hides_no_revision),
        TEST(a_time_after_the_last_change_selects_it),
        cmocka_unit_test(the_selection_equals_a_plain_scan),
        TEST(another_store_has_its_own_steps),
        TEST(a_scan_keeps_its_progress),
        TEST(the_first_revision_is_found_once_for_all_times),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
