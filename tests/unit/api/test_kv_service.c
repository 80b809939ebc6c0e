/* cluster/api/kv.c: etcd's KV service. As in etcd, an empty store is at revision 1, so the first
 * put makes revision 2. */
#include "tests/unit/api/api_fixture.h"

static struct rpc_call *put(struct fixture *fixture, const char *key, const char *value)
{
    Kv__PutRequest request = KV__PUT_REQUEST__INIT;
    request.key = binary_of(key);
    request.value = binary_of(value);
    request.prev_kv = true;
    return client_ask(fixture, "/etcdserverpb.KV/Put", &request.base);
}

/* Puts a key, which must succeed. */
static void give(struct fixture *fixture, const char *key, const char *value)
{
    struct rpc_call *call = put(fixture, key, value);
    assert_status(call, GRPC_OK, "");
    client_free(call);
}

static Kv__RangeResponse *range(struct fixture *fixture, Kv__RangeRequest *request)
{
    struct rpc_call *call = client_ask(fixture, "/etcdserverpb.KV/Range", &request->base);
    assert_status(call, GRPC_OK, "");
    Kv__RangeResponse *ret = client_next(call, &kv__range_response__descriptor);
    client_free(call);
    return ret;
}

static void test_put_and_range(void **state)
{
    struct fixture *fixture = *state;
    give(fixture, "a", "1");
    struct rpc_call *call = put(fixture, "a", "2");
    Kv__PutResponse *answer = client_next(call, &kv__put_response__descriptor);
    assert_int_equal(answer->header->cluster_id, 0x10c0);
    assert_int_equal(answer->header->member_id, 1);
    assert_int_equal(answer->header->revision, 3);
    assert_binary(answer->prev_kv->value, "1");
    message_free(answer);
    client_free(call);
    assert_true(fixture->flushes > 0);

    Kv__RangeRequest request = KV__RANGE_REQUEST__INIT;
    request.key = binary_of("a");
    Kv__RangeResponse *found = range(fixture, &request);
    assert_int_equal(found->n_kvs, 1);
    assert_int_equal(found->count, 1);
    assert_false(found->more);
    assert_binary(found->kvs[0]->key, "a");
    assert_binary(found->kvs[0]->value, "2");
    assert_int_equal(found->kvs[0]->create_revision, 2);
    assert_int_equal(found->kvs[0]->mod_revision, 3);
    assert_int_equal(found->kvs[0]->version, 2);
    assert_int_equal(found->kvs[0]->size, 0);
    message_free(found);
    request.revision = 2;
    found = range(fixture, &request);
    assert_binary(found->kvs[0]->value, "1");
    assert_int_equal(found->header->revision, 3);
    message_free(found);
}

static void test_range_options(void **state)
{
    struct fixture *fixture = *state;
    give(fixture, "b", "3");
    give(fixture, "a", "2");
    give(fixture, "c", "1");
    Kv__RangeRequest request = KV__RANGE_REQUEST__INIT;
    request.key = (ProtobufCBinaryData){1, (uint8_t *)"\0"};
    request.range_end = request.key;
    request.limit = 2;
    Kv__RangeResponse *found = range(fixture, &request);
    assert_int_equal(found->n_kvs, 2);
    assert_int_equal(found->count, 3);
    assert_true(found->more);
    message_free(found);
    request.sort_target = KV__RANGE_REQUEST__SORT_TARGET__VALUE;
    request.sort_order = KV__RANGE_REQUEST__SORT_ORDER__DESCEND;
    request.keys_only = true;
    found = range(fixture, &request);
    assert_binary(found->kvs[0]->key, "b");
    assert_binary(found->kvs[1]->key, "a");
    assert_int_equal(found->kvs[0]->value.len, 0);
    assert_int_equal(found->kvs[0]->base.n_unknown_fields + found->kvs[0]->size, 0);
    message_free(found);
    request.count_only = true;
    found = range(fixture, &request);
    assert_int_equal(found->n_kvs, 0);
    assert_int_equal(found->count, 3);
    message_free(found);
    request = (Kv__RangeRequest)KV__RANGE_REQUEST__INIT;
    request.key = binary_of("a");
    request.range_end = binary_of("z");
    request.min_mod_revision = request.max_create_revision = 3;
    found = range(fixture, &request);
    assert_int_equal(found->n_kvs, 1);
    assert_binary(found->kvs[0]->key, "a");
    assert_int_equal(found->count, 3);
    message_free(found);
}

