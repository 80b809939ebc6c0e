/* cluster/member/reads: a long read holds up neither the loop nor the short ones. */
#include "tests/unit/cluster/node_fixture.h"

#define KEYS (READ_SHORT_STEPS + TXN_OPS_MAX) /* more than a short read may visit */
#define FULL_MEMBER(test) cmocka_unit_test_setup_teardown(test, setup_full, teardown)

static void put_many(struct fixture *fixture, int first)
{
    struct kv_op ops[TXN_OPS_MAX];
    char keys[TXN_OPS_MAX][16];
    struct call call = {.request = {.kind = KV_TXN,
                                    .done = on_done,
                                    .txn = {.success = ops, .success_count = TXN_OPS_MAX}}};
    for (int i = 0; i < TXN_OPS_MAX; i++) {
        snprintf(keys[i], sizeof(keys[i]), "/%06d", first + i);
        ops[i] = (struct kv_op){.kind = KV_OP_PUT, .put.key = bytes_of_text(keys[i])};
    }
    kv_submit(node_kv(fixture->node), &call.request);
    settle(fixture);
    assert_ok(call.code);
    kv_request_release(&call.request);
}

static int setup_full(void **state)
{
    int failed = setup(state);
    for (int i = 0; i < KEYS; i += TXN_OPS_MAX)
        put_many(*state, i);
    return failed;
}

/* Asks for the last few of all keys, and for their number. No index serves this order. */
static void submit_count(struct fixture *fixture, struct call *call)
{
    *call = (struct call){.request = {.kind = KV_RANGE, .done = on_done}};
    call->request.range =
        (struct kv_range){.key = BYTES_LITERAL("/"), .range_end = BYTES_LITERAL("0"), .limit = 3};
    call->request.range.sort_order = KV_SORT_DESCEND;
    kv_submit(node_kv(fixture->node), &call->request);
}

static void submit_list(struct fixture *fixture, struct call *call)
{
    *call = (struct call){.request = {.kind = KV_LIST, .done = on_done}};
    call->request.list = (struct kv_list){.directory = BYTES_LITERAL("/"), .limit = LIST_LIMIT_MAX};
    kv_submit(node_kv(fixture->node), &call->request);
}

static void turn(struct fixture *fixture)
{
    while (node_turn(fixture->node))
        continue;
}

static void assert_counted(struct call *call)
{
    assert_true(call->ended);
    assert_ok(call->code);
    assert_int_equal(call->request.result.range.total, KEYS);
    assert_int_equal(call->request.result.range.count, 3);
    assert_true(call->request.result.range.more);
    kv_request_release(&call->request);
}

/* Takes the next read job without running it, as if a thread were busy with it. The test calls its
 * run and done later. */
static struct worker_job *begin_read(struct fixture *fixture)
{
    struct list *link = list_pop_front(&fixture->worker.queues[WORKER_READ]);
    assert_non_null(link);
    fixture->worker.waiting--;
    return container_of(link, struct worker_job, link);
}

static void one_long_read_runs_at_a_time_and_short_ones_beside_it(void **state)
{
    struct fixture *fixture = *state;
    struct call first, second, list, get;
    submit_count(fixture, &first);
    submit_count(fixture, &second);
    assert_true(sim_worker_run_one(&fixture->worker, WORKER_READ)); /* both are too long */
    assert_true(sim_worker_run_one(&fixture->worker, WORKER_READ));
    turn(fixture);
    struct worker_job *job = begin_read(fixture);
    assert_false(sim_worker_run_one(&fixture->worker, WORKER_READ));
    submit_list(fixture, &list);
    submit_get(fixture, &get, "/000007");
    assert_true(sim_worker_run_one(&fixture->worker, WORKER_READ));
    turn(fixture);
    assert_true(get.ended && list.ended && !first.ended && !second.ended);
    assert_int_equal(list.request.listing.count, LIST_LIMIT_MAX);
    job->run(job);
    job->done(job);
    turn(fixture);
    assert_counted(&first);
    assert_false(second.ended);
    settle(fixture);
    assert_counted(&second);
    kv_request_release(&list.request);
    kv_request_release(&get.request);
}

static void a_range_without_a_total_is_answered_at_once(void **state)
{
    struct fixture *fixture = *state;
    struct call call = {.request = {.kind = KV_RANGE, .done = on_done}};
    call.request.range = (struct kv_range){.key = BYTES_LITERAL("/"),
                                           .range_end = BYTES_LITERAL("0"),
                                           .limit = RANGE_CHUNK_ROWS,
                                           .any_total = true};
    kv_submit(node_kv(fixture->node), &call.request);
    turn(fixture);
    assert_true(call.ended);
    assert_int_equal(call.request.result.range.count, RANGE_CHUNK_ROWS);
    assert_true(call.request.result.range.more);
    kv_request_release(&call.request);
}

/* All three reads turn out to be long. The first then runs, and the other two wait for it. */
static void a_long_read_that_waits_ends_with_its_caller_or_the_member(void **state)
{
    struct fixture *fixture = *state;
    struct call calls[3];
    for (int i = 0; i < 3; i++)
        submit_count(fixture, &calls[i]);
    for (int i = 0; i < 3; i++)
        assert_true(sim_worker_run_one(&fixture->worker, WORKER_READ));
    turn(fixture);
    kv_cancel(node_kv(fixture->node), &calls[1].request);
    turn(fixture);
    assert_true(calls[1].ended && !calls[0].ended && !calls[2].ended);
    assert_err(calls[1].code, CANCELED);
    stop_clean(fixture);
    assert_counted(&calls[0]);
    assert_true(calls[2].ended);
    assert_err(calls[2].code, CLOSING);
    for (int i = 1; i < 3; i++)
        kv_request_release(&calls[i].request);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        FULL_MEMBER(one_long_read_runs_at_a_time_and_short_ones_beside_it),
        FULL_MEMBER(a_range_without_a_total_is_answered_at_once),
        FULL_MEMBER(a_long_read_that_waits_ends_with_its_caller_or_the_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
