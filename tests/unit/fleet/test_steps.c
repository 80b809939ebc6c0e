/* The rules of cluster/fleet/rollout/steps.h. tests/sim/rollout has them together with faults.
 *
 * A rollout of /a/ takes 20 hosts, h0 to h19, from the revision BASE to TARGET. Its steps are 1, 5
 * and 20 hosts. A test changes the hosts' reports and the time, and calls decide, which plays the
 * leader. Most assertions compare the set of admitted hosts, with bit i for host i: 1 is h0, 2 is
 * h1, 3 is both, and 0x1f is the five hosts of the second step.
 *
 * Within the names below, a "test" is the leader's request that hosts run their commands on the
 * files that they have. A "lost" host is one that a failed attempt has left broken (losses.h). */
#include <stdio.h>

#include "cluster/command/fleet/policy_text.h"
#include "cluster/fleet/rollout/losses.h"
#include "cluster/fleet/rollout/waves.h"
#include "tests/test.h"

enum { CLUSTER = 9, BASE = 10, TARGET = 12, HOSTS = 20, START_MS = 100000 };

struct fleet {
    struct rollout_record record;
    struct change_extent extent;        /* the files that the change touches */
    struct buf folders, admitted, wave; /* as in steps_input; decide updates the last two */
    struct report_entry entries[HOSTS]; /* set by the test: what each host reports */
    struct roster_host hosts[HOSTS];    /* likewise, its record and its connection */
    char names[HOSTS][8];
    struct steps_clock clock;
    struct health health;
    int64_t now_ms;
    struct steps_decision decision; /* the result of the last decide */
    struct report_page members;
    struct roster_view roster;
    bool is_paused;
    struct wave_times times; /* of a way back */
    bool has_probes;         /* all hosts have --probe */
    kv_rev revision;         /* the store's; each input advances it */
    uint64_t test;           /* the last one that the leader has requested */
};

/* Lets host report that it shows revision, and that its command had this outcome on it. */
static void report(struct fleet *fleet, size_t host, kv_rev revision, enum hook_outcome outcome)
{
    fleet->entries[host].report = (struct host_report){
        .cluster_id = CLUSTER,
        .revision = revision,
        .hook = {outcome, revision, revision, .exit_status = 1, .message = "bad\nline"},
        .has_probe = fleet->has_probes,
        .tested = fleet->entries[host].report.tested};
    if (fleet->has_probes)
        fleet->entries[host].report.hook.command = HOOK_PROBE;
}

static void set_steps(struct fleet *fleet, const char *steps)
{
    assert_int_equal(policy_parse_steps(bytes_of_text(steps), &fleet->record.policy, NULL), ERR_OK);
}

static int teardown(void **state)
{
    struct fleet *fleet = *state;
    extent_release(&fleet->extent);
    buf_release(&fleet->folders);
    buf_release(&fleet->admitted);
    buf_release(&fleet->wave);
    health_release(&fleet->health);
    free(fleet);
    return 0;
}

static struct steps_input input_of(struct fleet *fleet)
{
    fleet->roster =
        (struct roster_view){fleet->hosts, HOSTS, &fleet->members, CLUSTER, fleet->now_ms};
    return (struct steps_input){.folder = BYTES_LITERAL("/a/"),
                                .folders = buf_bytes(&fleet->folders),
                                .record = &fleet->record,
                                .admitted = {.target = fleet->record.target,
                                             .hosts = buf_bytes(&fleet->admitted),
                                             .test = fleet->test,
                                             .wave = buf_bytes(&fleet->wave)},
                                .is_paused = fleet->is_paused,
                                .extent = &fleet->extent,
                                .roster = &fleet->roster,
                                .revision = ++fleet->revision};
}

static unsigned bits_of(const struct buf *list)
{
    unsigned bits = 0;
    for (size_t i = 0; i < HOSTS; i++)
        if (rollout_admitted_find(&(struct rollout_admitted){.hosts = buf_bytes(list)}, i + 1))
            bits |= 1U << i;
    return bits;
}

/* Runs one decision, and stores its results as the leader does. Returns a bit for each admitted
 * host. */
static unsigned decide(struct fleet *fleet)
{
    struct steps_input input = input_of(fleet);
    losses_review(&fleet->record.losses, &input);
    steps_decide(&input, &fleet->clock, &fleet->health, &fleet->decision);
    fleet->test = fleet->decision.test;
    fleet->record.step = fleet->decision.step;
    fleet->record.progress = fleet->decision.progress;
    if (fleet->decision.hosts.size) {
        buf_assign(&fleet->admitted, buf_bytes(&fleet->decision.hosts));
        buf_assign(&fleet->wave, buf_bytes(&fleet->decision.wave));
    }
    steps_decision_release(&fleet->decision);
    return bits_of(&fleet->admitted);
}

static void disconnect(struct fleet *fleet, size_t host)
{
    fleet->hosts[host].presence.is_connected = false;
    fleet->hosts[host].presence.seen_ms = fleet->now_ms;
}

/* The first count hosts report a success with TARGET. */
static void succeed(struct fleet *fleet, size_t count)
{
    for (size_t i = 0; i < count; i++)
        report(fleet, i, TARGET, HOOK_SUCCEEDED);
}

/* Begins a new attempt that sets one file to content, and a second file to other unless that is 0.
 * The numbers are digests, so an attempt with the same number repeats that change. */
static void begin(struct fleet *fleet, uint64_t content, uint64_t other)
{
    struct history_difference files[] = {{.key = BYTES_LITERAL("/a/web/conf"), .digest = content},
                                         {.key = BYTES_LITERAL("/a/web/more"), .digest = other}};
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        files[i].aspects = HISTORY_EXISTENCE;
        files[i].after.exists = true;
    }
    extent_release(&fleet->extent);
    extent_add(&fleet->extent, BYTES_LITERAL("/a/"),
               &(struct history_result){.differences = files, .count = other ? 2 : 1});
    fleet->record.first = fleet->record.target = ++fleet->revision;
    fleet->record.step = 0;
    fleet->clock = (struct steps_clock){.began_ms = fleet->now_ms, .admitted_ms = fleet->now_ms};
    fleet->test = 0;
    buf_clear(&fleet->admitted);
    buf_clear(&fleet->wave);
    decide(fleet);
}

static int setup(void **state)
{
    struct fleet *fleet = *state = calloc(1, sizeof *fleet);
    fleet->record =
        (struct rollout_record){.state = ROLLOUT_RUNNING, .confirmed = BASE, .base = BASE};
    set_steps(fleet, "1,25%,100%");
    fleet->now_ms = START_MS;
    fleet->revision = TARGET - 1;
    fleet->members =
        (struct report_page){.source_count = 1, .sources = {{.id = 1, .complete_ms = INT64_MAX}}};
    for (size_t i = 0; i < HOSTS; i++) {
        (void)snprintf(fleet->names[i], sizeof fleet->names[i], "h%zu", i);
        fleet->entries[i].id.size = 1;
        fleet->hosts[i] = (struct roster_host){.number = i + 1,
                                               .name = fleet->names[i],
                                               .group = "web",
                                               .prefix = BYTES_LITERAL("/a/"),
                                               .presence = {.entry = &fleet->entries[i],
                                                            .member = &fleet->members.sources[0],
                                                            .is_connected = true}};
        report(fleet, i, BASE, HOOK_SUCCEEDED);
    }
    begin(fleet, 1, 0);
    return 0;
}

/* The connected hosts from first on answer the test. Returns as decide. */
static unsigned answer(struct fleet *fleet, size_t first)
{
    for (size_t i = first; i < HOSTS; i++)
        if (fleet->hosts[i].presence.is_connected)
            fleet->entries[i].report.tested = fleet->test;
    return decide(fleet);
}

