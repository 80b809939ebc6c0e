/* The warnings of hosts on their way from a report to the lines of a wait. */
#include "cluster/command/fleet/wait_warnings.h"
#include "tests/test.h"

#define HOSTS 1000
#define REVISION 7
#define START "concordfs wait: warning: "

static struct report_entry entries[HOSTS];
static struct survey_host hosts[HOSTS];
static struct buf text;

static int set_up(void **state)
{
    static struct survey_prefix prefix = {.judged.wanted.cluster_id = 1};
    (void)state;
    for (int i = 0; i < HOSTS; i++) {
        entries[i].report = (struct host_report){.cluster_id = 1, .revision = REVISION};
        hosts[i] = (struct survey_host){.prefix = &prefix,
                                        .presence = {&entries[i], .is_connected = true}};
        memcpy(hosts[i].record.id.bytes, &i, sizeof i);
        (void)snprintf(hosts[i].record.name, sizeof hosts[i].record.name, "h%d", i);
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    buf_release(&text);
    return 0;
}

static bool warn(int host, enum host_warning_kind kind, const char *path, kv_rev first, kv_rev last)
{
    struct buf names = {0};
    host_warning_add_name(&names, path);
    bool fits = host_warnings_add(&entries[host].report.warnings,
                                  &(struct host_warning){kind, first, last, 1, buf_bytes(&names)});
    buf_release(&names);
    return fits;
}

/* Notes each host twice, as the polls of a rollout do. Returns the number of lines in text. */
static size_t format(kv_rev revision)
{
    struct wait_warnings warnings = {0};
    size_t count = 0;
    for (int i = 0; i < 2 * HOSTS; i++)
        wait_warnings_note(&warnings, &hosts[i % HOSTS], revision);
    buf_clear(&text);
    wait_warnings_format(&warnings, "wait", &text);
    wait_warnings_release(&warnings);
    for (size_t i = 0; i < text.size; i++)
        count += text.data[i] == '\n';
    buf_append_u8(&text, 0);
    return count;
}

static void assert_holds(const char *part)
{
    if (!strstr((const char *)text.data, part))
        fail_msg("'%s' is not in '%s'", part, (const char *)text.data);
}

static void equal_warnings_share_a_line(void **state)
{
    (void)state;
    for (int i = 0; i < HOSTS; i++)
        warn(i, HOST_WARNING_EXPOSED, "key", REVISION, REVISION);
    assert_int_equal(format(REVISION), 1);
    assert_holds(START "h0, h1, h2, h3, h4 and 995 more: all users can read \"key\", although");
}

static void different_warnings_are_bounded(void **state)
{
    (void)state;
    for (int i = 0; i < HOSTS; i++) {
        warn(i, HOST_WARNING_INVITATION, "", 0, HOST_WARNING_STANDING);
        for (enum host_warning_kind kind = HOST_WARNING_UNREADABLE; kind < HOST_WARNING_KINDS;
             kind++)
            warn(i, kind, i % 100 == 99 ? "shared" : hosts[i].record.name, 1, REVISION);
        if (i < 10)
            host_warnings_hide(&entries[i].report.warnings);
    }
    assert_int_equal(format(REVISION), 17);
    assert_holds(START "10 hosts with files outside the prefix of the credential have warnings\n");
    assert_holds(START "h99, h199, h299, h399, h499 and 5 more: all users can read \"shared\"");
    assert_holds(START "979 more hosts have this warning for other files");
    assert_null(strstr((const char *)text.data, "h1:"));
}

static void only_those_of_the_change_count(void **state)
{
    (void)state;
    warn(0, HOST_WARNING_OUTSIDE, "new", 6, REVISION);
    warn(0, HOST_WARNING_OUTSIDE, "old", 3, 4);
    warn(1, HOST_WARNING_EXPOSED, "local", REVISION + 1, REVISION);
    warn(1, HOST_WARNING_EDITED, "edited", 1, REVISION);
    warn(2, HOST_WARNING_UNREADABLE, "reloading", REVISION, REVISION);
    entries[2].report.hook = (struct hook_status){HOOK_SUCCEEDED, 5, 5, .is_running = true};
    assert_int_equal(format(REVISION), 1);
    assert_holds("\"new\"");
    assert_int_equal(format(5), 0);
    assert_int_equal(format(3), 1);
    assert_holds("\"old\"");
    warn(3, HOST_WARNING_INVITATION, "", 0, HOST_WARNING_STANDING);
    assert_int_equal(format(0), 1);
    hosts[3].presence.is_connected = false;
    assert_int_equal(format(0), 0);
}

static void the_longest_warnings_of_four_kinds_fit(void **state)
{
    char path[4096] = "";
    (void)state;
    for (size_t i = 0; i + 3 < sizeof path; i += 2)
        memcpy(path + i, "ä", 3);
    assert_true(warn(0, HOST_WARNING_INVITATION, "", 0, HOST_WARNING_STANDING));
    for (enum host_warning_kind kind = HOST_WARNING_EXPOSED; kind <= HOST_WARNING_OPENED; kind++)
        assert_true(warn(0, kind, path, KV_PIN_BASE - 1, KV_PIN_BASE - 1));
    assert_false(warn(0, HOST_WARNING_OUTSIDE, path, 1, 1));
    entries[0].report.revision = KV_PIN_BASE - 1;
    assert_int_equal(format(KV_PIN_BASE - 1), 5);
    assert_holds("\"...ää");
    assert_null(strchr((const char *)text.data, '\\'));
}

static void a_rejection_keeps_them(void **state)
{
    struct host_report *report = &entries[0].report;
    (void)state;
    warn(0, HOST_WARNING_EXPOSED, "key", REVISION, REVISION);
    report->rejection = (struct hook_status){HOOK_FAILED, 9, 9, .command = HOOK_CHECK};
    host_report_encode(report, &text);
    assert_true(host_report_decode(buf_bytes(&text), report));
    assert_int_equal(format(REVISION), 1);
}

/* Each host sends other bytes: an unknown kind, a warning without NULs, and then one byte of
 * anything, up to a list that is too long. */
static void any_bytes_are_safe(void **state)
{
    uint8_t list[2 * HOST_WARNINGS_SIZE] = "\x63\1\7\1\1x"
                                           "\4\1\7\2\13a\n##[\r\033\xff\xc2\x9b\"";
    (void)state;
    for (int i = 0; i < HOSTS; i++) {
        memset(list + 22, i, sizeof list - 22);
        host_warnings_assign(&entries[i].report.warnings, bytes_of(list, 22 + (size_t)i));
    }
    assert_in_range(format(REVISION), 1, 11);
    assert_holds("995 more: added outside the PATHs, and so not installed: "
                 "\"a\\x0a#\\x23[\\x0d\\x1b\\xff\\xc2\\x9b\"\" and 1 more;");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(equal_warnings_share_a_line, set_up, tear_down),
        cmocka_unit_test_setup_teardown(different_warnings_are_bounded, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_those_of_the_change_count, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_longest_warnings_of_four_kinds_fit, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_rejection_keeps_them, set_up, tear_down),
        cmocka_unit_test_setup_teardown(any_bytes_are_safe, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
