/* proto/base: errors, bytes, varints, checksums, chance. */
#include "tests/test.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#include "proto/base/arena.h"
#include "proto/base/backoff.h"
#include "proto/base/block_pool.h"
#include "proto/base/crc32c.h"
#include "proto/base/hash.h"
#include "proto/base/hash_table.h"
#include "proto/base/heap.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/base/rand.h"
#include "proto/base/wire.h"

static void errors_have_a_row_each(void **state)
{
    (void)state;
    for (int code = 0; code < ERR_CODE_COUNT; code++) {
        assert_true(err_text(code)[0] != '\0');
        assert_int_equal(err_errno(code) == 0, code == ERR_OK);
        assert_int_equal(err_kind(code) == ERR_KIND_OK, code == ERR_OK);
    }
    assert_int_equal(err_errno(ERR_TOO_BIG), EFBIG);
    assert_int_equal(err_grpc(ERR_COMPACTED), GRPC_OUT_OF_RANGE);
}

static void errors_wrap_and_cut(void **state)
{
    (void)state;
    struct err err;
    assert_int_equal(err_set_errno(&err, ENOSPC, "write \"%s\"", "log"), ERR_NO_SPACE);
    assert_string_equal(err.text, "write \"log\": No space left on device");
    assert_int_equal(err_wrap(&err, ERR_IO, "open"), ERR_IO);
    assert_string_equal(err.text, "open: write \"log\": No space left on device");
    char longer[2 * ERR_TEXT_SIZE];
    memset(longer, 'x', sizeof longer - 1);
    longer[sizeof longer - 1] = '\0';
    err_wrap(&err, ERR_IO, "%s", longer);
    assert_int_equal(strlen(err.text), ERR_TEXT_SIZE - 1);
    assert_int_equal(err_set(NULL, ERR_BUSY, "nobody listens"), ERR_BUSY);
}

static void crc32c_of_known_strings(void **state)
{
    (void)state;
    /* RFC 3720, B.4 */
    uint8_t zeros[32] = {0}, ones[32], rising[32];
    memset(ones, 0xff, sizeof ones);
    for (int i = 0; i < 32; i++)
        rising[i] = (uint8_t)i;
    assert_int_equal(crc32c(0, bytes_of(zeros, 32)), 0x8a9136aa);
    assert_int_equal(crc32c(0, bytes_of(ones, 32)), 0x62a8ab43);
    assert_int_equal(crc32c(0, bytes_of(rising, 32)), 0x46dd794e);
    assert_int_equal(crc32c(0, BYTES_LITERAL("123456789")), 0xe3069283);
}

static void crc32c_ways_agree_and_chain(void **state)
{
    (void)state;
    struct rand rand;
    rand_init(&rand, 1);
    uint8_t data[3200];                 /* several rounds of the three lanes */
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = (uint8_t)rand_u32(&rand);
    for (size_t size = 0; size < sizeof data; size++) {
        struct bytes whole = bytes_of(data, size);
        uint32_t crc = crc32c(0, whole);
        assert_int_equal(crc, crc32c_portable(0, whole));
        size_t half = size / 2;
        assert_int_equal(crc, crc32c(crc32c(0, bytes_of(data, half)), bytes_skip(whole, half)));
    }
}

static void varints_round_trip_and_refuse(void **state)
{
    (void)state;
    uint8_t place[VARINT_SIZE_MAX];
    for (int shift = 0; shift < 64; shift++) {
        for (int delta = -1; delta <= 1; delta++) {
            uint64_t value = (UINT64_C(1) << shift) + (uint64_t)delta, back = 0;
            size_t size = varint_encode(place, value);
            assert_int_equal(size, varint_size(value));
            assert_int_equal(varint_decode(place, size, &back), size);
            assert_true(back == value);
            assert_int_equal(varint_decode(place, size - 1, &back), 0);
        }
    }
    uint64_t value;
    assert_int_equal(varint_decode((const uint8_t *)"\x80\x00", 2, &value), 0);
    assert_int_equal(
        varint_decode((const uint8_t *)"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02", 10, &value), 0);
}

