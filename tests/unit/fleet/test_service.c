/* Enrolment, revocation, limits and expiry in the hosts' service. In join(2, hello(1)), host 2
 * connects with the invitation whose secret is 1. A host that has received "inside" was admitted
 * and fed (service_fixture.h). */
#include "cluster/fleet/cluster_choice.h"
#include "cluster/fleet/expiry.h"
#include "mvcc/history/publisher.h"
#include "tests/unit/fleet/service_fixture.h"

static void hosts_enrol_at_once_up_to_the_uses(void **state)
{
    (void)state;
    (void)invite(1, "web", 150, 1);
    for (unsigned i = 0; i < 200; i++)
        (void)begin(i, hello(1));
    settle();
    assert_int_equal(the.connected, 150);
    for (unsigned i = 0; i < 200; i++) {
        assert_int_equal(has(the.peers[i], "inside"), is_enrolled(i));
        if (!is_enrolled(i))
            assert_refused(the.peers[i], "used up");
    }
}

static void a_repeated_enrolment_spends_no_use(void **state)
{
    (void)state;
    (void)invite(1, "web", 2, 1);
    /* The enrolment is stored, but the service does not learn that. */
    the.direct.lose_answers = ERR_TIMEOUT;
    assert_int_equal(join(1, hello(1))->status, GRPC_UNAVAILABLE);
    the.direct.lose_answers = ERR_OK;
    uint64_t writes = the.direct.writes;
    struct peer *first = join(1, hello(1));
    assert_true(has(join(1, hello(1)), "inside"));
    assert_int_equal(first->status, GRPC_ABORTED); /* the host's newer stream has displaced it */
    assert_int_equal(the.direct.writes, writes);
    assert_true(has(join(2, hello(1)), "inside"));
    assert_refused(join(3, hello(1)), "used up");
}

static void hosts_withdraw_at_once_and_each_refunds_one_use(void **state)
{
    struct host_request withdrawal = hello(0), clone = hello(0);
    (void)state;
    withdrawal.hello.withdraws = clone.hello.withdraws = true;
    clone.hello.machine[0] = 2;
    /* Hosts 0 to 39 withdraw, twice. Host 40 is revoked first, and a clone tries to withdraw host
     * 41. So 40 uses are refunded. */
    uint64_t invitation = invite(1, "web", 42, 1);
    for (unsigned i = 0; i < 42; i++)
        (void)begin(i, hello(1));
    settle();
    revoke_host(40, invitation);
    assert_refused(join(41, clone), "another machine");
    for (int repetition = 0; repetition < 2; repetition++) {
        for (unsigned i = 0; i <= 40; i++)
            (void)begin(i, withdrawal);
        settle();
        for (unsigned i = 0; i <= 40; i++) {
            const struct peer *peer = the.peers[the.peer_count - 1 - i];
            assert_true(peer->status == GRPC_OK && !has(peer, "inside") && !is_enrolled(i));
        }
    }
    assert_true(is_enrolled(41));
    assert_refused(join(40, hello(1)), "revoked");
    for (unsigned i = 100; i < 150; i++)
        (void)begin(i, hello(1));
    settle();
    assert_int_equal(the.connected, 40);

    char key[FLEET_RECORD_KEY_SIZE];
    struct buf value = {0};
    (void)fleet_refunds_key(invitation, key);
    assert_true(kv_direct_value(&the.direct, key, &value));
    /* The record of the refunds is deleted with its invitation, which takes two sweeps. */
    pass(40 * FLEET_DAY_NS);
    pass(FLEET_DAY_NS);
    assert_false(kv_direct_value(&the.direct, key, &value));
    buf_release(&value);
}

static void request_retry(struct fleet_retry retry)
{
    struct buf value = {0};
    fleet_retry_encode(&retry, &value);
    put(BYTES_LITERAL(FLEET_RETRY_KEY), &value);
    settle();
}

