/* Three parts of fs/hook: the ledger, which records for which files --on-change has run; the
 * transcript, which condenses the output of a command; and the schedule of --probe. Nothing is
 * run or written: the ledger's file is a buffer, and the tests pass the time in milliseconds. */
#include "fs/hook/ledger.h"
#include "fs/hook/probe_schedule.h"
#include "fs/hook/transcript.h"
#include "tests/test.h"

#define PREFIX BYTES_LITERAL("/app/")
#define SETUP 7 /* identifies the command; another value makes all files pending */

static const struct hook_status success = {.outcome = HOOK_SUCCEEDED, .first = 5};
static const struct hook_status failure = {
    .outcome = HOOK_FAILED, .first = 6, .exit_status = 3, .message = "no"};

/* Tells the ledger the present state of key. The fingerprint 0 means that it is absent. */
static void set(struct ledger *ledger, const char *key, uint64_t fingerprint)
{
    ledger_set(ledger, bytes_of_text(key), fingerprint);
}

/* Appends the ledger's next frame to file, or replaces file by it if the ledger says so. Returns
 * the size of the frame. */
static size_t save(struct ledger *ledger, struct buf *file)
{
    struct buf frame = {0};
    if (ledger_encode(ledger, &frame))
        buf_clear(file);
    buf_append(file, buf_bytes(&frame));
    size_t size = frame.size;
    buf_release(&frame);
    return size;
}

static void reopen(struct ledger *ledger, uint64_t setup, struct bytes file)
{
    ledger_release(ledger);
    ledger_init(ledger, PREFIX, setup, file);
}

static void assert_pending(const struct ledger *ledger, const char *wanted)
{
    struct buf lines = {0};
    ledger_list_pending(ledger, &lines);
    assert_bytes_equal(buf_bytes(&lines), bytes_of_text(wanted));
    buf_release(&lines);
}

/* Makes a ledger whose command has seen the files a and b. */
static void begin(struct ledger *ledger, struct buf *file)
{
    ledger_init(ledger, PREFIX, SETUP, BYTES_EMPTY);
    assert_true(ledger->is_due);
    set(ledger, "/app/b", 1);
    set(ledger, "/app/a", 1);
    set(ledger, KV_META_PREFIX "/app/a", 1);
    set(ledger, KV_DIR_PREFIX "/app", 1);
    set(ledger, "/app/never-seen", 0);
    assert_pending(ledger, ".\na\nb\n");
    save(ledger, file);
    ledger_end_run(ledger, &success);
    save(ledger, file);
}

static void test_failure_survives_a_restart(void **state)
{
    struct ledger ledger;
    struct buf file = {0};
    (void)state;
    begin(&ledger, &file);
    set(&ledger, "/app/b", 0);
    save(&ledger, &file);
    ledger_end_run(&ledger, &failure);
    save(&ledger, &file);
    reopen(&ledger, SETUP, buf_bytes(&file));
    assert_false(ledger.is_due);
    assert_int_equal(ledger.result.outcome, HOOK_FAILED);
    assert_int_equal(ledger.result.exit_status, 3);
    assert_int_equal(ledger.result.first, 6);
    assert_string_equal(ledger.result.message, "no");
    assert_pending(&ledger, "b\n");

    reopen(&ledger, SETUP + 1, buf_bytes(&file));
    assert_true(ledger.is_due);
    assert_pending(&ledger, ".\na\nb\n");
    ledger_release(&ledger);
    buf_release(&file);
}

static void test_every_torn_file_repeats_the_run(void **state)
{
    struct ledger ledger;
    struct buf file = {0};
    (void)state;
    begin(&ledger, &file);
    size_t before = file.size;
    set(&ledger, "/app/b", 2);
    save(&ledger, &file);
    ledger_end_run(&ledger, &success);
    save(&ledger, &file);
    for (size_t size = before; size <= file.size; size++) {
        reopen(&ledger, SETUP, bytes_of(file.data, size));
        set(&ledger, "/app/a", 1);
        set(&ledger, "/app/b", 2);
        assert_int_equal(ledger.is_due, size < file.size);
        assert_pending(&ledger, size < file.size ? "b\n" : "");
    }
    ledger_release(&ledger);
    buf_release(&file);
}

static void test_a_change_costs_the_same_in_a_large_tree(void **state)
{
    struct ledger ledger;
    struct buf file = {0};
    char key[32];
    size_t written = 0;
    (void)state;
    begin(&ledger, &file);
    for (int i = 0; i < 10000; i++) {
        snprintf(key, sizeof key, "/app/%d", i);
        set(&ledger, key, 1);
    }
    size_t tree_size = save(&ledger, &file);
    for (uint64_t i = 2; i < 20000; i++) {
        ledger_end_run(&ledger, &success);
        set(&ledger, "/app/a", i);
        written += save(&ledger, &file);
        assert_true(file.size < 3 * tree_size);
    }
    assert_true(written < (size_t)20000 * 128);
    reopen(&ledger, SETUP, buf_bytes(&file));
    assert_pending(&ledger, "a\n");
    ledger_release(&ledger);
    buf_release(&file);
}

