/* The memory budget, alone and on a connection. */
#include "tests/unit/rpc/rpc_fixture.h"

#include "cluster/rpc/budget.h"

#define LIMIT ((size_t)4 * MIB)

/* Plays a connection that has charged so many bytes. The flags record the callbacks of the
 * budget. */
struct holder {
    struct budget_share share;
    size_t charged;
    bool is_resumed, is_evicted;
};

static void on_wake(void *context)
{
    (void)context;
}

static void on_resume(struct budget_share *share)
{
    container_of(share, struct holder, share)->is_resumed = true;
}

static void on_evict(struct budget_share *share)
{
    container_of(share, struct holder, share)->is_evicted = true;
    budget_leave(share);
}

static void join(struct budget *budget, struct holder *holder, size_t size)
{
    *holder = (struct holder){.share = {.resume = on_resume, .evict = on_evict}};
    budget_join(budget, &holder->share);
    budget_set(&holder->share, &holder->charged, size);
}

static void test_shared_blob_counts_once(void **state)
{
    (void)state;
    struct budget *budget = budget_new(LIMIT, on_wake, NULL);
    struct blob *blob = blob_new(MIB);
    struct holder holders[2], other;
    join(budget, &other, 0);
    for (size_t i = 0; i < 2; i++) {
        join(budget, &holders[i], 0);
        budget_hold(&holders[i].share, blob);
    }
    for (size_t i = 0; i < 2; i++) {
        budget_set(&other.share, &other.charged, LIMIT - MIB - 1);
        assert_false(budget_is_full(&other.share));
        budget_set(&other.share, &other.charged, LIMIT - MIB);
        assert_true(budget_is_full(&other.share));
        budget_drop(&holders[i].share, blob);
        budget_leave(&holders[i].share);
    }
    budget_leave(&other.share);
    blob_unref(blob);
    budget_free(budget); /* it CHECKs that no charge is left */
}

static bool is_absent(struct budget_share *share)
{
    (void)share;
    return true;
}

/* The live connection is the largest, and as slow as the others. */
static void test_absent_connections_go_first(void **state)
{
    (void)state;
    for (size_t count = 2; count <= 6; count++) {
        struct budget *budget = budget_new(LIMIT, on_wake, NULL);
        struct holder live, absent[6];
        join(budget, &live, LIMIT / 4 + 1);
        for (size_t i = 0; i < count; i++) {
            join(budget, &absent[i], LIMIT / 4);
            absent[i].share.is_absent = is_absent;
        }
        assert_int_equal(budget_run(budget, 0), INT64_MAX);
        assert_false(live.is_evicted);
        for (size_t i = 0; i < count; i++) {
            assert_int_equal(absent[i].is_evicted, count > 2);
            budget_leave(&absent[i].share);
        }
        budget_leave(&live.share);
        budget_free(budget);
    }
}

static void test_slow_connection_makes_room(void **state)
{
    (void)state;
    struct budget *budget = budget_new(LIMIT, on_wake, NULL);
    struct holder slow, fast, waiting;
    join(budget, &slow, LIMIT / 2);
    join(budget, &fast, LIMIT / 2 + 1);
    join(budget, &waiting, 100);
    assert_false(budget_admit(&waiting.share, false));
    assert_true(budget_has_room(&waiting.share, BUDGET_SMALL));
    assert_false(budget_has_room(&waiting.share, BUDGET_SMALL + 1));
    assert_int_equal(budget_run(budget, 0), BUDGET_PATIENCE_MS);
    assert_false(slow.is_evicted);
    fast.share.moved += MIB; /* only fast makes progress */
    assert_int_equal(budget_run(budget, BUDGET_PATIENCE_MS), INT64_MAX);
    assert_true(slow.is_evicted && !fast.is_evicted && waiting.is_resumed);
    assert_true(budget_admit(&waiting.share, false));
    assert_false(budget_admit(&waiting.share, true));
    budget_set(&fast.share, &fast.charged, 2 * LIMIT);
    budget_enforce(budget);
    assert_true(fast.is_evicted && !waiting.is_evicted);
    budget_leave(&waiting.share);
    budget_free(budget);
}

static void test_calls_wait_for_the_budget(void **state)
{
    (void)state;
    static const uint8_t text[200000];
    struct budget *budget = budget_new(LIMIT, on_wake, NULL);
    struct holder other;
    struct client client;
    client_open(&client, NULL);
    rpc_set_budget(client.rpc, budget, NULL, NULL);
    join(budget, &other, LIMIT);
    struct answer *request = client_call(&client, "/t/Echo", bytes_of(text, sizeof(text)));
    struct answer *response = client_call(&client, "/t/Large", BYTES_LITERAL("?"));
    assert_false(request->is_closed || response->is_closed);
    assert_message(client_call(&client, "/t/Echo", BYTES_LITERAL("a")), BYTES_LITERAL("a"));

    int32_t id = client_begin(&client, "/t/Silent", NULL, NULL);
    pump(&client);
    rpc_send(seen.call, bytes_of(text, 10000), NULL);
    assert_true(rpc_unsent(seen.call) > MIB); /* so that a watch pauses */
    pump(&client);
    assert_int_equal(seen.drained, 1);
    rpc_send(seen.call, bytes_of(text, sizeof(text)), NULL);
    pump(&client);
    assert_string_equal(answer_of(&client, id)->grpc_status, "14"); /* UNAVAILABLE */

    budget_leave(&other.share);
    (void)budget_run(budget, 0);
    pump(&client);
    assert_message(request, bytes_of(text, sizeof(text)));
    assert_string_equal(response->grpc_status, "0");
    client_close(&client);
    budget_free(budget);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_shared_blob_counts_once),
        cmocka_unit_test(test_absent_connections_go_first),
        cmocka_unit_test(test_slow_connection_makes_room),
        cmocka_unit_test(test_calls_wait_for_the_budget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