/* An answer of many MB is encoded in parts, as the client takes it. */
static void test_long_range(void **state)
{
    struct fixture *fixture = *state;
    size_t size = 300 * KIB, count = 20;
    char *value = mem_xzalloc(size + 1);
    memset(value, 'x', size);
    for (size_t i = 0; i < count; i++) {
        char key[] = {(char)('a' + i), 0};
        give(fixture, key, value);
    }
    free(value);
    Kv__RangeRequest request = KV__RANGE_REQUEST__INIT;
    request.key = binary_of("a");
    request.range_end = binary_of("z");
    struct rpc_call *call = client_call(fixture, "/etcdserverpb.KV/Range");
    client_send(call, &request.base);
    turn(fixture);
    assert_false(call->is_finished);
    assert_true(call->unsent < 2 * size);
    client_take(call);
    assert_status(call, GRPC_OK, "");
    assert_true(call->part_max < 2 * size);
    Kv__RangeResponse *found = client_next(call, &kv__range_response__descriptor);
    assert_int_equal(found->n_kvs, count);
    assert_int_equal(found->count, count);
    assert_int_equal(found->kvs[count - 1]->value.len, size);
    message_free(found);
    client_free(call);

    call = client_call(fixture, "/etcdserverpb.KV/Range"); /* the client leaves in the middle */
    client_send(call, &request.base);
    turn(fixture);
    call->long_left = 0;
    client_free(call);
}

/* The large responses of a txn and of a delete are encoded in parts too. */
static void test_long_txn_and_delete(void **state)
{
    enum { KEYS = 12 };
    struct fixture *fixture = *state;
    size_t size = 300 * KIB;
    char *value = mem_xzalloc(size + 1);
    memset(value, 'x', size);
    for (size_t i = 0; i < KEYS; i++) {
        char key[] = {(char)('a' + i), 0};
        give(fixture, key, value);
    }
    free(value);
    Kv__RangeRequest range = KV__RANGE_REQUEST__INIT;
    Kv__DeleteRangeRequest delete = KV__DELETE_RANGE_REQUEST__INIT;
    Kv__RequestOp read = KV__REQUEST_OP__INIT, nested = KV__REQUEST_OP__INIT,
                  remove = KV__REQUEST_OP__INIT;
    Kv__TxnRequest inner = KV__TXN_REQUEST__INIT, txn = KV__TXN_REQUEST__INIT;
    range.key = delete.key = binary_of("a");
    range.range_end = delete.range_end = binary_of("g");
    delete.prev_kv = true;
    read.request_case = KV__REQUEST_OP__REQUEST_REQUEST_RANGE;
    read.request_range = &range;
    remove.request_case = KV__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    remove.request_delete_range = &delete;
    Kv__RequestOp *inner_ops[] = {&read, &remove}, *ops[] = {&nested, &read};
    inner.success = inner_ops;
    txn.success = ops;
    inner.n_success = txn.n_success = 2;
    nested.request_case = KV__REQUEST_OP__REQUEST_REQUEST_TXN;
    nested.request_txn = &inner;
    struct rpc_call *call = client_ask(fixture, "/etcdserverpb.KV/Txn", &txn.base);
    assert_status(call, GRPC_OK, "");
    assert_true(call->part_max && call->part_max < 2 * size);
    Kv__TxnResponse *answer = client_next(call, &kv__txn_response__descriptor);
    Kv__TxnResponse *within = answer->responses[0]->response_txn;
    assert_int_equal(within->responses[0]->response_range->n_kvs, 6);
    assert_int_equal(within->responses[1]->response_delete_range->n_prev_kvs, 6);
    assert_int_equal(within->responses[1]->response_delete_range->prev_kvs[5]->value.len, size);
    assert_int_equal(answer->responses[1]->response_range->count, 0);
    message_free(answer);
    client_free(call);
    delete.range_end = binary_of("z");
    call = client_ask(fixture, "/etcdserverpb.KV/DeleteRange", &delete.base);
    assert_true(call->part_max && call->part_max < 2 * size);
    Kv__DeleteRangeResponse *deleted = client_next(call, &kv__delete_range_response__descriptor);
    assert_int_equal(deleted->deleted, KEYS - 6);
    assert_int_equal(deleted->n_prev_kvs, KEYS - 6);
    message_free(deleted);
    client_free(call);
}