static void a_retry_reaches_the_selected_hosts_once(void **state)
{
    (void)state;
    (void)invite(1, "web", 9, 1);
    (void)invite(2, "db", 9, 1);
    struct peer *first = join(1, hello(1)), *second = join(2, hello(1)), *db = join(3, hello(2));
    request_retry((struct fleet_retry){.host = id_of(1)});
    assert_true(first->retry && !second->retry && !db->retry);
    request_retry((struct fleet_retry){.group = "web"});
    assert_true(first->retry == second->retry && !db->retry);
    request_retry((struct fleet_retry){0});
    assert_true(db->retry && db->retry == first->retry);
    assert_int_equal(join(4, hello(1))->retry, 0);
}

static void only_a_valid_invitation_enrols(void **state)
{
    struct host_request clone = hello(1);
    (void)state;
    (void)invite(1, "web", 9, 1);
    assert_refused(join(1, hello(2)), "unknown");
    assert_string_equal(join(1, hello(1))->group, "web");
    clone.hello.machine[0] = 2;
    assert_refused(join(1, clone), "another machine");
    pass(2 * FLEET_DAY_NS);
    assert_refused(join(2, hello(1)), "expired");
    assert_string_equal(join(1, hello(1))->group, "web");
    (void)invite(3, "canary", 1, 1);
    assert_string_equal(join(1, hello(3))->group, "canary");
}

static void a_revoked_host_gets_no_later_change(void **state)
{
    (void)state;
    uint64_t invitation = invite(1, "web", 9, 1);
    struct peer *revoked = join(1, hello(1)), *other = join(2, hello(1));
    /* The later change is committed before the service hears of the revocation. */
    kv_watch_pause(&the.direct.kv, the.records);
    revoke_host(1, invitation);
    (void)kv_direct_other_put(&the.direct, "/app/file", "later");
    settle();
    kv_watch_resume(&the.direct.kv, the.records);
    settle();
    assert_true(has(other, "later"));
    assert_false(has(revoked, "later"));
    assert_int_equal(revoked->status, GRPC_PERMISSION_DENIED);
    assert_refused(join(1, hello(1)), "revoked");
    (void)invite(2, "web", 1, 1);
    assert_true(has(join(1, hello(2)), "later"));
}

static void a_revocation_at_any_step_of_the_admission_counts(void **state)
{
    (void)state;
    uint64_t invitation = invite(1, "web", 99, 1);
    /* steps is also the number of the host. It is revoked after 0 to 5 turns of its second
     * admission, which comes either at once or two minutes after the first. */
    for (unsigned steps = 0; steps < 12; steps++) {
        (void)join(steps, hello(1));
        the.elapsed_ns += steps % 2 ? 120 * NS_PER_S : 0;
        struct host_request renamed = hello(1);
        renamed.hello.name[0] = 'W';
        struct peer *peer = begin(steps, renamed);
        carry(peer);
        for (unsigned i = 0; i < steps / 2; i++) {
            (void)host_service_turn(the.service);
            (void)kv_direct_turn(&the.direct);
        }
        revoke_host(steps, invitation);
        settle();
        assert_int_not_equal(peer->status, RUNS);
        assert_false(is_enrolled(steps));
    }
}

static void a_member_without_quorum_admits_nobody(void **state)
{
    (void)state;
    (void)invite(1, "web", 9, 1);
    (void)join(1, hello(1));
    the.direct.has_no_leader = true;
    struct peer *peer = join(1, hello(1));
    assert_int_equal(peer->status, GRPC_UNAVAILABLE);
    assert_false(has(peer, "inside"));
}

static void bad_requests_end_the_call(void **state)
{
    struct host_request newer = hello(1), unnamed = hello(1);
    (void)state;
    (void)invite(1, "web", 9, 1);
    newer.hello.version++;
    unnamed.hello.name[1] = '\033';
    assert_int_equal(join(1, newer)->status, GRPC_FAILED_PRECONDITION);
    assert_int_equal(join(1, unnamed)->status, GRPC_INVALID_ARGUMENT);
    assert_int_equal(join(1, (struct host_request){.barrier = 1})->status, GRPC_INVALID_ARGUMENT);
    struct peer *twice = join(1, hello(1)), *silent = call(2, HOST_CALL_PATH);
    struct peer *etcd = call(3, "/etcdserverpb.KV/Range");
    newer.hello.version--;
    send_request(twice, &newer);
    settle();
    pass(11 * NS_PER_S);
    assert_int_equal(twice->status, GRPC_INVALID_ARGUMENT);
    assert_int_equal(silent->status, GRPC_DEADLINE_EXCEEDED);
    assert_int_equal(etcd->status, GRPC_UNIMPLEMENTED);
}

