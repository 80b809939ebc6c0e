/* The invariants of cluster/fleet/ephemeral.h, in simulated time. A "pod" is an ephemeral host. It
 * is removed after ten minutes of absence, so the tests look after 9 and after 11. */
#include "cluster/fleet/ephemeral.h"
#include "proto/rollout.h"
#include "tests/unit/fleet/service_fixture.h"

static uint64_t invite_pods(int64_t uses)
{
    the.invites_ephemeral = true;
    return invite(1, "pods", uses, 1);
}

static struct peer *join_pod(unsigned host, char name)
{
    struct host_request request = hello(1);
    request.hello.name[0] = name;
    return join(host, request);
}

/* Advances in small steps, because the member takes a long gap for a time in which it did not
 * run. */
static void pass_minutes(int minutes)
{
    for (int i = 0; i < minutes * 6; i++)
        pass(10 * NS_PER_S);
}

static void an_absent_pod_returns_its_use(void **state)
{
    (void)state;
    (void)invite(2, "web", 1, 1);
    /* Host 9 is not ephemeral, so it stays. */
    leave(join(9, hello(2)), true);
    uint64_t invitation = invite_pods(3);
    leave(join_pod(1, 'a'), false);
    (void)join_pod(2, 'b');
    (void)join_pod(3, 'c');
    revoke_host(3, invitation);
    pass_minutes(9);
    assert_refused(join_pod(4, 'd'), "used up");
    pass_minutes(2);
    assert_true(!is_enrolled(1) && is_enrolled(2) && is_enrolled(9));
    assert_refused(join_pod(3, 'c'), "revoked");
    assert_true(has(join_pod(1, 'a'), "inside"));
    assert_refused(join_pod(4, 'd'), "used up");
}

/* No event below lets the absence reach ten minutes: a step of the wall clock is ignored, and the
 * others begin it again. While the other member is silent, pod 1 may be connected to it, so only
 * pod 2, which has stopped cleanly, is removed. */
static void unknown_time_is_no_absence(void **state)
{
    (void)state;
    (void)invite_pods(2);
    leave(join_pod(1, 'a'), false);
    leave(join_pod(2, 'b'), true);
    pass_minutes(1);
    the.wall_offset_ns = FLEET_DAY_NS;
    pass_minutes(6);
    pass(EPHEMERAL_ABSENCE_MS * NS_PER_MS); /* the member was frozen */
    pass_minutes(6);
    the.direct.status.has_quorum = false;
    pass_minutes(1);
    the.direct.status.has_quorum = true;
    pass_minutes(6);
    the.other_started_ms = time_ns(NULL) / NS_PER_MS;
    pass_minutes(9);
    assert_true(is_enrolled(1) && is_enrolled(2));
    the.is_other_silent = true;
    pass_minutes(11);
    assert_false(is_enrolled(2));
    the.is_other_silent = false;
    pass_minutes(9);
    assert_true(is_enrolled(1));
    pass_minutes(2);
    assert_false(is_enrolled(1));
}

/* A rollout lists pod 1 as lost. Pod 2 has the same name, and can take over its use of the
 * invitation once pod 1 is disconnected. */
static void a_lost_pod_stays_and_its_successor_enrols(void **state)
{
    struct member_key id = id_of(1);
    struct rollout_record record = {
        .policy = {.steps = {{ROLLOUT_STEP_PERCENT, 100, ""}}, .step_count = 1},
        .confirmed = 1,
        .losses.count = 1};
    struct buf value = {0};
    (void)state;
    record.losses.attempts[0] = (struct rollout_loss){
        .target = 2, .hosts = {{rollout_host_number(bytes_of(&id, sizeof id))}, 1}};
    rollout_record_encode(&record, &value);
    put(BYTES_LITERAL(ROLLOUT_RECORD_PREFIX "/app/"), &value);
    (void)invite_pods(1);
    struct peer *first = join_pod(1, 'a');
    assert_non_null(strstr(join_pod(2, 'a')->text, "is connected"));
    leave(first, false);
    assert_true(has(join_pod(2, 'a'), "inside"));
    pass_minutes(12);
    assert_true(is_enrolled(1));
    (void)kv_direct_other_delete(&the.direct, ROLLOUT_RECORD_PREFIX "/app/");
    pass_minutes(1);
    assert_false(is_enrolled(1));
    assert_refused(join_pod(3, 'b'), "used up");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_absent_pod_returns_its_use),
        TEST(unknown_time_is_no_absence),
        TEST(a_lost_pod_stays_and_its_successor_enrols),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
