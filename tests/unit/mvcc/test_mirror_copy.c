/* mvcc/mirror/copy: the chunks of a revision that a feed has begun but not ended must leave no
 * trace, neither as keys nor in the quota. */
#include "tests/test.h"

#include "mvcc/mirror/copy.h"
#include "proto/pieces.h"

#define SEEDED 5

static void apply(struct copy *copy, struct feed_item item)
{
    assert_int_equal(copy_apply(copy, &item, NULL), ERR_OK);
}

static void begin_with_piece(struct copy *copy, kv_rev revision, uint64_t id, const char *content)
{
    apply(copy, (struct feed_item){.kind = FEED_BEGIN, .point.revision = revision});
    apply(copy,
          (struct feed_item){.kind = FEED_PIECE, .piece_id = id, .value = bytes_of_text(content)});
}

static void put_file(struct copy *copy, kv_rev revision, const char *key, uint64_t id,
                     const char *content)
{
    struct buf list = {0};
    uint64_t last_id = 0;
    piece_list_append(&list, &last_id, &(struct piece_extent){.id = id, .size = strlen(content)});
    begin_with_piece(copy, revision, id, content);
    apply(copy, (struct feed_item){.kind = FEED_PUT,
                                   .key = bytes_of_text(key),
                                   .value = buf_bytes(&list),
                                   .value_kind = FEED_VALUE_LIST,
                                   .version = 1,
                                   .created.revision = revision});
    apply(copy, (struct feed_item){.kind = FEED_END});
    buf_release(&list);
}

/* Returns the sum of all stored chunks, each of which is one digit. */
static int sum_pieces(struct copy *copy)
{
    struct kv_request request = {.kind = KV_RANGE,
                                 .range = {.key = BYTES_LITERAL(KV_PIECE_PREFIX),
                                           .range_end = BYTES_LITERAL(KV_PIECE_PREFIX "~")}};
    int sum = 0;
    assert_int_equal(store_read(copy_store(copy), &request, 0), ERR_OK);
    for (size_t i = 0; i < request.result.range.count; i++)
        sum += request.result.range.items[i].value.data[0] - '0';
    kv_request_release(&request);
    return sum;
}

/* Returns the bytes that the store uses in the end. */
static uint64_t run(bool abandons, bool restarts)
{
    struct backend_memory *memory = backend_memory_new(0);
    struct copy_label label = {.source = {.cluster_id = 1, .prefix = BYTES_LITERAL("/p/")},
                               .point.revision = SEEDED};
    struct copy *copy;
    uint64_t used, limit, keys;
    assert_int_equal(copy_create(&copy, backend_memory_open(memory), &label, NULL), ERR_OK);
    apply(copy, (struct feed_item){.kind = FEED_END});
    put_file(copy, SEEDED + 1, "/p/first", 1, "1");
    if (abandons) {
        begin_with_piece(copy, SEEDED + 2, 2, "7");
        apply(copy,
              (struct feed_item){.kind = FEED_PIECE, .piece_id = 3, .value = BYTES_LITERAL("9")});
        copy_abandon(copy);
    }
    if (restarts) {
        copy_close(copy);
        assert_int_equal(copy_open(&copy, backend_memory_open(memory), NULL), ERR_OK);
    }
    /* The source has lost that revision, and uses one of the ids for other bytes. */
    put_file(copy, SEEDED + 2, "/p/second", 2, "2");
    assert_int_equal(sum_pieces(copy), 1 + 2);
    store_quota_get(copy_store(copy), &used, &limit, &keys);
    copy_close(copy);
    backend_memory_free(memory);
    return used;
}

static void abandoned_pieces_leave_no_trace(void **state)
{
    (void)state;
    assert_int_equal(run(true, false), run(false, false));
    assert_int_equal(run(true, true), run(false, true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(abandoned_pieces_leave_no_trace)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
