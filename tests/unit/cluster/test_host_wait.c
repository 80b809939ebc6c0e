/* The output of a wait for many hosts, whose reports have any text. */
#include "cluster/command/fleet/fleet_json.h"
#include "cluster/command/fleet/wait_output.h"
#include "cluster/command/hosts/survey.h"
#include "tests/test.h"

#define HOSTS 1000

static struct report_entry entries[HOSTS];
static struct survey_host hosts[HOSTS];
static struct survey survey = {.hosts = hosts, .host_count = HOSTS};

/* 990 hosts have failed, and 10 are absent. Those with even numbers share a message that needs
 * escaping, and each of the others has its own. */
static int set_up(void **state)
{
    static struct survey_prefix prefix;
    (void)state;
    for (int i = 0; i < HOSTS; i++) {
        struct hook_status *hook = &entries[i].report.hook;
        *hook = (struct hook_status){HOOK_FAILED, .exit_status = 3, .message = "a\"\\\n\033\xff"};
        if (i % 2)
            (void)snprintf(hook->message, sizeof hook->message, "own %d", i);
        hosts[i] = (struct survey_host){.prefix = &prefix,
                                        .presence = {&entries[i], .seen_ms = REPORT_NEVER},
                                        .standing = i < 990 ? STANDING_FAILED : STANDING_ABSENT};
        (void)snprintf(hosts[i].record.name, sizeof hosts[i].record.name, "h%d", i);
    }
    return 0;
}

static void details_are_grouped_bounded_and_escaped(void **state)
{
    struct buf text = {0};
    (void)state;
    wait_format_details(&survey, &text);
    buf_append_u8(&text, 0);
    assert_string_equal((const char *)text.data,
                        "failed: h0, h2, h4, h6, h8, h10, h12, h14, h16, h18 and 485 more: "
                        "exit status 3: a\"\\\\x0a\\x1b\\xff\n"
                        "failed: h1: exit status 3: own 1\n"
                        "failed: h3: exit status 3: own 3\n"
                        "failed: h5: exit status 3: own 5\n"
                        "failed: h7: exit status 3: own 7\n"
                        "failed: h9, h11, h13, h15, h17, h19, h21, h23, h25, h27 and 481 more: "
                        "other reasons; see \"concordfs host list\"\n"
                        "absent: h990, h991, h992, h993, h994, h995, h996, h997, h998, h999\n");
    buf_release(&text);
}

static void json_stays_valid(void **state)
{
    struct buf text = {0};
    (void)state;
    pack_format(fleet_json_wait(&(struct host_wait){.result.hosts = &survey}), PACK_VALUE, &text);
    buf_append_u8(&text, 0);
    assert_non_null(
        strstr((const char *)text.data, "\"message\":\"a\\\"\\\\\\u000a\\u001b\\ufffd\","));
    buf_release(&text);
}

static void json_holds_any_bytes_and_numbers(void **state)
{
    struct buf text = {0};
    struct bytes odd = BYTES_LITERAL("\0\n\x7f\xff");
    (void)state;
    pack_format(pack("{so so s[oo] s[]}", "a", pack_bytes(odd), "b", pack_escaped(odd), "c",
                     pack_unsigned(UINT64_MAX), pack_number_if(true, INT64_MIN), "d"),
                PACK_OPEN_LIST, &text);
    buf_append_u8(&text, 0);
    assert_string_equal((const char *)text.data,
                        "{\"a\":\"\\u0000\\u000a\x7f\\ufffd\",\"a_base64\":\"AAp//w==\","
                        "\"b\":\"\\u0000\\u000a\\u007f\\ufffd\","
                        "\"c\":[18446744073709551615,-9223372036854775808],\"d\":[");
    buf_release(&text);
}

static void a_policy_lists_its_failed_hosts(void **state)
{
    struct staged_change change = {
        .state = STAGED_DECIDED,
        .result = {.outcome = ROLLOUT_UNDONE, .concerned = 1, .failed = 1}};
    struct rollout_advice advice = {0};
    struct host_wait wait = {.survey = &survey,
                             .result = {.staged = &change, .advice = &advice, .staged_count = 1}};
    struct buf text = {0};
    (void)state;
    wait.result.outcome = verdict_of_staged(&change, 1);
    buf_append(&wait.result.failed, bytes_of(&hosts[1], sizeof *hosts));
    pack_format(fleet_json_wait(&wait), PACK_VALUE, &text);
    buf_append_u8(&text, 0);
    assert_non_null(strstr((const char *)text.data, "\"outcome\":\"failed\""));
    assert_non_null(strstr((const char *)text.data, "\"hosts\":[{\"name\":\"h1\""));
    buf_release(&wait.result.failed);
    buf_release(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(details_are_grouped_bounded_and_escaped),
        cmocka_unit_test(json_stays_valid),
        cmocka_unit_test(json_holds_any_bytes_and_numbers),
        cmocka_unit_test(a_policy_lists_its_failed_hosts),
    };
    return cmocka_run_group_tests(tests, set_up, NULL);
}
