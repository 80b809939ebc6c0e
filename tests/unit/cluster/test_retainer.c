/* A member that compacts by itself: for age, for the quota, and for writes that wait for space.
 * Most tests set a quota of 1 MiB, which holds 17 values of SIZE. A floor of 0 means that nothing
 * was compacted. */
#include "tests/unit/cluster/node_fixture.h"

#include "cluster/member/node_internal.h"
#include "mvcc/store/store.h"
#include "proto/quota_room.h"

static struct store_history history_of(struct fixture *fixture)
{
    struct store_history history;
    store_history_get(node_store(fixture->node), &history);
    return history;
}

static void set(struct fixture *fixture, const char *name, const char *value)
{
    char *key = mem_xformat(KV_CONFIG_PREFIX "%s", name);
    struct call call = {.op = {.kind = KV_OP_PUT}, .request.privileged = true};
    call.op.put.key = bytes_of_text(key);
    call.op.put.value = bytes_of_text(value);
    submit_op(fixture, &call);
    settle(fixture);
    assert_ok(call.code);
    kv_request_release(&call.request);
    free(key);
}

/* The fixture ignores requests for another turn, which each step of a compaction makes. */
static void settle_writes(struct fixture *fixture)
{
    int turns_left = 1000;
    do
        settle(fixture);
    while (proposer_is_waited_for(&fixture->node->proposer) && --turns_left);
}

static uint8_t large[64 * KIB];

static void submit_large(struct fixture *fixture, struct call *call, const char *key, size_t size)
{
    *call = (struct call){.op = {.kind = KV_OP_PUT}};
    call->op.put.key = bytes_of_text(key);
    call->op.put.value = bytes_of(large, size);
    submit_op(fixture, call);
}

static enum err_code put_large(struct fixture *fixture, const char *key, size_t size)
{
    struct call call;
    submit_large(fixture, &call, key, size);
    settle_writes(fixture);
    assert_true(call.ended);
    kv_request_release(&call.request);
    return call.code;
}

#define SIZE 60000 /* the log of the fixture takes no much larger record */

static void a_file_is_written_many_times_the_quota(void **state)
{
    struct fixture *fixture = *state;
    set(fixture, "quota", "1048576");
    for (int i = 0; i < 200; i++)
        assert_ok(put_large(fixture, "/a", SIZE));
    struct store_history history = history_of(fixture);
    assert_int_equal(history.reason, KV_HISTORY_QUOTA);
    uint64_t ceiling = quota_ceiling(history.limit, fixture->level);
    assert_in_range(history.used, ceiling - ceiling / 8, ceiling); /* what fits stays */
}

/* No compaction could make such a write fit, so it is refused at once, and the remaining history
 * stays. */
static void live_data_that_does_not_fit_is_refused(void **state)
{
    struct fixture *fixture = *state;
    char key[] = "/a";
    set(fixture, "quota", "1048576");
    for (int i = 0; i < 100; i++)
        assert_ok(put_large(fixture, "/a", SIZE));
    while (history_of(fixture).live + SIZE < MIB - 10) {
        key[1]++;
        assert_ok(put_large(fixture, key, SIZE));
    }
    put_now(fixture, "/small", "1");
    put_now(fixture, "/small", "2");
    kv_rev floor = history_of(fixture).floor;
    assert_true(floor < store_revision(node_store(fixture->node)));
    assert_int_equal(put_large(fixture, "/more", SIZE), ERR_NO_SPACE);
    assert_int_equal(history_of(fixture).floor, floor);
}

/* More than the quota at once: some wait, and all are saved. */
static void writers_wait_for_room(void **state)
{
    struct fixture *fixture = *state;
    struct call calls[60];
    set(fixture, "quota", "1048576");
    for (size_t i = 0; i < ARRAY_COUNT(calls); i++)
        submit_large(fixture, &calls[i], "/a", SIZE);
    settle_writes(fixture);
    for (size_t i = 0; i < ARRAY_COUNT(calls); i++) {
        assert_true(calls[i].ended);
        assert_ok(calls[i].code);
        kv_request_release(&calls[i].request);
    }
}