static void test_delete_range(void **state)
{
    struct fixture *fixture = *state;
    give(fixture, "a", "1");
    give(fixture, "b", "2");
    Kv__DeleteRangeRequest request = KV__DELETE_RANGE_REQUEST__INIT;
    request.key = binary_of("a");
    request.range_end = binary_of("z");
    request.prev_kv = true;
    struct rpc_call *call = client_ask(fixture, "/etcdserverpb.KV/DeleteRange", &request.base);
    Kv__DeleteRangeResponse *answer = client_next(call, &kv__delete_range_response__descriptor);
    assert_int_equal(answer->deleted, 2);
    assert_int_equal(answer->n_prev_kvs, 2);
    assert_binary(answer->prev_kvs[1]->value, "2");
    assert_int_equal(answer->header->revision, 4);
    message_free(answer);
    client_free(call);
}

static void test_nested_txn(void **state)
{
    struct fixture *fixture = *state;
    give(fixture, "a", "1");
    Kv__Compare compare = KV__COMPARE__INIT, *compares[] = {&compare};
    compare.key = binary_of("a");
    compare.target = KV__COMPARE__COMPARE_TARGET__VALUE;
    compare.target_union_case = KV__COMPARE__TARGET_UNION_VALUE;
    compare.value = binary_of("1");
    Kv__PutRequest put = KV__PUT_REQUEST__INIT;
    put.key = binary_of("b");
    put.value = binary_of("2");
    Kv__RangeRequest range = KV__RANGE_REQUEST__INIT;
    range.key = binary_of("a");
    Kv__RequestOp put_op = KV__REQUEST_OP__INIT, range_op = KV__REQUEST_OP__INIT,
                  nested_op = KV__REQUEST_OP__INIT;
    put_op.request_case = KV__REQUEST_OP__REQUEST_REQUEST_PUT;
    put_op.request_put = &put;
    range_op.request_case = KV__REQUEST_OP__REQUEST_REQUEST_RANGE;
    range_op.request_range = &range;
    Kv__RequestOp *inner_ops[] = {&put_op, &range_op}, *outer_ops[] = {&nested_op};
    Kv__TxnRequest inner = KV__TXN_REQUEST__INIT, outer = KV__TXN_REQUEST__INIT;
    inner.success = inner_ops;
    inner.n_success = 2;
    nested_op.request_case = KV__REQUEST_OP__REQUEST_REQUEST_TXN;
    nested_op.request_txn = &inner;
    outer.compare = compares;
    outer.n_compare = 1;
    outer.success = outer_ops;
    outer.n_success = 1;
    struct rpc_call *call = client_ask(fixture, "/etcdserverpb.KV/Txn", &outer.base);
    assert_status(call, GRPC_OK, "");
    Kv__TxnResponse *answer = client_next(call, &kv__txn_response__descriptor);
    assert_true(answer->succeeded);
    assert_int_equal(answer->n_responses, 1);
    Kv__TxnResponse *nested = answer->responses[0]->response_txn;
    assert_true(nested->succeeded);
    assert_int_equal(nested->n_responses, 2);
    assert_int_equal(nested->responses[0]->response_put->header->revision, 3);
    assert_binary(nested->responses[1]->response_range->kvs[0]->value, "1");
    message_free(answer);
    client_free(call);
}

static void op_put(Kv__RequestOp *op, Kv__PutRequest *put, const char *key)
{
    *put = (Kv__PutRequest)KV__PUT_REQUEST__INIT;
    put->key = binary_of(key);
    *op = (Kv__RequestOp)KV__REQUEST_OP__INIT;
    op->request_case = KV__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = put;
}