static void a_connection_without_a_stream_is_closed(void **state)
{
    (void)state;
    (void)invite(1, "web", 9, 1);
    struct peer *idle = call(1, "/unknown"), *fed = join(2, hello(1));
    int64_t later_ms = time_ns(NULL) / NS_PER_MS + 60000;
    assert_false(rpc_is_over(idle->server));
    (void)rpc_tick(idle->server, later_ms);
    (void)rpc_tick(fed->server, later_ms);
    assert_true(rpc_is_over(idle->server));
    assert_false(rpc_is_over(fed->server));
}

static void a_host_that_hangs_is_disconnected(void **state)
{
    (void)state;
    (void)invite(1, "web", 9, 1);
    struct peer *alive = join(2, hello(1)), *hung = join(3, hello(1));
    pass((int64_t)2 * HOST_SILENCE_MAX_MS * NS_PER_MS); /* the member was frozen */
    assert_int_equal(hung->status, RUNS);
    for (int ms = 0; ms <= HOST_SILENCE_MAX_MS; ms += HOST_KEEPALIVE_MS) {
        if (ms % HOST_REQUEST_KEEPALIVE_MS == 0)
            send_request(alive, &(struct host_request){0});
        pass((int64_t)HOST_KEEPALIVE_MS * NS_PER_MS);
    }
    assert_int_equal(hung->status, GRPC_DEADLINE_EXCEEDED);
    assert_int_equal(alive->status, RUNS);
}

static void pass_idle_ticks(unsigned count)
{
    for (size_t i = 0; i < the.peer_count; i++)
        the.peers[i]->response_count = 0;
    for (unsigned i = 0; i < count; i++) {
        the.elapsed_ns += (int64_t)HOST_KEEPALIVE_MS * NS_PER_MS;
        settle();
    }
}

static void a_quiet_stream_skips_only_repetitions(void **state)
{
    (void)state;
    uint64_t invitation = invite(1, "web", 999, 1);
    /* Only streams beyond the first HOST_QUIET_ABOVE become quiet. */
    for (unsigned i = 0; i < HOST_QUIET_ABOVE; i++)
        (void)begin(10 + i, hello(1));
    settle();
    struct peer *quiet = join(2, hello(1)), *unfed = join(3, hello(1));
    assert_true(quiet->is_quiet && !the.peers[0]->is_quiet);
    send_request(unfed, &(struct host_request){.suspends = true});
    pass_idle_ticks(2);
    for (int round = 0; round < 2; round++) {
        pass_idle_ticks(HOST_QUIET_SKIPS + 1);
        assert_int_equal(the.peers[0]->response_count, HOST_QUIET_SKIPS + 1);
        assert_int_equal(quiet->response_count, 1);
        assert_int_equal(unfed->response_count, 1);
    }
    for (uint64_t barrier = 1; barrier <= 2; barrier++) {
        (void)kv_direct_other_put(&the.direct, "/elsewhere", "");
        pass_idle_ticks(1);
        assert_int_equal(quiet->response_count, 1);
        send_request(quiet, &(struct host_request){.barrier = barrier});
        settle();
        assert_int_equal(quiet->response_count, 2);
    }
    revoke_host(2, invitation);
    settle();
    assert_int_equal(quiet->status, GRPC_PERMISSION_DENIED);
}