/* Like decide, with hosts that answer each test at once. */
static unsigned advance(struct fleet *fleet)
{
    uint64_t test = fleet->test;
    unsigned bits = answer(fleet, 0);
    return fleet->test == test ? bits : answer(fleet, 0);
}

static void each_step_waits_for_its_hosts_and_bakes(void **state)
{
    struct fleet *fleet = *state;
    const size_t counts[] = {1, 5, HOSTS};
    fleet->record.policy.bake_ms = 1000;
    for (size_t step = 0; step < ARRAY_COUNT(counts); step++) {
        unsigned admitted = (1U << counts[step]) - 1;
        assert_int_equal(advance(fleet), admitted);
        succeed(fleet, counts[step] - 1);
        fleet->now_ms += 5000;
        assert_int_equal(advance(fleet), admitted);
        assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_RESULTS);
        succeed(fleet, counts[step]);
        assert_int_equal(advance(fleet), admitted);
        fleet->now_ms += 999;
        assert_int_equal(advance(fleet), admitted);
        assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_BAKE);
        assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
        fleet->now_ms++;
    }
    advance(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_CONFIRM);
}

static void a_tolerated_failure_is_no_success(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.policy.max_failures = 1;
    assert_int_equal(advance(fleet), 1);
    report(fleet, 0, TARGET, HOOK_FAILED);
    assert_int_equal(advance(fleet), 3);
    assert_int_equal(fleet->decision.step, 0);
    report(fleet, 1, TARGET, HOOK_FAILED);
    assert_int_equal(advance(fleet), 3);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
    assert_string_equal(fleet->decision.cause,
                        "h0: exit status 1: bad line; h1: exit status 1: bad line");
}

static void hosts_that_cannot_judge_the_change_are_passed_over(void **state)
{
    struct fleet *fleet = *state;
    /* h0 is absent, h1 fails already, the change does not touch h2, and the prefix of h3 also
     * contains the folder of another policy. */
    fleet->hosts[0].presence.is_connected = false;
    report(fleet, 1, BASE, HOOK_FAILED);
    fleet->hosts[2].prefix = BYTES_LITERAL("/a/db/");
    fleet->hosts[3].prefix = BYTES_LITERAL("/");
    rollout_folders_append(BYTES_LITERAL("/b/"), &fleet->folders);
    assert_int_equal(advance(fleet), 1U << 4);
    assert_int_equal(fleet->decision.progress.concerned, HOSTS - 4);
    assert_string_equal(fleet->decision.progress.excused_hosts,
                        "h0: absent; h1: exit status 1: bad line; h3: two policies concern it");
}

static void a_host_with_a_failed_state_is_first(void **state)
{
    struct fleet *fleet = *state;
    report(fleet, 7, TARGET - 1, HOOK_FAILED);
    /* The others wait for its test. */
    for (size_t i = 0; i < HOSTS; i++)
        fleet->entries[i].report.tested = i == 7 ? 0 : fleet->test;
    assert_int_equal(decide(fleet), 0);
    report(fleet, 7, TARGET - 1, HOOK_SUCCEEDED);
    assert_int_equal(advance(fleet), 1U << 7);
}

static void the_hosts_that_test_most_are_first(void **state)
{
    struct fleet *fleet = *state;
    set_steps(fleet, "2,100%");
    report(fleet, 0, BASE, HOOK_NONE);
    fleet->entries[9].report.has_probe = true;
    assert_int_equal(advance(fleet), 1U << 9 | 1U << 1);
}

static void a_bake_begins_again_without_its_host(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.policy.bake_ms = 1000;
    advance(fleet);
    succeed(fleet, 1);
    advance(fleet);
    fleet->hosts[0].number = 0; /* it is revoked */
    assert_int_equal(advance(fleet), 2);
    fleet->now_ms += 1000;
    succeed(fleet, 2);
    assert_int_equal(advance(fleet), 2);
    assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_BAKE);
}

static void failing_hosts_get_a_change_that_may_repair_them(void **state)
{
    struct fleet *fleet = *state;
    for (size_t i = 0; i < HOSTS; i++)
        report(fleet, i, BASE, HOOK_FAILED);
    assert_int_equal(advance(fleet), 1);
    succeed(fleet, 1);
    advance(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_CONFIRM);
}

static void a_group_must_have_a_success(void **state)
{
    struct fleet *fleet = *state;
    set_steps(fleet, "canary,100%");
    fleet->hosts[5].group = "canary";
    fleet->hosts[5].presence.is_connected = false;
    assert_int_equal(advance(fleet), 0);
    assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_HOSTS);
    fleet->hosts[5].presence.is_connected = true;
    assert_int_equal(advance(fleet), 1U << 5);
}

