/* cluster/api/lease_pb.c: etcd's Lease service. */
#include "tests/unit/api/api_fixture.h"

#define SERVICE "/etcdserverpb.Lease/"

static int64_t grant(struct fixture *fixture, int64_t id, int64_t ttl_s)
{
    Kv__LeaseGrantRequest request = KV__LEASE_GRANT_REQUEST__INIT;
    request.id = id;
    request.ttl = ttl_s;
    struct rpc_call *call = client_ask(fixture, SERVICE "LeaseGrant", &request.base);
    assert_status(call, GRPC_OK, "");
    Kv__LeaseGrantResponse *answer = client_next(call, &kv__lease_grant_response__descriptor);
    int64_t ret = answer->id;
    assert_true(answer->ttl >= ttl_s);
    message_free(answer);
    client_free(call);
    return ret;
}

static void put_with(struct fixture *fixture, const char *key, int64_t lease)
{
    Kv__PutRequest request = KV__PUT_REQUEST__INIT;
    request.key = binary_of(key);
    request.lease = lease;
    struct rpc_call *call = client_ask(fixture, "/etcdserverpb.KV/Put", &request.base);
    assert_status(call, GRPC_OK, "");
    client_free(call);
}

static Kv__LeaseTimeToLiveResponse *time_of(struct fixture *fixture, int64_t id)
{
    Kv__LeaseTimeToLiveRequest request = KV__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    request.id = id;
    request.keys = true;
    struct rpc_call *call = client_ask(fixture, SERVICE "LeaseTimeToLive", &request.base);
    assert_status(call, GRPC_OK, "");
    Kv__LeaseTimeToLiveResponse *ret =
        client_next(call, &kv__lease_time_to_live_response__descriptor);
    client_free(call);
    return ret;
}

static void test_life(void **state)
{
    struct fixture *fixture = *state;
    int64_t id = grant(fixture, 0, 60);
    assert_true(id > 0);
    assert_int_equal(grant(fixture, -5, 60), -5);
    put_with(fixture, "b", id);
    put_with(fixture, "a", id);
    Kv__LeaseTimeToLiveResponse *time = time_of(fixture, id);
    assert_int_equal(time->id, id);
    assert_int_equal(time->grantedttl, 60);
    assert_true(time->ttl > 0 && time->ttl <= 60);
    assert_int_equal(time->n_keys, 2);
    assert_binary(time->keys[0], "a");
    message_free(time);

    Kv__LeaseLeasesRequest all = KV__LEASE_LEASES_REQUEST__INIT;
    struct rpc_call *call = client_ask(fixture, SERVICE "LeaseLeases", &all.base);
    Kv__LeaseLeasesResponse *leases = client_next(call, &kv__lease_leases_response__descriptor);
    assert_int_equal(leases->n_leases, 2);
    assert_int_equal(leases->leases[0]->id, id);
    assert_int_equal(leases->leases[1]->id, -5);
    message_free(leases);
    client_free(call);

    Kv__LeaseRevokeRequest revoke = KV__LEASE_REVOKE_REQUEST__INIT;
    revoke.id = id;
    call = client_ask(fixture, SERVICE "LeaseRevoke", &revoke.base);
    assert_status(call, GRPC_OK, "");
    client_free(call);
    call = client_ask(fixture, SERVICE "LeaseRevoke", &revoke.base);
    assert_status(call, GRPC_NOT_FOUND, "etcdserver: requested lease not found");
    client_free(call);
    time = time_of(fixture, id);
    assert_int_equal(time->ttl, -1);
    assert_int_equal(time->id, id);
    message_free(time);
    struct buf value = {0};
    assert_false(kv_direct_value(&fixture->direct, "a", &value));
    buf_release(&value);
}

static void test_grants_that_are_refused(void **state)
{
    struct fixture *fixture = *state;
    Kv__LeaseGrantRequest request = KV__LEASE_GRANT_REQUEST__INIT;
    request.id = grant(fixture, 7, 60);
    request.ttl = 60;
    struct rpc_call *call = client_ask(fixture, SERVICE "LeaseGrant", &request.base);
    assert_status(call, GRPC_FAILED_PRECONDITION, "etcdserver: lease already exists");
    client_free(call);
    request.id = 8;
    request.ttl = LEASE_TTL_MAX_S + 1;
    call = client_ask(fixture, SERVICE "LeaseGrant", &request.base);
    assert_status(call, GRPC_OUT_OF_RANGE, "etcdserver: too large lease TTL");
    client_free(call);
}

