/* The response to a write waits until the mount on this host has invalidated its caches, so that
 * programs see the change. That is called settling. A read does not wait. The test plays the
 * mount. */
#include "tests/unit/api/api_fixture.h"

static struct settle_wait *waiting; /* the last wait that the API has begun */

static bool settle(void *context, struct settle_wait *wait)
{
    (void)context;
    waiting = wait;
    return true;
}

static struct rpc_call *put(struct fixture *fixture)
{
    Kv__PutRequest request = KV__PUT_REQUEST__INIT;
    request.key = binary_of("a");
    struct rpc_call *call = client_call(fixture, "/etcdserverpb.KV/Put");
    waiting = NULL;
    client_send(call, &request.base);
    turn(fixture);
    return call;
}

static void test_writes_wait(void **state)
{
    struct fixture *fixture = *state;
    fixture->api.settle = settle;
    struct rpc_call *call = put(fixture);
    assert_false(call->is_finished);
    assert_non_null(waiting);
    waiting->done(waiting);
    client_take(call);
    assert_status(call, GRPC_OK, "");
    client_free(call);
}

static void test_client_goes_meanwhile(void **state)
{
    struct fixture *fixture = *state;
    fixture->api.settle = settle;
    struct rpc_call *call = put(fixture);
    assert_non_null(waiting);
    client_free(call);
}

static void test_reads_do_not_wait(void **state)
{
    struct fixture *fixture = *state;
    fixture->api.settle = settle;
    waiting = NULL;
    Kv__RangeRequest request = KV__RANGE_REQUEST__INIT;
    request.key = binary_of("a");
    struct rpc_call *call = client_ask(fixture, "/etcdserverpb.KV/Range", &request.base);
    assert_null(waiting);
    client_free(call);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        API_TEST(test_writes_wait),
        API_TEST(test_client_goes_meanwhile),
        API_TEST(test_reads_do_not_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