static void an_admitted_host_that_vanishes_has_failed(void **state)
{
    struct fleet *fleet = *state;
    assert_int_equal(advance(fleet), 1);
    fleet->hosts[0].presence.is_connected = false;
    fleet->hosts[0].presence.seen_ms = START_MS;
    fleet->now_ms += STEPS_PATIENCE_MS;
    advance(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
    fleet->now_ms++;
    advance(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
}

static void hosts_are_awaited_while_others_return(void **state)
{
    struct fleet *fleet = *state;
    set_steps(fleet, "95%,100%"); /* the last step would tolerate one silent host */
    advance(fleet);
    for (size_t i = 0; i < HOSTS; i++)
        disconnect(fleet, i);
    advance(fleet);
    for (size_t i = 1; i < HOSTS; i++) {
        fleet->now_ms += STANDING_RECONNECT_MS;
        fleet->hosts[i].presence.is_connected = true;
        advance(fleet);
        assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
    }
    /* A host that leaves and returns a second time does not prolong the wait for h0. */
    disconnect(fleet, 1);
    advance(fleet);
    fleet->now_ms += STANDING_RECONNECT_MS;
    fleet->hosts[1].presence.is_connected = true;
    advance(fleet);
    fleet->now_ms++;
    advance(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
    assert_string_equal(fleet->decision.cause, "h0: it has reached no member for 30 s");
}

static void a_bad_change_reaches_few_of_the_failing_hosts(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.policy.max_failures = 1;
    for (size_t i = 0; i < HOSTS; i++)
        report(fleet, i, BASE, HOOK_FAILED);
    assert_int_equal(advance(fleet), 1);
    report(fleet, 0, TARGET, HOOK_FAILED);
    assert_int_equal(advance(fleet), 3);
    report(fleet, 1, TARGET, HOOK_FAILED);
    assert_int_equal(advance(fleet), 3);
    assert_int_equal(fleet->decision.verdict, STEPS_INCONCLUSIVE);
}

static void each_retry_selects_another_failing_host(void **state)
{
    struct fleet *fleet = *state;
    for (size_t i = 0; i < HOSTS; i++)
        report(fleet, i, BASE, HOOK_FAILED);
    for (size_t retries = 0; retries <= HOSTS; retries++) {
        for (int repeats = 0; repeats < 2; repeats++) {
            assert_int_equal(advance(fleet), 1U << retries % HOSTS);
            buf_clear(&fleet->admitted);
        }
        losses_retry(&fleet->record.losses);
    }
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
        advance(fleet);
        assert_int_equal(fleet->decision.verdict, count > 1 ? STEPS_CONTINUE : STEPS_CONFIRM);
    }
}

/* ---- tests, outages and losses ---- */

static unsigned show_target(struct fleet *fleet, size_t host, enum hook_outcome outcome)
{
    report(fleet, host, fleet->record.target, outcome);
    return decide(fleet);
}

static void stop(struct fleet *fleet, size_t host)
{
    fleet->entries[host].report.has_stopped = true;
    disconnect(fleet, host);
    decide(fleet);
}

/* Ends the attempt unconfirmed, which lists its hosts as lost. The record is encoded and decoded,
 * as if another leader read it. */
static void end_attempt(struct fleet *fleet)
{
    struct steps_input input = input_of(fleet);
    struct buf stored = {0};
    fleet->record.shutdowns += fleet->decision.is_shutdown;
    losses_add(&fleet->record.losses, &input);
    rollout_record_encode(&fleet->record, &stored);
    assert_true(rollout_record_decode(buf_bytes(&stored), &fleet->record));
    buf_release(&stored);
}

/* Asserts that only host is admitted, lets it fail with the target, and expects verdict. It goes on
 * failing after its return to the confirmed files, so it stays lost. */
static void lose_with(struct fleet *fleet, size_t host, unsigned verdict)
{
    assert_int_equal(answer(fleet, 0), 1U << host);
    show_target(fleet, host, HOOK_FAILED);
    assert_int_equal(fleet->decision.verdict, verdict);
    end_attempt(fleet);
    report(fleet, host, ++fleet->revision, HOOK_FAILED);
}

static void lose(struct fleet *fleet, size_t host)
{
    lose_with(fleet, host, STEPS_FAIL);
}

static void a_host_tests_the_confirmed_files_first(void **state)
{
    struct fleet *fleet = *state;
    /* h0 and h1 would be first, but do not answer. h2 is admitted when their time is up. */
    assert_int_equal(answer(fleet, 2), 0);
    assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_TESTS);
    report(fleet, 0, BASE, HOOK_FAILED);
    assert_int_equal(decide(fleet), 0);
    fleet->now_ms += STEPS_TEST_MS + 1;
    assert_int_equal(decide(fleet), 1U << 2);
}

static void a_success_needs_a_round_trip_after_the_bake(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.policy.bake_ms = 1000;
    answer(fleet, 0);
    show_target(fleet, 0, HOOK_SUCCEEDED);
    answer(fleet, 0);
    fleet->now_ms += 1000;
    decide(fleet);
    /* All hosts but h0 answer the test that follows the bake. */
    assert_int_equal(answer(fleet, 1), 1);
    assert_int_equal(fleet->decision.progress.applied, 1);
    assert_int_equal(answer(fleet, 0), 0x1f);
}

static void the_first_host_is_expected_to_reconnect(void **state)
{
    struct fleet *fleet = *state;
    answer(fleet, 0);
    disconnect(fleet, 0);
    decide(fleet);
    assert_string_equal(fleet->decision.progress.late_hosts, "h0: a new connection is expected");
    fleet->now_ms += STANDING_RECONNECT_MS + 1;
    decide(fleet);
    assert_string_equal(fleet->decision.progress.late_hosts, "h0: not connected");
}

static void a_clean_stop_is_no_verdict(void **state)
{
    struct fleet *fleet = *state;
    set_steps(fleet, "100%");
    answer(fleet, 0);
    succeed(fleet, HOSTS);
    stop(fleet, 3);
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    answer(fleet, 0);
    assert_int_equal(fleet->decision.verdict, STEPS_CONFIRM);
}

static void a_change_that_stops_hosts_gets_three_attempts(void **state)
{
    struct fleet *fleet = *state;
    set_steps(fleet, "2,100%");
    for (size_t host = 0; host < 6; host += 2) {
        answer(fleet, 0);
        stop(fleet, host);
        assert_int_equal(decide(fleet), 3U << host);
        stop(fleet, host + 1);
        assert_int_equal(fleet->decision.verdict, host < 4 ? STEPS_RESTART : STEPS_INCONCLUSIVE);
        end_attempt(fleet);
        assert_int_equal(fleet->record.losses.count, host == 4);
        begin(fleet, 1, 0);
    }
    assert_int_equal(answer(fleet, 0), 0);
    assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_LOST);
    begin(fleet, 2, 0);
    assert_int_equal(answer(fleet, 0), 3U << 6);
}

static void an_outage_is_awaited_and_blames_no_host(void **state)
{
    struct fleet *fleet = *state;
    struct report_source *member = &fleet->members.sources[0];
    answer(fleet, 0);
    disconnect(fleet, 0);
    member->complete_ms = member->heard_ms = fleet->now_ms;
    for (int phase = 0; phase < 4; phase++) { /* silent and then back, twice */
        fleet->now_ms += OUTAGE_PATIENCE_MS;
        assert_int_equal(decide(fleet), 1);
        assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
        assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_OUTAGE);
        member->heard_ms = fleet->now_ms;
        member->complete_ms = phase == 1 ? fleet->now_ms : INT64_MAX;
        decide(fleet);
    }
    fleet->now_ms++;
    decide(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_RESTART);
}

static void a_host_that_is_cut_off_blocks_only_its_change(void **state)
{
    struct fleet *fleet = *state;
    answer(fleet, 0);
    disconnect(fleet, 0);
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    decide(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
    end_attempt(fleet);
    /* This target contains the change that has cut h0 off. The next one does not. */
    begin(fleet, 1, 7);
    assert_int_equal(answer(fleet, 0), 0);
    assert_string_equal(fleet->record.losses.lost_hosts, "h0: not connected");
    begin(fleet, 2, 7);
    assert_int_equal(answer(fleet, 0), 2);
}

static void repeats_reach_only_the_lost_host(void **state)
{
    struct fleet *fleet = *state;
    for (int repeat = 0; repeat < 3; repeat++) {
        lose(fleet, 0);
        begin(fleet, 1, 0);
    }
    assert_int_equal(fleet->record.losses.count, 1);
    fleet->hosts[0].number = 0; /* it is revoked */
    assert_int_equal(answer(fleet, 0), 2);
}

static void after_two_losses_a_lost_host_must_succeed(void **state)
{
    struct fleet *fleet = *state;
    for (size_t host = 0; host < 2; host++) {
        lose(fleet, host);
        begin(fleet, host + 2, 0);
    }
    assert_int_equal(answer(fleet, 0), 1);
    assert_int_equal(show_target(fleet, 0, HOOK_FAILED), 3);
    assert_int_equal(show_target(fleet, 1, HOOK_FAILED), 3);
    assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_LOST);
    assert_int_equal(show_target(fleet, 1, HOOK_SUCCEEDED), 3);
    /* The second step: five hosts besides h0, which fails. */
    assert_int_equal(answer(fleet, 0), 0x3f);
}

static void a_failing_host_that_was_tried_counts_towards_two_losses(void **state)
{
    struct fleet *fleet = *state;
    kv_rev base = fleet->record.base;
    for (size_t i = 0; i < HOSTS; i++)
        report(fleet, i, base, HOOK_FAILED);
    lose_with(fleet, 0, STEPS_INCONCLUSIVE);
    for (size_t i = 1; i < HOSTS; i++)
        report(fleet, i, base, HOOK_SUCCEEDED);
    begin(fleet, 1, 0);
    lose(fleet, 1);
    begin(fleet, 2, 0);
    assert_int_equal(answer(fleet, 0), 1);
}

static void a_lost_host_recovers_by_its_probe_despite_a_broken_check(void **state)
{
    struct fleet *fleet = *state;
    lose(fleet, 0);
    begin(fleet, 2, 0);
    fleet->entries[0].report.has_probe = true;
    fleet->entries[0].report.hook.command = HOOK_CHECK;
    assert_int_equal(answer(fleet, 0), 2);
    assert_int_equal(fleet->record.losses.count, 0);
}

