/* Sizes, durations and times as they are printed for people (proto/base/readable.h). */
#include "proto/base/readable.h"
#include "tests/test.h"

static void sizes_are_rounded(void **state)
{
    (void)state;
    assert_string_equal(readable_size(0).text, "0 B");
    assert_string_equal(readable_size(1023).text, "1023 B");
    assert_string_equal(readable_size(1536).text, "1.5 KiB");
    assert_string_equal(readable_size(10239).text, "10 KiB");
    assert_string_equal(readable_size(1048575).text, "1 MiB");
    assert_string_equal(readable_size(UINT64_MAX).text, "16 EiB");
}

static void a_duration_has_at_least_two_of_its_unit(void **state)
{
    (void)state;
    assert_string_equal(readable_duration(-5).text, "0 s");
    assert_string_equal(readable_duration(119).text, "119 s");
    assert_string_equal(readable_duration(120).text, "2 min");
    assert_string_equal(readable_duration(172799).text, "47 h");
    assert_string_equal(readable_duration(172800).text, "2 d");
}

static void times_are_in_utc(void **state)
{
    (void)state;
    assert_string_equal(readable_utc(1798102800).text, "2026-12-24T09:00:00Z");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sizes_are_rounded),
        cmocka_unit_test(a_duration_has_at_least_two_of_its_unit),
        cmocka_unit_test(times_are_in_utc),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
