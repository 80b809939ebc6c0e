/* The grammar of revisions, times and pins. A "name" is a path component below .snapshot, and an
 * "argument" is typed for a command. main sets the time zone to CET, so local midnight is EVE -
 * HOUR, and in summer two hours before that of UTC. */
#include <time.h>

#include "proto/base/limits.h"
#include "proto/when.h"
#include "tests/helpers/chance.h"
#include "tests/test.h"

#define EVE 1798070400LL /* 2026-12-24T00:00:00Z */
#define HOUR 3600LL
#define NOW ((EVE + 12 * HOUR) * NS_PER_S)

/* A text, and the time since the epoch that it must mean. */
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
    assert_int_equal(when_is_pin_name(bytes_of_text(example->text)), when.may_be_pin);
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
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        assert_time(argument(examples[i].text), &examples[i]);
        assert_false(argument(examples[i].text).may_be_pin);
    }
    assert_int_equal(argument("now").kind, WHEN_NOW);
    assert_int_equal(name("yesterday").kind, WHEN_INVALID);
    assert_int_equal(name("15m").kind, WHEN_INVALID);
}

/* It is Thursday, 13:00 in CET. */
static void phrases_are_times_and_names_of_pins(void **state)
{
    enum { DAY = 24 * HOUR };
    static const struct example examples[] = {
        {"an hour ago", EVE + 11 * HOUR, 0},
        {"half an hour ago", EVE + 11 * HOUR + 1800, 0},
        {"two hrs and 5 mins ago", EVE + 10 * HOUR - 300, 0},
        {"last week", EVE + 12 * HOUR - 7LL * DAY, 0},
        {"1 month ago", EVE + 12 * HOUR - 30LL * DAY, 0},
        {"last month", EVE + 12 * HOUR - 30LL * DAY, 0},
        {"2 months 1 day ago", EVE + 11 * HOUR - 62LL * DAY, 0},
        {"3 days ago at noon", EVE + 11 * HOUR - 3LL * DAY, 0},
        {"monday", EVE - HOUR - 3LL * DAY, 0},
        {"Thursday", EVE - HOUR, 0},
        {"last thursday", EVE - HOUR - 7LL * DAY, 0},
        {"fri 5:30 pm", EVE + 16 * HOUR + 1800 - 6LL * DAY, 0},
        {"9am", EVE + 8 * HOUR, 0},
        {"12 AM", EVE - HOUR, 0},
        {"12pm", EVE + 11 * HOUR, 0},
        {"9pm yesterday", EVE - 4 * HOUR, 0},
        {"Thu Dec 24 09:00:30 CET 2026", EVE + 8 * HOUR + 30, 0},
        {"Thu Dec 24 09:00:30 PM UTC 2026", EVE + 21 * HOUR + 30, 0},
        {"Thu 24 Dec 2026 09:00:30 AM EST", EVE + 14 * HOUR + 30, 0},
        {"Thu Dec 24 09:00:30 -03 2026", EVE + 12 * HOUR + 30, 0},
        {"Thu, 24 Dec 2026 09:00:30 +0530", EVE + 3 * HOUR + 1830, 0},
        {"Dec  4 09:00:30", EVE + 8 * HOUR + 30 - 20LL * DAY, 0},
        {"Dec 24 09:00:30.123456", EVE + 8 * HOUR + 30, 123456000},
        {"Dec 31 01:00:00", EVE - 358LL * DAY, 0},
        {"Feb 29", EVE - HOUR - 1029LL * DAY, 0},
        {"December 1st, 2026", EVE - HOUR - 23LL * DAY, 0},
        {"Thu 2026-12-24 09:00:30 CET", EVE + 8 * HOUR + 30, 0},
        {"2026-10-25 02:30:00 CEST", EVE + 1800 - 60LL * DAY, 0},
        {"2026-10-25 02:30:00 CET", EVE + HOUR + 1800 - 60LL * DAY, 0},
    };
    static const char *const no_times[] = {"13pm",
                                           "Feb 30",
                                           "may",
                                           "last",
                                           "9am 10am",
                                           "monday ago",
                                           "Mon 2026-12-24",
                                           "9am IST",
                                           "an hour ago 9am",
                                           "half a month ago",
                                           "6M ago",
                                           "today monday",
                                           "next monday",
                                           "monday-1",
                                           "Dec 2026"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        assert_time(argument(examples[i].text), &examples[i]);
        assert_int_equal(name(examples[i].text).kind, WHEN_PIN);
    }
    for (size_t i = 0; i < ARRAY_COUNT(no_times); i++)
        if (argument(no_times[i]).kind != WHEN_PIN)
            fail_msg("\"%s\" is accepted", no_times[i]);
    assert_int_equal(argument("revision 812").revision, 812);
    assert_int_equal(argument("r000812").revision, 812);
    /* From 31 December to 30 November. */
    assert_int_equal(
        when_parse_argument(BYTES_LITERAL("a month ago"), NOW + NS_PER_S * DAY * 7).time,
        NOW - NS_PER_S * DAY * 24);
}

static void printed_times_reach_to_their_end(void **state)
{
    struct when of_log = argument("2026-12-24 01:00:00 +0100");
    struct when of_ls = argument("2026-12-24T00:00:00.250Z");
    (void)state;
    assert_true(of_log.is_printed && of_ls.is_printed);
    assert_int_equal(of_log.end, (EVE + 1) * NS_PER_S - 1);
    assert_int_equal(of_ls.end, EVE * NS_PER_S + 251 * NS_PER_MS - 1);
    assert_false(argument("2026-12-24 01:00:00").is_printed);
    assert_int_equal(argument("2026-12-24 01:00:00").end, of_log.end);
    assert_int_equal(argument("2026-12-24 01:00").end, 0);
}

static void digits_resemble_times(void **state)
{
    static const char *const examples[][2] = {{"20261224", "2026-12-24"},
                                              {"202612240900", "2026-12-24T09:00"},
                                              {"20261224090030", "2026-12-24T09:00:30"},
                                              {"1798102800", "@1798102800"},
                                              {"0900", "09:00"}};
    static const char *const others[] = {"", "812", "1200", "20261324", "10000101", "1000000812"};
    char text[WHEN_NAME_SIZE];
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        assert_true(when_digits_resemble_time(bytes_of_text(examples[i][0]), NOW, text));
        assert_string_equal(text, examples[i][1]);
    }
    for (size_t i = 0; i < ARRAY_COUNT(others); i++)
        assert_false(when_digits_resemble_time(bytes_of_text(others[i]), NOW, text));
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
        struct when when = when_parse_argument(buf_bytes(&text), NOW);
        assert_int_equal(when.kind == WHEN_PIN || when.may_be_pin, is_pin);
        buf_release(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_are_in_utc),
        cmocka_unit_test(arguments_are_local_or_relative),
        cmocka_unit_test(phrases_are_times_and_names_of_pins),
        cmocka_unit_test(printed_times_reach_to_their_end),
        cmocka_unit_test(digits_resemble_times),
        cmocka_unit_test(revisions_and_pins),
        cmocka_unit_test(listed_names_sort_and_parse),
        cmocka_unit_test(both_parsers_agree_on_pins),
    };
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
