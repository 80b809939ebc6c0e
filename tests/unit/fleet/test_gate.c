/* A client mount with --check in a constructed situation. The simulated host reads strictly all the
 * time, and ends the process if such a read is stale (tests/sim/mirror/checked.h). */
#include "tests/test.h"

#include "cluster/mirror/mirror_internal.h"
#include "cluster/mirror/self_test.h"
#include "proto/rollout.h"
#include "tests/sim/door/sim_worker.h"
#include "tests/sim/mirror/checked.h"

#define FOLDER "/p/" /* the prefix of the host */

/* source is the cluster. host has the mirror that receives each state. checked has the gate and the
 * mirror that is shown: a test sets its accepts, which plays --check, and reads its content, the
 * digest of the shown files. */
struct fixture {
    struct sim_clock clock;
    struct rand rand;
    struct source source;
    struct host host;
    struct checked checked;
};

static void run_for_a_minute(struct fixture *fixture)
{
    for (int i = 0; i < 3000; i++) {
        sim_clock_advance(&fixture->clock, 20 * NS_PER_MS);
        for (size_t member = 0; member < SOURCE_MEMBERS; member++)
            source_run_member(&fixture->source, &fixture->source.members[member], 1,
                              clock_monotonic_ns(&fixture->clock.door) / NS_PER_MS);
        host_step(&fixture->host);
    }
}

static void put(struct fixture *fixture, const char *value)
{
    char key[64];
    snprintf(key, sizeof key, "%sfile", prefixes[fixture->host.prefix]);
    struct kv_op op = {.kind = KV_OP_PUT,
                       .put = {.key = bytes_of_text(key), .value = bytes_of_text(value)}};
    source_append(
        &fixture->source,
        (struct entry_request){.kind = ENTRY_TXN, .txn = {.success = &op, .success_count = 1}});
    run_for_a_minute(fixture);
}

static void publish(struct fixture *fixture, const char *value)
{
    put(fixture, value);
    assert_true(host_is_current(&fixture->host));
}

static void set_up(struct fixture *fixture, bool has_rollouts)
{
    sim_clock_init(&fixture->clock);
    rand_init(&fixture->rand, 1);
    source_init(&fixture->source, &fixture->rand, has_rollouts);
    host_init(&fixture->host, &fixture->source, 0, &fixture->clock.door);
    checked_init(&fixture->checked, &fixture->host);
}

static void tear_down(struct fixture *fixture)
{
    host_release(&fixture->host);
    checked_release(&fixture->checked);
    source_release(&fixture->source);
}

static void strict_reads_wait_until_the_first_state_after_a_start_is_stored(void **state)
{
    (void)state;
    static struct fixture fixture;
    struct host *host = &fixture.host;
    set_up(&fixture, false);
    fixture.checked.accepts_all = true;
    publish(&fixture, "shown");

    /* Without the gate, the next state is received but not shown. */
    host->checked = NULL;
    publish(&fixture, "only received");
    host->checked = &fixture.checked;
    host_stop_cleanly(host);
    host_fill_disk(host, true);
    run_for_a_minute(&fixture);
    assert_true(fixture.checked.accepted != fixture.checked.content);

    host_fill_disk(host, false);
    run_for_a_minute(&fixture);
    assert_true(host_is_current(host));
    tear_down(&fixture);
}

static bool accept_any(struct checked *checked)
{
    (void)checked;
    return true;
}

static bool reject_any(struct checked *checked)
{
    return !accept_any(checked);
}

/* Writes value, and reports outcome as the result of --on-change. Returns the digest of what the
 * host shows then, which is the previous one if the check has rejected value. */
static uint64_t apply(struct fixture *fixture, const char *value, enum hook_outcome outcome)
{
    put(fixture, value);
    fixture->checked.hook = (struct hook_status){
        .outcome = outcome, .last = store_revision(fixture->source.newest.store)};
    return fixture->checked.content;
}

static void only_the_last_applied_files_need_no_check(void **state)
{
    (void)state;
    static struct fixture fixture;
    set_up(&fixture, false);
    fixture.checked.accepts = accept_any;
    apply(&fixture, "older", HOOK_SUCCEEDED);
    uint64_t good = apply(&fixture, "good", HOOK_SUCCEEDED);
    fixture.checked.accepts = reject_any;
    assert_int_equal(apply(&fixture, "older", HOOK_SUCCEEDED), good);

    fixture.checked.accepts = accept_any;
    apply(&fixture, "bad", HOOK_FAILED);
    uint64_t worse = apply(&fixture, "worse", HOOK_FAILED);
    fixture.checked.accepts = reject_any;
    assert_int_equal(apply(&fixture, "bad", HOOK_FAILED), worse);
    assert_int_equal(apply(&fixture, "older", HOOK_FAILED), worse);
    assert_int_equal(apply(&fixture, "good", HOOK_SUCCEEDED), good);
    tear_down(&fixture);
}