static void waiting_writers_are_told_that_the_member_stops(void **state)
{
    struct fixture *fixture = *state;
    struct call calls[60];
    set(fixture, "quota", "1048576");
    for (size_t i = 0; i < ARRAY_COUNT(calls); i++)
        submit_large(fixture, &calls[i], "/a", SIZE);
    for (int i = 0; i < 1000 && !history_of(fixture).refused_bytes; i++) {
        node_turn(fixture->node);
        sim_worker_run_all(&fixture->worker);
    }
    assert_true(history_of(fixture).refused_bytes > 0);
    stop_clean(fixture);
    size_t refused = 0;
    for (size_t i = 0; i < ARRAY_COUNT(calls); i++) {
        assert_true(calls[i].ended);
        refused += calls[i].code == ERR_CLOSING;
        kv_request_release(&calls[i].request);
    }
    assert_true(refused > 0);
}

static void history_is_kept_for_its_time(void **state)
{
    struct fixture *fixture = *state;
    set(fixture, "history", "1h");
    assert_value(fixture, KV_CONFIG_PREFIX "history", "3600");
    put_now(fixture, "/a", "1");
    kv_rev first = store_revision(node_store(fixture->node));
    sleep_through(fixture, 1800 * NS_PER_S);
    put_now(fixture, "/a", "2");
    assert_int_equal(history_of(fixture).floor, 0);
    sleep_through(fixture, 2000 * NS_PER_S);
    assert_int_equal(history_of(fixture).floor, first);
    assert_int_equal(history_of(fixture).reason, KV_HISTORY_AGE);
    sleep_through(fixture, 3600 * NS_PER_S);
    assert_int_equal(history_of(fixture).floor, first + 1);
    put_now(fixture, "/a", "3");
    set(fixture, "history", "0s");
    sleep_through(fixture, 2 * NS_PER_S);
    assert_int_equal(history_of(fixture).floor, store_revision(node_store(fixture->node)));
}

static void a_history_needs_a_unit(void **state)
{
    static const char *const bare[] = {"0", "90\n", "7200", "7776000"};
    struct fixture *fixture = *state;
    put_now(fixture, "/a", "1");
    kv_rev revision = store_revision(node_store(fixture->node));
    for (size_t i = 0; i < ARRAY_COUNT(bare); i++) {
        struct call call = {.op = {.kind = KV_OP_PUT}, .request.privileged = true};
        call.op.put.key = BYTES_LITERAL(KV_CONFIG_PREFIX "history");
        call.op.put.value = bytes_of_text(bare[i]);
        submit_op(fixture, &call);
        settle(fixture);
        assert_int_equal(call.code, ERR_INVALID);
        kv_request_release(&call.request);
    }
    assert_int_equal(store_revision(node_store(fixture->node)), revision);
}

static void a_stored_history_means_seconds(void **state)
{
    struct fixture *fixture = *state;
    set(fixture, "history", "90s");
    assert_value(fixture, KV_CONFIG_PREFIX "history", "90");
    stop_clean(fixture);
    start(fixture);
    sleep_through(fixture, 80 * NS_PER_S);
    assert_true(history_of(fixture).floor < history_of(fixture).revision);
    sleep_through(fixture, 20 * NS_PER_S);
    assert_int_equal(history_of(fixture).floor, history_of(fixture).revision);
}

/* Fills the quota with ever smaller files. The old versions of /edited stay. */
static void an_oversized_copy_spares_the_history(void **state)
{
    struct fixture *fixture = *state;
    char key[] = "/A";
    set(fixture, "quota", "1048576");
    for (int i = 0; i < 16; i++)
        assert_ok(put_large(fixture, "/edited", SIZE));
    for (size_t size = SIZE; size; size /= 2) {
        while (put_large(fixture, key, size) == ERR_OK)
            assert_true(++key[1] < 'z');
        assert_true(size > 4000 || store_quota_is_full(node_store(fixture->node)));
    }
    assert_int_equal(history_of(fixture).floor, 0);
    assert_in_range(history_of(fixture).files, MIB - 100, MIB + 100);
}

