/* Encodes and decodes the messages between a member and a machine that publishes with a credential
 * (publish_protocol.h). */
#include "cluster/fleet/publish_protocol.h"

#include "proto/base/limits.h"
#include "proto/flat_pb.h"
#include "proto/schema/hosts.pb-c.h"

/* Returns a frame of the socket without its size. */
static ProtobufCBinaryData unframed(const struct buf *frame)
{
    return message_field(bytes_skip(buf_bytes(frame), sizeof(uint32_t)));
}

void publish_request_encode(const struct publish_request *request, struct buf *ret)
{
    Concordfs__PublishRequest message = CONCORDFS__PUBLISH_REQUEST__INIT;
    struct buf frame = {0};
    if (request->is_hello) {
        message.secret = flat_array(request->secret, sizeof request->secret);
        message.rank_max = request->rank_max;
        message.adopted_min = request->adopted_min;
        message.is_survey = request->is_survey;
    } else {
        socket_request_encode(&request->request, &frame);
        message.request = unframed(&frame);
        message.subject = message_field(request->request.subject);
        message.token = request->token;
        message.is_retry = request->is_retry;
    }
    flat_encode(&message.base, ret);
    buf_release(&frame);
}

bool publish_request_decode(struct bytes from, struct arena *arena, struct publish_request *ret)
{
    Concordfs__PublishRequest message = CONCORDFS__PUBLISH_REQUEST__INIT;
    struct err ignored;
    if (!flat_decode(from, &message.base) || message.subject.len > KEY_SIZE_MAX)
        return false;
    *ret = (struct publish_request){.is_hello = message.has_secret,
                                    .rank_max = message.rank_max,
                                    .adopted_min = message.adopted_min,
                                    .is_survey = message.is_survey,
                                    .token = message.token,
                                    .is_retry = message.is_retry};
    if (ret->is_hello)
        return flat_copy_array(message.secret, ret->secret, sizeof ret->secret);
    if (socket_request_decode(message_bytes(message.request), arena, &ret->request, &ignored))
        return false;
    ret->request.subject = message_bytes(message.subject);
    return true;
}

void publish_response_encode(const struct socket_response *response, struct buf *ret)
{
    Concordfs__PublishResponse message = CONCORDFS__PUBLISH_RESPONSE__INIT;
    struct buf frame = {0};
    socket_response_encode(response, &frame);
    message.response = unframed(&frame);
    flat_encode(&message.base, ret);
    buf_release(&frame);
}

bool publish_response_decode(struct bytes from, struct arena *arena, struct socket_response *ret)
{
    Concordfs__PublishResponse message = CONCORDFS__PUBLISH_RESPONSE__INIT;
    struct err ignored;
    return flat_decode(from, &message.base) &&
           socket_response_decode(message_bytes(message.response), arena, ret, &ignored) == ERR_OK;
}

void publish_survey_encode(const struct publish_survey *survey, struct buf *ret)
{
    Concordfs__PublishResponse message = CONCORDFS__PUBLISH_RESPONSE__INIT;
    message.adopted = survey->adopted;
    message.cluster_id = survey->cluster_id;
    flat_encode(&message.base, ret);
}

bool publish_survey_decode(struct bytes from, struct publish_survey *ret)
{
    Concordfs__PublishResponse message = CONCORDFS__PUBLISH_RESPONSE__INIT;
    bool is_valid = flat_decode(from, &message.base);
    *ret = (struct publish_survey){message.adopted, message.cluster_id};
    return is_valid;
}