static void a_host_that_rejects_an_earlier_return_is_failing(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.returned = BASE + 2;
    fleet->entries[0].report.rejection = (struct hook_status){
        .outcome = HOOK_FAILED, .command = HOOK_CHECK, .first = BASE + 1, .last = BASE + 1};
    assert_int_equal(answer(fleet, 0), 2);
}

static void a_host_that_has_recovered_is_first_again(void **state)
{
    struct fleet *fleet = *state;
    fleet->entries[7].report.has_probe = true;
    lose(fleet, 7);
    fleet->record.base = fleet->record.confirmed = fleet->revision;
    report(fleet, 7, fleet->revision, HOOK_SUCCEEDED);
    begin(fleet, 2, 0);
    assert_int_equal(fleet->record.losses.count, 0);
    assert_int_equal(answer(fleet, 0), 1U << 7);
}

static void a_percentage_is_of_the_admitted_hosts(void **state)
{
    struct fleet *fleet = *state;
    /* Of 10 admitted hosts: one failure, but not two. */
    fleet->record.policy.max_failures_percent = 19;
    set_steps(fleet, "10,100%");
    answer(fleet, 0);
    show_target(fleet, 0, HOOK_FAILED);
    assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
    show_target(fleet, 1, HOOK_FAILED);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
}

static void a_cloned_host_gives_no_verdict(void **state)
{
    struct fleet *fleet = *state;
    answer(fleet, 0);
    fleet->hosts[0].presence.is_cloned = true;
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    assert_int_equal(show_target(fleet, 0, HOOK_SUCCEEDED), 3);
}

static void only_a_lasting_problem_is_a_failure(void **state)
{
    struct fleet *fleet = *state;
    answer(fleet, 0);
    show_target(fleet, 0, HOOK_SUCCEEDED);
    fleet->entries[0].report.problem[0] = 'x';
    for (int connection = 0; connection < 2; connection++) {
        fleet->now_ms += STEPS_PATIENCE_MS + 1;
        fleet->entries[0].connected_ms = fleet->now_ms;
        decide(fleet);
        assert_int_equal(fleet->decision.verdict, connection ? STEPS_FAIL : STEPS_CONTINUE);
    }
}

static void a_return_is_a_failure_except_after_an_outage(void **state)
{
    struct fleet *fleet = *state;
    answer(fleet, 0);
    report(fleet, 0, TARGET + 1, HOOK_SUCCEEDED);
    fleet->entries[0].report.returned_to = BASE;
    decide(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
    fleet->members.sources[0].started_ms = fleet->now_ms;
    decide(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_RESTART);
}

#define WITH_FLEET(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

static void a_failing_host_is_admitted_only_after_its_test(void **state)
{
    struct fleet *fleet = *state;
    for (size_t i = 0; i < HOSTS; i++)
        report(fleet, i, BASE, HOOK_FAILED);
    assert_int_equal(decide(fleet), 0);
    assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_TESTS);
    fleet->entries[0].report.tested = fleet->test;
    assert_int_equal(decide(fleet), 1);
}

static void a_loss_without_a_changed_file_has_no_repeat(void **state)
{
    struct fleet *fleet = *state;
    struct history_difference touched = {.key = BYTES_LITERAL("/a/conf"), .aspects = HISTORY_MTIME};
    extent_release(&fleet->extent);
    extent_add(&fleet->extent, BYTES_LITERAL("/a/"),
               &(struct history_result){.differences = &touched, .count = 1});
    lose(fleet, 0);
    begin(fleet, 1, 0);
    assert_int_equal(answer(fleet, 0), 1U << 1);
}

static void a_host_that_connects_late_is_tested_and_counts(void **state)
{
    struct fleet *fleet = *state;
    for (size_t i = 0; i < HOSTS; i++)
        disconnect(fleet, i);
    fleet->now_ms += STEPS_TEST_MS + 1;
    decide(fleet);
    fleet->hosts[0].presence.is_connected = true;
    fleet->entries[0].connected_ms = fleet->now_ms;
    fleet->entries[0].report.problem[0] = 'x'; /* of its last connection */
    assert_int_equal(decide(fleet), 0);
    fleet->entries[0].report.problem[0] = '\0';
    assert_int_equal(decide(fleet), 0);
    lose(fleet, 0);
}

static void an_old_loss_blocks_only_its_own_change(void **state)
{
    struct fleet *fleet = *state;
    for (size_t host = 0; host < 3; host++) {
        lose(fleet, host);
        losses_confirm(&fleet->record.losses);
        begin(fleet, host + 2, 0);
    }
    begin(fleet, 2, 0);
    assert_int_equal(answer(fleet, 0), 1U << 1);
}

static void the_clean_stops_of_release_0_5_block_nothing(void **state)
{
    struct fleet *fleet = *state;
    struct buf stored = {0};
    rollout_record_encode(&fleet->record, &stored);
    for (size_t host = 0; host < 2; host++) {
        /* A Loss of proto/schema/rollout.proto as 0.5 wrote it: target 11, the kind "clean stops",
         * and one host, whose number follows. */
        buf_append(&stored, BYTES_LITERAL("\xc2\x01\x0e\x08\x0b\x20\x01\x1a\x08"));
        buf_append_be64(&stored, host + 1);
        stop(fleet, host);
    }
    assert_true(rollout_record_decode(buf_bytes(&stored), &fleet->record));
    buf_release(&stored);
    assert_int_equal(fleet->record.losses.count, 2);
    assert_int_equal(answer(fleet, 0), 1U << 2);
    assert_int_equal(fleet->record.losses.lost, 0);
}

/* ---- silence in the last step ---- */

static void silence_in_last_step(struct fleet *fleet, size_t count)
{
    set_steps(fleet, "100%");
    answer(fleet, 0);
    succeed(fleet, HOSTS);
    for (size_t i = 0; i < count; i++)
        disconnect(fleet, i);
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    decide(fleet);
}

static void a_silent_minority_prolongs_the_last_bake(void **state)
{
    struct fleet *fleet = *state;
    silence_in_last_step(fleet, HOSTS / 2 - 1);
    fleet->now_ms += ROLLOUT_SILENCE_MS - 1;
    answer(fleet, 0);
    assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_BAKE);
    fleet->now_ms++;
    decide(fleet);
    answer(fleet, 0);
    assert_int_equal(fleet->decision.verdict, STEPS_CONFIRM);
    assert_int_equal(fleet->decision.progress.silent, HOSTS / 2 - 1);
    assert_non_null(strstr(fleet->decision.cause, "h0: not connected"));
}

static void a_silent_half_fails_the_last_step(void **state)
{
    struct fleet *fleet = *state;
    silence_in_last_step(fleet, HOSTS / 2);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
}

static void tolerated_silence_prolongs_nothing(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.policy.max_failures = 1;
    silence_in_last_step(fleet, 1);
    answer(fleet, 0);
    assert_int_equal(fleet->decision.verdict, STEPS_CONFIRM);
}

/* ---- hosts that fail without the change ---- */

static void add_probes(struct fleet *fleet)
{
    fleet->has_probes = true;
    for (size_t i = 0; i < HOSTS; i++)
        report(fleet, i, BASE, HOOK_SUCCEEDED);
}

/* The first host succeeds with the change, while the last count hosts begin to fail without it, as
 * if it took their resources (health.h). Returns the hosts of the second step. */
static unsigned starve(struct fleet *fleet, size_t count)
{
    assert_int_equal(answer(fleet, 0), 1);
    for (size_t i = HOSTS - count; i < HOSTS; i++)
        report(fleet, i, BASE, HOOK_FAILED);
    show_target(fleet, 0, HOOK_SUCCEEDED);
    return answer(fleet, 0);
}

