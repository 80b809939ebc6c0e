/* One member whose program is replaced by a newer one, and the times of files while its clock is
 * corrected. What several members of different versions do is in test_forming.c,
 * tests/script/upgrade and the simulator. */
#include "cluster/member/part/level_pin.h"
#include "proto/level.h"
#include "tests/unit/cluster/node_fixture.h"

#define MONTH_NS (30 * 86400 * NS_PER_S)

/* The member begins as a program that knows no levels, and so writes an old log. */
static int setup_old(void **state)
{
    return setup_member_of(state, 1, LEVEL_FIRST);
}

#define OLD_MEMBER(test) cmocka_unit_test_setup_teardown(test, setup_old, teardown)

static unsigned level_of(const struct fixture *fixture)
{
    struct kv_status status;
    kv_status_get(node_kv(fixture->node), &status);
    return status.level;
}

/* Restarts the member after a crash, as a program that knows the feature levels up to level. */
static void kill_and_start(struct fixture *fixture, unsigned level)
{
    node_abandon(fixture->node);
    lose_what_is_not_durable(fixture);
    fixture->level = level;
    start(fixture);
}

/* How far the time of the key's last change is ahead of the right one. */
static int64_t time_is_ahead(struct fixture *fixture, const char *key)
{
    struct call call = {.request = {.kind = KV_RANGE, .done = on_done}};
    call.request.range = (struct kv_range){.key = bytes_of_text(key), .want_times = true};
    kv_submit(node_kv(fixture->node), &call.request);
    settle(fixture);
    assert_ok(call.code);
    int64_t ahead_ns =
        call.request.result.range.items[0].mod_time - clock_wall_ns(&fixture->clock.door);
    kv_request_release(&call.request);
    return ahead_ns;
}

static void a_member_that_is_alone_raises_its_level_at_once(void **state)
{
    struct fixture *fixture = *state;
    put_now(fixture, "/a", "1");
    assert_int_equal(level_of(fixture), LEVEL_FIRST);
    kill_and_start(fixture, LEVEL_KNOWN);
    assert_int_equal(level_of(fixture), LEVEL_KNOWN);
    assert_value(fixture, "/a", "1");
    kill_and_start(fixture, LEVEL_KNOWN);
    assert_int_equal(level_of(fixture), LEVEL_KNOWN);
}

static enum err_code commit(struct fixture *fixture, struct kv_op op)
{
    struct call call = {.request = {.kind = KV_TXN, .privileged = true, .done = on_done}};
    call.request.txn = (struct kv_txn){.success = &op, .success_count = 1};
    kv_submit(node_kv(fixture->node), &call.request);
    settle(fixture);
    assert_true(call.ended);
    kv_request_release(&call.request);
    return call.code;
}

static void pin_level(struct fixture *fixture, const char *value)
{
    struct kv_op put = {
        .kind = KV_OP_PUT,
        .put = {.key = BYTES_LITERAL(LEVEL_PIN_KEY), .value = bytes_of_text(value)}};
    assert_ok(commit(fixture, put));
}

/* The member is killed after each change, so the setting is then only in the log. Neither an
 * invalid value nor a lower one changes the level. */
static void the_level_rises_only_up_to_its_pin(void **state)
{
    static const struct {
        const char *value;
        unsigned level;
    } steps[] = {{"0", 0}, {"4\n", 4}, {"five", 4}, {"", 4},
                 {"2", 4}, {"5", 5},   {"8", 8},    {"4294967296", LEVEL_KNOWN}};
    struct fixture *fixture = *state;
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) {
        /* Below LEVEL_SERVED, only the program of that level can write. */
        kill_and_start(fixture, level_of(fixture));
        pin_level(fixture, steps[i].value);
        kill_and_start(fixture, LEVEL_KNOWN);
        assert_int_equal(level_of(fixture), steps[i].level);
    }
}

static bool is_held(const struct fixture *fixture)
{
    struct kv_status status;
    kv_status_get(node_kv(fixture->node), &status);
    return status.is_level_held;
}

/* Restarts with the current program, and submits a put before the log is applied. */
static enum err_code put_during_start(struct fixture *fixture)
{
    struct call call;
    node_abandon(fixture->node);
    lose_what_is_not_durable(fixture);
    fixture->level = LEVEL_KNOWN;
    start_only(fixture);
    assert_false(is_held(fixture));
    submit_put(fixture, &call, "/early", "1");
    settle(fixture);
    assert_true(call.ended);
    kv_request_release(&call.request);
    return call.code;
}