static int64_t next_time(struct rpc_call *call, int64_t id)
{
    Kv__LeaseKeepAliveResponse *answer =
        client_next(call, &kv__lease_keep_alive_response__descriptor);
    int64_t ret = answer->ttl;
    assert_int_equal(answer->id, id);
    message_free(answer);
    return ret;
}

static void test_keep_alive(void **state)
{
    struct fixture *fixture = *state;
    int64_t id = grant(fixture, 0, 60);
    Kv__LeaseKeepAliveRequest request = KV__LEASE_KEEP_ALIVE_REQUEST__INIT;
    struct rpc_call *call = client_call(fixture, SERVICE "LeaseKeepAlive");
    request.id = id;
    client_send(call, &request.base);
    request.id = 99;
    client_send(call, &request.base);
    turn(fixture);
    assert_int_equal(next_time(call, id), 60);
    assert_int_equal(next_time(call, 99), 0); /* missing: no error */
    assert_false(call->is_finished);
    client_send(call, &request.base);
    call->method->half_closed(call); /* what was asked is still answered */
    assert_false(call->is_finished);
    turn(fixture);
    assert_int_equal(next_time(call, 99), 0);
    assert_status(call, GRPC_OK, "");
    client_free(call);
}

/* Returns how many keep-alives the stream takes before it pauses. */
static size_t fill(struct rpc_call *call)
{
    Kv__LeaseKeepAliveRequest request = KV__LEASE_KEEP_ALIVE_REQUEST__INIT;
    size_t count = 0;
    for (; !call->is_paused && count < SENT_MAX; count++)
        client_send(call, &request.base);
    assert_false(call->is_finished);
    return count;
}

static void test_keep_alives_wait_in_their_stream(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *first = client_call(fixture, SERVICE "LeaseKeepAlive");
    struct rpc_call *second = client_call(fixture, SERVICE "LeaseKeepAlive");
    /* The busy streams share KEEP_ALIVES_MAX (lease_pb.c) equally: all of it, and then half. */
    assert_int_equal(fill(first), 1024);
    assert_int_equal(fill(second), 512);
    client_free(second);
    turn(fixture);
    assert_int_equal(first->count, 1024);
    assert_int_equal(fill(first), 1024);
    turn(fixture);

    first->unsent = RPC_UNSENT_LOW + 1; /* its client does not read */
    assert_int_equal(fill(first), 1);
    turn(fixture);
    assert_true(first->is_paused);
    client_take(first);
    assert_false(first->is_paused);
    assert_int_equal(first->count, 2049); /* 1024 + 1024 + 1 */
    assert_int_equal(fixture->api.busy_keep_alive_streams, 0);
    client_free(first);
}

static void test_keep_alive_ends(void **state)
{
    struct fixture *fixture = *state;
    Kv__LeaseKeepAliveRequest request = KV__LEASE_KEEP_ALIVE_REQUEST__INIT;
    struct rpc_call *call = client_call(fixture, SERVICE "LeaseKeepAlive");
    client_send(call, &request.base);
    client_end(call); /* with one on its way */
    turn(fixture);
    assert_int_equal(call->count, 0);
    client_free(call);

    fixture->direct.has_no_leader = true;
    fixture->direct.status.has_quorum = false;
    fixture->direct.status.quorum_lost_ns = 3 * NS_PER_S;
    call = client_call_with(fixture, SERVICE "LeaseKeepAlive", "true");
    assert_status(call, GRPC_UNAVAILABLE, "etcdserver: no leader");
    client_free(call);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        API_TEST(test_life),
        API_TEST(test_grants_that_are_refused),
        API_TEST(test_keep_alive),
        API_TEST(test_keep_alives_wait_in_their_stream),
        API_TEST(test_keep_alive_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