static void the_first_admission_waits_briefly_for_all_probes(void **state)
{
    struct fleet *fleet = *state;
    add_probes(fleet);
    fleet->entries[0].report.tested = fleet->test;
    fleet->now_ms += HEALTH_WAIT_MS - 1;
    assert_int_equal(decide(fleet), 0);
    fleet->now_ms++;
    assert_int_equal(decide(fleet), 1);
}

static void a_tenth_may_begin_to_fail(void **state)
{
    add_probes(*state);
    assert_int_equal(starve(*state, 2), 0x1f);
}

static void victims_are_next_also_in_an_early_repeat(void **state)
{
    struct fleet *fleet = *state;
    add_probes(fleet);
    for (uint64_t other = 1; other <= 2; other++) {
        /* Three of 20 is more than a tenth, so the second step has these victims, h0 and h1. */
        assert_int_equal(starve(fleet, 3), 7U << (HOSTS - 3) | 3);
        show_target(fleet, HOSTS - 1, HOOK_FAILED);
        assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
        fleet->now_ms += other == 1 ? HEALTH_KEPT_MS : HEALTH_KEPT_MS + 1;
        begin(fleet, 1, other);
    }
    assert_int_equal(starve(fleet, 3), 0x1f); /* it is forgotten that they were healthy */
}

static void a_repeat_in_an_incident_is_inconclusive(void **state)
{
    struct fleet *fleet = *state;
    add_probes(fleet);
    starve(fleet, HOSTS - 1);
    report(fleet, 0, BASE, HOOK_FAILED);
    begin(fleet, 1, 1);
    lose_with(fleet, 0, STEPS_INCONCLUSIVE);
}

/* ---- sync clients ---- */

/* Like show_target, for a sync client whose output is still that of BASE. */
static unsigned show_no_effect(struct fleet *fleet, size_t host, enum hook_outcome outcome)
{
    report(fleet, host, fleet->record.target, outcome);
    fleet->entries[host].report.output_changed = BASE;
    return decide(fleet);
}

static void an_unaffected_host_is_replaced_and_never_blamed(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.policy.max_failures_percent = 50;
    assert_int_equal(answer(fleet, 0), 1);
    assert_int_equal(show_no_effect(fleet, 0, HOOK_SUCCEEDED), 3);
    assert_int_equal(show_no_effect(fleet, 1, HOOK_FAILED), 7);
    disconnect(fleet, 0);
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    assert_int_equal(decide(fleet), 7);
    assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
    show_target(fleet, 2, HOOK_FAILED);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
    end_attempt(fleet);
    assert_int_equal(fleet->record.losses.attempts[0].hosts.count, 1);
}

static void a_change_without_effect_needs_no_bake_and_one_test(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.policy.bake_ms = 1000;
    fleet->record.policy.steps[0] = (struct rollout_step){ROLLOUT_STEP_GROUP, 1, "canary"};
    fleet->hosts[0].group = fleet->hosts[HOSTS - 1].group = "canary";
    fleet->hosts[HOSTS - 1].presence.has_left = true;
    stop(fleet, HOSTS - 1);
    answer(fleet, 0);
    assert_int_equal(show_no_effect(fleet, 0, HOOK_SUCCEEDED), 1);
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    for (size_t i = 1; i < HOSTS - 1; i++) {
        assert_int_equal(decide(fleet), (2U << i) - 1);
        assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
        show_no_effect(fleet, i, HOOK_SUCCEEDED);
    }
    assert_int_equal(fleet->decision.verdict, STEPS_CONFIRM);
    assert_int_equal(fleet->decision.progress.unaffected, HOSTS - 1);
}

/* The last two hosts vanish and all others are unaffected, so nobody has tried the change. */
static void hold_for_two_hosts(struct fleet *fleet)
{
    answer(fleet, 0);
    for (size_t i = HOSTS - 2; i < HOSTS; i++) {
        disconnect(fleet, i);
        fleet->entries[i].report.tested = 0;
    }
    for (size_t i = 0; i < HOSTS - 2; i++)
        show_no_effect(fleet, i, HOOK_SUCCEEDED);
    fleet->now_ms += STEPS_TEST_MS + 1;
    decide(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
    assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_VANISHED);
}

static void vanished_hosts_test_a_change_one_by_one(void **state)
{
    struct fleet *fleet = *state;
    hold_for_two_hosts(fleet);
    for (size_t i = HOSTS - 2; i < HOSTS; i++) {
        fleet->hosts[i].presence.is_connected = true;
        fleet->entries[i].connected_ms = fleet->now_ms;
    }
    assert_int_equal(decide(fleet), (1U << (HOSTS - 2)) - 1);
    assert_int_equal(answer(fleet, 0), (1U << (HOSTS - 1)) - 1);
}

static void no_change_is_held_for_ephemeral_hosts(void **state)
{
    struct fleet *fleet = *state;
    hold_for_two_hosts(fleet);
    fleet->hosts[HOSTS - 1].is_ephemeral = fleet->hosts[HOSTS - 2].is_ephemeral = true;
    decide(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_CONFIRM);
}

static void a_sync_client_precedes_a_mount(void **state)
{
    struct fleet *fleet = *state;
    fleet->entries[2].report.output_changed = BASE; /* only sync clients report this */
    assert_int_equal(answer(fleet, 0), 4);
}

static void a_sync_client_that_cannot_install_is_not_replaced(void **state)
{
    struct fleet *fleet = *state;
    assert_int_equal(answer(fleet, 0), 1);
    fleet->entries[0].report.output_changed = BASE;
    fleet->entries[0].report.problem[0] = 'x';
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    assert_int_equal(decide(fleet), 1);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
}

static void only_a_step_with_an_affected_host_bakes(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.policy.bake_ms = 1000;
    answer(fleet, 0);
    show_target(fleet, 0, HOOK_SUCCEEDED);
    fleet->now_ms += 1000;
    decide(fleet);
    assert_int_equal(answer(fleet, 0), 31);
    for (size_t i = 1; i < HOSTS; i++)
        show_no_effect(fleet, i, HOOK_SUCCEEDED);
    assert_int_equal(fleet->decision.verdict, STEPS_CONFIRM);
}

static void a_one_shot_host_is_not_admitted_nor_forgiven(void **state)
{
    struct fleet *fleet = *state;
    fleet->hosts[0].presence.is_one_shot = true;
    lose(fleet, 1);
    fleet->hosts[1].presence.is_one_shot = true;
    begin(fleet, 1, 0);
    assert_int_equal(answer(fleet, 0), 0);
    assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_LOST);
}

/* ---- hosts that show a part of the folder ---- */

/* Only h7 and h8 show the folder that the change edits. */
static void divide_services(struct fleet *fleet)
{
    for (size_t i = 0; i < HOSTS; i++)
        fleet->hosts[i].shown = bytes_of_text(i == 7 || i == 8 ? "/a/web/" : "/a/db/");
}

static void a_step_needs_a_host_that_shows_the_change(void **state)
{
    struct fleet *fleet = *state;
    divide_services(fleet);
    /* h3 is of an older release, and h7 proves more. */
    fleet->hosts[3].shown = fleet->hosts[3].prefix;
    fleet->hosts[3].may_show_less = true;
    assert_int_equal(advance(fleet), 1);
    succeed(fleet, 1);
    assert_int_equal(advance(fleet), 1 | 1U << 7);
    assert_int_equal(fleet->decision.step, 0);
    report(fleet, 7, TARGET, HOOK_SUCCEEDED);
    assert_int_equal(advance(fleet), 0xf | 1U << 7);
    assert_int_equal(fleet->decision.step, 1);
}

