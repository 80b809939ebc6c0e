/* The rules of cluster/fleet/rollout/steps.h. tests/sim/rollout has them together with faults. */
#include <stdio.h>

#include "cluster/command/fleet/policy_text.h"
#include "cluster/fleet/rollout/steps.h"
#include "tests/test.h"

enum { CLUSTER = 9, BASE = 10, TARGET = 12, HOSTS = 20, START_MS = 100000 };

struct fleet {
    struct rollout_record record;
    struct extent extent;
    struct buf folders, admitted;
    struct report_entry entries[HOSTS];
    struct roster_host hosts[HOSTS];
    char names[HOSTS][8];
    struct steps_clock clock;
    int64_t now_ms;
    struct steps_decision decision;
};

static void report(struct fleet *fleet, size_t host, kv_rev revision, enum hook_outcome outcome)
{
    fleet->entries[host].report = (struct host_report){
        .cluster_id = CLUSTER,
        .revision = revision,
        .hook = {outcome, revision, revision, .exit_status = 1, .message = "bad\nline"}};
}

static void set_steps(struct fleet *fleet, const char *steps)
{
    assert_int_equal(policy_parse_steps(bytes_of_text(steps), &fleet->record.policy, NULL), ERR_OK);
}

static int setup(void **state)
{
    struct fleet *fleet = *state = calloc(1, sizeof *fleet);
    struct history_difference changed = {.key = BYTES_LITERAL("/a/web/conf")};
    fleet->record = (struct rollout_record){.state = ROLLOUT_RUNNING,
                                            .confirmed = BASE,
                                            .base = BASE,
                                            .first = TARGET,
                                            .target = TARGET};
    set_steps(fleet, "1,25%,100%");
    extent_add(&fleet->extent, BYTES_LITERAL("/a/"),
               &(struct history_result){.differences = &changed, .count = 1});
    fleet->clock.began_ms = fleet->clock.admitted_ms = fleet->now_ms = START_MS;
    for (size_t i = 0; i < HOSTS; i++) {
        (void)snprintf(fleet->names[i], sizeof fleet->names[i], "h%zu", i);
        fleet->entries[i].id.size = 1;
        fleet->hosts[i] =
            (struct roster_host){.number = i + 1,
                                 .name = fleet->names[i],
                                 .group = "web",
                                 .prefix = BYTES_LITERAL("/a/"),
                                 .presence = {.entry = &fleet->entries[i], .is_connected = true}};
        report(fleet, i, BASE, HOOK_SUCCEEDED);
    }
    return 0;
}

static int teardown(void **state)
{
    struct fleet *fleet = *state;
    extent_release(&fleet->extent);
    buf_release(&fleet->folders);
    buf_release(&fleet->admitted);
    free(fleet);
    return 0;
}

/* Returns a bit for each admitted host. */
static unsigned decide(struct fleet *fleet)
{
    struct roster_view roster = {fleet->hosts, HOSTS, &(struct report_page){0}, CLUSTER,
                                 fleet->now_ms};
    struct steps_input input = {.folder = BYTES_LITERAL("/a/"),
                                .folders = buf_bytes(&fleet->folders),
                                .record = &fleet->record,
                                .admitted = {TARGET, buf_bytes(&fleet->admitted)},
                                .extent = &fleet->extent,
                                .roster = &roster};
    unsigned bits = 0;
    steps_decide(&input, &fleet->clock, &fleet->decision);
    fleet->record.step = fleet->decision.step;
    if (fleet->decision.hosts.size)
        buf_assign(&fleet->admitted, buf_bytes(&fleet->decision.hosts));
    buf_release(&fleet->decision.hosts);
    input.admitted.hosts = buf_bytes(&fleet->admitted);
    for (size_t i = 0; i < HOSTS; i++)
        bits |= (rollout_admitted_find(&input.admitted, i + 1) ? 1U : 0) << i;
    return bits;
}

static void succeed(struct fleet *fleet, size_t count)
{
    for (size_t i = 0; i < count; i++)
        report(fleet, i, TARGET, HOOK_SUCCEEDED);
}

