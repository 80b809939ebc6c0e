/* Which names "did you mean" offers for a mistyped word (proto/base/suggestion.h). */
#include "proto/base/check.h"
#include "proto/base/suggestion.h"
#include "tests/test.h"

#define LONGEST "abcdefghijklmnopqrstuvwxyz012345"

static void assert_suggests(const char *typed, const char *text)
{
    static const char *const names[] = {"get",     "ls",     "status",   "stop",    "restore",
                                        "recover", "rejoin", "revision", "rebuild", LONGEST};
    struct suggestion suggestion = {.typed = bytes_of_text(typed)};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        suggestion_consider(&suggestion, names[i]);
    assert_string_equal(suggestion_text(&suggestion), text);
}

static void each_kind_of_edit_is_found(void **state)
{
    static const char *const words[] = {"stats", "statuss", "statos", "stauts", "STATUS"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        assert_suggests(words[i], " (did you mean \"status\"?)");
}

static void only_long_words_have_two_edits(void **state)
{
    (void)state;
    assert_suggests("rveisoin", " (did you mean \"revision\"?)");
    assert_suggests("sttaos", "");
    assert_suggests("remove", "");
    assert_suggests("restart", "");
}

static void the_start_of_one_name_is_no_slip(void **state)
{
    (void)state;
    assert_suggests("reb", "");
}

static void a_word_with_an_opposite_gets_nothing(void **state)
{
    static const char *const words[] = {"include", "suid", "unpreserve", "nopreserve"};
    static const char *const names[] = {"uid", "nosuid", "exclude", "preserve", "includes"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(words); i++) {
        struct suggestion suggestion = {.typed = bytes_of_text(words[i])};
        for (size_t j = 0; j < ARRAY_COUNT(names); j++)
            suggestion_consider(&suggestion, names[j]);
        assert_string_equal(suggestion_text(&suggestion), "");
    }
}

static void distant_words_get_nothing(void **state)
{
    static const char *const words[] = {"", "x", "put", "stxxs", "sxxxus", "\x1b[2J\xff"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        assert_suggests(words[i], "");
}

static void only_the_closest_names_are_listed(void **state)
{
    (void)state;
    assert_suggests("sto", " (did you mean \"stop\"?)");
    assert_suggests("st", " (did you mean \"status\" or \"stop\"?)");
    assert_suggests("re", " (did you mean \"restore\", \"recover\", \"rejoin\" or \"revision\"?)");
}

static void the_longest_words_fit(void **state)
{
    struct suggestion suggestion = {.typed = BYTES_LITERAL("a"), .prefix = "--"};
    (void)state;
    assert_suggests(LONGEST "xx", " (did you mean \"" LONGEST "\"?)");
    assert_suggests(LONGEST "xxx", "");
    for (int i = 0; i <= SUGGESTION_NAMES_MAX; i++)
        suggestion_consider(&suggestion, LONGEST);
    assert_non_null(strstr(suggestion_text(&suggestion), " or \"--" LONGEST "\"?)"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_kind_of_edit_is_found),
        cmocka_unit_test(only_long_words_have_two_edits),
        cmocka_unit_test(the_start_of_one_name_is_no_slip),
        cmocka_unit_test(a_word_with_an_opposite_gets_nothing),
        cmocka_unit_test(distant_words_get_nothing),
        cmocka_unit_test(only_the_closest_names_are_listed),
        cmocka_unit_test(the_longest_words_fit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