/* Into a buf and into given space the same bytes are written, as many as the size says. */
static void wire_fields_round_trip(void **state)
{
    (void)state;
    const uint64_t values[] = {0, 1, 127, 128, UINT64_MAX};
    const uint32_t numbers[] = {1, 15, 16, 2047, 2048, 0x1fffffff};
    const struct bytes text = BYTES_LITERAL("text");
    for (size_t i = 0; i < 5 * 6; i++) {
        uint64_t value = values[i % 5];
        uint32_t number = numbers[i / 5];
        uint8_t place[64], *to = wire_write_u64(place, number, value);
        struct buf buf = {0};
        to = wire_write_some_u64(to, number, value);
        to = wire_write_some_bytes(wire_write_bytes(to, number, text), number, BYTES_EMPTY);
        wire_put_u64(&buf, number, value);
        wire_put_some_u64(&buf, number, value);
        wire_put_bytes(&buf, number, text);
        wire_put_some_bytes(&buf, number, BYTES_EMPTY);
        assert_bytes_equal(buf_bytes(&buf), bytes_of(place, (size_t)(to - place)));
        assert_int_equal(buf.size, wire_u64_size(number, value) +
                                       wire_some_u64_size(number, value) +
                                       wire_bytes_size(number, text.size) +
                                       wire_some_bytes_size(number, 0));
        wire_put_fixed64(&buf, number, value);
        wire_put_some_fixed64(&buf, number, 0);
        struct cursor cursor = cursor_of(buf_bytes(&buf));
        struct wire_field field;
        for (int times = value ? 2 : 1; times; times--) {
            assert_true(wire_next(&cursor, &field) && field.number == number);
            assert_true(wire_u64(&cursor, &field) == value);
        }
        assert_true(wire_next(&cursor, &field));
        assert_bytes_equal(wire_bytes(&cursor, &field), text);
        assert_true(wire_next(&cursor, &field) && wire_fixed64(&cursor, &field) == value);
        assert_false(wire_next(&cursor, &field) || cursor.failed);
        buf_release(&buf);
    }
}

static void buf_takes_its_own_bytes(void **state)
{
    (void)state;
    struct buf buf = {0};
    buf_append(&buf, BYTES_LITERAL("abc"));
    for (int i = 0; i < 8; i++)
        buf_append(&buf, buf_bytes(&buf));
    assert_int_equal(buf.size, 3 * 256);
    assert_memory_equal(buf.data + buf.size - 3, "abc", 3);
    buf_assign(&buf, bytes_of(buf.data + 1, 2));
    assert_bytes_equal(buf_bytes(&buf), BYTES_LITERAL("bc"));
    buf_append_format(&buf, "%d", 42);
    assert_bytes_equal(buf_bytes(&buf), BYTES_LITERAL("bc42"));
    buf_release(&buf);
}

static void cursor_fails_once_and_for_good(void **state)
{
    (void)state;
    struct buf buf = {0};
    buf_append_le32(&buf, 7);
    buf_append_be64(&buf, 9);
    buf_append_varint(&buf, 300);
    struct cursor cursor = cursor_of(buf_bytes(&buf));
    assert_int_equal(cursor_le32(&cursor), 7);
    assert_int_equal(get_be64(cursor_take(&cursor, 8).data), 9);
    assert_int_equal(cursor_varint(&cursor), 300);
    assert_false(cursor.failed);
    assert_int_equal(cursor_u8(&cursor), 0);
    assert_true(cursor.failed);
    buf_release(&buf);
}

static void bytes_order_is_memcmp_then_size(void **state)
{
    (void)state;
    assert_true(bytes_compare(BYTES_LITERAL("a"), BYTES_LITERAL("b")) < 0);
    assert_true(bytes_compare(BYTES_LITERAL("a"), BYTES_LITERAL("aa")) < 0);
    assert_true(bytes_compare(BYTES_LITERAL("\xff"), BYTES_LITERAL("a")) > 0);
    assert_int_equal(bytes_compare(BYTES_EMPTY, BYTES_EMPTY), 0);
    assert_true(bytes_starts_with(BYTES_LITERAL("abc"), BYTES_EMPTY));
    assert_false(bytes_starts_with(BYTES_LITERAL("ab"), BYTES_LITERAL("abc")));
}

static void chance_repeats_by_seed(void **state)
{
    (void)state;
    struct rand a, b;
    rand_init(&a, 42);
    rand_init(&b, 42);
    for (int i = 0; i < 1000; i++)
        assert_int_equal(rand_u32(&a), rand_u32(&b));
    for (int i = 0; i < 1000; i++)
        assert_true(rand_below(&a, 7) < 7);
    assert_true(rand_system_seed() != 0);
}

static void hash_is_stable(void **state)
{
    (void)state;
    assert_true(hash_bytes(0, BYTES_LITERAL("a")) != hash_bytes(0, BYTES_LITERAL("a\0")));
    assert_true(hash_bytes(0, BYTES_LITERAL("a")) != hash_bytes(1, BYTES_LITERAL("a")));
    assert_true(hash_u64(0) == UINT64_C(0xe220a8397b1dcdaf));
}

