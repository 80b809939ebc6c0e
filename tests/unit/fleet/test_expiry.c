/* Which invitations and credentials are announced before their end, and what remains of a host that
 * was removed for its absence. */
#include "cluster/fleet/expiry.h"
#include "cluster/fleet/invitation_use.h"
#include "cluster/fleet/lockout.h"
#include "mvcc/home/restore.h"
#include "mvcc/history/publisher.h"
#include "tests/unit/fleet/service_fixture.h"

#define HOUR_NS (FLEET_DAY_NS / 24)
#define DAY_S (FLEET_DAY_NS / NS_PER_S)

static int set_up_with_time(void **state)
{
    (void)set_up(state);
    pass(0);
    return 0;
}

/* Runs the two sweeps that a deletion takes. */
static void pass_days(int64_t days)
{
    pass(days * FLEET_DAY_NS - HOUR_NS);
    pass(HOUR_NS);
}

/* host enrols with the invitation of this secret, and disconnects. */
static void visit(unsigned host, uint8_t secret)
{
    leave(join(host, hello(secret)), false);
}

static struct kv_range_result read_range(const char *key, const char *end, struct arena *arena)
{
    struct kv_range range = {
        .key = bytes_of_text(key), .range_end = bytes_of_text(end), .want_times = true};
    struct kv_range_result found;
    assert_ok(store_range(the.direct.store, &range, arena, &found, &(kv_rev){0}, NULL));
    return found;
}

/* ---- announcements ---- */

/* Returns the number of invitations and credentials whose end is announced now. For one of 90 days,
 * that begins after 81. */
static size_t count_due(void)
{
    struct arena arena = {0};
    struct expiry_list list = {.now_s = time_ns(NULL) / NS_PER_S};
    struct kv_range_result records = read_range(KV_FLEET_PREFIX, KV_FLEET_END, &arena);
    size_t count = 0;
    invitation_use_collect(&records, &list);
    for (size_t i = 0; i < list.count; i++)
        count += list.now_s >= validity_due_s(list.items[i].validity);
    arena_release(&arena);
    return count;
}

static void the_warning_takes_a_tenth_and_at_most_30_days(void **state)
{
    (void)state;
    assert_int_equal(validity_due_s((struct validity){1000, 1600}), 1540);
    assert_int_equal(validity_due_s((struct validity){0, 3650 * DAY_S}), 3620 * DAY_S);
    assert_int_equal(validity_due_s((struct validity){2000, 1000}), 1000);
}

static void a_full_list_keeps_what_is_due_first(void **state)
{
    struct expiry_list list = {0};
    (void)state;
    /* i * 77 % 200 yields each number below 200 once, out of order. */
    for (int64_t i = 0; i < 200; i++)
        expiry_list_add(&list, &(struct expiry_item){.validity = {i * 77 % 200, i * 77 % 200}});
    assert_int_equal(list.count, EXPIRY_LIST_MAX);
    for (size_t i = 0; i < list.count; i++)
        assert_int_equal(list.items[i].validity.end_s, i);
}

static void only_an_invitation_in_use_is_due(void **state)
{
    (void)state;
    (void)invite(1, "used", 5, 90);
    (void)invite(2, "used-up", 1, 90);
    (void)invite(3, "unused", 5, 90);
    visit(1, 1);
    visit(2, 2);
    pass_days(80);
    assert_int_equal(count_due(), 0);
    pass_days(1);
    assert_int_equal(count_due(), 1);
    pass_days(20);
    assert_int_equal(count_due(), 1);
}

static void a_replacement_counts_until_the_old_one_is_used_again(void **state)
{
    (void)state;
    the.invites_ephemeral = true;
    (void)invite(1, "pods", 5, 90);
    visit(1, 1);
    pass_days(85);
    /* Neither replaces it: one is for another group, and the other ends earlier. */
    (void)invite(2, "other", 5, 90);
    (void)invite(3, "pods", 5, 1);
    assert_int_equal(count_due(), 1);
    (void)invite(4, "pods", 5, 90);
    assert_int_equal(count_due(), 0);
    visit(2, 1);
    assert_int_equal(count_due(), 1);
    visit(3, 4);
    assert_int_equal(count_due(), 0);
}

static void an_invitation_for_a_day_is_due_only_if_it_is_used_late(void **state)
{
    (void)state;
    (void)invite(1, "web", 5, 1);
    visit(1, 1);
    pass(23 * HOUR_NS);
    assert_int_equal(count_due(), 0);
    visit(2, 1);
    assert_int_equal(count_due(), 1);
    /* It has now been expired for longer than it was valid. */
    pass(26 * HOUR_NS);
    assert_int_equal(count_due(), 0);
}

#define READ_ONLY 9 /* the number of such a credential */

