/* Links that take time: rates, queues, latencies, and hosts whose loop is blocked.
 *
 *     stream --+
 *     stream --+--> queue --(rate)--> latency and delay --> the other end
 *
 * A piece is what a stream delivers at once: some bytes, or a signal such as FIN. A bottleneck is a
 * queue with a rate, either of one link or of a host's uplink, which all its links share.
 *
 * A piece that needs a bottleneck waits in its stream until the queue has space. The streams of a
 * bottleneck take turns, as TCP's do. A piece gets its time of arrival when it enters the queue, so
 * a change of the rate applies to all that still waits.
 */
#include "proto/base/check.h"
#include "tests/sim/door/sim_net_internal.h"

#define PACKET_BYTES 1448      /* the payload of TCP on Ethernet */
#define PACKET_HEADER_BYTES 66 /* of Ethernet, IPv4, and TCP with timestamps */
/* A large write is cut into at most so many pieces a second, each of one or more packets. */
#define PIECES_PER_S 250

static int64_t later(int64_t one, int64_t other)
{
    return one > other ? one : other;
}

static struct sim_link *link_of(const struct net_stream *stream)
{
    return &stream->host->sim->links[stream->host->place][stream->far->place];
}

static struct sim_bottleneck *bottleneck_of(const struct net_stream *stream)
{
    return stream->host->uplink.rate.bytes_per_s ? &stream->host->uplink
                                                 : &link_of(stream)->bottleneck;
}

/* ---- settings ---- */

void sim_net_slow_link(struct sim_net *sim, uint64_t from, uint64_t to, struct sim_net_rate rate,
                       int64_t latency_ns)
{
    size_t from_place = sim_net_host_of(sim, from)->place;
    struct sim_link *link = &sim->links[from_place][sim_net_host_of(sim, to)->place];
    CHECK(rate.bytes_per_s >= 0 && rate.queue_ns >= 0 && latency_ns >= 0);
    link->bottleneck.rate = rate;
    link->latency_ns = latency_ns;
}

void sim_net_slow_uplink(struct sim_net *sim, uint64_t host, struct sim_net_rate rate)
{
    CHECK(rate.bytes_per_s >= 0 && rate.queue_ns >= 0);
    sim_net_host_of(sim, host)->uplink.rate = rate;
}

int64_t sim_net_end_slowness(struct sim_net *sim)
{
    for (size_t i = 0; i < sim->host_count; i++) {
        sim->hosts[i]->uplink.rate = (struct sim_net_rate){0};
        for (size_t j = 0; j < sim->host_count; j++) {
            sim->links[i][j].bottleneck.rate = (struct sim_net_rate){0};
            sim->links[i][j].latency_ns = 0;
        }
    }
    return sim->slow_until_ns;
}

void sim_net_stall(struct sim_net *sim, uint64_t host, int64_t until_ns)
{
    sim_net_host_of(sim, host)->stalled_until_ns = until_ns;
    sim->counters.stalls += until_ns != 0;
}

void sim_net_set_present(struct sim_net *sim, int64_t now_ns)
{
    sim->present_ns = now_ns;
}

uint64_t sim_net_link_bytes(struct sim_net *sim, uint64_t from, uint64_t to)
{
    size_t from_place = sim_net_host_of(sim, from)->place;
    return sim->links[from_place][sim_net_host_of(sim, to)->place].bytes;
}

/* ---- pieces ---- */

size_t sim_net_piece_size_max(const struct net_stream *stream)
{
    size_t rate = stream->far ? (size_t)bottleneck_of(stream)->rate.bytes_per_s : 0;
    return rate ? (rate / PIECES_PER_S / PACKET_BYTES + 1) * PACKET_BYTES : SIZE_MAX;
}

/* Sets the arrival of a piece that leaves at left_ns. It never overtakes an earlier piece. */
static void send_at(struct net_stream *stream, struct piece *piece, int64_t left_ns)
{
    struct sim_net *sim = stream->host->sim;
    stream->last_due_ns = later(stream->last_due_ns, left_ns + sim_net_delay(sim));
    piece->due_ns = stream->last_due_ns;
}

void sim_net_schedule(struct net_stream *stream, struct piece *piece)
{
    struct sim_net *sim = stream->host->sim;
    if (stream->far)
        link_of(stream)->bytes += piece->bytes.size;
    /* On a link without a rate or latency, the piece leaves at once, unless earlier ones still
     * wait. */
    if (!stream->far || !(stream->waiting || bottleneck_of(stream)->rate.bytes_per_s ||
                          link_of(stream)->latency_ns)) {
        send_at(stream, piece, later(sim->now_ns, stream->host->stalled_until_ns));
        return;
    }
    piece->written_ns = later(later(sim->now_ns, sim->present_ns), stream->host->stalled_until_ns);
    piece->due_ns = INT64_MAX;
    if (!stream->waiting)
        stream->waiting = piece;
}

int64_t sim_net_next_entry_ns(const struct net_stream *stream)
{
    if (!stream->waiting || link_of(stream)->cut)
        return INT64_MAX;
    const struct sim_bottleneck *bottleneck = bottleneck_of(stream);
    /* The queue has space as soon as its content needs no more than queue_ns to leave. */
    int64_t space_ns =
        bottleneck->rate.bytes_per_s ? bottleneck->empty_ns - bottleneck->rate.queue_ns : 0;
    return later(stream->waiting->written_ns, space_ns);
}

/* Returns the stream that has waited longest for the same bottleneck. */
static struct net_stream *whose_turn(struct net_stream *stream)
{
    const struct sim_net *sim = stream->host->sim;
    LIST_FOR_EACH(link, &sim->streams) {
        struct net_stream *rival = container_of(link, struct net_stream, link);
        if (rival->turn < stream->turn && sim_net_next_entry_ns(rival) <= sim->now_ns &&
            bottleneck_of(rival) == bottleneck_of(stream))
            stream = rival;
    }
    return stream;
}

/* Returns when a piece that enters the queue now has left it. */
static int64_t pass(struct sim_net *sim, struct sim_bottleneck *bottleneck, size_t size)
{
    if (!bottleneck->rate.bytes_per_s)
        return sim->now_ns;
    /* Each packet adds its headers. A piece without bytes is one packet too. */
    int64_t bytes = (int64_t)(size + (size / (PACKET_BYTES + 1) + 1) * PACKET_HEADER_BYTES);
    sim->counters.queued += bottleneck->empty_ns > sim->now_ns;
    bottleneck->empty_ns =
        later(bottleneck->empty_ns, sim->now_ns) + bytes * NS_PER_S / bottleneck->rate.bytes_per_s;
    return bottleneck->empty_ns;
}

void sim_net_enter_queue(struct net_stream *stream)
{
    struct sim_net *sim = stream->host->sim;
    stream = whose_turn(stream);
    struct piece *piece = stream->waiting;
    bool is_last = piece->link.next == &stream->pieces;
    stream->waiting = is_last ? NULL : container_of(piece->link.next, struct piece, link);
    stream->turn = ++sim->turns;
    int64_t left_ns =
        pass(sim, bottleneck_of(stream), piece->bytes.size) + link_of(stream)->latency_ns;
    if (left_ns > sim->now_ns)
        sim->slow_until_ns = later(sim->slow_until_ns, left_ns);
    send_at(stream, piece, left_ns);
}
