/* When a FLUSH publishes: the close(2) calls of real programs, one after the other. */
#include "tests/test.h"

#include "fs/open/flush.h"

/* `echo a > f`: a bare truncate, then the written line. */
static void test_echo(void **state)
{
    (void)state;
    struct flush flush = {0};
    struct flush_facts dup2 = {.by_opener = true, .is_dirty = true, .is_bare = true};
    struct flush_facts end = {.by_opener = true, .is_dirty = true, .wrote = true};
    assert_false(flush_publishes(&flush, &dup2));
    assert_true(flush_publishes(&flush, &end));
}

/* `: > f`: nothing is written, and the second close publishes the empty file. */
static void test_empty(void **state)
{
    (void)state;
    struct flush flush = {0};
    struct flush_facts bare = {.by_opener = true, .is_dirty = true, .is_bare = true};
    assert_false(flush_publishes(&flush, &bare));
    assert_true(flush_publishes(&flush, &bare));
}

/* `( echo a; /bin/echo b; echo c ) > f`: the child's close does not publish half of it. */
static void test_child_between(void **state)
{
    (void)state;
    struct flush flush = {0};
    struct flush_facts child = {.is_dirty = true, .wrote = true};
    struct flush_facts shell = {.by_opener = true, .is_dirty = true, .wrote = true};
    assert_false(flush_publishes(&flush, &child));
    assert_true(flush_publishes(&flush, &shell));
}

/* A parent opens the file, hands it to a child, and closes its own copy: then the child's close
 * publishes. */
static void test_handed_on(void **state)
{
    (void)state;
    struct flush flush = {0};
    struct flush_facts nothing_yet = {.by_opener = true};
    struct flush_facts child = {.is_dirty = true, .wrote = true};
    assert_false(flush_publishes(&flush, &nothing_yet));
    assert_false(flush_publishes(&flush, &child));       /* the parent has it still */
    assert_false(flush_publishes(&flush, &nothing_yet)); /* now it has handed it on */
    assert_true(flush_publishes(&flush, &child));
    assert_int_equal(flush.opener, FLUSH_OPENER_IS_OUT);
}

/* The opener has ended without a word: the next close publishes, and all after it. */
static void test_opener_is_gone(void **state)
{
    (void)state;
    struct flush flush = {0};
    struct flush_facts child = {.is_dirty = true, .is_bare = true, .opener_is_gone = true};
    assert_true(flush_publishes(&flush, &child));
    child.opener_is_gone = false;
    assert_true(flush_publishes(&flush, &child));
}

/* A bare truncate waits for a WRITE, but not while a save runs: the caller hears how that ends. */
static void test_while_saving(void **state)
{
    (void)state;
    struct flush flush = {0};
    struct flush_facts bare = {
        .by_opener = true, .is_dirty = true, .is_bare = true, .is_saving = true};
    assert_true(flush_publishes(&flush, &bare));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_echo),           cmocka_unit_test(test_empty),
        cmocka_unit_test(test_child_between),  cmocka_unit_test(test_handed_on),
        cmocka_unit_test(test_opener_is_gone), cmocka_unit_test(test_while_saving),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
