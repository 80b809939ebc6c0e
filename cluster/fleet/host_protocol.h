/* The one call between a host and a member. Both sides stream.
 *
 *     host    hello { barrier | report | suspension }, and empty messages
 *     member  group and directory, then { feed | directory | waiting | retry }, and empty messages
 *
 * TLS has proved the host's key. A connection carries one call. A member sends something every
 * second, so silence means that it has failed. So does a host, less often: the
 * kernel of one that hangs keeps its connection open. The member ends the call with one of:
 *
 *     OK                   after a hello that withdraws: the host is not enrolled
 *     PERMISSION_DENIED    the cluster refuses the host; other members would too
 *     ABORTED              another connection has the same key
 *     FAILED_PRECONDITION  it does not know this FEED_VERSION
 *     OUT_OF_RANGE         its cluster is a restored copy (cluster_choice.h)
 *     any other status     try another member
 *
 * A member with many hosts makes further streams quiet, if their hosts accept that. Without news it
 * then skips HOST_QUIET_SKIPS messages in a row, and the host's timeout is longer by as much. Its
 * keepalive may be later by as much, too: it waits for the member's next message.
 *
 * Encoding: proto/schema/hosts.proto. Decoders return false for malformed input, and borrow from
 * it. Pure.
 */
#ifndef CLUSTER_FLEET_HOST_PROTOCOL_H
#define CLUSTER_FLEET_HOST_PROTOCOL_H

#include "cluster/fleet/host_invitation.h"
#include "proto/host_report.h"

#define HOST_CALL_PATH "/concordfs.Hosts/Follow"
#define HOST_REQUEST_SIZE_MAX 4096
#define HOST_REQUEST_INTERVAL_MS 1 /* at least, on average */
#define HOST_KEEPALIVE_MS 1000
#define HOST_QUIET_SKIPS 2
#define HOST_QUIET_ABOVE 64 /* streams of one member */
#define HOST_REQUEST_KEEPALIVE_MS 5000
#define HOST_SILENCE_MAX_MS 20000
#define HOST_REFUSED_PAUSE_MAX_MS 60000 /* before a refused or displaced host returns */

struct host_hello {
    uint64_t version; /* FEED_VERSION; nothing else is decoded for another */
    struct feed_position position;
    uint8_t secret[HOST_INVITATION_SECRET_SIZE];
    uint8_t machine[FLEET_MACHINE_SIZE];
    char name[FLEET_NAME_SIZE];
    char mountpoint[FLEET_MOUNTPOINT_SIZE];
    bool was_displaced; /* its last stream has ended with ABORTED */
    /* Its first mount has failed, so its enrolment is to be undone. secret is zeros. */
    bool withdraws;
    bool accepts_quiet; /* always set; members refuse a host without it */
    bool shows_copy;    /* it shows a copy although position has none, as after adding --check */
    uint64_t rank_max;  /* the highest rank that it accepts (cluster_choice.h); 0: any */
    struct fleet_role role;
};

struct host_request {
    bool has_hello, has_report;
    struct host_hello hello;
    struct host_report report;
    uint64_t barrier; /* 0: none */
    bool suspends;    /* the host wants no more of the feed */
};

void host_request_encode(const struct host_request *request, struct buf *ret);
bool host_request_decode(struct bytes from, struct host_request *ret) MUST_USE;

/* Empty fields are absent. */
struct host_response {
    char group[FLEET_NAME_SIZE];
    bool is_quiet;           /* with group: for the whole stream */
    bool ignores_invitation; /* with group: it is for another prefix than the copy */
    struct bytes directory;  /* fleet_directory_format */
    struct bytes waiting;    /* why no feed comes before an adoption */
    uint64_t retry;          /* the host repeats its failed command, and reports this as retried */
    struct bytes feed;       /* one message */
};

/* Appends all but the bytes of the feed, which have to follow. */
void host_response_encode_head(const struct host_response *response, struct buf *ret);
bool host_response_decode(struct bytes from, struct host_response *ret) MUST_USE;

#endif
