/* Times as names in .snapshot, and its listing. */
#include "fs/open/image.h"
#include "fs/special/past_list.h"
#include "tests/unit/fs/history/fixture.h"

#define HOUR (3600 * NS_PER_S)
#define DAY (24 * HOUR)
#define MORNING (1798102800 * NS_PER_S) /* 2026-12-24T09:00Z */

static struct listed listed;

/* Makes a revision with the stamp time. kv_direct advances its clock by 1 ms for each entry. */
static kv_rev put_at(struct sim_mount *mount, kv_time time, const char *key, const char *value)
{
    mount->direct.clock = time - NS_PER_MS;
    return kv_direct_other_put(&mount->direct, key, value);
}

static void test_times(void **state)
{
    struct sim_mount *mount = *state;
    put_at(mount, MORNING - DAY, "/d/f", "eve");
    put_at(mount, MORNING, "/d/f", "nine");
    kv_rev later = put_at(mount, MORNING + NS_PER_S / 2, "/d/f", "later");
    put_at(mount, MORNING + DAY, "/d/f", "last");
    static const char *const cases[][2] = {
        {"2026-12-24", "eve"},        {"2026-12-24T08:59:59.999", "eve"},
        {"2026-12-24T09:00", "nine"}, {"2026-12-24T10:00+01:00", "nine"},
        {"@1798102800", "nine"},      {"@1798102800.5", "later"},
        {"2026-12-25", "later"}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++)
        assert_content(mount, OTHER, walk(mount, OTHER, "d/.snapshot/%s/f", cases[i][0]),
                       cases[i][1]);
    uint64_t node = node_at(mount, "d/.snapshot/@1798102800");
    assert_int_equal(node_at(mount, "d/.snapshot/@1798102800"), node);
    assert_int_not_equal(node_at(mount, "d/.snapshot/2026-12-24T09:00"), node);

    static const char *const absent[] = {"2200-01-01", "2001-01-01", "2026-02-30", "yesterday",
                                         "15m",        "now",        ".git",       "@"};
    for (size_t i = 0; i < ARRAY_COUNT(absent); i++)
        assert_int_equal(walk(mount, ROOT, "d/.snapshot/%s", absent[i]), -ENOENT);
    kv_direct_compact(&mount->direct, later);
    assert_int_equal(ask_name(mount, ROOT, KERNEL_GETATTR, node, ""), -ESTALE);
    assert_int_equal(walk(mount, ROOT, "d/.snapshot/@1798102800"), -ENOENT);
    assert_content(mount, ROOT, walk(mount, ROOT, "d/.snapshot/2026-12-25/f"), "later");
}

static void test_a_time_has_the_permissions_of_its_revision(void **state)
{
    struct sim_mount *mount = *state;
    put_at(mount, MORNING - DAY, "/d/sub/f", "secret");
    set_mode(mount, "d", 0700);
    put_at(mount, MORNING + DAY, "/other", "");
    set_mode(mount, "d", 0755);
    assert_int_equal(walk(mount, OTHER, "d/sub/.snapshot/2026-12-24"), -EACCES);
    assert_content(mount, OWNER, walk(mount, OWNER, "d/sub/.snapshot/2026-12-24/f"), "secret");
}

static void test_the_latest_changes_are_listed(void **state)
{
    struct sim_mount *mount = *state;
    kv_rev changes[PAST_LIST_CHANGES + 5];
    mount->direct.clock = image_now() + DAY; /* no full hour has a revision of the folder */
    for (size_t i = ARRAY_COUNT(changes); i-- > 0;) {
        changes[i] = kv_direct_other_put(&mount->direct, i % 2 ? "/d/f" : "/d/sub/g", "x");
        kv_direct_other_put(&mount->direct, "/d.other", "x");
    }
    assert_int_equal(list(mount, OTHER, "d/.snapshot", &listed), PAST_LIST_CHANGES);
    for (size_t i = 0; i < listed.count; i++) {
        assert_int_equal(listed_revision(&listed, i), changes[i]);
        assert_true(walk(mount, OTHER, "d/.snapshot/%s", listed.at[i].name) > 0);
        assert_int_equal(mount->attr.st_ino, listed.at[i].entry.ino);
        assert_int_equal(listed.at[i].entry.mode, S_IFDIR);
    }

    /* A position survives later changes, and a rewind shows them. */
    struct kernel_request request;
    assert_int_equal(open_folder(mount, ROOT, node_at(mount, "d/.snapshot"), &request), 0);
    kv_rev added = kv_direct_other_put(&mount->direct, "/d/f", "x");
    request.offset = listed.at[4].entry.next;
    list_rest(mount, ROOT, request, &listed);
    assert_int_equal(listed_revision(&listed, 0), changes[5]);
    kv_direct_other_put(&mount->direct, "/d/f", "x");
    request.offset = 0;
    list_rest(mount, ROOT, request, &listed);
    assert_int_equal(listed_revision(&listed, 0), added + 1);
    close_folder(mount, request);
}

