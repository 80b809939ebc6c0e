/* Adds members with keys to peer_fixture.h. For each member id, the test sets nets[id] to a TLS
 * net, which teardown_keys frees, and keys[id] to the key of that net. */
#ifndef TESTS_UNIT_TRUST_FIXTURE_H
#define TESTS_UNIT_TRUST_FIXTURE_H

#include "tests/unit/peer/peer_fixture.h"

#include "cluster/net/net_tls.h"

static struct member_key keys[MEMBERS + 1];

/* Gives a and b each other's address and key, and makes both require encryption. */
static void trust(raft_id a, raft_id b)
{
    acquaint(a, b);
    peers_set_key(members[a].peers, b, &keys[b]);
    peers_set_key(members[b].peers, a, &keys[a]);
    peers_set_encryption(members[a].peers, ENCRYPTION_REQUIRE);
    peers_set_encryption(members[b].peers, ENCRYPTION_REQUIRE);
}

/* Closes the peer layer of a member, so that the test can start it again. */
static void end_peers(raft_id id)
{
    peers_close(members[id].peers, on_peers_closed, &members[id]);
    run_ms(2 * NET_SILENCE_MAX_MS);
    assert_null(members[id].peers);
    members[id].closed = 0;
}

static int teardown_keys(void **state)
{
    for (raft_id id = 1; id <= MEMBERS; id++)
        if (members[id].peers)
            end_peers(id);
    for (raft_id id = 1; id <= MEMBERS; id++) {
        net_tls_free(nets[id]);
        nets[id] = NULL;
    }
    return teardown_all(state);
}

static void assert_talks(raft_id from, raft_id to)
{
    size_t before = members[to].heard_count;
    send_message(from, to, RAFT_MSG_HEARTBEAT, before);
    flush(from);
    run_ms(10);
    assert_int_equal(members[to].heard_count, before + 1);
}

#endif
