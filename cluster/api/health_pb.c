/* grpc.health.v1.Health: what load balancers and probes ask. A member that answers serves. */
#include "cluster/api/services.h"
#include "cluster/api/unary.h"
#include "proto/message_pb.h"
#include "proto/schema/api.pb-c.h"

enum { MALFORMED = 0, SERVING = 1, SERVICE_UNKNOWN = 3 };

/* Returns the status of the requested service. The only known one is the whole server, whose name
 * is empty. MALFORMED: the call was ended. */
static uint32_t status_of(struct rpc_call *call, struct bytes message)
{
    struct arena arena = {0};
    const Api__HealthCheckRequest *request =
        reply_unpack(call, &api__health_check_request__descriptor, message, &arena);
    uint32_t status = !request ? MALFORMED : request->service[0] ? SERVICE_UNKNOWN : SERVING;
    arena_release(&arena);
    return status;
}

static void status_send(struct rpc_call *call, uint32_t status)
{
    struct buf message = {0};
    Api__HealthCheckResponse response = API__HEALTH_CHECK_RESPONSE__INIT;
    response.status = status;
    message_append(&response.base, &message);
    rpc_send(call, buf_bytes(&message), NULL);
    buf_release(&message);
}

static void check(struct rpc_call *call, struct bytes message)
{
    uint32_t status = status_of(call, message);
    if (status == SERVICE_UNKNOWN) {
        rpc_finish(call, GRPC_NOT_FOUND, "unknown service");
    } else if (status == SERVING) {
        status_send(call, SERVING);
        rpc_finish(call, GRPC_OK, NULL);
    }
}

/* Sends the status once. The call stays open for changes, as the protocol demands, although there
 * are none. */
static void watch(struct rpc_call *call, struct bytes message)
{
    uint32_t status = status_of(call, message);
    if (status != MALFORMED && rpc_unsent(call) > REPLY_UNSENT_MAX)
        reply_fail(call, ERR_BUSY, NULL);
    else if (status != MALFORMED)
        status_send(call, status);
}

static const struct rpc_method methods[] = {
    UNARY_METHOD("/grpc.health.v1.Health/Check", check, GUARD_ALL),
    UNARY_METHOD("/grpc.health.v1.Health/Watch", watch, GUARD_ALL),
};

const struct service health_service = SERVICE(methods);
