/* The invariants of cluster/fleet/departures.h, in simulated time. */
#include "cluster/fleet/departures.h"
#include "tests/unit/fleet/service_fixture.h"

static void assert_stored(unsigned host, enum fleet_stop stop)
{
    char key[FLEET_RECORD_KEY_SIZE];
    struct member_key id = id_of(host);
    struct kv_item item = {.key = fleet_host_key(FLEET_HOST_PREFIX, &id, key)};
    struct buf value = {0};
    struct fleet_host record;
    assert_true(kv_direct_value(&the.direct, key, &value));
    item.value = buf_bytes(&value);
    assert_true(fleet_host_decode(&item, &record));
    assert_int_equal(record.stop, stop);
    buf_release(&value);
}

static void a_clean_stop_is_stored_until_the_host_returns(void **state)
{
    (void)state;
    (void)invite(1, "web", 2, 1);
    the.invites_ephemeral = true;
    (void)invite(2, "pods", 1, 1);
    leave(join(1, hello(1)), true);
    leave(join(2, hello(1)), false);
    leave(join(3, hello(2)), true);
    assert_stored(1, FLEET_STOP_CLEAN);
    assert_stored(2, FLEET_STOP_NONE);
    assert_stored(3, FLEET_STOP_CLEAN);
    (void)join(1, hello(1));
    assert_stored(1, FLEET_STOP_NONE);
}

static void a_repeated_stop_waits_and_may_be_outdated(void **state)
{
    (void)state;
    uint64_t invitation = invite(1, "web", 3, 1);
    for (unsigned host = 1; host <= 3; host++) {
        leave(join(host, hello(1)), true);
        leave(join(host, hello(1)), true);
        /* The second admission has cleared the first stop, and the second stop waits for the
         * pause. */
        assert_stored(host, FLEET_STOP_NONE);
    }
    leave(join(2, hello(1)), false);
    revoke_host(3, invitation);
    pass(DEPARTURES_PAUSE_MS * NS_PER_MS);
    assert_stored(1, FLEET_STOP_CLEAN);
    assert_stored(2, FLEET_STOP_NONE);
    assert_false(is_enrolled(3));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_clean_stop_is_stored_until_the_host_returns),
        TEST(a_repeated_stop_waits_and_may_be_outdated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