/* Each operation of a txn tells the revision that it saw. */
static void test_revisions_in_a_txn(void **state)
{
    struct fixture *fixture = *state;
    for (int i = 0; i < 126; i++) /* up to 127: the varint of 128 is a byte longer */
        kv_direct_other_put(&fixture->direct, "x", "");
    Kv__RangeRequest range = KV__RANGE_REQUEST__INIT;
    Kv__DeleteRangeRequest delete = KV__DELETE_RANGE_REQUEST__INIT;
    Kv__PutRequest put, inner_put;
    Kv__TxnRequest inner = KV__TXN_REQUEST__INIT, txn = KV__TXN_REQUEST__INIT;
    Kv__RequestOp read = KV__REQUEST_OP__INIT, remove = KV__REQUEST_OP__INIT,
                  nested = KV__REQUEST_OP__INIT, write, inner_write;
    range.key = delete.key = binary_of("a");
    read.request_case = KV__REQUEST_OP__REQUEST_REQUEST_RANGE;
    read.request_range = &range;
    remove.request_case = KV__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    remove.request_delete_range = &delete;
    op_put(&write, &put, "b");
    op_put(&inner_write, &inner_put, "c");
    Kv__RequestOp *inner_ops[] = {&inner_write},
                  *ops[] = {&read, &remove, &nested, &read, &write, &remove};
    inner.success = inner_ops;
    inner.n_success = 1;
    nested.request_case = KV__REQUEST_OP__REQUEST_REQUEST_TXN;
    nested.request_txn = &inner;
    txn.success = ops;
    txn.n_success = ARRAY_COUNT(ops);
    struct rpc_call *call = client_ask(fixture, "/etcdserverpb.KV/Txn", &txn.base);
    Kv__TxnResponse *answer = client_next(call, &kv__txn_response__descriptor);
    assert_int_equal(answer->header->revision, 128);
    assert_int_equal(answer->responses[0]->response_range->header->revision, 127);
    assert_int_equal(answer->responses[1]->response_delete_range->header->revision, 127);
    assert_int_equal(answer->responses[2]->response_txn->header->revision, 0);
    assert_int_equal(
        answer->responses[2]->response_txn->responses[0]->response_put->header->revision, 128);
    assert_int_equal(answer->responses[3]->response_range->header->revision, 128);
    assert_int_equal(answer->responses[4]->response_put->header->revision, 128);
    assert_int_equal(answer->responses[5]->response_delete_range->header->revision, 128);
    message_free(answer);
    client_free(call);
}

/* The texts are an interface: libraries compare them. */
static void test_errors(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = put(fixture, "", "x");
    assert_status(call, GRPC_INVALID_ARGUMENT, "etcdserver: key is not provided");
    client_free(call);
    give(fixture, "a", "1");
    give(fixture, "a", "2");
    Kv__RangeRequest range = KV__RANGE_REQUEST__INIT;
    range.key = binary_of("a");
    range.revision = 100;
    call = client_ask(fixture, "/etcdserverpb.KV/Range", &range.base);
    assert_status(call, GRPC_OUT_OF_RANGE,
                  "etcdserver: mvcc: required revision is a future revision");
    client_free(call);
    Kv__CompactionRequest compact = KV__COMPACTION_REQUEST__INIT;
    compact.revision = 3;
    call = client_ask(fixture, "/etcdserverpb.KV/Compact", &compact.base);
    assert_status(call, GRPC_OK, "");
    client_free(call);
    call = client_ask(fixture, "/etcdserverpb.KV/Compact", &compact.base);
    assert_status(call, GRPC_OUT_OF_RANGE,
                  "etcdserver: mvcc: required revision has been compacted");
    client_free(call);
    Kv__PutRequest request = KV__PUT_REQUEST__INIT;
    request.key = binary_of("none");
    request.ignore_value = true;
    call = client_ask(fixture, "/etcdserverpb.KV/Put", &request.base);
    assert_status(call, GRPC_INVALID_ARGUMENT, "etcdserver: key not found");
    client_free(call);
    request.ignore_value = false;
    request.lease = 77;
    call = client_ask(fixture, "/etcdserverpb.KV/Put", &request.base);
    assert_status(call, GRPC_NOT_FOUND, "etcdserver: requested lease not found");
    client_free(call);
    range.revision = 0;
    range.sort_target = 6;
    Kv__RequestOp op = KV__REQUEST_OP__INIT, *ops[] = {&op};
    Kv__TxnRequest txn = KV__TXN_REQUEST__INIT;
    op.request_case = KV__REQUEST_OP__REQUEST_REQUEST_RANGE;
    op.request_range = &range;
    txn.success = ops;
    txn.n_success = 1;
    call = client_ask(fixture, "/etcdserverpb.KV/Txn", &txn.base);
    assert_status(call, GRPC_INVALID_ARGUMENT, "etcdserver: invalid sort option");
    client_free(call);
    fixture->direct.has_no_leader = true;
    call = put(fixture, "a", "3");
    assert_status(call, GRPC_UNAVAILABLE, "etcdserver: no leader");
    client_free(call);
}

