/* The patterns of "publish --exclude". */
#include <fnmatch.h>

#include "cluster/fleet/rollout/exclusions.h"
#include "proto/path_pattern.h"
#include "tests/test.h"

#define DEPTH_MAX 5
#define TEXT_SIZE 32

static bool matches(const char *pattern, const char *path, bool is_directory)
{
    return exclusions_match_path(&(struct exclusions){&pattern, 1}, path, is_directory);
}

static void two_stars_match_any_number_of_folders(void **state)
{
    (void)state;
    assert_true(matches("**/.env", ".env", false));
    assert_true(matches("**/.env", "a/b/.env", false));
    assert_false(matches("**/.env", "a/b.env", false));
    assert_true(matches("./app/**/*.pem", "app/a.pem", false));
    assert_false(matches("/app/**/*.pem", "b/app/a.pem", false));
    assert_true(matches("**/keys/", "a/b/keys", true));
    assert_false(matches("**/keys/", "a/b/keys", false));
    assert_true(matches("**/keys/**", "keys/a", false));
    assert_false(matches("**/keys/**", "keys", true));
}

static void other_stars_match_one_level(void **state)
{
    (void)state;
    assert_true(matches("a/**.conf", "a/b.conf", false));
    assert_false(matches("a/**.conf", "a/b/c.conf", false));
    assert_false(matches("a**/c", "a/b/c", false));
    assert_false(matches("\\**/c", "c", false));
}

static void sync_rules_keep_their_meaning(void **state)
{
    struct path_pattern pattern;
    (void)state;
    path_pattern_init(&pattern, "**/f");
    assert_true(path_pattern_matches(&pattern, "a/f", false));
    assert_false(path_pattern_matches(&pattern, "a/b/f", false));
    path_pattern_release(&pattern);
}

struct names {
    const char *items[DEPTH_MAX + 1]; /* ends with NULL */
    char text[TEXT_SIZE];
};

/* Each digit of number, in base count + 1, selects a name. Returns false if one is 0. */
static bool make_names(unsigned number, const char *const *choices, unsigned count,
                       struct names *ret)
{
    *ret = (struct names){0};
    for (size_t i = 0; number; number /= count + 1, i++) {
        if (number % (count + 1) == 0)
            return false;
        size_t used = strlen(ret->text);
        ret->items[i] = choices[number % (count + 1) - 1];
        (void)snprintf(ret->text + used, TEXT_SIZE - used, "/%s", ret->items[i]);
    }
    return true;
}

static bool matches_by_definition(const char *const *glob, const char *const *path)
{
    if (!glob[0] || !path[0])
        return !glob[0] && !path[0];
    if (glob[1] && strcmp(glob[0], "**") == 0)
        return matches_by_definition(glob + 1, path) || matches_by_definition(glob, path + 1);
    return fnmatch(glob[0], path[0], 0) == 0 && matches_by_definition(glob + 1, path + 1);
}

static void all_short_patterns_follow_the_definition(void **state)
{
    static const char *const names[] = {"a", "b", "*", "**"};
    struct names glob, path;
    (void)state;
    for (unsigned i = 1; i < 5 * 5 * 5 * 5 * 5; i++)
        for (unsigned k = 1; make_names(i, names, 4, &glob) && k < 3 * 3 * 3 * 3 * 3; k++)
            if (make_names(k, names, 2, &path) && matches(glob.text, path.text + 1, false) !=
                                                      matches_by_definition(glob.items, path.items))
                fail_msg("%s and %s", glob.text, path.text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_stars_match_any_number_of_folders),
        cmocka_unit_test(other_stars_match_one_level),
        cmocka_unit_test(sync_rules_keep_their_meaning),
        cmocka_unit_test(all_short_patterns_follow_the_definition),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
