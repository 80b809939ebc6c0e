/* Encodes and decodes the messages between a client host and a member (host_protocol.h). */
#include "cluster/fleet/host_protocol.h"

#include "proto/base/wire.h"
#include "proto/flat_pb.h"
#include "proto/schema/hosts.pb-c.h"

/* The fields that are also accessed without generated code. */
#define HELLO_VERSION 1
#define RESPONSE_FEED 4

static void hello_encode(const struct host_hello *hello, struct buf *ret)
{
    Concordfs__Hello message = CONCORDFS__HELLO__INIT;
    struct buf position = {0};
    feed_position_encode(&hello->position, &position);
    message.version = hello->version;
    message.position = message_field(buf_bytes(&position));
    message.secret = flat_array(hello->secret, sizeof hello->secret);
    message.machine = flat_array(hello->machine, sizeof hello->machine);
    message.name = flat_text(hello->name);
    message.mountpoint = flat_text(hello->mountpoint);
    message.was_displaced = hello->was_displaced;
    message.withdraws = hello->withdraws;
    message.sends_keepalives = message.accepts_quiet = hello->accepts_quiet;
    message.shows_copy = hello->shows_copy;
    message.rank_max = hello->rank_max;
    message.kind = hello->role.kind;
    message.source = flat_text(hello->role.source);
    flat_encode(&message.base, ret);
    buf_release(&position);
}

static bool hello_decode(struct bytes from, struct host_hello *ret)
{
    Concordfs__Hello message = CONCORDFS__HELLO__INIT;
    *ret = (struct host_hello){.version = wire_find_u64(from, HELLO_VERSION)};
    if (ret->version != FEED_VERSION)
        return true;
    if (!flat_decode(from, &message.base))
        return false;
    ret->was_displaced = message.was_displaced;
    ret->withdraws = message.withdraws;
    ret->accepts_quiet = message.accepts_quiet;
    ret->shows_copy = message.shows_copy;
    ret->rank_max = message.rank_max;
    return feed_position_decode(message_bytes(message.position), &ret->position) &&
           flat_copy_array(message.secret, ret->secret, sizeof ret->secret) &&
           flat_copy_array(message.machine, ret->machine, sizeof ret->machine) &&
           flat_copy_text(message.mountpoint, ret->mountpoint, sizeof ret->mountpoint) &&
           fleet_role_decode(message.kind, message_bytes(message.source), &ret->role) &&
           fleet_name_copy(message_bytes(message.name), ret->name);
}

void host_request_encode(const struct host_request *request, struct buf *ret)
{
    Concordfs__HostRequest message = CONCORDFS__HOST_REQUEST__INIT;
    struct buf hello = {0}, report = {0};
    if (request->has_hello)
        hello_encode(&request->hello, &hello);
    if (request->has_report)
        host_report_encode(&request->report, &report);
    message.hello = message_field(buf_bytes(&hello));
    message.has_report = request->has_report;
    message.report = message_field(buf_bytes(&report));
    message.barrier = request->barrier;
    message.suspends = request->suspends;
    flat_encode(&message.base, ret);
    buf_release(&hello);
    buf_release(&report);
}

bool host_request_decode(struct bytes from, struct host_request *ret)
{
    Concordfs__HostRequest message = CONCORDFS__HOST_REQUEST__INIT;
    if (from.size > HOST_REQUEST_SIZE_MAX || !flat_decode(from, &message.base))
        return false;
    *ret = (struct host_request){.has_hello = message.has_hello,
                                 .has_report = message.has_report,
                                 .barrier = message.barrier,
                                 .suspends = message.suspends};
    return (!ret->has_hello || hello_decode(message_bytes(message.hello), &ret->hello)) &&
           (!ret->has_report || host_report_decode(message_bytes(message.report), &ret->report));
}

void host_response_encode_head(const struct host_response *response, struct buf *ret)
{
    Concordfs__HostResponse message = CONCORDFS__HOST_RESPONSE__INIT;
    message.group = flat_text(response->group);
    message.directory = message_field(response->directory);
    message.waiting = message_field(response->waiting);
    message.is_quiet = response->is_quiet;
    message.ignores_invitation = response->ignores_invitation;
    message.retry = response->retry;
    flat_encode(&message.base, ret);
    if (response->feed.size)
        wire_put_head(ret, RESPONSE_FEED, response->feed.size);
}

bool host_response_decode(struct bytes from, struct host_response *ret)
{
    Concordfs__HostResponse message = CONCORDFS__HOST_RESPONSE__INIT;
    if (!flat_decode(from, &message.base))
        return false;
    *ret = (struct host_response){.directory = message_bytes(message.directory),
                                  .waiting = message_bytes(message.waiting),
                                  .retry = message.retry,
                                  .is_quiet = message.is_quiet,
                                  .ignores_invitation = message.ignores_invitation,
                                  .feed = message_bytes(message.feed)};
    return !message.group.len || fleet_name_copy(message_bytes(message.group), ret->group);
}
