/* cluster/api/maintenance_pb.c, hash_pb.c and health_pb.c. */
#include "proto/schema/api.pb-c.h"
#include "tests/unit/api/api_fixture.h"

#define SERVICE "/etcdserverpb.Maintenance/"

/* Returns an empty message, which is a valid request of any type. */
static const ProtobufCMessage *nothing(void)
{
    static Kv__WatchProgressRequest empty = KV__WATCH_PROGRESS_REQUEST__INIT;
    return &empty.base;
}

static Api__StatusResponse *status_of(struct fixture *fixture)
{
    struct rpc_call *call = client_ask(fixture, SERVICE "Status", nothing());
    assert_status(call, GRPC_OK, "");
    Api__StatusResponse *ret = client_next(call, &api__status_response__descriptor);
    client_free(call);
    return ret;
}

static void test_status(void **state)
{
    struct fixture *fixture = *state;
    Api__StatusResponse *status = status_of(fixture);
    assert_true(status->dbsize > 0); /* etcdctl divides by it */
    message_free(status);
    kv_direct_other_put(&fixture->direct, "a", "1");
    fixture->direct.status.raft_term = 5;
    status = status_of(fixture);
    assert_string_equal(status->version, API_VERSION);
    assert_string_equal(status->storageversion, API_VERSION);
    assert_int_equal(status->leader, 1);
    assert_int_equal(status->raftterm, 5);
    assert_int_equal(status->header->raft_term, 5);
    assert_int_equal(status->header->revision, 2);
    assert_true(status->dbsize > 0 && status->dbsize <= status->dbsizequota);
    assert_int_equal(status->n_errors, 0);
    assert_non_null(status->downgradeinfo);
    assert_false(status->islearner);
    message_free(status);
}

/* Members 2 and 3 are low on space. Alarm and Status both list a NOSPACE alarm for each. */
static void test_alarm(void **state)
{
    struct fixture *fixture = *state;
    Api__AlarmRequest request = API__ALARM_REQUEST__INIT;
    struct rpc_call *call = client_ask(fixture, SERVICE "Alarm", &request.base);
    Api__AlarmResponse *answer = client_next(call, &api__alarm_response__descriptor);
    assert_int_equal(answer->n_alarms, 0);
    message_free(answer);
    client_free(call);
    struct kv_status *known = &fixture->direct.status;
    known->is_alarmed = known->no_space = true;
    known->member_count = 3;
    for (size_t i = 0; i < 3; i++)
        known->members[i] =
            (struct kv_member_status){.id = i + 1, .is_low = i > 0, .is_voter = true};
    call = client_ask(fixture, SERVICE "Alarm", &request.base);
    answer = client_next(call, &api__alarm_response__descriptor);
    assert_int_equal(answer->n_alarms, 2);
    assert_int_equal(answer->alarms[0]->memberid, 2);
    assert_int_equal(answer->alarms[0]->alarm, 1); /* NOSPACE */
    message_free(answer);
    client_free(call);
    Api__StatusResponse *status = status_of(fixture);
    assert_int_equal(status->n_errors, 2);
    assert_string_equal(status->errors[0], "memberID:2 alarm:NOSPACE ");
    message_free(status);
    request.alarm = API__ALARM_TYPE__CORRUPT;
    call = client_ask(fixture, SERVICE "Alarm", &request.base);
    answer = client_next(call, &api__alarm_response__descriptor);
    assert_int_equal(answer->n_alarms, 0);
    message_free(answer);
    client_free(call);
}

static Api__HashKVResponse *hash_at(struct fixture *fixture, kv_rev revision)
{
    Api__HashKVRequest request = API__HASH_KVREQUEST__INIT;
    request.revision = revision;
    struct rpc_call *call = client_ask(fixture, SERVICE "HashKV", &request.base);
    assert_status(call, GRPC_OK, "");
    Api__HashKVResponse *ret = client_next(call, &api__hash_kvresponse__descriptor);
    client_free(call);
    return ret;
}