static void count_line(void *context, const char *line)
{
    assert_null(strpbrk(line, "\n\033"));
    (*(size_t *)context)++;
}

/* Feeds output to a transcript repeats times, and checks the message for the host's report.
 * Returns the number of lines that were logged. */
static size_t assert_message(const char *output, size_t repeats, const char *wanted)
{
    size_t count = 0;
    struct transcript transcript = {.log = count_line, .context = &count};
    char message[HOST_REPORT_TEXT_SIZE];
    while (repeats--)
        transcript_add(&transcript, bytes_of_text(output));
    transcript_end(&transcript, NULL, message);
    assert_string_equal(message, wanted);
    return count;
}

static void test_transcript(void **state)
{
    char line[HOST_REPORT_TEXT_SIZE] = "", output[2 * HOST_REPORT_TEXT_SIZE];
    (void)state;
    assert_int_equal(assert_message("", 1, ""), 0);
    assert_int_equal(assert_message("a\nb\r\n\n\033c", 1, "b; \\x1bc"), 3);
    assert_int_equal(assert_message("y\n", 1000, "y; y"),
                     TRANSCRIPT_HEAD_LINES + 1 + TRANSCRIPT_TAIL_LINES);
    memset(line, 'x', sizeof line - 1);
    assert_message("x", 100000, line);
    snprintf(output, sizeof output, "%s\nlast\n", line);
    assert_message(output, 1, "last");
}

static void test_the_cause_is_reported(void **state)
{
    static const char *const cases[][2] = {
        {"nginx: [warn] duplicate MIME type in /n/a.conf:2\n"
         "nginx: [alert] could not open error log file\n"
         "nginx: [emerg] unknown directive \"x\" in /n/b.conf:3\nnginx: test failed\nusage\n",
         "nginx: [emerg] unknown directive \"x\" in /n/b.conf:3; usage"},
        {"/s/config line 1: Deprecated option A\n/s/config: line 3: Bad configuration option: B\n"
         "/s/config: line 4: Bad configuration option: C\n/s/config: terminating, 2 bad options\n",
         "/s/config: line 3: Bad configuration option: B; /s/config: terminating, 2 bad options"},
        {"[NOTICE]   (7) : haproxy version is 2.6\n"
         "[ALERT]    (7) : config : parsing [/h.cfg:12] : unknown keyword 'x'\n"
         "[ALERT]    (7) : config : Error(s) found in configuration file : /h.cfg\n"
         "[ALERT]    (7) : config : Fatal errors found in configuration.\n",
         "[ALERT]    (7) : config : parsing [/h.cfg:12] : unknown keyword 'x'; "
         "[ALERT]    (7) : config : Fatal errors found in configuration."},
        {"Traceback (most recent call last):\n  File \"a.py\", line 3, in f\n    fail()\n"
         "KeyError: 1\n\nDuring handling of the above exception, another exception occurred:\n"
         "Traceback (most recent call last):\n  File \"a.py\", line 5, in f\n"
         "ScannerError: no mapping here\n  in \"a.yml\", line 2\nmake: Error 1\n",
         "ScannerError: no mapping here in \"a.yml\", line 2; make: Error 1"},
        {"AH00526: Syntax error on line 3 of /a.conf:\nInvalid command 'X'\n"
         "Action 'configtest' failed.\nSee the log.\n",
         "AH00526: Syntax error on line 3 of /a.conf: Invalid command 'X'; See the log."},
        {"reading /var/log/error.log at 10:20:30\none\ntwo\n", "one; two"},
    };
    char output[3 * HOST_REPORT_TEXT_SIZE], cause[HOST_REPORT_TEXT_SIZE] = "error ";
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++)
        assert_message(cases[i][0], 1, cases[i][1]);
    memset(cause + strlen(cause), 'x', sizeof cause - strlen(cause) - 1);
    snprintf(output, sizeof output, "%s and more\nlast\n", cause);
    assert_message(output, 1, cause);
}