/* The files are from before the rise of the level, so only the proposer's base has them. */
static void writers_stop_at_the_quota_together(void **state)
{
    struct fixture *fixture = *state;
    struct call calls[20];
    char keys[ARRAY_COUNT(calls)][8];
    size_t saved = 0;
    set(fixture, "quota", "1048576");
    for (char key[] = "/a"; key[1] < 'a' + 10; key[1]++)
        assert_ok(put_large(fixture, key, SIZE));
    stop_clean(fixture);
    fixture->level = LEVEL_KNOWN;
    start(fixture);
    for (size_t i = 0; i < ARRAY_COUNT(calls); i++) {
        (void)snprintf(keys[i], sizeof keys[i], "/%zu", i);
        submit_large(fixture, &calls[i], keys[i], SIZE);
    }
    settle_writes(fixture);
    for (size_t i = 0; i < ARRAY_COUNT(calls); i++) {
        assert_true(calls[i].ended);
        assert_true(calls[i].code == ERR_OK || calls[i].code == ERR_NO_SPACE);
        saved += calls[i].code == ERR_OK;
        kv_request_release(&calls[i].request);
    }
    assert_int_equal(saved, 17 - 10);
    assert_int_equal(history_of(fixture).floor, 0);
}

static void end_call(struct fixture *fixture, struct call *call)
{
    settle_writes(fixture);
    assert_true(call->ended);
    assert_ok(call->code);
    kv_request_release(&call->request);
}

static void change_lease(struct fixture *fixture, enum kv_kind kind, uint64_t owner)
{
    struct call call = {.request = {.kind = kind,
                                    .lease = {.id = 7, .ttl_s = 60, .owner = owner},
                                    .done = on_done}};
    kv_submit(node_kv(fixture->node), &call.request);
    end_call(fixture, &call);
}

static void history_goes_oldest_first_and_nothing_is_erased(void **state)
{
    struct fixture *fixture = *state;
    set(fixture, "quota", "1048576");
    for (int i = 0; i < 40; i++) {
        struct call call = {.op = {.kind = KV_OP_DELETE, .del.key = BYTES_LITERAL("/copy")}};
        assert_ok(put_large(fixture, "/copy", SIZE));
        submit_op(fixture, &call);
        end_call(fixture, &call);
        sleep_through(fixture, NS_PER_S);
        assert_int_equal(history_of(fixture).floor > 0, (i + 1L) * SIZE > 2L * MIB);
    }
    assert_int_equal(store_erased_floor(node_store(fixture->node)), 0);
}

static void a_small_file_is_rewritten_in_a_nearly_full_quota(void **state)
{
    struct fixture *fixture = *state;
    set(fixture, "quota", "1048576");
    for (char key[] = "/a"; key[1] < 'a' + 17; key[1]++)
        assert_ok(put_large(fixture, key, SIZE));
    for (int i = 0; i < 200; i++)
        assert_ok(put_large(fixture, "/edited", 10000));
}

static void a_lease_gets_room(void **state)
{
    struct fixture *fixture = *state;
    for (int i = 0; i < 40; i++)
        assert_ok(put_large(fixture, "/a", SIZE));
    set(fixture, "quota", "1048576");
    if (fixture->level < LEVEL_HISTORY_SPACE)
        assert_int_equal(history_of(fixture).floor, 0);
    change_lease(fixture, KV_LEASE_GRANT, 0);
}

/* Nobody notices for an hour that the clock is a year ahead. */
static void a_wrong_clock_deletes_little_history(void **state)
{
    struct fixture *fixture = *state;
    set(fixture, "history", "30d");
    for (int i = 0; i < 10; i++) {
        put_now(fixture, "/a", "1");
        sleep_through(fixture, 3600 * NS_PER_S);
    }
    fixture->clock.wall_ns += 365 * INT64_C(86400) * NS_PER_S;
    put_now(fixture, "/a", "2");
    sleep_through(fixture, 3600 * NS_PER_S);
    assert_int_equal(history_of(fixture).floor, 0);
}

