#include "cluster/api/metrics_peers.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/rpc/metrics_text.h"
#include "proto/base/check.h"

#define LABELS_SIZE 64

static uint64_t get_sent_bytes(const struct peer_status *peer)
{
    return peer->traffic->sent_bytes;
}

static uint64_t get_received_bytes(const struct peer_status *peer)
{
    return peer->traffic->received_bytes;
}

static uint64_t get_dropped(const struct peer_status *peer)
{
    return peer->dropped;
}

static const struct peer_counter {
    const char *name, *label, *help;
    uint64_t (*get)(const struct peer_status *peer);
} counters[] = {
    {"etcd_network_peer_sent_bytes_total", "To", "Bytes sent to a peer.", get_sent_bytes},
    {"etcd_network_peer_received_bytes_total", "From", "Bytes received from a peer.",
     get_received_bytes},
    {"etcd_network_peer_sent_failures_total", "To", "Raft messages that could not be sent.",
     get_dropped},
};

static void write_counter(const struct peers *peers, const struct peer_counter *counter,
                          struct buf *ret)
{
    struct peer_status peer;
    char labels[LABELS_SIZE];
    metrics_text_header(ret, counter->name, METRIC_COUNTER, counter->help);
    for (size_t i = 0; i < peers_count(peers); i++) {
        peers_status(peers, i, &peer);
        (void)snprintf(labels, sizeof labels, "%s=\"%" PRIx64 "\"", counter->label, peer.id);
        metrics_text_sample(ret, counter->name, labels, (double)counter->get(&peer));
    }
}

static void write_round_trips(const struct peers *peers, struct buf *ret)
{
    const char *name = "etcd_network_peer_round_trip_time_seconds";
    struct peer_status peer;
    char labels[LABELS_SIZE];
    metrics_text_header(ret, name, METRIC_HISTOGRAM, "Round-trip times to a peer.");
    for (size_t i = 0; i < peers_count(peers); i++) {
        peers_status(peers, i, &peer);
        (void)snprintf(labels, sizeof labels, "To=\"%" PRIx64 "\"", peer.id);
        metrics_text_histogram(ret, name, labels, &peer.traffic->round_trips, HISTOGRAM_FINE);
    }
}

static void write_active(const struct peers *peers, raft_id local, struct buf *ret)
{
    const char *name = "etcd_network_active_peers";
    struct peer_status peer;
    char labels[LABELS_SIZE];
    metrics_text_header(ret, name, METRIC_GAUGE, "Whether a peer is connected.");
    for (size_t i = 0; i < peers_count(peers); i++) {
        peers_status(peers, i, &peer);
        (void)snprintf(labels, sizeof labels, "Local=\"%" PRIx64 "\",Remote=\"%" PRIx64 "\"", local,
                       peer.id);
        /* Each direction has its own connection, and both must be open. */
        metrics_text_sample(ret, name, labels, peer.connected && peer.heard);
    }
}

void metrics_peers_write(const struct peers *peers, raft_id local, struct buf *ret)
{
    if (!peers || peers_count(peers) == 0)
        return;
    for (size_t i = 0; i < ARRAY_COUNT(counters); i++)
        write_counter(peers, &counters[i], ret);
    write_round_trips(peers, ret);
    write_active(peers, local, ret);
}