static void only_an_admitted_peer_may_send_much(void **state)
{
    static const uint8_t large[RPC_UNAUTHENTICATED_MEMORY_MAX];
    (void)state;
    (void)invite(1, "web", 9, 1);
    struct peer *unknown = call(1, HOST_CALL_PATH), *admitted = join(2, hello(1));
    assert_false(rpc_is_authenticated(join(3, hello(2))->server));
    rpc_client_send(unknown->client, &unknown->ask, bytes_of(large, sizeof large), false);
    rpc_client_send(admitted->client, &admitted->ask, bytes_of(large, sizeof large), false);
    settle();
    assert_int_equal(unknown->status, GRPC_RESOURCE_EXHAUSTED);
    assert_int_equal(admitted->status, GRPC_INVALID_ARGUMENT); /* it was read */

    struct rpc_host service = host_service_rpc(the.service);
    struct rpc *http = rpc_new(&service, "test", 0);
    assert_ok(rpc_receive(http, BYTES_LITERAL("POST / HTTP/1.1\r\nContent-Length: 999999\r\n\r\n"),
                          0, NULL));
    assert_err(rpc_receive(http, bytes_of(large, sizeof large), 0, NULL), TOO_BIG);
    rpc_free(http);
}

/* Each revision is claimed with and without the id of this cluster. tear_down checks that no host
 * has received the file outside the prefix. */
static void no_position_reaches_outside_the_prefix(void **state)
{
    static const kv_rev revisions[] = {0, 1, 2, 3, 4, 5, 1000, -1, KV_PIN_BASE + 2, INT64_MAX};
    struct kv_status status;
    (void)state;
    (void)invite(1, "web", 9, 1);
    kv_status_get(&the.direct.kv, &status);
    for (size_t i = 0; i < 2 * ARRAY_COUNT(revisions); i++) {
        struct host_request request = hello(1);
        request.hello.position = (struct feed_position){.cluster_id = i % 2 * status.cluster_id,
                                                        .point.revision = revisions[i / 2]};
        assert_false(has(join(1, request), KV_FLEET_PREFIX));
    }
    assert_true(has(the.peers[0], "inside"));
}

static void a_flooding_or_stalled_host_delays_nobody(void **state)
{
    (void)state;
    (void)invite(1, "web", 9, 1);
    struct peer *flooding = join(1, hello(1)), *stalled = join(2, hello(1));
    struct peer *good = join(3, hello(1));
    char *large = mem_xzalloc(100 * KIB);
    stalled->is_stalled = true;
    for (uint64_t i = 1; i <= 5000; i++)
        send_request(flooding, &(struct host_request){.barrier = i});
    for (int i = 0; i < 20; i++) {
        memset(large, 'a' + i, 100 * KIB - 1);
        (void)kv_direct_other_put(&the.direct, "/app/large", large);
        settle();
    }
    (void)kv_direct_other_put(&the.direct, "/app/file", "last");
    settle();
    assert_int_equal(flooding->status, GRPC_RESOURCE_EXHAUSTED);
    assert_true(has(good, "last"));
    size_t before = stalled->received.size;
    stalled->is_stalled = false;
    carry(stalled);
    /* Of the 2,000 KiB that were written, the member has queued only a small part for it. */
    assert_in_range(stalled->received.size - before, 1, 300 * KIB);
    settle();
    settle();
    assert_true(has(stalled, "last"));
    free(large);
}

/* Stores the record of a "host adopt" that was run on the cluster with this id. */
static void adopt(uint64_t cluster_id)
{
    struct buf value = {0};
    fleet_adoption_encode(&(struct fleet_adoption){cluster_id, time_ns(NULL)}, &value);
    put(BYTES_LITERAL(FLEET_ADOPTION_KEY), &value);
    settle();
}

static void a_host_of_another_cluster_reports_and_waits(void **state)
{
    struct host_request request = hello(1);
    struct kv_status status;
    (void)state;
    (void)invite(1, "web", 9, 1);
    kv_status_get(&the.direct.kv, &status);
    request.hello.position =
        (struct feed_position){.cluster_id = status.cluster_id + 1, .point.revision = 2};
    struct peer *peer = join(1, request);
    send_request(peer,
                 &(struct host_request){.has_report = true,
                                        .report = {.version = PACKAGE_VERSION, .revision = 2}});
    adopt(status.cluster_id + 1);
    assert_true(peer->is_waiting && peer->status == RUNS && !has(peer, "inside"));
    assert_int_equal(the.reported, 2);
    adopt(status.cluster_id);
    assert_int_equal(peer->status, GRPC_UNAVAILABLE);
    assert_true(has(join(1, request), "inside"));
}

