/* grpc.health.v1.Health: what load balancers and probes ask. A member that answers serves. */
#include "cluster/api/services.h"
#include "cluster/api/unary.h"
#include "proto/base/wire.h"

enum { SERVING = 1, SERVICE_UNKNOWN = 3 };

/* The name of the whole server is empty. */
static bool names_us(struct bytes message, struct cursor *cursor)
{
    struct wire_field field;
    struct bytes service = BYTES_EMPTY;
    *cursor = cursor_of(message);
    while (wire_next(cursor, &field))
        if (field.number == 1)
            service = wire_bytes(cursor, &field);
    return service.size == 0;
}

static void status_send(struct rpc_call *call, uint64_t status)
{
    struct buf answer = {0};
    wire_put_u64(&answer, 1, status);
    rpc_send(call, buf_bytes(&answer), NULL);
    buf_release(&answer);
}

static void check(struct rpc_call *call, struct bytes message)
{
    struct cursor cursor;
    bool is_known = names_us(message, &cursor);
    if (cursor.failed) {
        reply_malformed(call, "health check");
    } else if (!is_known) {
        rpc_finish(call, GRPC_NOT_FOUND, "unknown service");
    } else {
        status_send(call, SERVING);
        rpc_finish(call, GRPC_OK, NULL);
    }
}

/* Stays open: a change would follow. */
static void watch(struct rpc_call *call, struct bytes message)
{
    struct cursor cursor;
    bool is_known = names_us(message, &cursor);
    if (cursor.failed)
        reply_malformed(call, "health check");
    else
        status_send(call, is_known ? SERVING : SERVICE_UNKNOWN);
}

static const struct rpc_method methods[] = {
    UNARY_METHOD("/grpc.health.v1.Health/Check", check, GUARD_ALL),
    UNARY_METHOD("/grpc.health.v1.Health/Watch", watch, GUARD_ALL),
};

const struct service health_service = SERVICE(methods);
