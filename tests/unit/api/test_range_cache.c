/* cluster/api/range_cache.h, and ranges that the KV service answers by it. */
#include "cluster/api/range_cache.h"

#include "tests/unit/api/api_fixture.h"

#define SOME (RANGE_CACHE_SIZE_MIN + 1) /* a size that is worth caching */

static void keep(struct range_cache *cache, const char *request, kv_rev revision, size_t size)
{
    struct blob *body = blob_new(size);
    range_cache_keep(cache, bytes_of_text(request), revision, body);
    blob_unref(body);
}

/* Returns the revision of the cached response to request; 0: there is none. */
static kv_rev kept(struct range_cache *cache, const char *request)
{
    const struct range_cache_entry *answer = range_cache_find(cache, bytes_of_text(request));
    return answer ? answer->revision : 0;
}

static bool is_wanted(struct range_cache *cache, const char *request, kv_rev newest, size_t size)
{
    struct kv_item item = {.mod_revision = newest};
    struct kv_range_result answer = {.items = &item, .count = 1, .total = 1};
    return range_cache_is_wanted(cache, bytes_of_text(request), &answer, size);
}

/* A response is worth caching only when the same request has had the same result before. */
static void test_only_what_was_given_before_is_wanted(void **state)
{
    (void)state;
    struct range_cache *cache = range_cache_new();
    assert_false(is_wanted(cache, "a", 2, SOME));
    assert_false(is_wanted(cache, "b", 2, SOME));
    assert_true(is_wanted(cache, "a", 2, SOME));
    assert_false(is_wanted(cache, "a", 3, SOME));
    assert_false(is_wanted(cache, "a", 2, RANGE_CACHE_SIZE_MIN - 1));
    assert_false(is_wanted(cache, "a", 2, RANGE_CACHE_SIZE_MAX + 1));
    range_cache_free(cache);
}

static void test_the_last_used_ones_stay(void **state)
{
    (void)state;
    struct range_cache *cache = range_cache_new();
    keep(cache, "a", 2, RANGE_CACHE_SIZE_MAX);
    keep(cache, "a", 3, RANGE_CACHE_SIZE_MAX); /* in its place */
    keep(cache, "b", 4, RANGE_CACHE_SIZE_MAX);
    keep(cache, "c", 5, RANGE_CACHE_SIZE_MAX);
    assert_int_equal(kept(cache, "a"), 3);
    keep(cache, "d", 6, RANGE_CACHE_SIZE_MAX);
    assert_int_equal(kept(cache, "b"), 0);
    assert_int_equal(kept(cache, "a"), 3);
    range_cache_tick(cache, RANGE_CACHE_UNUSED_MS + 1);
    assert_int_equal(kept(cache, "a"), 0);
    range_cache_free(cache);
}

/* ---- the service ---- */

static void put(struct fixture *fixture, const char *key, char value)
{
    static char text[3000];
    memset(text, value, sizeof(text) - 1);
    Kv__PutRequest request = KV__PUT_REQUEST__INIT;
    request.key = binary_of(key);
    request.value = binary_of(text);
    struct rpc_call *call = client_ask(fixture, "/etcdserverpb.KV/Put", &request.base);
    assert_status(call, GRPC_OK, "");
    client_free(call);
}

/* Reads /a/, always with the same request, and checks the first byte of both values. */
static void assert_range(struct fixture *fixture, char first, char second, kv_rev revision)
{
    Kv__RangeRequest request = KV__RANGE_REQUEST__INIT;
    request.key = binary_of("/a/");
    request.range_end = binary_of("/a0");
    struct rpc_call *call = client_ask(fixture, "/etcdserverpb.KV/Range", &request.base);
    assert_status(call, GRPC_OK, "");
    Kv__RangeResponse *found = client_next(call, &kv__range_response__descriptor);
    client_free(call);
    assert_int_equal(found->header->revision, revision);
    assert_int_equal(found->n_kvs, 2);
    assert_int_equal(found->count, 2);
    assert_int_equal(found->kvs[0]->value.data[0], first);
    assert_int_equal(found->kvs[1]->value.data[0], second);
    message_free(found);
}

/* Whether the answer to assert_range's request is kept. */
static int kept_ranges(struct fixture *fixture)
{
    Kv__RangeRequest request = KV__RANGE_REQUEST__INIT;
    uint8_t packed[64];
    request.key = binary_of("/a/");
    request.range_end = binary_of("/a0");
    size_t size = protobuf_c_message_pack(&request.base, packed);
    return range_cache_find(fixture->api.range_cache, bytes_of(packed, size)) != NULL;
}

static void test_a_kept_answer_is_always_the_right_one(void **state)
{
    struct fixture *fixture = *state;
    fixture->api.range_cache = range_cache_new();
    put(fixture, "/a/1", 'x');
    put(fixture, "/a/2", 'y');
    for (int i = 0; i < 4; i++)
        assert_range(fixture, 'x', 'y', 3);
    put(fixture, "/b", 'z');
    assert_range(fixture, 'x', 'y', 4); /* the same, at a later revision */
    put(fixture, "/a/2", 'z');
    assert_range(fixture, 'x', 'z', 5);
    assert_int_equal(kept_ranges(fixture), 0); /* the old one is of no use */
    assert_range(fixture, 'x', 'z', 5);
    assert_int_equal(kept_ranges(fixture), 1);
    range_cache_tick(fixture->api.range_cache, RANGE_CACHE_UNUSED_MS + 1);
    assert_range(fixture, 'x', 'z', 5);
    range_cache_free(fixture->api.range_cache);
}

/* The cached response is evicted while the member checks whether it is still current. */
static void test_an_answer_that_goes_meanwhile_is_read_again(void **state)
{
    struct fixture *fixture = *state;
    fixture->api.range_cache = range_cache_new();
    put(fixture, "/a/1", 'x');
    put(fixture, "/a/2", 'y');
    assert_range(fixture, 'x', 'y', 3);
    assert_range(fixture, 'x', 'y', 3);
    Kv__RangeRequest request = KV__RANGE_REQUEST__INIT;
    request.key = binary_of("/a/");
    request.range_end = binary_of("/a0");
    struct rpc_call *call = client_call(fixture, "/etcdserverpb.KV/Range");
    client_send(call, &request.base);
    range_cache_tick(fixture->api.range_cache, RANGE_CACHE_UNUSED_MS + 1);
    turn(fixture);
    client_take(call);
    assert_status(call, GRPC_OK, "");
    Kv__RangeResponse *found = client_next(call, &kv__range_response__descriptor);
    assert_int_equal(found->n_kvs, 2);
    message_free(found);
    client_free(call);
    range_cache_free(fixture->api.range_cache);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_what_was_given_before_is_wanted),
        cmocka_unit_test(test_the_last_used_ones_stay),
        API_TEST(test_a_kept_answer_is_always_the_right_one),
        API_TEST(test_an_answer_that_goes_meanwhile_is_read_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