static void a_copy_is_chosen_only_without_the_original(void **state)
{
    (void)state;
    struct cluster_choice choice = {0};
    /* Two addresses: that of a restored copy, which declines, and that of the original. */
    size_t copy = 0, other = 1;
    assert_false(cluster_choice_note(&choice, CLUSTER_DECLINED, 2, &copy));
    assert_false(cluster_choice_note(&choice, CLUSTER_REACHED, 2, &other)); /* without a quorum */
    struct err failure = {.code = ERR_NO_LEADER, .text = "timed out"};
    cluster_choice_explain(&choice, &failure);
    assert_non_null(strstr(failure.text, "gives all hosts the restored files): timed out"));
    assert_false(cluster_choice_note(&choice, CLUSTER_DECLINED, 2, &copy));
    assert_true(cluster_choice_note(&choice, CLUSTER_UNREACHED, 2, &other));
    assert_int_equal(other, copy);
    choice.is_final = true;
    assert_false(cluster_choice_note(&choice, CLUSTER_DECLINED, 1, &copy));
    assert_int_equal(cluster_choice_rank_max(&choice), cluster_rank(5, 5 + RESTORE_REVISION_GAP));
}

static void an_adoption_before_the_backup_is_passed_on(void **state)
{
    struct host_request request = hello(1);
    struct kv_status status;
    (void)state;
    (void)invite(1, "web", 9, 2);
    kv_status_get(&the.direct.kv, &status);
    adopt(status.cluster_id + 1);
    kv_time known = join(1, request)->adopted;
    assert_true(known > 0);

    request.hello.position = (struct feed_position){
        .cluster_id = status.cluster_id + 1, .point.revision = 2, .adopted = known};
    assert_true(has(join(1, request), "was restored"));
    request.hello.position.adopted++;
    assert_true(has(join(1, request), "has adopted a later state"));
}

static void absent_hosts_expire(void **state)
{
    (void)state;
    (void)invite(1, "web", 999, 400);
    for (unsigned i = 0; i < 100; i++)
        (void)begin(i, hello(1));
    settle();
    for (unsigned i = 1; i < 100; i++)
        rpc_client_cancel(the.peers[i]->client, &the.peers[i]->ask);
    settle();
    pass(29 * FLEET_DAY_NS);
    uint64_t writes = the.direct.writes;
    pass(EXPIRY_INTERVAL_MS * NS_PER_MS);
    assert_int_equal(the.direct.writes, writes);
    /* A sweep deletes by the time of the sweep before it (expiry.h), so this takes two. */
    pass(100 * FLEET_DAY_NS);
    assert_true(is_enrolled(99));
    pass(EXPIRY_INTERVAL_MS * NS_PER_MS);
    for (unsigned i = 0; i < 100; i++)
        assert_int_equal(is_enrolled(i), i == 0);
    assert_true(has(join(99, hello(1)), "inside"));
}

static void expired_credentials_go_with_their_receipts(void **state)
{
    static const char *const prefixes[] = {PUBLISHER_PREFIX, PUBLISHER_RECEIPTS_PREFIX};
    enum { COUNT = 70 };
    char key[PUBLISHER_KEY_SIZE];
    struct buf value = {0};
    (void)state;
    /* Credential i / 2 has two keys, its record and its receipts. Only credential 0 never expires.
     * The number is the first byte of the hash, and so the highest byte of the id. */
    for (unsigned i = 0; i < 2 * COUNT; i++) {
        struct publisher record = {.hash = {(uint8_t)(i / 2)},
                                   .name = "ci",
                                   .prefix = BYTES_LITERAL("/app/"),
                                   .expires = i / 2 ? time_ns(NULL) : 0};
        publisher_encode(&record, &value);
        put(publisher_key(prefixes[i % 2], publisher_id(record.hash), key), &value);
    }
    pass(31 * FLEET_DAY_NS);
    pass(EXPIRY_INTERVAL_MS * NS_PER_MS);
    for (unsigned i = 0; i < 2 * COUNT; i++) {
        (void)publisher_key(prefixes[i % 2], (uint64_t)(i / 2) << 56, key);
        assert_int_equal(kv_direct_value(&the.direct, key, &value), i / 2 == 0);
    }
    buf_release(&value);
}