static void test_too_many_operations(void **state)
{
    struct fixture *fixture = *state;
    Kv__RangeRequest range = KV__RANGE_REQUEST__INIT;
    range.key = binary_of("a");
    Kv__RequestOp op = KV__REQUEST_OP__INIT, *ops[1000];
    op.request_case = KV__REQUEST_OP__REQUEST_REQUEST_RANGE;
    op.request_range = &range;
    for (size_t i = 0; i < ARRAY_COUNT(ops); i++)
        ops[i] = &op;
    Kv__TxnRequest txn = KV__TXN_REQUEST__INIT;
    txn.success = ops;
    /* Two sizes: 129, which is one too many, and 1000. */
    for (txn.n_success = TXN_OPS_MAX + 1; txn.n_success <= 1000; txn.n_success += 871) {
        struct rpc_call *call = client_ask(fixture, "/etcdserverpb.KV/Txn", &txn.base);
        assert_status(call, GRPC_INVALID_ARGUMENT,
                      "etcdserver: too many operations in txn request");
        client_free(call);
    }
}

static void test_malformed(void **state)
{
    struct fixture *fixture = *state;
    static const char *const paths[] = {"/etcdserverpb.KV/Range", "/etcdserverpb.KV/Put",
                                        "/etcdserverpb.KV/DeleteRange", "/etcdserverpb.KV/Txn",
                                        "/etcdserverpb.KV/Compact"};
    for (size_t i = 0; i < ARRAY_COUNT(paths); i++) {
        struct rpc_call *call = client_call(fixture, paths[i]);
        client_send_bytes(call, BYTES_LITERAL("\x0a\xff\x01"));
        assert_true(call->is_finished);
        assert_int_equal(call->status, GRPC_INTERNAL);
        client_free(call);
    }
}

/* Checks that reading key is denied to a range, to a range in a nested txn, and to a compare. */
static void assert_unreadable(struct fixture *fixture, const char *key)
{
    Kv__RangeRequest range = KV__RANGE_REQUEST__INIT;
    range.key = binary_of(key);
    range.range_end = (ProtobufCBinaryData){1, (uint8_t *)"\0"};
    struct rpc_call *call = client_ask(fixture, "/etcdserverpb.KV/Range", &range.base);
    assert_status(call, GRPC_PERMISSION_DENIED, "etcdserver: permission denied");
    client_free(call);
    Kv__RequestOp read = KV__REQUEST_OP__INIT, nested = KV__REQUEST_OP__INIT;
    Kv__RequestOp *inner_ops[] = {&read}, *ops[] = {&nested};
    Kv__TxnRequest inner = KV__TXN_REQUEST__INIT, txn = KV__TXN_REQUEST__INIT;
    read.request_case = KV__REQUEST_OP__REQUEST_REQUEST_RANGE;
    read.request_range = &range;
    inner.failure = inner_ops;
    inner.n_failure = 1;
    nested.request_case = KV__REQUEST_OP__REQUEST_REQUEST_TXN;
    nested.request_txn = &inner;
    txn.success = ops;
    txn.n_success = 1;
    call = client_ask(fixture, "/etcdserverpb.KV/Txn", &txn.base);
    assert_status(call, GRPC_PERMISSION_DENIED, "etcdserver: permission denied");
    client_free(call);
    Kv__Compare compare = KV__COMPARE__INIT, *compares[] = {&compare};
    compare.key = binary_of(key);
    txn = (Kv__TxnRequest)KV__TXN_REQUEST__INIT;
    txn.compare = compares;
    txn.n_compare = 1;
    call = client_ask(fixture, "/etcdserverpb.KV/Txn", &txn.base);
    assert_status(call, GRPC_PERMISSION_DENIED, "etcdserver: permission denied");
    client_free(call);
}

