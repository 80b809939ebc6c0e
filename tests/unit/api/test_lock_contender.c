/* cluster/api/lock_contender.c, lock.c and election.c: the locks and elections that etcd's servers
 * run for their clients. A contender is known by its lease. Its key is the name of the lock and
 * that lease in hex, such as "l/a" for 0xa. */
#include "proto/schema/api.pb-c.h"
#include "tests/unit/api/api_fixture.h"

static void grant(struct fixture *fixture, int64_t id)
{
    Kv__LeaseGrantRequest request = KV__LEASE_GRANT_REQUEST__INIT;
    request.id = id;
    request.ttl = 60;
    client_free(client_ask(fixture, "/etcdserverpb.Lease/LeaseGrant", &request.base));
}

static bool exists(struct fixture *fixture, const char *key)
{
    struct buf value = {0};
    bool ret = kv_direct_value(&fixture->direct, key, &value);
    buf_release(&value);
    return ret;
}

static struct rpc_call *lock(struct fixture *fixture, int64_t lease)
{
    Api__LockRequest request = API__LOCK_REQUEST__INIT;
    struct rpc_call *call = client_call(fixture, "/v3lockpb.Lock/Lock");
    request.name = binary_of("l");
    request.lease = lease;
    client_send(call, &request.base);
    turn(fixture);
    return call;
}

static void assert_locked(struct rpc_call *call, const char *key)
{
    assert_status(call, GRPC_OK, "");
    Api__LockResponse *answer = client_next(call, &api__lock_response__descriptor);
    assert_binary(answer->key, key);
    assert_true(answer->header->revision > 1);
    message_free(answer);
    client_free(call);
}

static void unlock(struct fixture *fixture, const char *key)
{
    Api__UnlockRequest request = API__UNLOCK_REQUEST__INIT;
    request.key = binary_of(key);
    struct rpc_call *call = client_ask(fixture, "/v3lockpb.Lock/Unlock", &request.base);
    assert_status(call, GRPC_OK, "");
    client_free(call);
}

static void test_lock_in_turns(void **state)
{
    struct fixture *fixture = *state;
    for (int64_t id = 0xa; id <= 0xd; id++)
        grant(fixture, id);
    assert_locked(lock(fixture, 0xa), "l/a");
    assert_locked(lock(fixture, 0xa), "l/a"); /* it has it already */
    struct rpc_call *second = lock(fixture, 0xb), *third = lock(fixture, 0xc),
                    *fourth = lock(fixture, 0xd);
    assert_false(second->is_finished);
    client_free(third); /* leaves the queue, and leaves nothing */
    turn(fixture);
    assert_false(exists(fixture, "l/c"));
    assert_false(fourth->is_finished);
    unlock(fixture, "l/a");
    turn(fixture);
    assert_false(fourth->is_finished);
    assert_locked(second, "l/b");
    kv_direct_expire(&fixture->direct, 0xb); /* its owner is gone */
    turn(fixture);
    assert_locked(fourth, "l/d");
}

/* A waiter whose lease has expired fails, but only when its turn comes. */
static void test_lease_ends_while_it_waits(void **state)
{
    struct fixture *fixture = *state;
    grant(fixture, 0xa);
    grant(fixture, 0xb);
    assert_locked(lock(fixture, 0xa), "l/a");
    struct rpc_call *second = lock(fixture, 0xb);
    kv_direct_expire(&fixture->direct, 0xb);
    turn(fixture);
    assert_false(second->is_finished);
    unlock(fixture, "l/a");
    turn(fixture);
    assert_status(second, GRPC_UNKNOWN, "mutex: session is expired");
    client_free(second);
}

static void test_lock_without_lease(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = lock(fixture, 99);
    assert_status(call, GRPC_NOT_FOUND, "etcdserver: requested lease not found");
    client_free(call);
    call = lock(fixture, 0); /* one is granted */
    assert_status(call, GRPC_OK, "");
    client_free(call);
}