static void mem_counts_fails_and_frees(void **state)
{
    (void)state;
    struct mem mem = {.fail_at = 2};
    void *first = mem_zalloc(&mem, 8);
    assert_non_null(first);
    assert_null(mem_alloc(&mem, 8));
    first = mem_realloc(&mem, first, 16);
    assert_non_null(first);
    mem_free(&mem, first);
    mem_free(&mem, NULL);
    assert_int_equal(mem.live, 0);
    assert_int_equal(mem.calls, 3);
}

static void list_keeps_order(void **state)
{
    (void)state;
    LIST_HEAD(head);
    LIST_HEAD(other);
    struct list a, b, c;
    list_init(&c);
    list_push_back(&head, &a);
    list_push_back(&head, &b);
    list_push_back(&other, &c);
    list_splice_back(&head, &other);
    assert_true(list_is_empty(&other));
    assert_ptr_equal(list_pop_front(&head), &a);
    list_remove(&b);
    list_remove(&b);
    assert_ptr_equal(list_pop_front(&head), &c);
    assert_null(list_pop_front(&head));
}

struct member {
    struct hash_link link;
    uint64_t id;
    bool is_in;
};

/* Few hashes, so that many members share one. */
static uint64_t member_hash(const struct member *member) { return hash_u64(member->id % 61); }

static size_t members_like(const struct hash_table *table, const struct member *wanted)
{
    size_t count = 0;
    HASH_TABLE_FOR_HASH(link, table, member_hash(wanted))
    {
        assert_true(container_of(link, struct member, link)->id % 61 == wanted->id % 61);
        count += container_of(link, struct member, link) == wanted;
    }
    return count;
}

static void hash_table_holds_what_was_inserted(void **state)
{
    (void)state;
    struct rand rand;
    struct hash_table table = {0};
    static struct member members[500];
    size_t count = 0, seen = 0;
    rand_init(&rand, 1);
    assert_null(hash_table_find(&table, 0));
    for (int step = 0; step < 5000; step++) {
        struct member *member = &members[rand_u32(&rand) % ARRAY_COUNT(members)];
        member->id = (uint64_t)(member - members);
        if (member->is_in)
            hash_table_remove(&table, &member->link);
        else
            hash_table_insert(&table, &member->link, member_hash(member));
        member->is_in = !member->is_in;
        count += member->is_in ? 1 : SIZE_MAX;
        assert_int_equal(table.count, count);
        assert_int_equal(members_like(&table, member), member->is_in);
    }
    HASH_TABLE_FOR_EACH(link, &table)
    {
        struct member *member = container_of(link, struct member, link);
        assert_true(member->is_in);
        member->is_in = false;
        hash_table_remove(&table, link);
        seen++;
    }
    assert_int_equal(seen, count);
    assert_null(hash_table_next(&table, NULL));
    hash_table_release(&table);
}

/* What the kernel counts as this process's memory, in MiB. */
static long resident_mib(void)
{
    long size, pages = 0;
    FILE *file = fopen("/proc/self/statm", "r");
    assert_non_null(file);
    assert_int_equal(fscanf(file, "%ld %ld", &size, &pages), 2);
    fclose(file);
    return pages * (sysconf(_SC_PAGESIZE) / 1024) / 1024;
}

/* Small blocks below one that stays: the C library keeps them. A sanitizer has a heap of its own. */
static void free_memory_goes_back(void **state)
{
    (void)state;
    enum { BLOCKS = 200 * 1024 };
    static void *blocks[BLOCKS];
    for (size_t i = 0; i < BLOCKS; i++)
        blocks[i] = memset(mem_xalloc(1000), 1, 1000);
    void *last = mem_xalloc(1000);
    for (size_t i = 0; i < BLOCKS; i++)
        free(blocks[i]);
    long before = resident_mib();
    struct heap heap = {0};
    assert_false(heap_trim(&heap, 400 * MIB));
    long kept = resident_mib();
    heap_trim(&heap, 4 * MIB);
    long after = resident_mib();
    bool trims_again = heap_trim(&heap, 4 * MIB);
    free(last);
#if !defined __SANITIZE_ADDRESS__ && !defined __SANITIZE_THREAD__ && defined __GLIBC__
    assert_true(before >= 190 && kept >= 190);
    assert_true(after < 50);
    assert_false(trims_again);
#endif
    (void)before, (void)kept, (void)after, (void)trims_again;
}

