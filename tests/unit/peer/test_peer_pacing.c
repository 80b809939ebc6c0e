/* Connections with a limit on the data in flight: what passes, what waits, and frames in parts. */
#include "tests/unit/peer/stranger.h"

#include "cluster/peer/pacer.h"
#include "proto/base/mem.h"
#include "tests/helpers/chance.h"

#define KIND (PEER_KIND_OWN + 1)

static void send_append(raft_index index, size_t size)
{
    struct buf value = {0};
    memset(buf_extend(&value, size), 'v', size);
    struct entry entry = {1, index + 1, ENTRY_NORMAL, blob_copy(buf_bytes(&value))};
    peers_send(members[1].peers, &(struct raft_message){.type = RAFT_MSG_APP,
                                                        .from = 1,
                                                        .to = 2,
                                                        .term = 1,
                                                        .index = index,
                                                        .entries = &entry,
                                                        .entry_count = 1});
    blob_unref(entry.payload);
    buf_release(&value);
}

/* Leaves a large append half written, since no acknowledgement arrives. */
static void block_behind_large_append(void)
{
    sim_net_cut(sim, 2, 1);
    send_append(1, MIB);
    send_append(2, 100);
    flush(1);
    run_ms(20);
}

static void heartbeats_and_votes_pass_a_large_append(void **state)
{
    (void)state;
    uint64_t before = sim_net_counters(sim)->bytes;
    block_behind_large_append();
    assert_in_range(sim_net_counters(sim)->bytes - before, PACER_BYTES_MIN / 2,
                    2 * PACER_BYTES_MIN);
    send_message(1, 2, RAFT_MSG_HEARTBEAT, 3);
    send_message(1, 2, RAFT_MSG_TIMEOUT_NOW, 4);
    send_message(1, 2, RAFT_MSG_VOTE, 5);
    flush(1);
    run_ms(2 * PEER_SLOW_FRAME_NS / NS_PER_MS);
    assert_int_equal(members[2].heard_count, 2);
    assert_heard(2, 0, RAFT_MSG_HEARTBEAT, 3);
    assert_heard(2, 1, RAFT_MSG_VOTE, 5);

    sim_net_mend_all(sim);
    run_ms(200);
    assert_heard(2, 2, RAFT_MSG_APP, 1);
    assert_heard(2, 3, RAFT_MSG_APP, 2);
    /* This message has not passed the appends: it keeps its place behind them. */
    assert_heard(2, 4, RAFT_MSG_TIMEOUT_NOW, 4);
    assert_true(status_of(1, 2).link.sending_ns > 0);
    assert_true(status_of(2, 1).link.receiving_ns[PEER_RAFT] > 0);
}

static void a_dropped_backlog_leaves_the_connection_usable(void **state)
{
    (void)state;
    block_behind_large_append();
    peers_drop_backlog(members[1].peers);
    send_append(3, MIB);
    flush(1);
    sim_net_mend_all(sim);
    run_ms(200);
    assert_int_equal(members[2].heard_count, 1);
    assert_heard(2, 0, RAFT_MSG_APP, 3);
    assert_int_equal(members[1].lost[2][PEER_RAFT], 0);
}

static void send_random_frame(struct rand *rand, struct buf *sent)
{
    size_t size = 1 + rand_below(rand, rand_chance(rand, 1, 2) ? 2 * KIB : 200 * KIB);
    memset(buf_extend(sent, size), (int)rand_below(rand, 256), size);
    assert_ok(peers_send_frame(members[1].peers, 2, PEER_RAFT, KIND,
                               bytes_skip(buf_bytes(sent), sent->size - size)));
}

static void each_kind_of_traffic_arrives_whole_and_in_its_order(void **state)
{
    (void)state;
    struct rand rand;
    struct buf sent = {0};
    raft_index appends = 0, heartbeats = 0;
    rand_init(&rand, 48);
    sim_net_set_faults(sim, &(struct sim_net_faults){.delay_min_ns = NS_PER_MS,
                                                     .delay_max_ns = 5 * NS_PER_MS,
                                                     .fragment = 300});
    for (int step = 0; step < 600; step++) {
        if (rand_chance(&rand, 1, 4))
            send_append(++appends, 1 + rand_below(&rand, 100 * KIB));
        else if (rand_chance(&rand, 1, 4))
            send_random_frame(&rand, &sent);
        else
            send_message(1, 2, RAFT_MSG_HEARTBEAT, ++heartbeats);
        flush(1);
        run_ms(rand_chance(&rand, 1, 20) ? 300 : (int64_t)rand_below(&rand, 4));
    }
    run_ms(3000);
    assert_bytes_equal(buf_bytes(&members[2].frames), buf_bytes(&sent));
    for (size_t i = members[2].heard_count; i-- > 0;)
        assert_int_equal(members[2].heard[i].index,
                         members[2].heard[i].type == RAFT_MSG_APP ? appends-- : heartbeats--);
    assert_int_equal(appends + heartbeats, 0);
    buf_release(&sent);
}

/* Appends a frame from member 2 to member 1, for stranger_write. */
static void append_stranger_frame(struct buf *to, uint32_t kind, struct bytes body)
{
    size_t begin = frame_begin(to);
    buf_append(to, body);
    frame_end(to, begin,
              &(struct frame_header){.kind = kind, .cluster_id = CLUSTER, .from = 2, .to = 1});
}

/* Parts hold frames of any kind, and some have a flipped bit. Only an intact frame of the member is
 * delivered. */
static void random_parts_are_joined_or_refused(void **state)
{
    (void)state;
    struct rand rand;
    rand_init(&rand, 8);
    for (int round = 0; round < 400; round++) {
        struct buf inner = {0}, parts = {0};
        uint32_t kind =
            rand_chance(&rand, 1, 2) ? FRAME_OWN : (uint32_t)rand_below(&rand, FRAME_PART + 2);
        bool is_flipped = rand_chance(&rand, 1, 3), is_fine = kind == FRAME_OWN && !is_flipped;
        size_t delivered = members[1].frame_count;
        append_stranger_frame(&inner, kind, BYTES_LITERAL("8 bytes!"));
        inner.data[rand_below(&rand, inner.size)] ^= (uint8_t)(is_flipped << rand_below(&rand, 8));
        for (size_t at = 0, size; at < inner.size; at += size) {
            size = 1 + rand_below(&rand, inner.size - at);
            append_stranger_frame(&parts, FRAME_PART, bytes_of(inner.data + at, size));
        }
        stranger_hello(&good_hello);
        stranger_write(&parts);
        assert_int_equal(members[1].frame_count, delivered + is_fine);
        assert_int_equal(stranger.kind, is_fine ? FRAME_HELLO : FRAME_REFUSED);
        stranger_end();
        buf_release(&inner);
    }
}

#define PACED(name) cmocka_unit_test_setup_teardown(name, setup_pair, teardown_all)

int main(void)
{
    const struct CMUnitTest tests[] = {
        PACED(heartbeats_and_votes_pass_a_large_append),
        PACED(a_dropped_backlog_leaves_the_connection_usable),
        PACED(each_kind_of_traffic_arrives_whole_and_in_its_order),
        cmocka_unit_test_setup_teardown(random_parts_are_joined_or_refused, setup_one,
                                        teardown_stranger),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
