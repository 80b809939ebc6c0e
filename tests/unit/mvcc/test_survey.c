/* mvcc/store/survey.c: a check of the values ends, and reads each row once, wherever its steps
 * end. A value that was renamed has a second row, which counts its owners. */
#include "mvcc/store/survey.h"

#include "mvcc/index/index.h"
#include "proto/base/limits.h"
#include "tests/helpers/chance.h"
#include "tests/unit/mvcc/tree_fixture.h"

#define SMALL (VALUE_INLINE_MAX + 1)      /* the smallest value with a row of its own */
#define OWNERS_BYTES (VALUE_ROW_SIZE + 2) /* the key and the value of a row of owners */

static uint8_t zeros[MIB];

static struct tree *unchecked_tree(void)
{
    struct tree *tree = tree_new();
    tree->unchecked = true;
    return tree;
}

/* Adds a new value, and returns the bytes of its rows. */
static uint64_t add_value(struct tree *tree, size_t size, bool is_renamed)
{
    char key[32];
    snprintf(key, sizeof key, "/%llu", (unsigned long long)tree->index);
    struct kv_rename rename = {.from = B("/new"), .to = bytes_of_text(key)};
    assert_ok(tree_put_bytes(tree, is_renamed ? rename.from : rename.to, bytes_of(zeros, size)));
    if (is_renamed)
        assert_ok(tree_rename(tree, rename, NULL));
    return VALUE_ROW_SIZE + size + (is_renamed ? OWNERS_BYTES : 0);
}

/* Runs a check, which must read so many bytes, and frees tree. It leaves out the values that are
 * added between its steps. Returns the number of steps. */
static unsigned check_and_free(struct tree *tree, uint64_t bytes)
{
    struct value_check check = {.last = store_revision(tree->store)};
    unsigned steps = 0;
    for (; !check.is_done; steps++) {
        assert_ok(store_check_values(tree->store, &check, NULL));
        assert_in_range(check.bytes, 1, bytes);
        add_value(tree, SMALL, steps % 2);
    }
    assert_int_equal(check.bytes, bytes);
    tree_free(tree);
    return steps;
}

static void a_step_is_full_before_at_and_after_the_owners(void **state)
{
    (void)state;
    for (size_t size = MIB - VALUE_ROW_SIZE - OWNERS_BYTES - 1; size <= MIB; size++) {
        struct tree *tree = unchecked_tree();
        uint64_t bytes = add_value(tree, size, true);
        bool is_full = bytes >= MIB;
        bytes += add_value(tree, SMALL, true);
        assert_int_equal(check_and_free(tree, bytes), 1 + is_full);
    }
}

static void the_limit_of_rows_is_reached_at_both_kinds(void **state)
{
    (void)state;
    for (int single = 0; single < 2; single++) {
        struct tree *tree = unchecked_tree();
        uint64_t bytes = 0;
        for (int i = 0; i < 600; i++)
            bytes += add_value(tree, SMALL, i >= single);
        assert_int_equal(check_and_free(tree, bytes), 2);
    }
}

static void random_values_are_read_once(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct tree *tree = unchecked_tree();
        struct rand rand;
        uint64_t bytes = 0;
        rand_init(&rand, seed);
        for (int i = 0; i < 20; i++) {
            size_t size = MIB >> rand_below(&rand, 10);
            bytes += add_value(tree, size, rand_chance(&rand, 1, 2));
        }
        check_and_free(tree, bytes);
    }
}

/* The first key is too short for a value, and the others continue the key of one. */
static void rows_of_no_known_kind_are_passed(void **state)
{
    (void)state;
    struct tree *tree = unchecked_tree();
    uint8_t key[VALUE_ROW_SIZE + 2] = {0};
    uint64_t bytes = add_value(tree, MIB, false);
    index_value_row(key, (struct revision){store_revision(tree->store), 0});
    for (size_t size = VALUE_ROW_SIZE - 1; size <= sizeof key; size++) {
        struct backend_op row = {.key = bytes_of(key, size), .value = bytes_of(zeros, MIB)};
        if (size == VALUE_ROW_SIZE)
            continue;
        assert_ok(tree->backend->ops->write(tree->backend, &row, 1, NULL));
        bytes += size + MIB;
    }
    bytes += add_value(tree, SMALL, true);
    check_and_free(tree, bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_step_is_full_before_at_and_after_the_owners),
        cmocka_unit_test(the_limit_of_rows_is_reached_at_both_kinds),
        cmocka_unit_test(random_values_are_read_once),
        cmocka_unit_test(rows_of_no_known_kind_are_passed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