static void test_when_the_probe_runs(void **state)
{
    struct probe_schedule schedule;
    (void)state;
    probe_schedule_init(&schedule, 0, 0);
    probe_schedule_record(&schedule, &failure, 1); /* the service has not started yet */
    assert_int_equal(schedule.result.outcome, HOOK_NONE);
    assert_false(probe_schedule_is_due(&schedule, 2));
    assert_true(probe_schedule_is_due(&schedule, 1 + PROBE_RETRY_MS));
    probe_schedule_record(&schedule, &success, 0);
    assert_false(probe_schedule_is_due(&schedule, PROBE_PERIOD_MAX_MS - 1));
    assert_true(probe_schedule_is_due(&schedule, PROBE_PERIOD_MAX_MS));

    schedule.rollout = failure.first + 1; /* its revision has not arrived */
    assert_true(probe_schedule_is_due(&schedule, PROBE_PERIOD_MS));
    probe_schedule_record(&schedule, &failure, 0);
    assert_true(probe_schedule_is_due(&schedule, PROBE_PERIOD_MS));

    schedule.rollout = failure.first;
    probe_schedule_restart(&schedule, 0);
    assert_false(probe_schedule_is_due(&schedule, PROBE_DELAY_MS - 1));
    assert_true(probe_schedule_is_due(&schedule, PROBE_DELAY_MS));
    assert_int_equal(schedule.passes, 1);
    probe_schedule_record(&schedule, &failure, 1); /* the service is still reloading */
    assert_int_equal(schedule.result.outcome, HOOK_NONE);
    assert_true(probe_schedule_is_due(&schedule, 1 + PROBE_RETRY_MS));
    probe_schedule_record(&schedule, &success, 2);
    probe_schedule_record(&schedule, &failure, 3); /* it was the old service that had passed */
    assert_int_equal(schedule.result.outcome, HOOK_FAILED);

    probe_schedule_restart(&schedule, 0);
    probe_schedule_record(&schedule, &failure, PROBE_GRACE_MS);
    assert_int_equal(schedule.result.outcome, HOOK_FAILED);
    assert_false(probe_schedule_is_due(&schedule, INT32_MAX));
    schedule.rollout = 0;
    for (int i = 0; i < 100; i++)
        probe_schedule_record(&schedule, &failure, 0);
    assert_false(probe_schedule_is_due(&schedule, PROBE_PERIOD_MS));
    assert_true(probe_schedule_is_due(&schedule, PROBE_PERIOD_MAX_MS));
}

/* Runs a probe that must be due, with result. Returns the outcome that counts afterwards. */
static enum hook_outcome probe(struct probe_schedule *schedule, const struct hook_status *result,
                               int64_t now_ms)
{
    assert_true(probe_schedule_is_due(schedule, now_ms));
    probe_schedule_begin(schedule);
    probe_schedule_record(schedule, result, now_ms);
    return schedule->result.outcome;
}

static void test_the_grace_after_a_change(void **state)
{
    static const struct {
        int64_t option_ms; /* --probe-grace; 0: the default */
        kv_rev rollout;
        int64_t grace_ms; /* expected */
    } cases[] = {{0, 0, 3000}, {0, 1, 10000}, {60000, 0, 60000}, {2000, 1, 2000}};
    struct probe_schedule schedule;
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        probe_schedule_init(&schedule, cases[i].option_ms, 0);
        schedule.rollout = cases[i].rollout;
        probe_schedule_restart(&schedule, 0);
        assert_int_equal(probe(&schedule, &failure, cases[i].grace_ms - PROBE_RETRY_MS), HOOK_NONE);
        assert_int_equal(probe(&schedule, &failure, cases[i].grace_ms), HOOK_FAILED);
    }
}

static void test_a_failure_counts_if_it_lasts_or_recurs(void **state)
{
    struct probe_schedule schedule;
    (void)state;
    probe_schedule_init(&schedule, 0, 0);
    schedule.rollout = failure.first;
    probe_schedule_begin(&schedule);
    /* The leader requests a test after this probe has begun, so the probe does not answer it. */
    schedule.test = 1;
    probe_schedule_record(&schedule, &success, 0);
    assert_int_equal(probe(&schedule, &failure, 0), HOOK_SUCCEEDED);
    assert_int_equal(probe(&schedule, &failure, 9000), HOOK_SUCCEEDED);
    assert_true(probe_schedule_is_testing(&schedule));

    struct probe_schedule lasting = schedule;
    assert_int_equal(probe(&lasting, &failure, 10000), HOOK_FAILED);
    lasting.test++;
    assert_false(probe_schedule_is_testing(&lasting));

    assert_int_equal(probe(&schedule, &success, 9500), HOOK_SUCCEEDED);
    assert_false(probe_schedule_is_testing(&schedule));
    assert_int_equal(probe(&schedule, &failure, 20000), HOOK_FAILED);
}

static void test_the_grace_of_a_rollout_that_is_learned_after_the_reload(void **state)
{
    struct probe_schedule schedule;
    (void)state;
    probe_schedule_init(&schedule, 0, 0);
    probe_schedule_restart(&schedule, 0);
    schedule.rollout = 6;
    assert_int_equal(probe(&schedule, &failure, PROBE_GRACE_MS - PROBE_RETRY_MS), HOOK_NONE);
    assert_int_equal(probe(&schedule, &failure, PROBE_GRACE_MS), HOOK_FAILED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_failure_survives_a_restart),
        cmocka_unit_test(test_every_torn_file_repeats_the_run),
        cmocka_unit_test(test_a_change_costs_the_same_in_a_large_tree),
        cmocka_unit_test(test_transcript),
        cmocka_unit_test(test_the_cause_is_reported),
        cmocka_unit_test(test_when_the_probe_runs),
        cmocka_unit_test(test_the_grace_after_a_change),
        cmocka_unit_test(test_a_failure_counts_if_it_lasts_or_recurs),
        cmocka_unit_test(test_the_grace_of_a_rollout_that_is_learned_after_the_reload),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