static void a_write_waits_for_the_rise(void **state)
{
    struct fixture *fixture = *state;
    put_now(fixture, "/a", "1");
    assert_ok(put_during_start(fixture));
    assert_int_equal(level_of(fixture), LEVEL_KNOWN);
}

/* The limit is only in the log, so the first put is waiting when the member learns of it. */
static void a_held_level_refuses_writes_until_it_is_deleted(void **state)
{
    struct fixture *fixture = *state;
    const struct bytes key = BYTES_LITERAL("/a"), limit = BYTES_LITERAL(LEVEL_PIN_KEY);
    put_now(fixture, "/a", "1");
    pin_level(fixture, "4");
    assert_err(put_during_start(fixture), READ_ONLY);
    assert_true(is_held(fixture));
    assert_value(fixture, "/a", "1");
    assert_ok(commit(fixture, (struct kv_op){.kind = KV_OP_RANGE, .range.key = key}));
    assert_err(commit(fixture, (struct kv_op){.kind = KV_OP_DELETE, .del.key = key}), READ_ONLY);
    assert_ok(commit(fixture, (struct kv_op){.kind = KV_OP_DELETE, .del.key = limit}));
    assert_false(is_held(fixture));
    sleep_through(fixture, NS_PER_S);
    put_now(fixture, "/a", "2");
    assert_int_equal(level_of(fixture), LEVEL_KNOWN);
}

static void a_program_that_is_too_old_is_refused(void **state)
{
    struct fixture *fixture = *state;
    struct err err = {0};
    char expected[96];
    struct store *store = NULL;
    struct store_options options = {.cluster_id = 1, .member_id = MEMBER_ID, .generation = 3};
    kill_and_start(fixture, LEVEL_KNOWN);
    stop_clean(fixture);
    assert_ok(home_open(home_memory_door(fixture->home), false, &options.backend, &err));
    assert_err(store_open(&store, &options, &err), OUTDATED);
    snprintf(expected, sizeof(expected),
             "the cluster uses level %d, and this program knows levels up to 0", LEVEL_KNOWN);
    assert_non_null(strstr(err.text, expected));
}

static void files_have_the_right_time_once_the_clock_has(void **state)
{
    struct fixture *fixture = *state;
    struct kv_status status;
    fixture->clock.wall_ns += MONTH_NS;
    put_now(fixture, "/wrong", "1");
    fixture->clock.wall_ns -= MONTH_NS;
    put_now(fixture, "/right", "1");
    assert_int_equal(time_is_ahead(fixture, "/wrong") / NS_PER_S, MONTH_NS / NS_PER_S);
    assert_int_equal(time_is_ahead(fixture, "/right"), 0);
    kv_status_get(node_kv(fixture->node), &status);
    assert_true(status.clock_behind_ns >= MONTH_NS);
    kill_and_start(fixture, LEVEL_KNOWN);
    put_now(fixture, "/wrong", "2");
    assert_int_equal(time_is_ahead(fixture, "/wrong"), 0);
}

/* Clocks of several leaders always differ a little: later changes have later times all the same. */
static void times_grow_while_clocks_are_nearly_right(void **state)
{
    struct fixture *fixture = *state;
    put_now(fixture, "/a", "1");
    fixture->clock.wall_ns -= CLOCK_TOLERANCE_MS * NS_PER_MS / 2;
    put_now(fixture, "/b", "1");
    assert_true(time_is_ahead(fixture, "/b") > time_is_ahead(fixture, "/a"));
}

static void without_the_level_stamps_are_the_times(void **state)
{
    struct fixture *fixture = *state;
    fixture->clock.wall_ns += MONTH_NS;
    put_now(fixture, "/a", "1");
    fixture->clock.wall_ns -= MONTH_NS;
    put_now(fixture, "/b", "1");
    assert_true(time_is_ahead(fixture, "/b") > MONTH_NS - NS_PER_S);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        OLD_MEMBER(a_member_that_is_alone_raises_its_level_at_once),
        OLD_MEMBER(the_level_rises_only_up_to_its_pin),
        OLD_MEMBER(a_write_waits_for_the_rise),
        OLD_MEMBER(a_held_level_refuses_writes_until_it_is_deleted),
        OLD_MEMBER(a_program_that_is_too_old_is_refused),
        MEMBER(files_have_the_right_time_once_the_clock_has),
        MEMBER(times_grow_while_clocks_are_nearly_right),
        OLD_MEMBER(without_the_level_stamps_are_the_times),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