static void each_step_waits_for_its_hosts_and_bakes(void **state)
{
    struct fleet *fleet = *state;
    const size_t counts[] = {1, 5, HOSTS};
    fleet->record.policy.bake_ms = 1000;
    for (size_t step = 0; step < ARRAY_COUNT(counts); step++) {
        unsigned admitted = (1U << counts[step]) - 1;
        assert_int_equal(decide(fleet), admitted);
        succeed(fleet, counts[step] - 1);
        fleet->now_ms += 5000;
        assert_int_equal(decide(fleet), admitted);
        assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_RESULTS);
        succeed(fleet, counts[step]);
        assert_int_equal(decide(fleet), admitted);
        fleet->now_ms += 999;
        assert_int_equal(decide(fleet), admitted);
        assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_BAKE);
        assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
        fleet->now_ms++;
    }
    decide(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_CONFIRM);
}

static void a_tolerated_failure_is_no_success(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.policy.max_failures = 1;
    assert_int_equal(decide(fleet), 1);
    report(fleet, 0, TARGET, HOOK_FAILED);
    assert_int_equal(decide(fleet), 3);
    assert_int_equal(fleet->decision.step, 0);
    report(fleet, 1, TARGET, HOOK_FAILED);
    assert_int_equal(decide(fleet), 3);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
    assert_string_equal(fleet->decision.cause,
                        "h0: exit status 1: bad line; h1: exit status 1: bad line");
}

static void hosts_that_cannot_judge_the_change_are_passed_over(void **state)
{
    struct fleet *fleet = *state;
    fleet->hosts[0].presence.is_connected = false;
    report(fleet, 1, BASE, HOOK_FAILED);
    fleet->hosts[2].prefix = BYTES_LITERAL("/a/db/");
    fleet->hosts[3].prefix = BYTES_LITERAL("/");
    rollout_folders_append(BYTES_LITERAL("/b/"), &fleet->folders);
    assert_int_equal(decide(fleet), 1U << 4);
    assert_int_equal(fleet->decision.progress.concerned, HOSTS - 4);
    assert_string_equal(fleet->decision.progress.excused_hosts,
                        "h0: absent; h1: exit status 1: bad line; h3: two policies concern it");
}

static void a_host_with_a_failed_state_is_first(void **state)
{
    struct fleet *fleet = *state;
    report(fleet, 7, TARGET - 1, HOOK_FAILED);
    assert_int_equal(decide(fleet), 1U << 7);
}

static void the_hosts_that_test_most_are_first(void **state)
{
    struct fleet *fleet = *state;
    set_steps(fleet, "2,100%");
    report(fleet, 0, BASE, HOOK_NONE);
    fleet->entries[9].report.has_probe = true;
    assert_int_equal(decide(fleet), 1U << 9 | 1U << 1);
}

static void a_bake_begins_again_without_its_host(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.policy.bake_ms = 1000;
    decide(fleet);
    succeed(fleet, 1);
    decide(fleet);
    fleet->hosts[0].number = 0; /* it is revoked */
    assert_int_equal(decide(fleet), 2);
    fleet->now_ms += 1000;
    succeed(fleet, 2);
    assert_int_equal(decide(fleet), 2);
    assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_BAKE);
}

static void failing_hosts_get_a_change_that_may_repair_them(void **state)
{
    struct fleet *fleet = *state;
    for (size_t i = 0; i < HOSTS; i++)
        report(fleet, i, BASE, HOOK_FAILED);
    assert_int_equal(decide(fleet), 1);
    succeed(fleet, 1);
    decide(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_CONFIRM);
}

static void a_group_must_have_a_success(void **state)
{
    struct fleet *fleet = *state;
    set_steps(fleet, "canary,100%");
    fleet->hosts[5].group = "canary";
    fleet->hosts[5].presence.is_connected = false;
    assert_int_equal(decide(fleet), 0);
    assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_HOSTS);
    fleet->hosts[5].presence.is_connected = true;
    assert_int_equal(decide(fleet), 1U << 5);
}

