/* Clients of etcd's API: whatever they send to whatever method, each call ends or waits, and nobody
 * else notices. An input is a list of messages: a byte that names the method, one for the size, the
 * message. Messages to a stream are one call. */
#include "tests/unit/api/api_fixture.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The methods for membership are left out, because the fixture has no member. */
static const char *const paths[] = {
    "/etcdserverpb.KV/Range",
    "/etcdserverpb.KV/Put",
    "/etcdserverpb.KV/DeleteRange",
    "/etcdserverpb.KV/Txn",
    "/etcdserverpb.KV/Compact",
    "/etcdserverpb.Watch/Watch",
    "/etcdserverpb.Lease/LeaseGrant",
    "/etcdserverpb.Lease/LeaseRevoke",
    "/etcdserverpb.Lease/LeaseKeepAlive",
    "/etcdserverpb.Lease/LeaseTimeToLive",
    "/etcdserverpb.Lease/LeaseLeases",
    "/v3lockpb.Lock/Lock",
    "/v3lockpb.Lock/Unlock",
    "/v3electionpb.Election/Campaign",
    "/v3electionpb.Election/Proclaim",
    "/v3electionpb.Election/Resign",
    "/v3electionpb.Election/Leader",
    "/v3electionpb.Election/Observe",
    "/etcdserverpb.Maintenance/Alarm",
    "/etcdserverpb.Maintenance/HashKV",
    "/etcdserverpb.Maintenance/Downgrade",
    "/grpc.health.v1.Health/Check",
    "/etcdserverpb.KV/RangeStream",
};

#define CALLS_MAX 32

static void feed(struct fixture *fixture, struct cursor *cursor)
{
    struct rpc_call *calls[CALLS_MAX], *streams[ARRAY_COUNT(paths)] = {0};
    size_t count = 0;
    while (cursor->rest.size && count < CALLS_MAX) {
        size_t method = cursor_u8(cursor) % ARRAY_COUNT(paths);
        size_t size = cursor_u8(cursor);
        struct bytes message =
            cursor_take(cursor, size < cursor->rest.size ? size : cursor->rest.size);
        struct rpc_call *call = streams[method];
        if (!call)
            calls[count++] = call = client_call(fixture, paths[method]);
        if (!call->method->is_unary)
            streams[method] = call;
        client_send_bytes(call, message);
        if (message.size % 4) /* otherwise it is in flight together with the next one */
            turn(fixture);
        client_take(call);
    }
    while (count)
        client_free(calls[--count]);
    turn(fixture);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    void *state;
    struct cursor cursor = cursor_of(bytes_of(data, size));
    fixture_setup(&state);
    feed(state, &cursor);
    fixture_teardown(&state);
    return 0;
}