/* Admits the host if the rollout is running. */
static void store_rollout(struct fixture *fixture, const struct rollout_record *record)
{
    struct buf value = {0}, hosts = {0}, admitted = {0};
    rollout_record_encode(record, &value);
    if (record->state == ROLLOUT_RUNNING)
        rollout_admitted_append(fixture->host.subscriber.host, ROLLOUT_ADMITTED, &hosts);
    rollout_admitted_encode(
        &(struct rollout_admitted){.target = record->target, .hosts = buf_bytes(&hosts)},
        &admitted);
    struct kv_op ops[] = {
        {.kind = KV_OP_PUT,
         .put = {.key = BYTES_LITERAL(ROLLOUT_RECORD_PREFIX FOLDER), .value = buf_bytes(&value)}},
        {.kind = KV_OP_PUT,
         .put = {.key = BYTES_LITERAL(ROLLOUT_ADMITTED_PREFIX FOLDER),
                 .value = buf_bytes(&admitted)}}};
    source_append(
        &fixture->source,
        (struct entry_request){.kind = ENTRY_TXN, .txn = {.success = ops, .success_count = 2}});
    run_for_a_minute(fixture);
    buf_release(&value);
    buf_release(&hosts);
    buf_release(&admitted);
}

static void begin_attempt(struct fixture *fixture, struct rollout_record *record, const char *value)
{
    put(fixture, value);
    record->first = record->target = store_revision(fixture->source.newest.store);
    record->state = ROLLOUT_RUNNING;
    store_rollout(fixture, record);
}

/* Shows a change on trial, after which the check fails. Returns the content from before. */
static uint64_t set_up_trial(struct fixture *fixture, struct rollout_record *ret)
{
    set_up(fixture, true);
    fixture->checked.accepts = accept_any;
    apply(fixture, "applied", HOOK_SUCCEEDED);
    uint64_t before = apply(fixture, "confirmed", HOOK_FAILED);
    *ret = (struct rollout_record){
        .policy = {.steps = {{ROLLOUT_STEP_PERCENT, 100, ""}}, .step_count = 1}};
    ret->confirmed = ret->base = store_revision(fixture->source.newest.store);
    store_rollout(fixture, ret);
    begin_attempt(fixture, ret, "on trial");
    assert_int_not_equal(fixture->checked.content, before);
    fixture->checked.accepts = reject_any;
    return before;
}

static void fail_attempt(struct fixture *fixture, struct rollout_record *record)
{
    record->returned = rollout_reserved_revision(record);
    record->state = ROLLOUT_IDLE;
    record->first = record->target = 0;
    store_rollout(fixture, record);
}

static void the_files_before_a_trial_need_no_check_even_without_a_success(void **state)
{
    (void)state;
    static struct fixture fixture;
    for (int restarts = 0; restarts < 2; restarts++) {
        struct rollout_record record;
        uint64_t before = set_up_trial(&fixture, &record);
        if (restarts)
            host_crash(&fixture.host);
        fail_attempt(&fixture, &record);
        assert_int_equal(fixture.checked.content, before);
        tear_down(&fixture);
    }
}

static void a_host_that_missed_its_return_and_rejects_newer_files_returns(void **state)
{
    (void)state;
    static struct fixture fixture;
    struct rollout_record record;
    uint64_t before = set_up_trial(&fixture, &record);
    put(&fixture, "newer");
    host_crash(&fixture.host);
    record.confirmed = record.base = store_revision(fixture.source.newest.store);
    fail_attempt(&fixture, &record);
    assert_int_equal(fixture.checked.content, before);

    fixture.checked.accepts = accept_any;
    run_for_a_minute(&fixture);
    assert_true(checked_settle(&fixture.checked));
    tear_down(&fixture);
}

static void confirmed_files_stay_if_the_next_trial_is_rejected(void **state)
{
    (void)state;
    static struct fixture fixture;
    struct rollout_record record;
    set_up_trial(&fixture, &record);
    uint64_t confirmed = fixture.checked.content;
    record.confirmed = record.base = record.target;
    begin_attempt(&fixture, &record, "rejected");
    assert_int_equal(fixture.checked.content, confirmed);
    tear_down(&fixture);
}

