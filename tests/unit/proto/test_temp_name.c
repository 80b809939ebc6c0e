/* Which rule matches which name. */
#include "tests/test.h"

#include "proto/base/check.h"
#include "proto/temp_name.h"

enum { SWAP = 1, BACKUP = 2, MAY_BE_BACKUP = 4, MAY_BE_DRAFT = 8, HINT = 4 | 8 };

static const struct {
    const char *name, *original;
    unsigned rules;
} cases[] = {
    {"f", "", 0},
    {"other", "", 0},
    {".f.swp", "f", SWAP | HINT},
    {".f.kate-swp", "f", SWAP | HINT},
    {"#f#", "f", SWAP | HINT},
    {".#f", "", SWAP | HINT},
    {"#", "", 0},
    {"f.swp", "", HINT},
    {"f~", "f", BACKUP | HINT},
    {"f.~12~", "f", BACKUP | HINT},
    {"g~", "g", BACKUP | HINT},
    {"f.bak", "f", BACKUP | HINT},
    {"f.old", "f", BACKUP | HINT},
    {"g.orig", "g", BACKUP},
    {".old", "", BACKUP | MAY_BE_DRAFT},
    {"f.new", "f", HINT},
    {"f.tmp", "f", HINT},
    {"f.save", "f", HINT},
    {".f.Xa3k9", "f", HINT},
    {".f.un~", "f", BACKUP | HINT},
    {"f-journal", "f", HINT},
    {"f-wal", "f", HINT},
    {"f.1", "", HINT},
    {"sedXa3k9q", "", MAY_BE_DRAFT},
    {"sedate", "", 0},
    {"tmp7", "", MAY_BE_DRAFT},
};

static void each_rule_has_its_names(void **state)
{
    (void)state;
    struct bytes file = BYTES_LITERAL("/.tmp/f"); /* the name of the folder does not count */
    struct buf path = {0};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        buf_clear(&path);
        buf_append_format(&path, "/.tmp/%s", cases[i].name);
        struct bytes key = buf_bytes(&path);
        unsigned rules = (temp_name_is_swap(key) ? SWAP : 0) |
                         (temp_name_is_backup(key) ? BACKUP : 0) |
                         (temp_name_may_be_backup(key, file) ? MAY_BE_BACKUP : 0) |
                         (temp_name_may_be_draft(key, file) ? MAY_BE_DRAFT : 0);
        if (rules != cases[i].rules)
            fail_msg("%s matches the rules %u", cases[i].name, rules);
        assert_bytes_equal(temp_name_original(bytes_of_text(cases[i].name)),
                           bytes_of_text(cases[i].original));
    }
    buf_release(&path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_rule_has_its_names)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