static void an_admitted_host_that_vanishes_has_failed(void **state)
{
    struct fleet *fleet = *state;
    assert_int_equal(decide(fleet), 1);
    fleet->hosts[0].presence.is_connected = false;
    fleet->hosts[0].presence.seen_ms = START_MS;
    fleet->now_ms += STEPS_PATIENCE_MS;
    decide(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
    fleet->now_ms++;
    decide(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
}

static void hosts_are_awaited_while_others_return(void **state)
{
    struct fleet *fleet = *state;
    set_steps(fleet, "100%");
    decide(fleet);
    for (size_t i = 0; i < HOSTS; i++)
        fleet->hosts[i].presence =
            (struct presence){.entry = &fleet->entries[i], .seen_ms = START_MS};
    decide(fleet);
    for (size_t i = 1; i < HOSTS; i++) {
        fleet->now_ms += STANDING_RECONNECT_MS;
        fleet->hosts[i].presence.is_connected = true;
        decide(fleet);
        assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
    }
    fleet->hosts[1].presence.is_connected = false;
    fleet->hosts[1].presence.seen_ms = fleet->now_ms;
    decide(fleet);
    fleet->now_ms += STANDING_RECONNECT_MS;
    fleet->hosts[1].presence.is_connected = true;
    decide(fleet);
    fleet->now_ms++;
    decide(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
    assert_string_equal(fleet->decision.cause, "h0: it has reached no member for 30 s");
}

static void a_bad_change_reaches_few_of_the_failing_hosts(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.policy.max_failures = 1;
    for (size_t i = 0; i < HOSTS; i++)
        report(fleet, i, BASE, HOOK_FAILED);
    assert_int_equal(decide(fleet), 1);
    report(fleet, 0, TARGET, HOOK_FAILED);
    assert_int_equal(decide(fleet), 3);
    report(fleet, 1, TARGET, HOOK_FAILED);
    assert_int_equal(decide(fleet), 3);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
}

static void a_bake_ends_only_after_a_recent_probe(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.policy.bake_ms = 8000;
    decide(fleet);
    succeed(fleet, 1);
    fleet->entries[0].report.hook.passes = 1;
    fleet->entries[0].probed_ms = fleet->now_ms;
    decide(fleet);
    fleet->now_ms += 9000;
    assert_int_equal(decide(fleet), 1);
    assert_string_equal(fleet->decision.progress.late_hosts, "h0: its probe has not ended");
    fleet->entries[0].probed_ms = fleet->now_ms;
    assert_int_not_equal(decide(fleet), 1);
}

static void a_host_that_a_failed_change_has_cut_off_is_not_replaced(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.result_count = 1;
    fleet->record.results[0] =
        (struct rollout_result){.outcome = ROLLOUT_FAILED, .first = BASE + 1, .target = BASE + 1};
    report(fleet, 7, BASE + 1, HOOK_SUCCEEDED);
    fleet->hosts[7].presence.is_connected = false;
    assert_int_equal(decide(fleet), 1U << 7);
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    assert_int_equal(decide(fleet), 1U << 7);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
}

static void a_key_with_the_name_of_the_folder_is_no_change(void **state)
{
    struct fleet *fleet = *state;
    struct history_difference keys[] = {{.key = BYTES_LITERAL("/a")},
                                        {.key = BYTES_LITERAL("/a/conf")}};
    for (size_t count = 1; count <= ARRAY_COUNT(keys); count++) {
        extent_release(&fleet->extent);
        extent_add(&fleet->extent, BYTES_LITERAL("/a/"),
                   &(struct history_result){.differences = keys, .count = count});
        assert_int_equal(extent_touches(&fleet->extent, BYTES_LITERAL("/")), count > 1);
        decide(fleet);
        assert_int_equal(fleet->decision.verdict, count > 1 ? STEPS_CONTINUE : STEPS_CONFIRM);
    }
}

#define WITH_FLEET(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_FLEET(each_step_waits_for_its_hosts_and_bakes),
        WITH_FLEET(a_tolerated_failure_is_no_success),
        WITH_FLEET(hosts_that_cannot_judge_the_change_are_passed_over),
        WITH_FLEET(a_host_with_a_failed_state_is_first),
        WITH_FLEET(the_hosts_that_test_most_are_first),
        WITH_FLEET(a_bake_begins_again_without_its_host),
        WITH_FLEET(failing_hosts_get_a_change_that_may_repair_them),
        WITH_FLEET(a_group_must_have_a_success),
        WITH_FLEET(an_admitted_host_that_vanishes_has_failed),
        WITH_FLEET(hosts_are_awaited_while_others_return),
        WITH_FLEET(a_bad_change_reaches_few_of_the_failing_hosts),
        WITH_FLEET(a_bake_ends_only_after_a_recent_probe),
        WITH_FLEET(a_host_that_a_failed_change_has_cut_off_is_not_replaced),
        WITH_FLEET(a_key_with_the_name_of_the_folder_is_no_change),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
