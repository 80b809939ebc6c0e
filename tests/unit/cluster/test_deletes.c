/* cluster/member/kv/requests.c: a txn that deletes ranges is proposed if they contain at most
 * delete_keys_max keys, and refused otherwise. */
#include "cluster/member/node_internal.h"
#include "tests/unit/cluster/node_fixture.h"

#define KEY_SIZE 8
#define KEYS_MAX 2500

static void put_keys(struct fixture *fixture, int first, int count)
{
    static char names[TXN_OPS_MAX][KEY_SIZE + 1];
    struct kv_op ops[TXN_OPS_MAX];
    for (int done = 0; done < count;) {
        struct call call = {.request = {.kind = KV_TXN, .txn.success = ops, .done = on_done}};
        size_t *some = &call.request.txn.success_count;
        for (; *some < TXN_OPS_MAX && done < count; ++*some, done++) {
            snprintf(names[*some], sizeof names[*some], "/k%06d", first + done);
            ops[*some] = (struct kv_op){.kind = KV_OP_PUT, .put.key = bytes_of_text(names[*some])};
        }
        kv_submit(node_kv(fixture->node), &call.request);
        settle(fixture);
        assert_ok(call.code);
        kv_request_release(&call.request);
    }
}

static struct kv_op delete_from(const char *key, const char *end)
{
    return (struct kv_op){.kind = KV_OP_DELETE,
                          .del = {.key = bytes_of_text(key), .range_end = bytes_of_text(end)}};
}

static void submit(struct fixture *fixture, struct call *call, struct kv_op op)
{
    *call = (struct call){.op = op};
    submit_op(fixture, call);
}

static void as_many_as_the_limit_go_and_one_more_is_refused(void **state)
{
    struct fixture *fixture = *state;
    struct call call;
    fixture->node->requests.delete_keys_max = KEYS_MAX;
    put_keys(fixture, 0, KEYS_MAX + 1);
    submit(fixture, &call, delete_from("/k", "/l"));
    settle(fixture);
    assert_true(call.ended);
    assert_int_equal(call.code, ERR_TOO_WIDE);
    assert_non_null(strstr(call.request.err.text, "2500 keys"));
    kv_request_release(&call.request);
    assert_value(fixture, "/k000000", "");
    submit(fixture, &call, delete_from("/k000001", "/l"));
    settle(fixture);
    assert_ok(call.code);
    assert_int_equal(call.request.result.txn.results[0].del.deleted, KEYS_MAX);
    kv_request_release(&call.request);
    assert_value(fixture, "/k000000", "");
    assert_value(fixture, "/k000001", NULL);
}

/* Returns how a txn ends that deletes all keys by two ranges, one of them in a nested txn. */
static enum err_code delete_in_two(struct fixture *fixture)
{
    struct kv_op inner = delete_from("/k002000", "/l");
    struct kv_op ops[] = {delete_from("/k", "/k002000"),
                          {.kind = KV_OP_TXN, .txn = {.success = &inner, .success_count = 1}}};
    struct call call = {
        .request = {.kind = KV_TXN, .txn = {.success = ops, .success_count = 2}, .done = on_done}};
    kv_submit(node_kv(fixture->node), &call.request);
    settle(fixture);
    assert_true(call.ended);
    kv_request_release(&call.request);
    return call.code;
}

static void ranges_of_a_txn_add_up(void **state)
{
    struct fixture *fixture = *state;
    struct call call;
    fixture->node->requests.delete_keys_max = KEYS_MAX;
    put_keys(fixture, 0, KEYS_MAX + 1);
    assert_err(delete_in_two(fixture), TOO_WIDE);
    submit(fixture, &call, delete_from("/k000000", "/k000001"));
    settle(fixture);
    assert_ok(call.code);
    kv_request_release(&call.request);
    assert_ok(delete_in_two(fixture));
    assert_value(fixture, "/k000001", NULL);
}

/* While a worker counts the keys, the request can be canceled and the member can stop. In both
 * cases nothing has been proposed yet. */
static void a_counted_delete_ends_like_any_request(void **state)
{
    struct fixture *fixture = *state;
    struct call canceled, stopped;
    put_now(fixture, "/k", "1");
    submit(fixture, &canceled, delete_from("/k", "/l"));
    kv_cancel(node_kv(fixture->node), &canceled.request);
    settle(fixture);
    assert_true(canceled.ended);
    assert_int_equal(canceled.code, ERR_CANCELED);
    assert_value(fixture, "/k", "1");
    submit(fixture, &stopped, delete_from("/k", "/l"));
    stop_clean(fixture);
    assert_true(stopped.ended);
    assert_int_equal(stopped.code, ERR_CLOSING);
    kv_request_release(&canceled.request);
    kv_request_release(&stopped.request);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        MEMBER(as_many_as_the_limit_go_and_one_more_is_refused),
        MEMBER(ranges_of_a_txn_add_up),
        MEMBER(a_counted_delete_ends_like_any_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
