/* The paths of the warning "edited": what the installer finds, how long they are remembered, and
 * their place among the other warnings. */
#include <sys/xattr.h>

#include "fs/sync/install_state.h"
#include "fs/sync/recent_edits.h"
#include "fs/sync/warnings.h"
#include "tests/unit/fs/sync/installer_fixture.h"

enum { NOW_S = 1800000000, DAY_S = RECENT_EDITS_LIFETIME_S };

/* Returns the paths in fixture.text, each with a space. */
static const char *end_paths(void)
{
    for (size_t i = 0; i < fixture.text.size; i++)
        if (!fixture.text.data[i])
            fixture.text.data[i] = ' ';
    return end_text(&fixture.text);
}

static const char *edits_found_by(const char *tree)
{
    inspect();
    assert_ok(install(tree));
    installer_take_edits(fixture.installer, &fixture.text);
    return end_paths();
}

static void test_edits_are_found_once(void **state)
{
    (void)state;
    shell("echo local >dir/a");
    assert_string_equal(edits_found_by("a=1 b=1 c=1 d=1 e=1"), "");
    shell("cd dir; echo edit >a; chmod 600 b; rm c; touch d added; printf 2 >e");
    assert_string_equal(edits_found_by("a=1 b=1 c=1 d=1 e=2"), "a b c ");
    assert_string_equal(edits_found_by("a=2 b=1:600"), "");
}

static void test_ordinary_changes_are_no_edits(void **state)
{
    (void)state;
    fixture.rules_text = "seed seed";
    fixture.options.is_reviewed = true;
    restart();
    assert_string_equal(edits_found_by("a=1 seed=1"), "");
    shell("chmod 600 dir/a; rm dir/seed");
    assert_string_equal(edits_found_by("a=1 seed=1"), "");
    shell("echo own >dir/seed");
    assert_string_equal(edits_found_by("a=1 seed=2"), "");
    shell("mv dir old; mkdir dir");
    assert_string_equal(edits_found_by("a=1 seed=2"), "");
    shell("echo edit >dir/a");
    assert_string_equal(edits_found_by("a=1 seed=2"), "a ");
}

static void test_a_restored_backup_is_an_edit(void **state)
{
    (void)state;
    assert_ok(install("a=1"));
    shell("sleep 0.05; cp -a dir/a backup"); /* files are stamped by a coarse clock */
    assert_ok(install("a=2"));
    shell("mv backup dir/a");
    assert_string_equal(edits_found_by("a=2"), "a ");
}

static void test_another_client_makes_no_edits(void **state)
{
    (void)state;
    if (setxattr("dir", "user.test", "", 0, 0) != 0)
        skip();
    assert_ok(install("a=1"));
    fixture.options.data_path = "peer";
    restart();
    assert_ok(install("a=2"));
    fixture.options.data_path = "data";
    restart();
    assert_string_equal(edits_found_by("a=3"), "");
}

static enum err_code add(struct recent_edits *edits, const char *path, int64_t now_s)
{
    struct buf paths = {0};
    installer_append_path(&paths, path);
    installer_append_path(&paths, path);
    enum err_code code = recent_edits_add(edits, &paths, now_s, NULL);
    buf_release(&paths);
    return code;
}

static const char *remembered(struct recent_edits *edits, int64_t now_s)
{
    recent_edits_expire(edits, now_s);
    recent_edits_list(edits, &fixture.text);
    return end_paths();
}

static void test_each_path_lasts_a_day(void **state)
{
    struct recent_edits edits;
    (void)state;
    assert_ok(recent_edits_open(&edits, "data", NULL));
    assert_ok(add(&edits, "renewed", NOW_S));
    assert_ok(add(&edits, "old", NOW_S));
    assert_ok(add(&edits, "renewed", NOW_S + 10));
    recent_edits_release(&edits);
    assert_ok(recent_edits_open(&edits, "data", NULL));
    edits.has_changed = false;
    assert_string_equal(remembered(&edits, NOW_S + DAY_S - 1), "renewed old ");
    assert_false(edits.has_changed);
    assert_string_equal(remembered(&edits, NOW_S + DAY_S), "renewed ");
    assert_true(edits.has_changed);
    assert_string_equal(remembered(&edits, NOW_S - DAY_S), "");
    recent_edits_release(&edits);
}

static void test_disk_errors_lose_no_new_edit(void **state)
{
    struct recent_edits edits;
    (void)state;
    shell("seq 100 >data/edited");
    assert_int_equal(recent_edits_open(&edits, "data", NULL), ERR_CORRUPT);
    fixture.failing_flush = fixture.flushes + 1;
    assert_int_equal(add(&edits, "a", NOW_S), ERR_NO_SPACE);
    assert_string_equal(remembered(&edits, NOW_S), "a ");
    assert_false(recent_edits_decode(&edits, BYTES_LITERAL("12345678no NUL")));
    assert_false(recent_edits_decode(&edits, BYTES_LITERAL("1234")));
    assert_ok(add(&edits, "b", NOW_S));
    recent_edits_release(&edits);
    assert_ok(recent_edits_open(&edits, "data", NULL));
    assert_string_equal(remembered(&edits, NOW_S), "b a ");
    recent_edits_release(&edits);
}

static void test_the_warning_has_room_and_no_revision(void **state)
{
    struct warnings warnings = {0};
    struct host_warning found;
    struct buf paths = {0};
    char path[16];
    (void)state;
    warnings_note_export(&warnings);
    for (kv_rev revision = 1; revision <= 100; revision++) {
        (void)snprintf(path, sizeof path, "file%d", (int)revision);
        warnings_note_outside(&warnings, path, true);
        warnings_advance(&warnings, revision);
        warnings_conclude(&warnings);
        installer_append_path(&paths, path);
    }
    warnings_note_outside(&warnings, "next", true);
    warnings_set_edited(&warnings, &paths);
    assert_true(host_warnings_find(&warnings.list, HOST_WARNING_EDITED, &found));
    assert_true(found.count == 100 && found.first > found.last);
    /* What a change under way has brought still gets the revision of that change. */
    warnings_advance(&warnings, 101);
    warnings_conclude(&warnings);
    assert_true(host_warnings_find(&warnings.list, HOST_WARNING_OUTSIDE, &found));
    assert_int_equal(found.last, 101);
    buf_release(&paths);
    warnings_set_edited(&warnings, &paths);
    assert_false(host_warnings_find(&warnings.list, HOST_WARNING_EDITED, &found));
    warnings_release(&warnings);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_edits_are_found_once),          TEST(test_ordinary_changes_are_no_edits),
        TEST(test_a_restored_backup_is_an_edit),  TEST(test_each_path_lasts_a_day),
        TEST(test_another_client_makes_no_edits), TEST(test_each_path_lasts_a_day),
        TEST(test_disk_errors_lose_no_new_edit),  TEST(test_the_warning_has_room_and_no_revision),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
