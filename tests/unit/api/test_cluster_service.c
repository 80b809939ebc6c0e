/* cluster/api/cluster_pb.c and membership_call.c: the members, asked for and changed by etcd's
 * clients. */
#include "proto/schema/api.pb-c.h"
#include "tests/unit/api/fake_rpc.h"
#include "tests/unit/cluster/node_fixture.h"

#define SERVICE "/etcdserverpb.Cluster/"

static struct api api_of(struct fixture *fixture)
{
    return (struct api){.kv = node_kv(fixture->node), .node = fixture->node};
}

static struct rpc_call *ask(struct fixture *fixture, struct api *api, const char *path,
                            const ProtobufCMessage *message)
{
    struct rpc_call *call = client_call_of(api, path, NULL);
    client_send(call, message);
    settle(fixture);
    assert_true(call->is_finished);
    return call;
}

static Api__MemberListResponse *list(struct fixture *fixture, struct api *api)
{
    Api__MemberListRequest request = API__MEMBER_LIST_REQUEST__INIT;
    request.linearizable = true;
    struct rpc_call *call = ask(fixture, api, SERVICE "MemberList", &request.base);
    assert_status(call, GRPC_OK, "");
    Api__MemberListResponse *ret = client_next(call, &api__member_list_response__descriptor);
    client_free(call);
    return ret;
}

static void test_list(void **state)
{
    struct fixture *fixture = *state;
    struct api api = api_of(fixture);
    Api__MemberListResponse *members = list(fixture, &api);
    assert_int_equal(members->header->member_id, MEMBER_ID);
    assert_true(members->header->raft_term > 0);
    assert_int_equal(members->n_members, 1);
    assert_int_equal(members->members[0]->id, MEMBER_ID);
    assert_int_equal(members->members[0]->n_clienturls, 1);
    assert_string_equal(members->members[0]->clienturls[0], "http://here:2379");
    assert_false(members->members[0]->islearner);
    message_free(members);
}

static struct rpc_call *add(struct fixture *fixture, struct api *api, const char *url)
{
    char *urls[] = {(char *)url};
    Api__MemberAddRequest request = API__MEMBER_ADD_REQUEST__INIT;
    request.n_peerurls = 1;
    request.peerurls = urls;
    return ask(fixture, api, SERVICE "MemberAdd", &request.base);
}

static void test_add_and_remove(void **state)
{
    struct fixture *fixture = *state;
    struct api api = api_of(fixture);
    struct rpc_call *call = add(fixture, &api, "http://node4:7000");
    assert_status(call, GRPC_OK, "");
    Api__MemberAddResponse *added = client_next(call, &api__member_add_response__descriptor);
    uint64_t id = added->member->id;
    assert_int_equal(added->n_members, 2);
    /* A new member is a learner, although the request did not ask for that. */
    assert_true(added->member->islearner);
    assert_string_equal(added->member->peerurls[0], "http://node4:7000");
    assert_string_equal(membership_find(node_membership(fixture->node), id)->name, "node4");
    message_free(added);
    client_free(call);
    call = add(fixture, &api, "http://node4:7000");
    assert_status(call, GRPC_FAILED_PRECONDITION, "etcdserver: Peer URLs already exists");
    client_free(call);
    call = add(fixture, &api, "http://node4:7001"); /* another member on that host */
    assert_status(call, GRPC_OK, "");
    client_free(call);
    Api__MemberPromoteRequest promote = API__MEMBER_PROMOTE_REQUEST__INIT;
    promote.id = id;
    call = ask(fixture, &api, SERVICE "MemberPromote", &promote.base);
    assert_status(call, GRPC_FAILED_PRECONDITION,
                  "etcdserver: can only promote a learner member which is in sync with leader");
    client_free(call);
    promote.id = MEMBER_ID;
    call = ask(fixture, &api, SERVICE "MemberPromote", &promote.base);
    assert_status(call, GRPC_FAILED_PRECONDITION, "etcdserver: can only promote a learner member");
    client_free(call);
    Api__MemberRemoveRequest request = API__MEMBER_REMOVE_REQUEST__INIT;
    request.id = id;
    call = ask(fixture, &api, SERVICE "MemberRemove", &request.base);
    assert_status(call, GRPC_OK, "");
    client_free(call);
    call = ask(fixture, &api, SERVICE "MemberRemove", &request.base);
    assert_status(call, GRPC_NOT_FOUND, "etcdserver: member not found");
    client_free(call);
    request.id = 12345;
    call = ask(fixture, &api, SERVICE "MemberRemove", &request.base);
    assert_status(call, GRPC_NOT_FOUND, "etcdserver: member not found");
    client_free(call);
    Api__MemberListResponse *members = list(fixture, &api);
    /* This member and the one at port 7001 remain. */
    assert_int_equal(members->n_members, 2);
    message_free(members);
}

static void test_bad_urls(void **state)
{
    struct fixture *fixture = *state;
    struct api api = api_of(fixture);
    static const char *const bad[] = {"",
                                      "node4:7000",
                                      "http://",
                                      "http://node4",
                                      "http://node4:0",
                                      "http://0.0.0.0:7000",
                                      "ftp://node4:7000",
                                      "http://a b:1"};
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) {
        struct rpc_call *call = add(fixture, &api, bad[i]);
        assert_status(call, GRPC_INVALID_ARGUMENT, "etcdserver: given member URLs are invalid");
        client_free(call);
    }
}

static void test_move_leader(void **state)
{
    struct fixture *fixture = *state;
    struct api api = api_of(fixture);
    Api__MoveLeaderRequest request = API__MOVE_LEADER_REQUEST__INIT;
    request.targetid = 99;
    struct rpc_call *call =
        ask(fixture, &api, "/etcdserverpb.Maintenance/MoveLeader", &request.base);
    assert_status(call, GRPC_FAILED_PRECONDITION, "etcdserver: bad leader transferee");
    client_free(call);
}

/* The client leaves while its request is at the leader. The ended call must get no response. */
static void test_client_leaves(void **state)
{
    struct fixture *fixture = *state;
    struct api api = api_of(fixture);
    Api__MemberRemoveRequest request = API__MEMBER_REMOVE_REQUEST__INIT;
    request.id = 12345;
    struct rpc_call *call = client_call_of(&api, SERVICE "MemberRemove", NULL);
    client_send(call, &request.base);
    client_end(call);
    settle(fixture);
    assert_false(call->is_finished);
    client_free(call);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        MEMBER(test_list),        MEMBER(test_add_and_remove), MEMBER(test_bad_urls),
        MEMBER(test_move_leader), MEMBER(test_client_leaves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