static void test_hours_and_days_are_listed(void **state)
{
    struct sim_mount *mount = *state;
    kv_time hour = image_now() / HOUR * HOUR, day = hour / DAY * DAY;
    put_at(mount, day - 40 * DAY, "/other", "too old");
    put_at(mount, day - 35 * DAY, "/other", "before the folder");
    kv_rev made = put_at(mount, day - 20 * DAY - HOUR, "/d/f", "a change and a day");
    put_at(mount, day - 10 * DAY - 2 * HOUR, "/other", "not the last of its day");
    kv_rev daily = put_at(mount, day - 10 * DAY - HOUR, "/other", "");
    put_at(mount, hour - 5 * HOUR - 2 * NS_PER_S, "/other", "not the last of its hour");
    kv_rev hourly = put_at(mount, hour - 5 * HOUR - NS_PER_S, "/other", "");
    assert_int_equal(list(mount, OTHER, "d/.snapshot", &listed), 3);
    assert_int_equal(listed_revision(&listed, 0), hourly);
    assert_int_equal(listed_revision(&listed, 1), daily);
    assert_int_equal(listed_revision(&listed, 2), made);
    char name[WHEN_NAME_SIZE];
    when_format_name(day - 10 * DAY - HOUR, daily, name);
    assert_string_equal(listed.at[1].name, name);
}

static void test_only_names_that_open_are_listed(void **state)
{
    struct sim_mount *mount = *state;
    mount->direct.clock = image_now() + DAY;
    kv_direct_other_put(&mount->direct, "/d/f", "1");
    kv_direct_other_delete(&mount->direct, "/d/f");
    kv_direct_other_put(&mount->direct, "/d", "a file");
    kv_direct_other_delete(&mount->direct, "/d");
    kv_direct_other_put(&mount->direct, "/d/f", "2");
    set_mode(mount, "d", 0711);
    assert_int_equal(list(mount, OTHER, "d/.snapshot", &listed), -EACCES);
    kv_direct_other_put(&mount->direct, "/d/f", "3");
    set_mode(mount, "d", 0755);
    /* Five changes have left d a folder. In two of them, its mode kept OTHER from listing it. */
    assert_int_equal(list(mount, OWNER, "d/.snapshot", &listed), 5);
    assert_int_equal(list(mount, OTHER, "d/.snapshot", &listed), 3);
}

static void test_the_cost_of_a_listing_is_bounded(void **state)
{
    struct sim_mount *mount = *state;
    uint64_t requests[2];
    mount->direct.clock = image_now() + DAY;
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < (round ? 1000 : 30); i++)
            kv_direct_other_put(&mount->direct, "/d/f", "x");
        requests[round] = mount->direct.requests;
        assert_int_equal(list(mount, OTHER, "d/.snapshot", &listed), PAST_LIST_CHANGES);
        requests[round] = mount->direct.requests - requests[round];
    }
    assert_int_equal(requests[0], requests[1]);
}

static void test_a_listing_reports_errors(void **state)
{
    struct sim_mount *mount = *state;
    struct kernel_request request;
    assert_int_equal(open_folder(mount, ROOT, node_at(mount, ".snapshot"), &request), 0);
    mount->direct.has_no_leader = true;
    assert_int_equal(send_as(mount, ROOT, request, NULL), -ETIMEDOUT);
    mount->direct.has_no_leader = false;
    close_folder(mount, request);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_HISTORY(test_times),
        WITH_HISTORY(test_a_time_has_the_permissions_of_its_revision),
        WITH_HISTORY(test_the_latest_changes_are_listed),
        WITH_HISTORY(test_hours_and_days_are_listed),
        WITH_HISTORY(test_only_names_that_open_are_listed),
        WITH_HISTORY(test_the_cost_of_a_listing_is_bounded),
        WITH_HISTORY(test_a_listing_reports_errors)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
