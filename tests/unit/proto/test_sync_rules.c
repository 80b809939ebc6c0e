/* The rules file of sync: the forms that people type, their mistakes, and which rule counts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proto/sync_rules.h"

static struct sync_rules parse(const char *text)
{
    struct sync_rules rules = {0};
    struct err err;
    if (sync_rules_parse(bytes_of_text(text), &rules, &err))
        fail_msg("%s: %s", text, err.text);
    return rules;
}

static void assert_refused(struct bytes text, const char *part)
{
    struct sync_rules rules = {0};
    struct err err;
    assert_int_equal(sync_rules_parse(text, &rules, &err), ERR_INVALID);
    assert_null(rules.items);
    if (!strstr(err.text, part))
        fail_msg("\"%s\" lacks \"%s\"", err.text, part);
}

static void test_typed_forms_mean_the_same(void **state)
{
    (void)state;
    static const char *const forms[] = {
        "# rules\n\"a b\" seed\nssl/ owner=pg:7\n",
        "# rules\r\n'a b' seed\r\nssl/ owner=pg:7\r\n",
        "# rules\r\"a b\" seed\rssl/ owner=pg:7",
        "\ufeff# r\xe8gles\n\ufeffa\\ b seed\nssl/ owner=pg:007",
        " \t\n\t\"a b\"\t\tseed  # \"why\n  ./ssl/ owner=pg:7 \t\n\n",
    };
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        struct sync_rules rules = parse(forms[i]);
        assert_int_equal(rules.count, 2);
        assert_int_equal(sync_rules_match(&rules, "a b", false).fate, FATE_SEED);
        const struct sync_rule *owner = sync_rules_match(&rules, "ssl/key", false).owner;
        assert_ptr_equal(owner, &rules.items[1]);
        assert_int_equal(owner->line, 3);
        assert_string_equal(owner->user.name, "pg");
        assert_true(!owner->user.is_number && owner->group.is_number);
        assert_int_equal(owner->group.number, 7);
        sync_rules_release(&rules);
    }
}

static void test_mistakes_name_their_line(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"a", "no word follows"},
        {"a # seed", "no word follows"},
        {"a Seed", "unknown word \"Seed\""},
        {"a b seed", "quote a pattern"},
        {"a seed override", "only one"},
        {"a owner=x owner=:y", "only once"},
        {"a owner=", "owner= needs"},
        {"a owner=:", "owner= needs"},
        {"a owner=x:", "owner= needs"},
        {"a owner=x:y:z", "owner= needs"},
        {"a owner=x,seed", "owner= needs"},
        {"a owner=-1", "owner= needs"},
        {"a owner=4294967295", "owner= needs"},
        {"a owner=:18446744073709551617", "owner= needs"},
        {"\"a seed", "closing quote"},
        {"\"a\"b seed", "a space must follow"},
        {"a/\"b\" seed", "quote the whole"},
        {"\u201ca\u201d seed", "typographic"},
        {"a\u00a0 seed", "typographic"},
        {"!a seed", "negated"},
        {"a: seed", "separator"},
        {"ssl\\key seed", "backslash"},
        {"**/a seed", "**"},
        {"\"\" seed", "matches no path"},
        {"/ seed", "matches no path"},
        {"./ seed", "matches no path"},
        {"a//b seed", "matches no path"},
        {"../a seed", "matches no path"},
        {"caf\xe9 seed", "UTF-8"},
        {"a \033[2J", "control character"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buf text = {0};
        buf_append_format(&text, "ok seed\r\n\n%s\n", cases[i][0]);
        assert_refused(buf_bytes(&text), SYNC_RULES_NAME ", line 3: ");
        assert_refused(buf_bytes(&text), cases[i][1]);
        buf_release(&text);
    }
    assert_refused(BYTES_LITERAL("a\nb seed\nc\nd"), "; also wrong: line 3, line 4");
    assert_refused(BYTES_LITERAL("a\na\na\na\na\na\na\na\na\na\na\na"), "line 10 and 2 more");
    assert_refused(BYTES_LITERAL("a seed\nb\0 seed"), "line 2: this is not UTF-8");
    assert_refused(BYTES_LITERAL("a\0 \0s\0e\0e\0d\0"), "UTF-8");
}

static void test_size_is_limited(void **state)
{
    (void)state;
    struct buf text = {0};
    struct sync_rules rules;
    memset(buf_extend(&text, SYNC_RULES_SIZE_MAX), '#', SYNC_RULES_SIZE_MAX);
    assert_int_equal(sync_rules_parse(buf_bytes(&text), &rules, NULL), ERR_OK);
    assert_int_equal(rules.count, 0);
    buf_append_u8(&text, '\n');
    assert_refused(buf_bytes(&text), "larger than 128 KiB");
    buf_release(&text);
}

static void test_last_matching_rule_counts(void **state)
{
    (void)state;
    struct sync_rules rules = parse("*.key owner=a seed\n"
                                    "ssl/ owner=b\n"
                                    "/top override\n"
                                    "ssl/*.key override\n"
                                    "\"!odd:\" seed\n");
    static const struct {
        const char *path;
        bool is_folder;
        enum file_fate fate;
        unsigned owner_line;
    } cases[] = {
        {"x/y.key", false, FATE_SEED, 1},       {"ssl/y.key", false, FATE_OVERRIDE, 2},
        {"x/ssl/z/y.key", false, FATE_SEED, 2}, {"ssl", true, FATE_PLAIN, 2},
        {"ssl", false, FATE_PLAIN, 0},          {"top/a/b", false, FATE_OVERRIDE, 0},
        {"top", true, FATE_PLAIN, 0},           {"x/top", false, FATE_PLAIN, 0},
        {"topmost", false, FATE_PLAIN, 0},      {"!odd:", false, FATE_SEED, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct sync_rules_match match = sync_rules_match(&rules, cases[i].path, cases[i].is_folder);
        assert_int_equal(match.fate, cases[i].fate);
        assert_int_equal(match.owner ? match.owner->line : 0, cases[i].owner_line);
    }
    sync_rules_release(&rules);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_typed_forms_mean_the_same),
        cmocka_unit_test(test_mistakes_name_their_line),
        cmocka_unit_test(test_size_is_limited),
        cmocka_unit_test(test_last_matching_rule_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