static void a_lost_host_that_shows_the_change_bakes_after_the_trial(void **state)
{
    struct fleet *fleet = *state;
    for (size_t host = 0; host < 2; host++) {
        lose(fleet, host);
        begin(fleet, host + 2, 0);
    }
    for (size_t i = 0; i < HOSTS; i++)
        fleet->hosts[i].shown = bytes_of_text(i == 1 ? "/a/web/" : "/a/db/");
    fleet->record.policy.bake_ms = 1000;
    assert_int_equal(answer(fleet, 0), 1);
    assert_int_equal(show_target(fleet, 0, HOOK_SUCCEEDED), 1);
    fleet->now_ms += 1000;
    decide(fleet);
    assert_int_equal(answer(fleet, 0), 3);
    assert_int_equal(show_target(fleet, 1, HOOK_SUCCEEDED), 3);
    assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_BAKE);
}

static void a_step_waits_for_a_host_that_may_show_the_change(void **state)
{
    struct fleet *fleet = *state;
    divide_services(fleet);
    disconnect(fleet, 7);
    disconnect(fleet, 8);
    fleet->entries[8].report.has_stopped = true;
    fleet->now_ms += STEPS_PATIENCE_MS;
    advance(fleet);
    succeed(fleet, 1);
    assert_int_equal(advance(fleet), 1);
    assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_HOSTS);
    assert_string_equal(fleet->decision.progress.excused_hosts,
                        "h7: absent, and shows the change; h8: absent, and shows the change");
    fleet->hosts[3].shown = fleet->hosts[3].prefix;
    fleet->hosts[3].may_show_less = true;
    assert_int_equal(advance(fleet), 1 | 1U << 3);
}

static void times_and_link_counts_show_nothing_of_a_change(void **state)
{
    struct fleet *fleet = *state;
    struct history_difference files[] = {
        {.key = BYTES_LITERAL("/a/db/conf"), .aspects = HISTORY_MTIME},
        {.key = BYTES_LITERAL("/a/db/linked"), .aspects = HISTORY_LINKS},
        {.key = BYTES_LITERAL("/a/web/conf"), .aspects = HISTORY_CONTENT | HISTORY_MTIME}};
    extent_release(&fleet->extent);
    extent_add(&fleet->extent, BYTES_LITERAL("/a/"),
               &(struct history_result){.differences = files, .count = ARRAY_COUNT(files)});
    divide_services(fleet);
    advance(fleet);
    succeed(fleet, 1);
    assert_int_equal(advance(fleet), 1 | 1U << 7);
}

static void an_unknown_change_is_not_shown_outside_its_folder(void **state)
{
    struct fleet *fleet = *state;
    extent_release(&fleet->extent);
    extent_add(&fleet->extent, BYTES_LITERAL("/a/"), NULL);
    fleet->hosts[0].prefix = BYTES_LITERAL("/");
    fleet->hosts[0].shown = BYTES_LITERAL("/b/");
    advance(fleet);
    succeed(fleet, 1);
    assert_int_equal(advance(fleet), 3);
}

/* ---- waves ---- */

static void set_limit(struct fleet *fleet, uint32_t hosts)
{
    set_steps(fleet, "100%");
    fleet->record.policy.max_parallel = hosts;
}

static void a_step_admits_its_hosts_in_waves(void **state)
{
    struct fleet *fleet = *state;
    set_limit(fleet, 0);
    fleet->record.policy.max_parallel_percent = 44; /* 8.8 hosts */
    assert_int_equal(advance(fleet), 0xff);
    assert_int_equal(fleet->decision.progress.wait, ROLLOUT_WAIT_WAVE);
    assert_int_equal(fleet->decision.progress.queued, 12);
    succeed(fleet, 7);
    assert_int_equal(advance(fleet), 0xff);
    succeed(fleet, 8);
    assert_int_equal(advance(fleet), 0xffff);
    assert_int_equal(bits_of(&fleet->wave), 0xff00);
    succeed(fleet, 16);
    assert_int_equal(advance(fleet), 0xfffff);
    succeed(fleet, HOSTS);
    advance(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_CONFIRM);
}

static void a_silent_host_fails_a_last_step_that_has_further_waves(void **state)
{
    struct fleet *fleet = *state;
    set_limit(fleet, 8);
    advance(fleet);
    succeed(fleet, 8);
    disconnect(fleet, 0);
    assert_int_equal(advance(fleet), 0xff);
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    assert_int_equal(advance(fleet), 0xff);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
    struct steps_input input = input_of(fleet);
    losses_add(&fleet->record.losses, &input);
    assert_true(rollout_losses_contain(&fleet->record.losses, 1));
}

static void a_host_with_a_problem_delays_only_its_own_wave(void **state)
{
    struct fleet *fleet = *state;
    set_limit(fleet, 2);
    assert_int_equal(advance(fleet), 3);
    report(fleet, 1, TARGET, HOOK_SUCCEEDED);
    strcpy(fleet->entries[0].report.problem, "no space");
    assert_int_equal(advance(fleet), 3);
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    assert_int_equal(advance(fleet), 0xf);
    report(fleet, 2, TARGET, HOOK_SUCCEEDED);
    report(fleet, 3, TARGET, HOOK_SUCCEEDED);
    assert_int_equal(advance(fleet), 0x3f);
}

static void a_host_that_stops_keeps_its_place_for_a_while(void **state)
{
    struct fleet *fleet = *state;
    set_limit(fleet, 2);
    advance(fleet);
    succeed(fleet, 1);
    fleet->entries[1].report.has_stopped = true;
    disconnect(fleet, 1);
    assert_int_equal(advance(fleet), 3);
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    assert_int_equal(advance(fleet), 0xf);
}

static void hosts_that_return_before_the_confirmation_get_waves(void **state)
{
    struct fleet *fleet = *state;
    set_limit(fleet, 18);
    disconnect(fleet, 18);
    disconnect(fleet, 19);
    fleet->now_ms += STEPS_PATIENCE_MS;
    advance(fleet);
    succeed(fleet, 18);
    decide(fleet); /* it requests the final test */
    fleet->record.policy.max_parallel = 1;
    fleet->hosts[18].presence.is_connected = fleet->hosts[19].presence.is_connected = true;
    assert_int_equal(advance(fleet), 0x7ffff);
    assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
}

static void a_bake_that_becomes_the_last_begins_anew(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.policy.bake_ms = 1000;
    fleet->record.policy.max_parallel = 1;
    advance(fleet);
    succeed(fleet, 1);
    advance(fleet);
    fleet->now_ms += 1000;
    decide(fleet); /* it requests the final test */
    for (size_t i = 1; i < HOSTS; i++)
        fleet->entries[i].connected_ms = fleet->now_ms;
    set_steps(fleet, "100%");
    assert_int_equal(advance(fleet), 3);
    assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
}

static void a_host_that_stops_answering_is_not_owed_a_wave_for_ever(void **state)
{
    struct fleet *fleet = *state;
    set_limit(fleet, HOSTS);
    /* h0 has answered an earlier test of this attempt. */
    fleet->entries[0].report.tested = fleet->test;
    fleet->test = fleet->clock.test = steps_next_test(++fleet->revision);
    answer(fleet, 1);
    for (size_t i = 1; i < HOSTS; i++)
        report(fleet, i, TARGET, HOOK_SUCCEEDED);
    fleet->now_ms += STEPS_TEST_MS + 1;
    assert_int_equal(answer(fleet, 1), 0xffffe);
    answer(fleet, 1);
    assert_int_equal(fleet->decision.verdict, STEPS_CONFIRM);
}