static void put_credential(const char *prefix, uint8_t number, kv_time expires)
{
    struct publisher record = {.hash = {number},
                               .name = "ci",
                               .prefix = BYTES_LITERAL("/app/"),
                               .expires = expires,
                               .is_read_only = number == READ_ONLY};
    char key[PUBLISHER_KEY_SIZE];
    struct buf value = {0};
    publisher_encode(&record, &value);
    put(publisher_key(prefix, publisher_id(record.hash), key), &value);
}

static void receipts_show_that_a_replaced_credential_is_in_use(void **state)
{
    (void)state;
    put_credential(PUBLISHER_PREFIX, 1, time_ns(NULL) + 90 * FLEET_DAY_NS);
    pass_days(85);
    /* Neither can replace it. */
    (void)invite(1, "ci", 5, 90);
    put_credential(PUBLISHER_PREFIX, READ_ONLY, 0);
    assert_int_equal(count_due(), 1);
    put_credential(PUBLISHER_PREFIX, 2, 0);
    assert_int_equal(count_due(), 0);
    put_credential(PUBLISHER_RECEIPTS_PREFIX, 1, 0);
    assert_int_equal(count_due(), 1);
}

/* ---- absent hosts ---- */

/* Checks the numbers of the two kinds of record in cluster/fleet/lockout.h. */
static void assert_records(size_t expired_count, size_t refused_count)
{
    struct arena arena = {0};
    struct kv_range_result refused = read_range(FLEET_REFUSED_PREFIX, FLEET_REFUSED_END, &arena);
    assert_int_equal(read_range(FLEET_EXPIRED_PREFIX, FLEET_HOST_PREFIX, &arena).count,
                     expired_count);
    assert_int_equal(refused.count, refused_count);
    for (size_t i = 0; i < refused.count; i++) {
        struct fleet_host host;
        assert_true(fleet_host_decode_below(FLEET_REFUSED_PREFIX, &refused.items[i], &host));
        assert_string_equal(host.name, "web");
    }
    arena_release(&arena);
}

static void remove_absent_hosts(unsigned count)
{
    (void)invite(1, "web", count, 1);
    for (unsigned i = 0; i < count; i++)
        visit(i, 1);
    pass_days(32);
    assert_false(is_enrolled(0));
}

/* host returns with an old copy and the expired invitation. It claims another name, which
 * assert_records must not find in a record. */
static struct peer *come_back(unsigned host)
{
    struct host_request request = hello(1);
    request.hello.position = (struct feed_position){.cluster_id = 1, .point.revision = 2};
    (void)snprintf(request.hello.name, sizeof request.hello.name, "claimed");
    return join(host, request);
}

static void a_returning_host_is_recorded_once_and_a_stranger_never(void **state)
{
    (void)state;
    remove_absent_hosts(40);
    assert_records(40, 0);
    assert_refused(come_back(0), "more than 30 days");
    uint64_t writes = the.direct.writes;
    assert_refused(come_back(0), "more than 30 days");
    assert_refused(come_back(99), "it was removed");
    assert_int_equal(the.direct.writes, writes);
    assert_records(40, 1);
    (void)invite(2, "web", 1, 1);
    assert_true(has(join(0, hello(2)), "inside"));
    assert_records(39, 0);
}

/* Of two removed hosts, only host 0 tries. Its refusal is kept for 7 days after its last attempt,
 * and each record of a removal for 365 days after its last write. */
static void the_records_last_while_the_host_tries(void **state)
{
    (void)state;
    remove_absent_hosts(2);
    for (int i = 0; i < 3; i++) {
        assert_refused(come_back(0), "locked out");
        pass_days(6);
        assert_records(2, 1);
    }
    pass_days(2);
    assert_records(2, 0);
    pass_days(350);
    assert_records(1, 0);
    pass_days(10);
    assert_records(0, 0);
}

static void absence_begins_again_after_a_restore(void **state)
{
    (void)state;
    (void)invite(1, "web", 1, 1);
    visit(1, 1);
    assert_ok(restore_succeed(the.direct.store,
                              &(struct store_options){.cluster_id = 7, .member_id = 1}, NULL));
    pass_days(100);
    pass_days(30);
    assert_true(is_enrolled(1));
    pass_days(2);
    assert_false(is_enrolled(1));
}

#define TEST_WITH_TIME(name) cmocka_unit_test_setup_teardown(name, set_up_with_time, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_warning_takes_a_tenth_and_at_most_30_days),
        cmocka_unit_test(a_full_list_keeps_what_is_due_first),
        TEST_WITH_TIME(only_an_invitation_in_use_is_due),
        TEST_WITH_TIME(a_replacement_counts_until_the_old_one_is_used_again),
        TEST_WITH_TIME(an_invitation_for_a_day_is_due_only_if_it_is_used_late),
        TEST_WITH_TIME(receipts_show_that_a_replaced_credential_is_in_use),
        TEST_WITH_TIME(a_returning_host_is_recorded_once_and_a_stranger_never),
        TEST_WITH_TIME(the_records_last_while_the_host_tries),
        TEST_WITH_TIME(absence_begins_again_after_a_restore),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