static void a_damaged_invitation_is_refused(void **state)
{
    struct host_invitation invitation = {.group = "web", .secret = {7}}, parsed;
    struct buf text = {0};
    (void)state;
    fleet_directory_set_keys(&invitation.directory, &(struct fleet_key){.has_next = true});
    assert_true(fleet_directory_add(&invitation.directory, BYTES_LITERAL("a.example:1,[::1]:2")));
    buf_append(&text, BYTES_LITERAL("content: \""));
    host_invitation_format(&invitation, &text);
    for (size_t size = 0; size < text.size; size++)
        assert_err(host_invitation_parse(bytes_of(text.data, size), &parsed, NULL), INVALID);
    buf_append(&text, BYTES_LITERAL("\"\r\n"));
    assert_ok(host_invitation_parse(buf_bytes(&text), &parsed, NULL));
    assert_string_equal(parsed.directory.addresses[1], "[::1]:2");
    assert_int_equal(parsed.directory.key_count, 2);
    assert_int_equal(parsed.secret[0], 7);
    buf_release(&text);
}

static void only_a_displaced_host_that_returns_is_a_clone(void **state)
{
    struct host_request request = hello(1);
    (void)state;
    invite(1, "web", 2, 1);
    request.has_report = true;
    for (int i = 0; i < 3; i++) /* the member has not noticed the end of the earlier streams */
        join(1, request);
    assert_false(the.has_problem);
    request.hello.was_displaced = true;
    join(1, request);
    assert_true(the.has_problem);
    pass(HOST_REFUSED_PAUSE_MAX_MS * NS_PER_MS);
    assert_true(the.has_problem);
    pass(HOST_REFUSED_PAUSE_MAX_MS * NS_PER_MS);
    assert_false(the.has_problem);
    join(2, request); /* nobody else has its key */
    assert_false(the.has_problem);
}

/* Releases 0.5 to 1.2 are known by their report, and earlier ones by their hello. */
static void test_old_hosts_are_refused(void **state)
{
    struct host_request request = hello(1);
    (void)state;
    (void)invite(1, "web", 3, 1);
    request.hello.accepts_quiet = false;
    assert_refused(join(1, request), "before 2.0");
    request = hello(1);
    request.has_report = true;
    strcpy(request.report.version, "1.2.1");
    assert_refused(join(2, request), "before 2.0");
    assert_false(is_enrolled(1) || is_enrolled(2));
    strcpy(request.report.version, "2.0.0");
    assert_true(has(join(3, request), "inside"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_old_hosts_are_refused),
        TEST(hosts_enrol_at_once_up_to_the_uses),
        TEST(a_repeated_enrolment_spends_no_use),
        TEST(hosts_withdraw_at_once_and_each_refunds_one_use),
        TEST(a_retry_reaches_the_selected_hosts_once),
        TEST(only_a_valid_invitation_enrols),
        TEST(a_revoked_host_gets_no_later_change),
        TEST(a_revocation_at_any_step_of_the_admission_counts),
        TEST(a_member_without_quorum_admits_nobody),
        TEST(bad_requests_end_the_call),
        TEST(a_connection_without_a_stream_is_closed),
        TEST(a_host_that_hangs_is_disconnected),
        TEST(a_quiet_stream_skips_only_repetitions),
        TEST(only_an_admitted_peer_may_send_much),
        TEST(no_position_reaches_outside_the_prefix),
        TEST(a_flooding_or_stalled_host_delays_nobody),
        TEST(a_host_of_another_cluster_reports_and_waits),
        TEST(only_a_displaced_host_that_returns_is_a_clone),
        TEST(a_copy_is_chosen_only_without_the_original),
        TEST(an_adoption_before_the_backup_is_passed_on),
        TEST(absent_hosts_expire),
        TEST(expired_credentials_go_with_their_receipts),
        cmocka_unit_test(a_damaged_invitation_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