/* A client can neither read nor write keys of the system range, but can use its neighbours. */
static void test_system_range_is_hidden(void **state)
{
    struct fixture *fixture = *state;
    static const char *const hostile[] = {
        ".concordfs/",       ".concordfs/x",     ".concordfs/config/history",
        ".concordfs/meta/a", ".concordfs/dir/a", ".concordfs/pin/a",
    };
    kv_direct_other_put(&fixture->direct, ".concordfs/config/history", "86400");
    give(fixture, ".concordfs", "beside");
    give(fixture, ".concordfs0", "behind");
    for (size_t i = 0; i < ARRAY_COUNT(hostile); i++) {
        struct rpc_call *call = put(fixture, hostile[i], "1");
        assert_status(call, GRPC_PERMISSION_DENIED, "etcdserver: permission denied");
        client_free(call);
        Kv__DeleteRangeRequest request = KV__DELETE_RANGE_REQUEST__INIT;
        request.key = binary_of(hostile[i]);
        call = client_ask(fixture, "/etcdserverpb.KV/DeleteRange", &request.base);
        assert_int_not_equal(call->status, GRPC_OK);
        client_free(call);
        assert_unreadable(fixture, hostile[i]);
    }
    Kv__RangeRequest all = KV__RANGE_REQUEST__INIT;
    all.key = all.range_end = (ProtobufCBinaryData){1, (uint8_t *)"\0"};
    Kv__RangeResponse *found = range(fixture, &all);
    assert_int_equal(found->n_kvs, 2);
    assert_int_equal(found->count, 2);
    message_free(found);
    Kv__DeleteRangeRequest everything = KV__DELETE_RANGE_REQUEST__INIT;
    everything.key = binary_of(".");
    everything.range_end = binary_of("/");
    struct rpc_call *call = client_ask(fixture, "/etcdserverpb.KV/DeleteRange", &everything.base);
    assert_status(call, GRPC_OK, "");
    client_free(call);
    struct buf value = {0};
    assert_true(kv_direct_value(&fixture->direct, ".concordfs/config/history", &value));
    buf_release(&value);
}

static void test_trusted_clients_reach_the_system_range(void **state)
{
    struct fixture *fixture = *state;
    Kv__PutRequest put_request = KV__PUT_REQUEST__INIT;
    Kv__RangeRequest range_request = KV__RANGE_REQUEST__INIT;
    put_request.key = range_request.key = binary_of(".concordfs/config/history");
    put_request.value = binary_of("86400");
    const struct {
        const char *path;
        const ProtobufCMessage *message;
    } requests[] = {{"/etcdserverpb.KV/Put", &put_request.base},
                    {"/etcdserverpb.KV/Range", &range_request.base}};
    for (size_t i = 0; i < ARRAY_COUNT(requests); i++) {
        struct rpc_call *call = client_call(fixture, requests[i].path);
        call->is_trusted = true;
        client_send(call, requests[i].message);
        turn(fixture);
        client_take(call);
        assert_status(call, GRPC_OK, "");
        client_free(call);
    }
}

/* Without a leader, a call with the "hasleader" metadata fails at once, even a serializable
 * read. */
static void test_leader_is_wanted(void **state)
{
    struct fixture *fixture = *state;
    Kv__RangeRequest range = KV__RANGE_REQUEST__INIT;
    range.key = binary_of("a");
    range.serializable = true;
    fixture->direct.status.has_quorum = false;
    fixture->direct.status.quorum_lost_ns = 3 * NS_PER_S;
    struct rpc_call *call = client_call_with(fixture, "/etcdserverpb.KV/Range", "true");
    client_send(call, &range.base);
    assert_status(call, GRPC_UNAVAILABLE, "etcdserver: no leader");
    client_free(call);
    call = client_ask(fixture, "/etcdserverpb.KV/Range", &range.base);
    assert_status(call, GRPC_OK, "");
    client_free(call);
}

/* The client leaves before the answer is there. */
static void test_client_leaves(void **state)
{
    struct fixture *fixture = *state;
    Kv__PutRequest request = KV__PUT_REQUEST__INIT;
    request.key = binary_of("a");
    struct rpc_call *call = client_call(fixture, "/etcdserverpb.KV/Put");
    client_send(call, &request.base);
    client_end(call);
    turn(fixture);
    assert_int_equal(call->count, 0);
    client_free(call);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        API_TEST(test_put_and_range),
        API_TEST(test_range_options),
        API_TEST(test_long_range),
        API_TEST(test_long_txn_and_delete),
        API_TEST(test_delete_range),
        API_TEST(test_nested_txn),
        API_TEST(test_revisions_in_a_txn),
        API_TEST(test_errors),
        API_TEST(test_too_many_operations),
        API_TEST(test_malformed),
        API_TEST(test_system_range_is_hidden),
        API_TEST(test_trusted_clients_reach_the_system_range),
        API_TEST(test_client_leaves),
        API_TEST(test_leader_is_wanted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