static uint64_t shown_generation(const struct fixture *fixture)
{
    return copy_label(fixture->checked.shown.mirror->current)->generation;
}

static void confirm_newest(struct fixture *fixture, struct rollout_record *record)
{
    record->confirmed = record->base = store_revision(fixture->source.newest.store);
    store_rollout(fixture, record);
}

static void a_return_and_its_undo_are_no_seeds(void **state)
{
    (void)state;
    static struct fixture fixture;
    struct rollout_record record;
    uint64_t before = set_up_trial(&fixture, &record);
    fail_attempt(&fixture, &record);
    assert_int_equal(fixture.checked.content, before);
    /* This one is rejected, so the shown files keep their versions through its return. */
    uint64_t versions = host_digest(&fixture.checked.shown, DIGEST_VERSIONS);
    begin_attempt(&fixture, &record, "rejected");
    fail_attempt(&fixture, &record);
    assert_int_equal(host_digest(&fixture.checked.shown, DIGEST_VERSIONS), versions);

    put(&fixture, "confirmed");
    confirm_newest(&fixture, &record);
    assert_int_equal(host_digest(&fixture.checked.shown, DIGEST_VERSIONS),
                     host_digest(&fixture.host, DIGEST_VERSIONS));
    assert_false(copy_label(fixture.checked.shown.mirror->current)->source.is_pinned);
    assert_int_equal(fixture.host.seeds, 1);
    assert_int_equal(shown_generation(&fixture), 1);
    tear_down(&fixture);
}

static void change_at_random(struct fixture *fixture, uint64_t count)
{
    for (; count; count--)
        source_change(&fixture->source, false);
}

static void restore_base(struct fixture *fixture, const struct rollout_record *record)
{
    struct history_change change = {.action = HISTORY_RESTORE,
                                    .scope = history_scope_of_directory(BYTES_LITERAL(FOLDER)),
                                    .revision = record->base,
                                    .has_new_times = true,
                                    .unchanged_since =
                                        store_revision(fixture->source.newest.store)};
    source_append(&fixture->source,
                  (struct entry_request){.kind = ENTRY_HISTORY, .change = change});
}

/* The simulated host compares each state with the cluster's. In the simulator of rollouts, few
 * returns are followed by an undo before a compaction. */
static void random_changes_are_taken_back(void **state)
{
    (void)state;
    static struct fixture fixture;
    struct rand *rand = &fixture.rand;
    for (unsigned run = 0; run < test_repetitions(2, 30); run++) {
        struct rollout_record record;
        set_up_trial(&fixture, &record);
        rand_init(rand, run);
        fixture.checked.accepts = NULL;
        fail_attempt(&fixture, &record);
        for (int round = 0; round < 6; round++) {
            change_at_random(&fixture, 10);
            put(&fixture, "confirmed");
            confirm_newest(&fixture, &record);
            for (uint64_t attempts = 1 + rand_below(rand, 2); attempts; attempts--) {
                change_at_random(&fixture, rand_below(rand, 5));
                begin_attempt(&fixture, &record, "on trial");
                if (rand_below(rand, 4) == 0)
                    host_crash(&fixture.host);
                fail_attempt(&fixture, &record);
            }
            restore_base(&fixture, &record);
            confirm_newest(&fixture, &record);
            host_check_end(&fixture.host);
        }
        assert_true(fixture.host.leaving_jumps > 0);
        tear_down(&fixture);
    }
}

static void append_op(struct fixture *fixture, struct kv_op op)
{
    source_append(
        &fixture->source,
        (struct entry_request){.kind = ENTRY_TXN, .txn = {.success = &op, .success_count = 1}});
}

static void a_seed_passes_without_the_time_of_a_folder_that_is_deleted_later(void **state)
{
    (void)state;
    static struct fixture fixture;
    struct bytes kept = BYTES_LITERAL(FOLDER "d/a"), other = BYTES_LITERAL(FOLDER "d/b");
    struct rollout_record record = {
        .policy = {.steps = {{ROLLOUT_STEP_PERCENT, 100, ""}}, .step_count = 1}};
    set_up(&fixture, true);
    fixture.checked.accepts_all = true;
    append_op(&fixture, (struct kv_op){.kind = KV_OP_PUT, .put.key = kept});
    append_op(&fixture, (struct kv_op){.kind = KV_OP_PUT, .put.key = other});
    append_op(&fixture, (struct kv_op){.kind = KV_OP_DELETE, .del.key = other});
    put(&fixture, "first");
    host_fill_disk(&fixture.host, true); /* which breaks the received copy */
    put(&fixture, "second");
    confirm_newest(&fixture, &record);
    append_op(&fixture, (struct kv_op){.kind = KV_OP_DELETE, .del.key = kept});
    host_fill_disk(&fixture.host, false);
    run_for_a_minute(&fixture);
    assert_int_equal(shown_generation(&fixture), 2);
    tear_down(&fixture);
}

