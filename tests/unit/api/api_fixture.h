/* Test fixture that runs the API services on a kv without Raft, using the fake RPC layer in
 * fake_rpc.h. */
#ifndef TESTS_API_FIXTURE_H
#define TESTS_API_FIXTURE_H

#include "tests/sim/door/kv_direct.h"
#include "tests/unit/api/fake_rpc.h"

struct fixture {
    struct kv_direct direct; /* the store, which a test may also change directly */
    struct api api;
    size_t flushes; /* how often the services have called api.flush */
};

static inline struct rpc_call *client_call(struct fixture *fixture, const char *path)
{
    return client_call_of(&fixture->api, path, NULL);
}

/* has_leader is the value of the request's "hasleader" metadata, or NULL. */
static inline struct rpc_call *client_call_with(struct fixture *fixture, const char *path,
                                                const char *has_leader)
{
    return client_call_of(&fixture->api, path, has_leader);
}

/* Runs the store until it is idle. A request that a callback makes of a watch is served in a later
 * turn, so it runs at least five. */
static inline void turn(struct fixture *fixture)
{
    for (int i = 0; i < 5 || !kv_direct_is_idle(&fixture->direct); i++)
        kv_direct_turn(&fixture->direct);
}

/* Runs a unary call to its end. Free the result with client_free. */
static inline struct rpc_call *client_ask(struct fixture *fixture, const char *path,
                                          const ProtobufCMessage *message)
{
    struct rpc_call *call = client_call(fixture, path);
    client_send(call, message);
    turn(fixture);
    client_take(call);
    assert_true(call->is_finished);
    return call;
}

/* ---- setup ---- */

static inline void fixture_flush(void *context)
{
    struct fixture *fixture = context;
    fixture->flushes++;
}

static inline int fixture_setup(void **state)
{
    struct fixture *fixture = mem_xzalloc(sizeof *fixture);
    kv_direct_init(&fixture->direct);
    fixture->api =
        (struct api){.kv = &fixture->direct.kv, .flush = fixture_flush, .flush_context = fixture};
    *state = fixture;
    return 0;
}

static inline int fixture_teardown(void **state)
{
    struct fixture *fixture = *state;
    turn(fixture);
    kv_direct_release(&fixture->direct);
    free(fixture);
    return 0;
}

#define API_TEST(test) cmocka_unit_test_setup_teardown(test, fixture_setup, fixture_teardown)

#endif