static void a_fragmented_heap_is_measured_less_often(void **state)
{
    (void)state;
    enum { BLOCKS = 5 * HEAP_FREE_BLOCKS_PER_CALL };
    static void *blocks[BLOCKS];
    struct heap heap = {0};
    for (size_t i = 0; i < BLOCKS; i++)
        blocks[i] = mem_xalloc(200);
    for (size_t i = 0; i < BLOCKS; i += 2)
        free(blocks[i]);
    assert_false(heap_trim(&heap, SIZE_MAX));
#if !defined __SANITIZE_ADDRESS__ && !defined __SANITIZE_THREAD__ && defined __GLIBC__
    assert_int_equal(heap.calls_to_skip, 2);
    assert_false(heap_trim(&heap, 0));
    assert_int_equal(heap.calls_to_skip, 1);
#endif
    for (size_t i = 1; i < BLOCKS; i += 2)
        free(blocks[i]);
}

static void use_arena(size_t size)
{
    struct arena arena = {0};
    while (arena.taken < size)
        arena_zalloc(&arena, 4000);
    arena_release(&arena);
}

static void large_arenas_keep_their_memory_for_a_moment(void **state)
{
    (void)state;
    use_arena(4 * MIB);
    assert_int_equal(block_pool_tick(), 0);
    use_arena(4 * MIB);
    size_t kept = block_pool_tick();
    assert_in_range(kept, 3 * MIB, 4 * MIB);
    use_arena(4 * MIB);
    assert_int_equal(block_pool_tick(), kept);
    assert_int_equal(block_pool_tick(), 0);
    use_arena(BLOCK_POOL_BYTES_MAX + 4 * MIB);
    assert_in_range(block_pool_tick(), BLOCK_POOL_BYTES_MAX - MIB, BLOCK_POOL_BYTES_MAX);
    assert_int_equal(block_pool_tick(), 0);
}

static void unused_blocks_return_their_pages(void **state)
{
    (void)state;
    size_t page_size = (size_t)sysconf(_SC_PAGESIZE);
    if (4 * page_size > BLOCK_POOL_BLOCK_SIZE)
        skip();
    uint8_t *block = memset(block_pool_take(), 1, BLOCK_POOL_BLOCK_SIZE);
    void *above = block_pool_take(); /* keeps the heap from shrinking */
    uint8_t *page = block + 2 * page_size - (uintptr_t)block % page_size;
    unsigned char residence = 0;
    block_pool_tick();
    block_pool_give(block);
    block_pool_tick();
    assert_int_equal(block_pool_tick(), 0);
    assert_true(mincore(page, page_size, &residence) != 0 || !(residence & 1));
    free(above);
}

static void test_backoff_doubles_up_to_its_maximum(void **state)
{
    (void)state;
    static const int64_t pauses[] = {3, 6, 12, 24, 25, 25};
    for (size_t i = 0; i < ARRAY_COUNT(pauses); i++) {
        assert_int_equal(backoff_pause(3, 25, i), pauses[i]);
        assert_int_equal(backoff_next(3, 25, i ? pauses[i - 1] : 0), pauses[i]);
    }
    assert_int_equal(backoff_next(30, 25, 0), 25);
    assert_int_equal(backoff_pause(0, 25, UINT64_MAX), 0);
    assert_int_equal(backoff_pause(1, BACKOFF_UNLIMITED, 62), INT64_C(1) << 62);
    assert_int_equal(backoff_pause(1, BACKOFF_UNLIMITED, 64), INT64_MAX);
    assert_int_equal(backoff_next(1, BACKOFF_UNLIMITED, INT64_MAX), INT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_backoff_doubles_up_to_its_maximum),
        cmocka_unit_test(errors_have_a_row_each),
        cmocka_unit_test(errors_wrap_and_cut),
        cmocka_unit_test(large_arenas_keep_their_memory_for_a_moment),
        cmocka_unit_test(unused_blocks_return_their_pages),
        cmocka_unit_test(crc32c_of_known_strings),
        cmocka_unit_test(crc32c_ways_agree_and_chain),
        cmocka_unit_test(varints_round_trip_and_refuse),
        cmocka_unit_test(wire_fields_round_trip),
        cmocka_unit_test(hash_table_holds_what_was_inserted),
        cmocka_unit_test(buf_takes_its_own_bytes),
        cmocka_unit_test(cursor_fails_once_and_for_good),
        cmocka_unit_test(bytes_order_is_memcmp_then_size),
        cmocka_unit_test(chance_repeats_by_seed),
        cmocka_unit_test(hash_is_stable),
        cmocka_unit_test(mem_counts_fails_and_frees),
        cmocka_unit_test(free_memory_goes_back),
        cmocka_unit_test(a_fragmented_heap_is_measured_less_often),
        cmocka_unit_test(list_keeps_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
