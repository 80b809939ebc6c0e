/* Flow control for one outgoing connection. It keeps queues in the network short, so that a
 * heartbeat is not delayed by the data that was written before it. It also measures the link.
 *
 * The sender puts marks between its frames, and the receiver acknowledges each with the mark's
 * position (frame.h). Bulk data is written only while the unacknowledged bytes are below a limit
 * that follows the measured rate (flight.h). Small urgent frames are always written.
 *
 * The limit needs the round-trip time without the connection's own queue. A probe measures it: a
 * mark that is sent while no other one is in flight. A connection that is never idle pauses for a
 * probe, at times that all connections of a member share, because they may share a link. It also
 * pauses once when data begins to wait on a link that seems near, and again if the time has risen.
 *
 * Connections that share a link do not get equal parts of it, and a follower that falls behind
 * cannot serve. So a connection can yield: it keeps only in flight what its distance needs. That
 * costs it little on a link of its own, and most of its part on a shared one.
 *
 * Invariants
 *   - acknowledged <= marked <= sent.
 *   - While bulk data waits, a mark is in flight. So no timer is needed.
 *   - With nothing in flight, PACER_YIELD_BYTES_MIN may be written.
 *   - A pause takes two round trips: urgent frames add no mark that its probe would wait for.
 *
 * No I/O and no clock. Zeroed memory is a new connection.
 */
#ifndef CLUSTER_PACER_H
#define CLUSTER_PACER_H

#include <stdbool.h>

#include "cluster/peer/flight.h"
#include "proto/base/limits.h"

#define PACER_BYTES_MIN (16ULL * KIB) /* 65 ms at 2 Mbit/s */
#define PACER_YIELD_BYTES_MIN 1400ULL /* a packet */

struct pacer {
    uint64_t sent, marked, acknowledged; /* positions in the stream */
    struct flight flight;
    int64_t waits_since_ns; /* bulk data has waited without a break since then; 0: none waits */

    uint64_t probe;            /* the position of the probe in flight; 0: none */
    int64_t probed_ns;         /* when the last one was sent */
    int64_t round_trips_ns[2]; /* of the last two; 0: none */
    int64_t distance_ns;       /* the shortest one; it grows slowly with longer ones */
    bool is_probe_clear;       /* set by the owner: no other data queues, so it may grow at once */
    bool is_yielding;          /* set by the owner */
    bool is_paused;            /* bulk data waits until a probe is acknowledged */

    struct pacer_sample {
        int64_t began_ns, busy_ns; /* busy: bulk data waited, and the link delivered */
        uint64_t bytes;
    } sample;
    uint64_t rate; /* bytes per second, when the link was last saturated */
    int64_t rate_ns;
};

/* Returns the limit for the bytes in flight. */
uint64_t pacer_limit(const struct pacer *pacer, int64_t now_ns);
/* Returns how many bytes of bulk data may be written now. */
uint64_t pacer_space(const struct pacer *pacer, int64_t now_ns);
/* Returns the round-trip time without queues; 0: not known. */
int64_t pacer_round_trip_ns(const struct pacer *pacer);
/* Returns true if the link delivers, and bulk data has waited for it for a while. */
bool pacer_is_behind(const struct pacer *pacer, int64_t now_ns);
/* Returns false if the connection is so much faster than the other that they share no bottleneck.
 */
bool pacer_may_share(const struct pacer *pacer, const struct pacer *other, int64_t now_ns);

/* Returns true if a mark must be written before anything else, and takes it for a probe. */
bool pacer_begin_probe(struct pacer *pacer, int64_t now_ns);
/* Counts a frame. Returns true if a mark must follow it. */
bool pacer_count(struct pacer *pacer, uint64_t size, int64_t now_ns);
/* Counts a mark, and returns its position. */
uint64_t pacer_mark(struct pacer *pacer);
/* Ends a series of writes. is_waiting: bulk data is left. Returns true if a mark must be written.
 */
bool pacer_rest(struct pacer *pacer, bool is_waiting, int64_t now_ns);
/* Takes an acknowledgement. Returns false, and changes nothing, unless position is in flight. */
bool pacer_acknowledge(struct pacer *pacer, uint64_t position, int64_t now_ns);

#endif
