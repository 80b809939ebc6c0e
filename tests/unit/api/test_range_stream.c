/* cluster/api/range_stream.c: the chunks of a stream add up to the response of Range. */
#include "cluster/api/range_stream.h"
#include "proto/message_pb.h"
#include "tests/unit/api/api_fixture.h"

#define VALUE_SIZE (RANGE_STREAM_CHUNK_SIZE / 3) /* three keys fill a chunk */
#define KEY_COUNT 9

static void put(struct fixture *fixture, const char *key, size_t size)
{
    static uint8_t value[3 * RANGE_STREAM_CHUNK_SIZE];
    Kv__PutRequest request = KV__PUT_REQUEST__INIT;
    request.key = binary_of(key);
    request.value = (ProtobufCBinaryData){size, memset(value, key[0], size)};
    struct rpc_call *call = client_ask(fixture, "/etcdserverpb.KV/Put", &request.base);
    assert_status(call, GRPC_OK, "");
    client_free(call);
}

/* Puts the keys "a" to "i", and returns a request for all keys. */
static Kv__RangeRequest fill(struct fixture *fixture)
{
    for (int i = 0; i < KEY_COUNT; i++)
        put(fixture, (char[]){(char)('a' + i), 0}, VALUE_SIZE);
    Kv__RangeRequest request = KV__RANGE_REQUEST__INIT;
    request.key = request.range_end = (ProtobufCBinaryData){1, (uint8_t *)"\0"};
    return request;
}

static struct rpc_call *open_stream(struct fixture *fixture, const Kv__RangeRequest *request)
{
    struct rpc_call *call = client_call(fixture, "/etcdserverpb.KV/RangeStream");
    client_send(call, &request->base);
    turn(fixture);
    return call;
}

static void read_to_end(struct fixture *fixture, struct rpc_call *call)
{
    while (!call->is_finished) {
        assert_true(call->unsent > 0);
        client_take(call);
        turn(fixture);
    }
}

static void assert_same_item(const Kv__KeyValue *got, const Kv__KeyValue *wanted)
{
    assert_bytes_equal(message_bytes(got->key), message_bytes(wanted->key));
    assert_bytes_equal(message_bytes(got->value), message_bytes(wanted->value));
    assert_int_equal(got->mod_revision, wanted->mod_revision);
}

static void assert_chunks(struct rpc_call *stream, const Kv__RangeResponse *whole)
{
    size_t count = 0;
    do {
        Kv__RangeStreamResponse *message =
            client_next(stream, &kv__range_stream_response__descriptor);
        const Kv__RangeResponse *chunk = message->range_response;
        bool is_last = stream->next == stream->count;
        assert_true(count + chunk->n_kvs <= whole->n_kvs);
        for (size_t i = 0; i < chunk->n_kvs; i++)
            assert_same_item(chunk->kvs[i], whole->kvs[count++]);
        assert_int_equal(chunk->header ? chunk->header->revision : -1,
                         is_last ? whole->header->revision : -1);
        assert_int_equal(chunk->count, is_last ? whole->count : 0);
        assert_int_equal(chunk->more, is_last && whole->more);
        message_free(message);
    } while (stream->next < stream->count);
    assert_int_equal(count, whole->n_kvs);
}

/* meanwhile runs after the first chunk, and may be NULL. Returns the number of chunks. */
static size_t assert_as_range(struct fixture *fixture, const Kv__RangeRequest *request,
                              void (*meanwhile)(struct fixture *fixture))
{
    struct rpc_call *range = client_ask(fixture, "/etcdserverpb.KV/Range", &request->base);
    struct rpc_call *stream = open_stream(fixture, request);
    if (meanwhile)
        meanwhile(fixture);
    read_to_end(fixture, stream);
    assert_status(stream, range->status, range->text);
    if (range->status == GRPC_OK) {
        Kv__RangeResponse *whole = client_next(range, &kv__range_response__descriptor);
        assert_chunks(stream, whole);
        message_free(whole);
    }
    size_t count = stream->count;
    client_free(stream);
    client_free(range);
    return count;
}

static void assert_ends(struct fixture *fixture, struct rpc_call *call, enum grpc_status status,
                        const char *text)
{
    read_to_end(fixture, call);
    assert_status(call, status, text);
    client_free(call);
}