/* A client that leaves before its request is applied leaves no key behind. */
static void test_client_leaves(void **state)
{
    struct fixture *fixture = *state;
    grant(fixture, 0xa);
    Api__LockRequest request = API__LOCK_REQUEST__INIT;
    request.name = binary_of("l");
    request.lease = 0xa;
    struct rpc_call *call = client_call(fixture, "/v3lockpb.Lock/Lock");
    client_send(call, &request.base);
    client_free(call);
    turn(fixture);
    assert_false(exists(fixture, "l/a"));
}

/* ---- elections ---- */

#define SERVICE "/v3electionpb.Election/"

static struct rpc_call *campaign(struct fixture *fixture, int64_t lease, const char *value)
{
    Api__CampaignRequest request = API__CAMPAIGN_REQUEST__INIT;
    struct rpc_call *call = client_call(fixture, SERVICE "Campaign");
    request.name = binary_of("e");
    request.lease = lease;
    request.value = binary_of(value);
    client_send(call, &request.base);
    turn(fixture);
    return call;
}

static Api__CampaignResponse *elected(struct rpc_call *call)
{
    assert_status(call, GRPC_OK, "");
    Api__CampaignResponse *ret = client_next(call, &api__campaign_response__descriptor);
    client_free(call);
    return ret;
}

static void assert_leader(struct rpc_call *call, const char *value)
{
    Api__LeaderResponse *answer = client_next(call, &api__leader_response__descriptor);
    assert_binary(answer->kv->value, value);
    message_free(answer);
}

static struct rpc_call *by_leader(struct fixture *fixture, const char *path, Api__LeaderKey *leader,
                                  const char *value)
{
    /* Also for Resign, which has only leader. */
    Api__ProclaimRequest request = API__PROCLAIM_REQUEST__INIT;
    request.leader = leader;
    request.value = binary_of(value);
    return client_ask(fixture, path, &request.base);
}

static void test_election(void **state)
{
    struct fixture *fixture = *state;
    grant(fixture, 0xa);
    grant(fixture, 0xb);
    Api__LeaderRequest who = API__LEADER_REQUEST__INIT;
    who.name = binary_of("e");
    struct rpc_call *call = client_ask(fixture, SERVICE "Leader", &who.base);
    assert_status(call, GRPC_UNKNOWN, "election: no leader");
    client_free(call);
    struct rpc_call *observer = client_call(fixture, SERVICE "Observe");
    client_send(observer, &who.base);
    turn(fixture);
    assert_int_equal(observer->count, 0);

    Api__CampaignResponse *first = elected(campaign(fixture, 0xa, "one"));
    assert_binary(first->leader->name, "e");
    assert_binary(first->leader->key, "e/a");
    assert_int_equal(first->leader->lease, 0xa);
    struct rpc_call *second = campaign(fixture, 0xb, "two");
    assert_false(second->is_finished);
    call = by_leader(fixture, SERVICE "Proclaim", first->leader, "uno");
    assert_status(call, GRPC_OK, "");
    client_free(call);
    call = client_ask(fixture, SERVICE "Leader", &who.base);
    assert_leader(call, "uno");
    client_free(call);
    message_free(elected(campaign(fixture, 0xa, "eins"))); /* again, with another value */
    call = by_leader(fixture, SERVICE "Resign", first->leader, "");
    assert_status(call, GRPC_OK, "");
    client_free(call);
    turn(fixture);
    message_free(elected(second));
    call = by_leader(fixture, SERVICE "Proclaim", first->leader, "late");
    assert_status(call, GRPC_UNKNOWN, "election: not leader");
    client_free(call);
    call = by_leader(fixture, SERVICE "Proclaim", NULL, "late");
    assert_status(call, GRPC_UNKNOWN, "\"leader\" field must be provided");
    client_free(call);
    message_free(first);
    turn(fixture);
    static const char *const told[] = {"one", "uno", "eins", "two"};
    for (size_t i = 0; i < ARRAY_COUNT(told); i++)
        assert_leader(observer, told[i]);
    assert_int_equal(observer->next, observer->count);
    client_free(observer);
    turn(fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        API_TEST(test_lock_in_turns),      API_TEST(test_lease_ends_while_it_waits),
        API_TEST(test_lock_without_lease), API_TEST(test_client_leaves),
        API_TEST(test_election),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