/* As with "sync --once", the change is there before the host starts. */
static void the_first_change_after_a_start_is_no_seed(void **state)
{
    (void)state;
    static struct fixture fixture;
    for (int is_time_known = 0; is_time_known < 2; is_time_known++) {
        set_up(&fixture, false);
        fixture.checked.accepts_all = true;
        publish(&fixture, "first");
        struct mirror *mirrors[] = {fixture.host.mirror, fixture.checked.shown.mirror};
        for (size_t i = 0; i < 2; i++) {
            struct copy_label label = *copy_label(mirrors[i]->current);
            label.point.time *= is_time_known; /* etcd has no times */
            assert_int_equal(copy_relabel(mirrors[i]->current, &label, NULL), ERR_OK);
            assert_int_equal(store_checkpoint(copy_store(mirrors[i]->current), NULL), ERR_OK);
        }
        host_stop_cleanly(&fixture.host);
        publish(&fixture, "second");
        assert_int_equal(shown_generation(&fixture), 1);
        tear_down(&fixture);
    }
}

static void a_failed_check_is_repeated_until_it_passes(void **state)
{
    (void)state;
    static struct fixture fixture;
    struct checked *checked = &fixture.checked;
    set_up(&fixture, false);
    checked->is_unattended = true;
    checked->accepts = accept_any;
    put(&fixture, "first");
    checked->accepts = reject_any;
    checked->check_count = 0;
    put(&fixture, "second");
    assert_int_equal(checked->check_count, 2);
    checked->accepts = accept_any;
    run_for_a_minute(&fixture);
    assert_int_equal(checked->check_count, 3);
    assert_int_equal(checked->content, checked->candidate);
    tear_down(&fixture);
}

static void a_test_is_reported_with_all_its_results(void **state)
{
    (void)state;
    struct gate_state gate = {.mirror = {.revision = 9, .test = 7}};
    struct host_report report = {
        .revision = 5, .through = 9, .hook = {.outcome = HOOK_SUCCEEDED, .first = 4, .last = 4}};
    self_test_report(&gate, false, &report); /* --on-change is behind */
    report.hook.last = 9;
    /* Test 7 is not reported while the probe or the check still runs either. */
    self_test_report(&gate, true, &report);
    gate.is_testing = true;
    self_test_report(&gate, false, &report);
    assert_int_equal(report.tested, 0);

    struct buf encoded = {0};
    gate.is_testing = false;
    gate.test_failure = (struct hook_status){.outcome = HOOK_FAILED, .first = 9, .message = "why"};
    self_test_report(&gate, false, &report);
    host_report_encode(&report, &encoded);
    assert_true(host_report_decode(buf_bytes(&encoded), &report));
    assert_int_equal(report.tested, 7);
    assert_int_equal(report.hook.command, HOOK_CHECK);
    assert_int_equal(report.hook.first, 4);
    assert_string_equal(report.hook.message, "why");
    buf_release(&encoded);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(strict_reads_wait_until_the_first_state_after_a_start_is_stored),
        cmocka_unit_test(only_the_last_applied_files_need_no_check),
        cmocka_unit_test(the_files_before_a_trial_need_no_check_even_without_a_success),
        cmocka_unit_test(a_host_that_missed_its_return_and_rejects_newer_files_returns),
        cmocka_unit_test(confirmed_files_stay_if_the_next_trial_is_rejected),
        cmocka_unit_test(a_return_and_its_undo_are_no_seeds),
        cmocka_unit_test(random_changes_are_taken_back),
        cmocka_unit_test(a_seed_passes_without_the_time_of_a_folder_that_is_deleted_later),
        cmocka_unit_test(the_first_change_after_a_start_is_no_seed),
        cmocka_unit_test(a_failed_check_is_repeated_until_it_passes),
        cmocka_unit_test(a_test_is_reported_with_all_its_results),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
