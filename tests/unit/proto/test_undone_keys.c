/* The bounded list of the keys that an undo or restore may have deleted (proto/undone_keys.h). */
#include "proto/base/hash.h"
#include "proto/undone_keys.h"
#include "tests/test.h"

static void only_the_last_deletion_of_a_key_counts(void **state)
{
    (void)state;
    struct undone_keys keys = undone_keys_decode(BYTES_EMPTY);
    undone_keys_note(&keys, &(struct feed_item){.key = BYTES_LITERAL("a")}, 5);
    undone_keys_note(&keys, &(struct feed_item){.key = BYTES_LITERAL("b")}, 6);
    undone_keys_note(&keys, &(struct feed_item){.key = BYTES_LITERAL("a"), .is_ordinary = true}, 8);
    assert_false(undone_keys_may_have(&keys, BYTES_LITERAL("a"), 1));
    assert_true(undone_keys_may_have(&keys, BYTES_LITERAL("b"), 1));
    /* The deletion does not name the revision that was reverted, as in the feeds of release 0.5. */
    assert_false(undone_keys_go_before(&keys, BYTES_LITERAL("b"), 5));
    assert_true(undone_keys_may_have(&keys, BYTES_EMPTY, 5));
    assert_false(undone_keys_may_have(&keys, BYTES_EMPTY, 6));
}

static void no_undo_is_forgotten(void **state)
{
    (void)state;
    struct undone_keys keys = {0};
    kv_rev undone_at[4 * UNDONE_KEYS_MAX] = {0};
    for (kv_rev revision = 1; revision < 1000; revision++) {
        uint64_t random = hash_u64((uint64_t)revision);
        size_t key = random % ARRAY_COUNT(undone_at);
        bool is_ordinary = random % 3 == 0;
        struct buf stored = {0};
        undone_at[key] = is_ordinary ? 0 : revision;
        struct feed_item deletion = {
            .key = bytes_of(&key, sizeof key), .is_ordinary = is_ordinary, .reverted = 2};
        undone_keys_note(&keys, &deletion, revision);
        undone_keys_encode(&keys, &stored);
        keys = undone_keys_decode(buf_bytes(&stored));
        buf_release(&stored);
        assert_int_equal(undone_keys_may_have(&keys, bytes_of(&key, sizeof key), revision - 1),
                         !is_ordinary);
        assert_int_equal(undone_keys_go_before(&keys, deletion.key, 2), !is_ordinary);
        assert_false(undone_keys_go_before(&keys, deletion.key, 1));
        for (key = 0; key < ARRAY_COUNT(undone_at); key++)
            if (undone_at[key])
                assert_true(
                    undone_keys_may_have(&keys, bytes_of(&key, sizeof key), undone_at[key] - 1));
    }
    assert_true(keys.unknown_through > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_last_deletion_of_a_key_counts),
        cmocka_unit_test(no_undo_is_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