static void test_limits_counts_and_revisions(void **state)
{
    static const kv_rev revisions[] = {-1, 0, 1, 6, 1000};
    Kv__RangeRequest request = fill(*state);
    assert_int_equal(assert_as_range(*state, &request, NULL), 3);
    for (request.limit = -1; request.limit <= KEY_COUNT + 1; request.limit++) {
        for (size_t i = 0; i < 3 * ARRAY_COUNT(revisions); i++) {
            request.revision = revisions[i / 3];
            request.keys_only = i % 3 == 1;
            request.count_only = i % 3 == 2;
            assert_as_range(*state, &request, NULL);
        }
    }
}

static void test_large_keys_and_values(void **state)
{
    static char key[2 * KEY_SIZE_MAX];
    Kv__RangeRequest request = fill(*state);
    put(*state, memset(key, 'e', KEY_SIZE_MAX), 3 * RANGE_STREAM_CHUNK_SIZE);
    assert_int_equal(assert_as_range(*state, &request, NULL), 4);
    request.range_end = binary_of(memset(key, 'e', sizeof key - 1));
    assert_int_equal(assert_as_range(*state, &request, NULL), 2);
    request.key = (ProtobufCBinaryData){KEY_SIZE_MAX, (uint8_t *)key};
    request.range_end = binary_of("");
    assert_int_equal(assert_as_range(*state, &request, NULL), 1);
}

static void write_ahead(struct fixture *fixture)
{
    put(fixture, "e", 1);
    put(fixture, "new", 1);
}

static void test_later_writes_are_invisible(void **state)
{
    Kv__RangeRequest request = fill(*state);
    request.limit = KEY_COUNT - 1;
    assert_as_range(*state, &request, write_ahead);
}

static void test_compaction_ends_a_stream(void **state)
{
    Kv__RangeRequest request = fill(*state);
    struct rpc_call *call = open_stream(*state, &request);
    write_ahead(*state);
    Kv__CompactionRequest compact = KV__COMPACTION_REQUEST__INIT;
    /* One above the stream's revision, since the first put has made revision 2. */
    compact.revision = KEY_COUNT + 2;
    client_free(client_ask(*state, "/etcdserverpb.KV/Compact", &compact.base));
    assert_ends(*state, call, GRPC_OUT_OF_RANGE,
                "etcdserver: mvcc: required revision has been compacted");
}

static void test_an_idle_client_holds_one_chunk(void **state)
{
    Kv__RangeRequest request = fill(*state);
    for (int leaves_during_read = 0; leaves_during_read < 2; leaves_during_read++) {
        struct rpc_call *call = open_stream(*state, &request);
        assert_in_range(call->unsent, 1, RANGE_STREAM_CHUNK_SIZE + VALUE_SIZE);
        if (leaves_during_read)
            client_take(call);
        client_end(call);
        turn(*state);
        assert_int_equal(call->count, 1);
        client_free(call);
    }
}

static void test_refusals(void **state)
{
    static const char sorted[] = "RangeStream does not support custom sort orders";
    Kv__RangeRequest request = KV__RANGE_REQUEST__INIT;
    request.key = binary_of(KV_CONFIG_PREFIX);
    assert_ends(*state, open_stream(*state, &request), GRPC_PERMISSION_DENIED,
                "etcdserver: permission denied");
    request.key = binary_of("a");
    request.max_create_revision = 1;
    assert_ends(*state, open_stream(*state, &request), GRPC_UNIMPLEMENTED,
                "RangeStream does not support revision filters");
    request.sort_order = KV__RANGE_REQUEST__SORT_ORDER__DESCEND;
    assert_ends(*state, open_stream(*state, &request), GRPC_UNIMPLEMENTED, sorted);
    request.sort_order = KV__RANGE_REQUEST__SORT_ORDER__NONE;
    request.sort_target = KV__RANGE_REQUEST__SORT_TARGET__VALUE;
    assert_ends(*state, open_stream(*state, &request), GRPC_UNIMPLEMENTED, sorted);
    request.key = binary_of("");
    assert_ends(*state, open_stream(*state, &request), GRPC_INVALID_ARGUMENT,
                "etcdserver: key is not provided");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        API_TEST(test_limits_counts_and_revisions),    API_TEST(test_large_keys_and_values),
        API_TEST(test_later_writes_are_invisible),     API_TEST(test_compaction_ends_a_stream),
        API_TEST(test_an_idle_client_holds_one_chunk), API_TEST(test_refusals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
