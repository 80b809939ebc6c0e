/* Members that know each other's keys, and unauthenticated peers that connect to their port.
 * Members 1 to 3 have keys. In members[id] (peer_fixture.h), strangers counts the unauthenticated
 * peers that the member has refused, and why is the reason with which it was last refused
 * itself. */
#include "tests/unit/peer/trust_fixture.h"

#include "cluster/peer/peer_internal.h"
#include "proto/level.h"

/* Gives member id a key pair, which is derived from number. */
static void give_key(raft_id id, uint8_t number)
{
    const struct key_secret secret = {{number, 7}};
    const struct tls_member own = {.secret = &secret};
    struct err err;
    net_tls_free(nets[id]);
    assert_ok(net_tls_new(&nets[id],
                          &(struct net_tls_options){.below = sim_net_host(sim, id), .member = &own},
                          &err));
    keys[id] = net_own_keys(nets[id]).handshake;
}

static int setup_keys(void **state)
{
    setup_empty(state);
    for (raft_id id = 1; id <= 3; id++) {
        give_key(id, (uint8_t)id);
        member_start(id);
    }
    return 0;
}

/* ---- members ---- */

static void test_members_prove_their_keys(void **state)
{
    (void)state;
    trust(1, 2);
    run_ms(20);
    struct peer_status status = status_of(1, 2);
    assert_true(status.connected && status.heard && status.encrypted);
    assert_true(member_key_equal(&status.keys.handshake, &keys[2]));
    assert_talks(1, 2);
    assert_talks(2, 1);
    assert_int_equal(members[1].strangers + members[2].strangers, 0);
}

/* The connecting member checks the key before it sends its hello. */
static void test_another_key_at_a_known_address(void **state)
{
    (void)state;
    acquaint(1, 2);
    peers_set_key(members[1].peers, 2, &keys[3]);
    peers_set_encryption(members[1].peers, ENCRYPTION_REQUIRE);
    peers_set_encryption(members[2].peers, ENCRYPTION_REQUIRE);
    peers_set_key(members[2].peers, 1, &keys[1]);
    run_ms(1000);
    assert_false(status_of(1, 2).connected);
    assert_non_null(strstr(status_of(1, 2).last_error, "not have the key"));
    assert_int_equal(members[2].hello_from, 0);
    assert_true(members[1].strangers > 0); /* 2 has tried, too */
    assert_int_equal(members[2].why, PEER_REFUSED_KEY);
}

static void test_a_replaced_key(void **state)
{
    (void)state;
    trust(1, 2);
    run_ms(20);
    end_peers(2);
    give_key(2, 42);
    member_start(2);
    acquaint(1, 2);
    peers_set_key(members[2].peers, 1, &keys[1]);
    peers_set_encryption(members[2].peers, ENCRYPTION_REQUIRE);
    run_ms(2000);
    assert_false(status_of(1, 2).connected || status_of(1, 2).heard);
    peers_set_key(members[1].peers, 2, &keys[2]); /* an operator has said so */
    run_ms(2000);
    assert_true(status_of(1, 2).encrypted);
    peers_set_key(members[1].peers, 2, &keys[3]); /* and once more: the connections end */
    run_ms(20);
    assert_false(status_of(1, 2).connected || status_of(1, 2).heard);
}

static void test_a_removed_member(void **state)
{
    (void)state;
    trust(1, 2);
    run_ms(20);
    peers_remove(members[1].peers, 2);
    run_ms(2000);
    assert_int_equal(peers_count(members[1].peers), 0);
    assert_int_equal(members[2].why, PEER_REFUSED_REMOVED);
    assert_false(status_of(2, 1).connected);
}

/* ---- strangers ---- */

static void test_a_stranger_with_a_key(void **state)
{
    (void)state;
    trust(1, 2);
    acquaint(1, 3);
    peers_set_encryption(members[3].peers, ENCRYPTION_PREFER);
    run_ms(1000);
    assert_false(status_of(1, 3).heard);
    assert_true(members[1].strangers > 0);
    assert_int_equal(members[3].why, PEER_REFUSED_KEY);
    assert_null(strstr(members[3].refused_text, "0000")); /* no id */
    assert_int_equal(members[1].hello_from, 2);
    assert_talks(1, 2);
}

static struct bytes report_nothing(struct peers_witness *witness, raft_id to)
{
    (void)witness;
    (void)to;
    return BYTES_EMPTY;
}

static enum peer_refusal refuse_as_clone(struct peers_witness *witness, raft_id from,
                                         bool is_outgoing, struct bytes report,
                                         struct bytes *ret_report, struct err *err)
{
    (void)witness;
    (void)from;
    (void)is_outgoing;
    (void)report;
    (void)ret_report;
    (void)err_set(err, ERR_DENIED, "a clone");
    return PEER_REFUSED_CLONE;
}

/* Check that listening at the address of a member whose key is not known yet is not enough to stop
 * the caller. */
static void test_a_stranger_cannot_retire_a_member(void **state)
{
    (void)state;
    static struct peers_witness witness = {.report = report_nothing, .hello = refuse_as_clone};
    members[3].peers->options.witness = &witness;
    acquaint(1, 3);
    peers_set_encryption(members[1].peers, ENCRYPTION_REQUIRE);
    run_ms(2000);
    assert_int_equal(members[1].why, PEER_REFUSED_NOT_NOW);
    peers_set_key(members[1].peers, 3, &keys[3]);
    run_ms(5000);
    assert_int_equal(members[1].why, PEER_REFUSED_CLONE);
}