/* More keys than one page has. */
static void test_hash_kv(void **state)
{
    struct fixture *fixture = *state;
    for (int i = 0; i < 600; i++) {
        char key[16];
        snprintf(key, sizeof key, "key%d", i);
        kv_direct_other_put(&fixture->direct, key, "value");
    }
    kv_rev revision = store_revision(fixture->direct.store);
    Api__HashKVResponse *before = hash_at(fixture, 0);
    assert_int_equal(before->hash_revision, revision);
    kv_direct_other_put(&fixture->direct, "key599", "other");
    Api__HashKVResponse *after = hash_at(fixture, 0), *past = hash_at(fixture, revision);
    assert_int_not_equal(before->hash, after->hash);
    assert_int_equal(before->hash, past->hash);
    message_free(before);
    message_free(after);
    message_free(past);
    Api__HashKVRequest request = API__HASH_KVREQUEST__INIT;
    request.revision = 100000;
    struct rpc_call *call = client_ask(fixture, SERVICE "HashKV", &request.base);
    assert_status(call, GRPC_OUT_OF_RANGE,
                  "etcdserver: mvcc: required revision is a future revision");
    client_free(call);
    call = client_ask(fixture, SERVICE "Hash", nothing());
    assert_status(call, GRPC_OK, "");
    client_free(call);
}

static void test_what_is_not_needed(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = client_ask(fixture, SERVICE "Defragment", nothing());
    assert_status(call, GRPC_OK, "");
    client_free(call);
    static const struct {
        const char *version, *text;
        unsigned action; /* 0: validate, 1: enable, 2: cancel */
        enum grpc_status status;
    } cases[] = {
        {"3.5", "etcdserver: invalid downgrade target version", 0, GRPC_INVALID_ARGUMENT},
        {"3.5.0", "etcdserver: invalid downgrade target version", 1, GRPC_INVALID_ARGUMENT},
        {"3.", "etcdserver: wrong downgrade target version format", 1, GRPC_INVALID_ARGUMENT},
        {"", "etcdserver: wrong downgrade target version format", 0, GRPC_INVALID_ARGUMENT},
        {"", "", 2, GRPC_OK},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        Api__DowngradeRequest request = API__DOWNGRADE_REQUEST__INIT;
        request.action = cases[i].action;
        request.version = (char *)cases[i].version;
        call = client_ask(fixture, SERVICE "Downgrade", &request.base);
        assert_status(call, cases[i].status, cases[i].text);
        client_free(call);
    }
    call = client_ask(fixture, SERVICE "Snapshot", nothing());
    assert_int_equal(call->status, GRPC_UNIMPLEMENTED);
    client_free(call);
}

static void test_health(void **state)
{
    struct fixture *fixture = *state;
    Api__HealthCheckRequest request = API__HEALTH_CHECK_REQUEST__INIT;
    struct rpc_call *call = client_ask(fixture, "/grpc.health.v1.Health/Check", &request.base);
    Api__HealthCheckResponse *answer = client_next(call, &api__health_check_response__descriptor);
    assert_int_equal(answer->status, 1); /* SERVING */
    message_free(answer);
    client_free(call);
    request.service = (char *)"other";
    call = client_ask(fixture, "/grpc.health.v1.Health/Check", &request.base);
    assert_status(call, GRPC_NOT_FOUND, "unknown service");
    client_free(call);
    call = client_call(fixture, "/grpc.health.v1.Health/Watch");
    client_send(call, &request.base);
    answer = client_next(call, &api__health_check_response__descriptor);
    assert_int_equal(answer->status, 3); /* SERVICE_UNKNOWN */
    assert_false(call->is_finished);
    message_free(answer);
    client_free(call);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        API_TEST(test_status),  API_TEST(test_alarm),
        API_TEST(test_hash_kv), API_TEST(test_what_is_not_needed),
        API_TEST(test_health),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
