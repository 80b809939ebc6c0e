/* Which hosts keep a publish from sending rules. tests/script/publish-rules runs the command. */
#include "cluster/command/fleet/publish_rules.h"
#include "tests/test.h"

static const struct host_report of_mount = {.revision = 5},
                                of_sync = {.revision = 5, .output_changed = 5}, without_files = {0};

/* report is NULL if no running member has seen the host. The rules are in /app/. */
static enum rules_obstacle judge(const char *prefix, struct fleet_host record,
                                 const struct host_report *report)
{
    struct report_entry entry = {.report = report ? *report : (struct host_report){0}};
    record.prefix = bytes_of_text(prefix);
    struct survey_host host = {
        .record = record,
        .presence = {.entry = report ? &entry : NULL, .is_one_shot = record.is_one_shot}};
    return publish_rules_obstacle(&host, BYTES_LITERAL("/app/"));
}

static void test_a_stored_role_needs_no_report(void **state)
{
    const struct fleet_host sync = {.role.kind = FLEET_KIND_SYNC};
    const struct fleet_host mount = {.role.kind = FLEET_KIND_MOUNT};
    const struct fleet_host narrowed = {.role = {FLEET_KIND_SYNC, "/app/"}};
    (void)state;
    assert_int_equal(judge("/app/", sync, NULL), RULES_OBSTACLE_NONE);
    assert_int_equal(judge("", sync, NULL), RULES_OBSTACLE_ABOVE);
    assert_int_equal(judge("/app/a/", sync, NULL), RULES_OBSTACLE_BELOW);
    assert_int_equal(judge("/apple/", sync, NULL), RULES_OBSTACLE_NONE);
    assert_int_equal(judge("/", narrowed, NULL), RULES_OBSTACLE_NONE);
    assert_int_equal(judge("/", mount, NULL), RULES_OBSTACLE_NONE);
}

static void test_without_a_role_the_report_decides(void **state)
{
    const struct fleet_host plain = {0};
    (void)state;
    assert_int_equal(judge("/app/", plain, &of_sync), RULES_OBSTACLE_NONE);
    assert_int_equal(judge("/", plain, &of_sync), RULES_OBSTACLE_ABOVE);
    assert_int_equal(judge("/db/", plain, &of_sync), RULES_OBSTACLE_NONE);
    assert_int_equal(judge("/app/", plain, &of_mount), RULES_OBSTACLE_NONE);
    assert_int_equal(judge("/", plain, &of_mount), RULES_OBSTACLE_NONE);
}

static void test_unknown_is_not_absent(void **state)
{
    const struct fleet_host plain = {0}, once = {.is_one_shot = true};
    (void)state;
    assert_int_equal(judge("/app/", plain, NULL), RULES_OBSTACLE_UNKNOWN);
    assert_int_equal(judge("/app/", once, NULL), RULES_OBSTACLE_UNKNOWN);
    assert_int_equal(judge("/app/", plain, &without_files), RULES_OBSTACLE_UNKNOWN);
    assert_int_equal(judge("/", once, &without_files), RULES_OBSTACLE_ABOVE);
    assert_int_equal(judge("/db/", plain, NULL), RULES_OBSTACLE_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_stored_role_needs_no_report),
        cmocka_unit_test(test_without_a_role_the_report_decides),
        cmocka_unit_test(test_unknown_is_not_absent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