struct caller {
    struct net_stream *stream;
    struct buf got;
    bool is_closed;
};

static void on_connected(void *context)
{
    (void)context;
}
static void on_read(void *context, struct bytes from)
{
    buf_append(&((struct caller *)context)->got, from);
}
static void on_closed(void *context, const struct err *why)
{
    (void)why;
    ((struct caller *)context)->is_closed = true;
}

/* Host 4 sends these bytes to member 1 in plain text. */
static void call(struct caller *caller, struct buf *from)
{
    static const struct net_events events = {
        .connected = on_connected, .read = on_read, .closed = on_closed};
    struct net *net = sim_net_host(sim, 4);
    struct err err;
    *caller = (struct caller){0};
    assert_ok(
        net_connect(net, "one", &(struct net_handler){&events, caller}, &caller->stream, &err));
    assert_ok(net_write(net, caller->stream, from));
    run_ms(2 * NET_SILENCE_MAX_MS);
    assert_true(caller->is_closed);
}

static void test_a_stranger_in_plain_text(void **state)
{
    (void)state;
    struct buf hello = {0}, noise = {0};
    struct caller caller;
    struct frame_header header;
    trust(1, 2);
    run_ms(20);
    /* Even a hello with all the right ids is refused, and the refusal reveals none of them. */
    frame_hello_encode(&(struct frame_hello){.version = FRAME_VERSION,
                                             .level = LEVEL_KNOWN,
                                             .cluster_id = CLUSTER,
                                             .from = 2,
                                             .to = 1,
                                             .generation = 1002},
                       &hello);
    buf_append_format(&noise,
                      "GET / HTTP/1.1\r\nHost: one\r\n\r\nand so on, for longer than a header");
    call(&caller, &hello);
    assert_ok(frame_header_decode(caller.got.data, &header, NULL));
    assert_int_equal(header.kind, FRAME_REFUSED);
    assert_int_equal(header.cluster_id | header.from | header.to, 0);
    assert_int_equal(caller.got.size, FRAME_HEADER_SIZE + header.size);
    buf_release(&caller.got);
    call(&caller, &noise);
    assert_ok(frame_header_decode(caller.got.data, &header, NULL));
    assert_int_equal(header.cluster_id | header.from | header.to, 0);
    buf_release(&caller.got);
    assert_talks(1, 2);
    assert_talks(2, 1);
}

/* ---- an older cluster moves over ---- */

static void test_connections_are_replaced_under_way(void **state)
{
    (void)state;
    static const enum encryption steps[] = {ENCRYPTION_PREFER, ENCRYPTION_REQUIRE};
    acquaint(1, 2);
    run_ms(20);
    assert_true(status_of(1, 2).connected);
    assert_false(status_of(1, 2).encrypted);
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++)
        for (raft_id id = 1; id <= 2; id++) {
            peers_set_key(members[id].peers, 3 - id, &keys[3 - id]);
            peers_set_encryption(members[id].peers, steps[i]);
            for (int k = 0; k < 20; k++) {
                flush(id);
                run_ms(1);
                assert_true(status_of(1, 2).connected && status_of(2, 1).connected);
            }
        }
    assert_true(status_of(1, 2).encrypted && status_of(2, 1).encrypted);
    assert_talks(1, 2);
    assert_talks(2, 1);
    for (raft_id id = 1; id <= 2; id++)
        assert_int_equal(
            members[id].lost[3 - id][PEER_RAFT] + members[id].refused + members[id].strangers, 0);
}

/* Member 4 has a program that cannot encrypt. */
static void test_an_older_program(void **state)
{
    (void)state;
    member_start(4);
    peers_set_encryption(members[1].peers, ENCRYPTION_PREFER);
    acquaint(1, 4);
    run_ms(2000);
    assert_true(status_of(1, 4).connected && status_of(1, 4).heard);
    assert_false(status_of(1, 4).encrypted);
    assert_talks(1, 4);
    assert_talks(4, 1);
}

/* Member 2 was away, and does not know yet that the others only accept encrypted connections. */
static void test_a_member_that_is_behind(void **state)
{
    (void)state;
    acquaint(1, 2);
    peers_set_key(members[1].peers, 2, &keys[2]);
    peers_set_encryption(members[1].peers, ENCRYPTION_REQUIRE);
    run_ms(2000);
    assert_true(status_of(2, 1).encrypted);
    assert_talks(2, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_members_prove_their_keys, setup_keys, teardown_keys),
        cmocka_unit_test_setup_teardown(test_another_key_at_a_known_address, setup_keys,
                                        teardown_keys),
        cmocka_unit_test_setup_teardown(test_a_replaced_key, setup_keys, teardown_keys),
        cmocka_unit_test_setup_teardown(test_a_removed_member, setup_keys, teardown_keys),
        cmocka_unit_test_setup_teardown(test_a_stranger_with_a_key, setup_keys, teardown_keys),
        cmocka_unit_test_setup_teardown(test_a_stranger_cannot_retire_a_member, setup_keys,
                                        teardown_keys),
        cmocka_unit_test_setup_teardown(test_a_stranger_in_plain_text, setup_keys, teardown_keys),
        cmocka_unit_test_setup_teardown(test_connections_are_replaced_under_way, setup_keys,
                                        teardown_keys),
        cmocka_unit_test_setup_teardown(test_an_older_program, setup_keys, teardown_keys),
        cmocka_unit_test_setup_teardown(test_a_member_that_is_behind, setup_keys, teardown_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
