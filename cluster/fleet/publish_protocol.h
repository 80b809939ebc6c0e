/* The one call between a publisher (mvcc/history/publisher.h) and a member.
 *
 *     publisher  secret         request              request
 *     member            empty           response             response ..
 *
 * Requests and responses are those of the local socket (proto/kv_pb.h), one at a time. A response
 * is final; SESSION_LOST means that no member can tell the outcome of a retry. The member ends the
 * call with one of:
 *
 *     PERMISSION_DENIED    the cluster refuses the credential; other members would too
 *     OUT_OF_RANGE         its cluster is a restored copy (cluster_choice.h)
 *     FAILED_PRECONDITION  its cluster was replaced (cluster_choice.h)
 *     any other status     repeat the request with another member
 *
 * A survey is a call that ends after its first response, a publish_survey.
 *
 * Encoding: proto/schema/hosts.proto. Decoders return false for malformed input, and borrow from
 * it. Pure.
 */
#ifndef CLUSTER_FLEET_PUBLISH_PROTOCOL_H
#define CLUSTER_FLEET_PUBLISH_PROTOCOL_H

#include "cluster/fleet/host_invitation.h"
#include "proto/kv_pb.h"

#define PUBLISH_CALL_PATH "/concordfs.Hosts/Publish"

struct publish_request {
    bool is_hello; /* then only the next four count */
    uint8_t secret[HOST_INVITATION_SECRET_SIZE];
    uint64_t rank_max; /* the highest rank that it accepts (cluster_choice.h); 0: any */
    /* The time of the latest adoption that it knows. A member with an earlier one ends the call. */
    kv_time adopted_min;
    bool is_survey;
    struct socket_request request;
    uint64_t token; /* of a change (struct kv_publisher) */
    bool is_retry;  /* it was sent before, without a response */
};

void publish_request_encode(const struct publish_request *request, struct buf *ret);
bool publish_request_decode(struct bytes from, struct arena *arena,
                            struct publish_request *ret) MUST_USE;

void publish_response_encode(const struct socket_response *response, struct buf *ret);
bool publish_response_decode(struct bytes from, struct arena *arena,
                             struct socket_response *ret) MUST_USE;

struct publish_survey {
    kv_time adopted; /* feed_adoptions.known */
    uint64_t cluster_id;
};

void publish_survey_encode(const struct publish_survey *survey, struct buf *ret);
bool publish_survey_decode(struct bytes from, struct publish_survey *ret) MUST_USE;

#endif