static void a_compaction_says_what_it_freed(void **state)
{
    struct fixture *fixture = *state;
    for (int i = 0; i < 20; i++)
        put_now(fixture, "/a", "x");
    struct call call = {.request = {.kind = KV_COMPACT, .done = on_done}};
    call.request.compact = (struct kv_compact){
        .revision = store_revision(node_store(fixture->node)), .physical = true};
    kv_submit(node_kv(fixture->node), &call.request);
    settle(fixture);
    assert_true(call.ended);
    assert_ok(call.code);
    /* 19 old versions, each with 2 bytes of key, 1 of value, and 21 for the note of its revision. */
    assert_int_equal(call.request.freed_bytes, 19 * (3 + 21));
    kv_request_release(&call.request);
}

/* Submits a compaction, and runs the member until that is applied but has not yet deleted its
 * rows. */
static void submit_compact(struct fixture *fixture, struct call *call)
{
    put_now(fixture, "/a", "1");
    put_now(fixture, "/a", "2");
    *call = (struct call){.request = {.kind = KV_COMPACT, .done = on_done}};
    call->request.compact = (struct kv_compact){
        .revision = store_revision(node_store(fixture->node)), .physical = true};
    kv_submit(node_kv(fixture->node), &call->request);
    for (int i = 0; i < 1000 && list_is_empty(&fixture->node->compaction.waiting); i++) {
        node_turn(fixture->node);
        if (list_is_empty(&fixture->node->compaction.waiting))
            sim_worker_run_all(&fixture->worker);
    }
    assert_false(call->ended);
}

static void a_waiting_compaction_can_be_cancelled(void **state)
{
    struct fixture *fixture = *state;
    struct call call;
    submit_compact(fixture, &call);
    kv_cancel(node_kv(fixture->node), &call.request);
    settle(fixture);
    assert_true(call.ended);
    assert_int_equal(call.code, ERR_CANCELED);
    kv_request_release(&call.request);
}

static void a_compaction_does_not_wait_for_a_lost_quorum(void **state)
{
    struct fixture *fixture = *state;
    struct common *common = &fixture->node->common;
    struct call call;
    submit_compact(fixture, &call);
    common->leader_lost_ns = common_now(common) - common->timeo_ns;
    node_turn(fixture->node);
    common->leader_lost_ns = 0;
    settle(fixture);
    assert_true(call.ended);
    assert_int_equal(call.code, ERR_TIMEOUT);
    assert_non_null(strstr(call.request.err.text, "the quorum is lost"));
    kv_request_release(&call.request);
}

static int setup_old(void **state)
{
    return setup_member_of(state, 1, LEVEL_HISTORY_SPACE - 1);
}

#define OLD_MEMBER(test)                                                                           \
    {                                                                                              \
#test " at the old level", test, setup_old, teardown, NULL                                 \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        MEMBER(a_file_is_written_many_times_the_quota),
        OLD_MEMBER(a_file_is_written_many_times_the_quota),
        MEMBER(live_data_that_does_not_fit_is_refused),
        OLD_MEMBER(live_data_that_does_not_fit_is_refused),
        MEMBER(writers_wait_for_room),
        OLD_MEMBER(writers_wait_for_room),
        MEMBER(waiting_writers_are_told_that_the_member_stops),
        MEMBER(history_is_kept_for_its_time),
        MEMBER(a_history_needs_a_unit),
        MEMBER(a_stored_history_means_seconds),
        MEMBER(an_oversized_copy_spares_the_history),
        OLD_MEMBER(writers_stop_at_the_quota_together),
        MEMBER(history_goes_oldest_first_and_nothing_is_erased),
        MEMBER(a_small_file_is_rewritten_in_a_nearly_full_quota),
        OLD_MEMBER(a_small_file_is_rewritten_in_a_nearly_full_quota),
        MEMBER(a_lease_gets_room),
        OLD_MEMBER(a_lease_gets_room),
        MEMBER(a_wrong_clock_deletes_little_history),
        MEMBER(a_compaction_says_what_it_freed),
        MEMBER(a_waiting_compaction_can_be_cancelled),
        MEMBER(a_compaction_does_not_wait_for_a_lost_quorum),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