static void a_promotion_has_waves_but_no_bakes_or_failures(void **state)
{
    struct fleet *fleet = *state;
    fleet->record.policy.bake_ms = 1000;
    fleet->record.policy.max_parallel = 10;
    fleet->record.is_promoted = true;
    report(fleet, 19, BASE, HOOK_FAILED);
    assert_int_equal(decide(fleet), 0x803ff);
    for (size_t i = 0; i < 9; i++)
        report(fleet, i, TARGET, HOOK_FAILED);
    assert_int_equal(decide(fleet), 0x803ff);
    fleet->now_ms += WAVES_START_MS + 1; /* h9 never begins */
    for (size_t i = 0; i < HOSTS; i++)
        fleet->entries[i].report.tested = fleet->test;
    assert_int_equal(decide(fleet), 0xfffff);
    decide(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
    succeed(fleet, 19);
    decide(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_CONFIRM);
}

/* ---- pauses ---- */

static void a_pause_admits_and_confirms_nothing(void **state)
{
    struct fleet *fleet = *state;
    set_steps(fleet, "1,100%");
    const unsigned before[] = {0, 1, 0xfffff};
    for (size_t i = 0; i < ARRAY_COUNT(before); i++) {
        fleet->is_paused = true;
        assert_int_equal(advance(fleet), before[i]);
        assert_int_equal(fleet->decision.verdict, STEPS_CONTINUE);
        fleet->is_paused = false;
        advance(fleet);
        succeed(fleet, i ? HOSTS : 1);
    }
    assert_int_equal(fleet->decision.verdict, STEPS_CONFIRM);
}

static void a_paused_attempt_can_fail(void **state)
{
    struct fleet *fleet = *state;
    advance(fleet);
    fleet->is_paused = true;
    report(fleet, 0, TARGET, HOOK_FAILED);
    advance(fleet);
    assert_int_equal(fleet->decision.verdict, STEPS_FAIL);
}

/* ---- ways back ---- */

/* Ends the attempt with h0 to h3 admitted, and h3 as its last wave. Only the first count of them
 * have reported their success. */
static void turn_back(struct fleet *fleet, size_t count)
{
    set_limit(fleet, 1);
    for (size_t i = 0; i <= 3; i++) {
        succeed(fleet, i);
        advance(fleet);
    }
    succeed(fleet, count);
    fleet->record.returned = TARGET + 1;
    fleet->record.way_back.listed = fleet->revision;
    fleet->times = (struct wave_times){.wave_ms = fleet->now_ms};
}

/* Runs one decision of the way back, and stores it. Returns a bit for each host that it keeps. */
static unsigned go_back(struct fleet *fleet)
{
    struct steps_input input = input_of(fleet);
    struct way_back_decision decision;
    waves_go_back(&input, fleet->times, &decision);
    if (bits_of(&decision.wave) != bits_of(&fleet->wave))
        fleet->times.wave_ms = fleet->now_ms;
    buf_release(&fleet->admitted);
    buf_release(&fleet->wave);
    fleet->admitted = decision.hosts;
    fleet->wave = decision.wave;
    fleet->test = decision.test;
    fleet->record.way_back.left = decision.left;
    if (decision.is_over)
        fleet->record.way_back = (struct rollout_way_back){0};
    return decision.is_over ? 0 : bits_of(&fleet->admitted);
}

static void report_return(struct fleet *fleet, size_t host, enum hook_outcome outcome)
{
    report(fleet, host, TARGET + 1, outcome);
    fleet->entries[host].report.returned_to = BASE;
}

static void a_way_back_waits_for_each_result(void **state)
{
    struct fleet *fleet = *state;
    turn_back(fleet, 4);
    fleet->entries[3].report.hook.last = BASE;
    assert_int_equal(go_back(fleet), 0xf); /* h3 is still restarting */
    succeed(fleet, 4);
    for (size_t i = 0; i <= 3; i++) {
        unsigned kept = 0xfU & ~((2U << i) - 1);
        assert_int_equal(go_back(fleet), kept);
        report_return(fleet, i, HOOK_SUCCEEDED);
        fleet->entries[i].report.hook.last = TARGET;
        assert_int_equal(go_back(fleet), kept);
        assert_int_equal(fleet->record.way_back.left, 4 - i);
        report_return(fleet, i, i == 1 ? HOOK_FAILED : HOOK_SUCCEEDED);
    }
    go_back(fleet);
    assert_false(rollout_is_going_back(&fleet->record));
}

static void hosts_with_nothing_to_lose_need_no_wave(void **state)
{
    struct fleet *fleet = *state;
    turn_back(fleet, 3);
    report(fleet, 1, TARGET, HOOK_FAILED);
    report_return(fleet, 2, HOOK_SUCCEEDED);
    assert_int_equal(go_back(fleet), 1);
    assert_int_equal(go_back(fleet), 1); /* h3 may be checking the target */
    fleet->entries[3].report.tested = fleet->test;
    assert_int_equal(go_back(fleet), 0);
    assert_int_equal(bits_of(&fleet->wave), 1);
}

static void an_old_report_of_an_absent_host_ends_no_wave(void **state)
{
    struct fleet *fleet = *state;
    turn_back(fleet, 4);
    assert_int_equal(go_back(fleet), 0xe);
    /* Its member restarts, and an earlier one has a report from before the change. */
    report(fleet, 0, BASE, HOOK_SUCCEEDED);
    disconnect(fleet, 0);
    assert_int_equal(go_back(fleet), 0xe);
}

/* Returns after the wave of h0 has begun, and a member has restarted. */
static void restart_member_on_way_back(struct fleet *fleet)
{
    turn_back(fleet, 4);
    assert_int_equal(go_back(fleet), 0xe);
    fleet->members.sources[0].started_ms = fleet->now_ms;
}

static void a_lost_report_ends_no_wave(void **state)
{
    struct fleet *fleet = *state;
    restart_member_on_way_back(fleet);
    fleet->hosts[0].presence = (struct presence){.seen_ms = REPORT_NEVER};
    assert_int_equal(go_back(fleet), 0xe);
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    assert_int_equal(go_back(fleet), 0xc);
}

static void lost_reports_end_no_way_back(void **state)
{
    struct fleet *fleet = *state;
    restart_member_on_way_back(fleet);
    report_return(fleet, 0, HOOK_SUCCEEDED);
    for (size_t i = 1; i <= 3; i++)
        fleet->hosts[i].presence = (struct presence){.seen_ms = REPORT_NEVER};
    assert_int_equal(go_back(fleet), 0xe);
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    assert_int_equal(go_back(fleet), 0);
}

static void an_old_stop_or_failure_releases_no_host(void **state)
{
    struct fleet *fleet = *state;
    restart_member_on_way_back(fleet);
    fleet->entries[1].report.has_stopped = true;
    report(fleet, 2, TARGET, HOOK_FAILED);
    disconnect(fleet, 1);
    disconnect(fleet, 2);
    assert_int_equal(go_back(fleet), 0xe);
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    assert_int_equal(go_back(fleet), 8);
}

static void a_host_loses_its_place_on_the_way_back(void **state)
{
    struct fleet *fleet = *state;
    turn_back(fleet, 4);
    assert_int_equal(go_back(fleet), 0xe);
    disconnect(fleet, 0);
    fleet->now_ms += STEPS_PATIENCE_MS;
    assert_int_equal(go_back(fleet), 0xe);
    fleet->now_ms++;
    assert_int_equal(go_back(fleet), 0xc);
    fleet->now_ms += WAVES_START_MS;
    assert_int_equal(go_back(fleet), 0xc);
    fleet->now_ms++;
    fleet->entries[1].report.hook.is_running = true;
    assert_int_equal(go_back(fleet), 0xc);
    fleet->entries[1].report.hook.is_running = false;
    assert_int_equal(go_back(fleet), 0x8);
}

static void absent_hosts_go_back_last(void **state)
{
    struct fleet *fleet = *state;
    turn_back(fleet, 4);
    for (size_t i = 0; i < 3; i++)
        disconnect(fleet, i);
    assert_int_equal(go_back(fleet), 7);
    report_return(fleet, 3, HOOK_SUCCEEDED);
    assert_int_equal(go_back(fleet), 7);
    fleet->hosts[1].presence.is_connected = true;
    assert_int_equal(go_back(fleet), 5);
    report_return(fleet, 1, HOOK_SUCCEEDED);
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    fleet->times.watched_ms = fleet->now_ms; /* a new leader */
    assert_int_equal(go_back(fleet), 5);
    fleet->now_ms += STEPS_PATIENCE_MS + 1;
    go_back(fleet);
    assert_false(rollout_is_going_back(&fleet->record));
}

/* A host with a full disk fails on each connection, so it is never silent for long. */
static void a_lasting_problem_delays_a_way_back_no_longer_than_silence(void **state)
{
    struct fleet *fleet = *state;
    turn_back(fleet, 4);
    assert_int_equal(go_back(fleet), 0xe);
    for (size_t i = 0; i <= 3; i++)
        strcpy(fleet->entries[i].report.problem, "no space");
    fleet->times.troubled_ms = fleet->now_ms;
    fleet->now_ms += STEPS_PATIENCE_MS;
    assert_int_equal(go_back(fleet), 0xe);
    fleet->now_ms++;
    disconnect(fleet, 1);
    fleet->entries[2].connected_ms = fleet->now_ms;
    fleet->entries[0].report.hook.is_running = true;
    assert_int_equal(go_back(fleet), 0xe);
    fleet->entries[0].report.hook.is_running = false;
    go_back(fleet);
    assert_false(rollout_is_going_back(&fleet->record));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_FLEET(each_step_waits_for_its_hosts_and_bakes),
        WITH_FLEET(a_tolerated_failure_is_no_success),
        WITH_FLEET(a_failing_host_is_admitted_only_after_its_test),
        WITH_FLEET(hosts_that_cannot_judge_the_change_are_passed_over),
        WITH_FLEET(a_host_with_a_failed_state_is_first),
        WITH_FLEET(the_hosts_that_test_most_are_first),
        WITH_FLEET(a_bake_begins_again_without_its_host),
        WITH_FLEET(failing_hosts_get_a_change_that_may_repair_them),
        WITH_FLEET(a_group_must_have_a_success),
        WITH_FLEET(an_admitted_host_that_vanishes_has_failed),
        WITH_FLEET(hosts_are_awaited_while_others_return),
        WITH_FLEET(each_retry_selects_another_failing_host),
        WITH_FLEET(a_bad_change_reaches_few_of_the_failing_hosts),
        WITH_FLEET(a_key_with_the_name_of_the_folder_is_no_change),
        WITH_FLEET(a_host_tests_the_confirmed_files_first),
        WITH_FLEET(a_success_needs_a_round_trip_after_the_bake),
        WITH_FLEET(the_first_host_is_expected_to_reconnect),
        WITH_FLEET(a_clean_stop_is_no_verdict),
        WITH_FLEET(a_change_that_stops_hosts_gets_three_attempts),
        WITH_FLEET(an_outage_is_awaited_and_blames_no_host),
        WITH_FLEET(a_host_that_is_cut_off_blocks_only_its_change),
        WITH_FLEET(repeats_reach_only_the_lost_host),
        WITH_FLEET(after_two_losses_a_lost_host_must_succeed),
        WITH_FLEET(a_lost_host_recovers_by_its_probe_despite_a_broken_check),
        WITH_FLEET(a_host_that_rejects_an_earlier_return_is_failing),
        WITH_FLEET(a_failing_host_that_was_tried_counts_towards_two_losses),
        WITH_FLEET(a_host_that_has_recovered_is_first_again),
        WITH_FLEET(a_percentage_is_of_the_admitted_hosts),
        WITH_FLEET(a_cloned_host_gives_no_verdict),
        WITH_FLEET(only_a_lasting_problem_is_a_failure),
        WITH_FLEET(a_return_is_a_failure_except_after_an_outage),
        WITH_FLEET(a_loss_without_a_changed_file_has_no_repeat),
        WITH_FLEET(a_host_that_connects_late_is_tested_and_counts),
        WITH_FLEET(an_old_loss_blocks_only_its_own_change),
        WITH_FLEET(the_clean_stops_of_release_0_5_block_nothing),
        WITH_FLEET(a_silent_minority_prolongs_the_last_bake),
        WITH_FLEET(a_silent_half_fails_the_last_step),
        WITH_FLEET(tolerated_silence_prolongs_nothing),
        WITH_FLEET(the_first_admission_waits_briefly_for_all_probes),
        WITH_FLEET(a_tenth_may_begin_to_fail),
        WITH_FLEET(victims_are_next_also_in_an_early_repeat),
        WITH_FLEET(a_repeat_in_an_incident_is_inconclusive),
        WITH_FLEET(vanished_hosts_test_a_change_one_by_one),
        WITH_FLEET(no_change_is_held_for_ephemeral_hosts),
        WITH_FLEET(a_sync_client_precedes_a_mount),
        WITH_FLEET(an_unaffected_host_is_replaced_and_never_blamed),
        WITH_FLEET(a_change_without_effect_needs_no_bake_and_one_test),
        WITH_FLEET(a_sync_client_that_cannot_install_is_not_replaced),
        WITH_FLEET(only_a_step_with_an_affected_host_bakes),
        WITH_FLEET(a_one_shot_host_is_not_admitted_nor_forgiven),
        WITH_FLEET(a_step_needs_a_host_that_shows_the_change),
        WITH_FLEET(a_lost_host_that_shows_the_change_bakes_after_the_trial),
        WITH_FLEET(a_step_waits_for_a_host_that_may_show_the_change),
        WITH_FLEET(times_and_link_counts_show_nothing_of_a_change),
        WITH_FLEET(an_unknown_change_is_not_shown_outside_its_folder),
        WITH_FLEET(a_step_admits_its_hosts_in_waves),
        WITH_FLEET(a_silent_host_fails_a_last_step_that_has_further_waves),
        WITH_FLEET(a_host_with_a_problem_delays_only_its_own_wave),
        WITH_FLEET(a_host_that_stops_keeps_its_place_for_a_while),
        WITH_FLEET(hosts_that_return_before_the_confirmation_get_waves),
        WITH_FLEET(a_bake_that_becomes_the_last_begins_anew),
        WITH_FLEET(a_host_that_stops_answering_is_not_owed_a_wave_for_ever),
        WITH_FLEET(a_promotion_has_waves_but_no_bakes_or_failures),
        WITH_FLEET(a_pause_admits_and_confirms_nothing),
        WITH_FLEET(a_paused_attempt_can_fail),
        WITH_FLEET(a_way_back_waits_for_each_result),
        WITH_FLEET(hosts_with_nothing_to_lose_need_no_wave),
        WITH_FLEET(an_old_report_of_an_absent_host_ends_no_wave),
        WITH_FLEET(a_lost_report_ends_no_wave),
        WITH_FLEET(lost_reports_end_no_way_back),
        WITH_FLEET(an_old_stop_or_failure_releases_no_host),
        WITH_FLEET(a_host_loses_its_place_on_the_way_back),
        WITH_FLEET(absent_hosts_go_back_last),
        WITH_FLEET(a_lasting_problem_delays_a_way_back_no_longer_than_silence),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
