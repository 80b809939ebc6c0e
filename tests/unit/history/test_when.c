/* The grammar of revisions, times and pins. */
#include <time.h>

#include "proto/base/limits.h"
#include "proto/base/rand.h"
#include "proto/when.h"
#include "tests/test.h"

#define EVE 1798070400LL /* 2026-12-24T00:00:00Z */
#define HOUR 3600LL
#define NOW ((EVE + 12 * HOUR) * NS_PER_S)

struct example {
    const char *text;
    int64_t seconds, nanoseconds;
};

static struct when name(const char *text)
{
    return when_parse_name(bytes_of_text(text));
}

static struct when argument(const char *text)
{
    return when_parse_argument(bytes_of_text(text), NOW);
}

static void assert_time(struct when when, const struct example *example)
{
    if (when.kind != WHEN_TIME || when.time != example->seconds * NS_PER_S + example->nanoseconds)
        fail_msg("\"%s\" is of kind %d, at %lld", example->text, when.kind, (long long)when.time);
    assert_false(when_is_pin_name(bytes_of_text(example->text)));
}

static void names_are_in_utc(void **state)
{
    static const struct example examples[] = {
        {"2026-12-24", EVE, 0},
        {"2026-12-24T09:00", EVE + 9 * HOUR, 0},
        {"2026-12-24t09:00:30z", EVE + 9 * HOUR + 30, 0},
        {"2026-12-24T09:00:30.25+01:00", EVE + 8 * HOUR + 30, 250000000},
        {"2026-12-24T09:00:30,1234567891-0530", EVE + 14 * HOUR + 1830, 123456789},
        {"2026-12-24T09:00+01", EVE + 8 * HOUR, 0},
        {"2028-02-29", EVE + HOUR * 24 * 432, 0},
        {"@1798070400", EVE, 0},
        {"@1798070400.5", EVE, 500000000},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++)
        assert_time(name(examples[i].text), &examples[i]);
    assert_true(name("9999-12-31").time > NOW);
    assert_true(name("@999999999999999999").time > NOW);
}

static void arguments_are_local_or_relative(void **state)
{
    static const struct example examples[] = {
        {"2026-12-24", EVE - HOUR, 0},
        {"2026-07-01 02:00", EVE - HOUR * 24 * 176, 0},
        {"2026-12-24 09:00:00 +0000", EVE + 9 * HOUR, 0},
        {"2026-12-24 9:00 UTC", EVE + 9 * HOUR, 0},
        {"15m", EVE + 12 * HOUR - 900, 0},
        {"-1h30m", EVE + 10 * HOUR + 1800, 0},
        {" 2 days ago\r\n", EVE - 36 * HOUR, 0},
        {"today", EVE - HOUR, 0},
        {"Yesterday", EVE - 25 * HOUR, 0},
        {"yesterday 09:00", EVE - 16 * HOUR, 0},
        {"yesterday at 9:00", EVE - 16 * HOUR, 0},
        {"09:00", EVE + 8 * HOUR, 0},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++)
        assert_time(argument(examples[i].text), &examples[i]);
    assert_int_equal(argument("now").kind, WHEN_NOW);
    assert_int_equal(name("yesterday").kind, WHEN_INVALID);
    assert_int_equal(name("15m").kind, WHEN_INVALID);
}

static void revisions_and_pins(void **state)
{
    static const char *const pins[] = {"before-upgrade",   "v1.2", "2026-12-24-2",
                                       "2026-12-24-final", "1st",  "ago",
                                       "todays",           "a b"};
    static const char *const invalid[] = {
        "",     "0",  "2026-02-29", "2026-04-31", "2026-12-24T25:00",
        ".git", "@x", "-x",         "a/b",        "1000000000000000000"};
    (void)state;
    assert_int_equal(name("812").revision, 812);
    assert_int_equal(name("0812").kind, WHEN_INVALID);
    assert_int_equal(argument("20261224").revision, 20261224);
    for (size_t i = 0; i < ARRAY_COUNT(pins); i++) {
        assert_int_equal(name(pins[i]).kind, WHEN_PIN);
        assert_true(when_is_pin_name(bytes_of_text(pins[i])));
    }
    for (size_t i = 0; i < ARRAY_COUNT(invalid); i++) {
        assert_int_equal(argument(invalid[i]).kind, WHEN_INVALID);
        assert_false(when_is_pin_name(bytes_of_text(invalid[i])));
    }
}

static void listed_names_sort_and_parse(void **state)
{
    char first[WHEN_NAME_SIZE], second[WHEN_NAME_SIZE];
    (void)state;
    when_format_name(NOW, 9, first);
    when_format_name(NOW + 1, 10, second);
    assert_string_equal(first, "2026-12-24T12:00:00Z_r000009");
    assert_true(strcmp(first, second) < 0);
    assert_int_equal(name(first).kind, WHEN_REVISION);
    assert_int_equal(name(second).revision, 10);
}

static void both_parsers_agree_on_pins(void **state)
{
    static const char *const tokens[] = {"2026", "-",   "12",        "T", ":", "09",
                                         ".",    "Z",   "+",         " ", "@", "_r",
                                         "ago",  "now", "yesterday", "m", "0", "99999999999"};
    struct rand rand;
    (void)state;
    rand_init(&rand, 1);
    for (int i = 0; i < 200000; i++) {
        struct buf text = {0};
        if (rand_chance(&rand, 1, 2))
            buf_append(&text, BYTES_LITERAL("2026-12-24"));
        for (uint64_t count = 1 + rand_below(&rand, 7); count > 0; count--)
            buf_append(&text, bytes_of_text(tokens[rand_below(&rand, ARRAY_COUNT(tokens))]));
        bool is_pin = when_is_pin_name(buf_bytes(&text));
        assert_int_equal(when_parse_name(buf_bytes(&text)).kind == WHEN_PIN, is_pin);
        assert_int_equal(when_parse_argument(buf_bytes(&text), NOW).kind == WHEN_PIN, is_pin);
        buf_release(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_are_in_utc),
        cmocka_unit_test(arguments_are_local_or_relative),
        cmocka_unit_test(revisions_and_pins),
        cmocka_unit_test(listed_names_sort_and_parse),
        cmocka_unit_test(both_parsers_agree_on_pins),
    };
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
