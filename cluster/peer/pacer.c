#include "cluster/peer/pacer.h"

#include "cluster/peer/frame.h"

#define QUEUE_NS (10 * NS_PER_MS) /* added to the round trip: it hides the scheduling of hosts */
#define ROUND_TRIP_MAX_NS NS_PER_S
#define MARKS_IN_FLIGHT 8
#define PROBE_IDLE_NS (500 * NS_PER_MS)
#define PROBE_BUSY_NS (5 * NS_PER_S)
#define PROBE_FAR_NS                                                                               \
    (50 * NS_PER_MS) /* a pause costs round trips: each such distance adds a period */
#define BEHIND_NS (100 * NS_PER_MS)
#define SHARE_RATIO_MAX 32
#define RISE_NS (50 * NS_PER_MS) /* of the round trip, that is measured again at once */
#define DISTANCE_STEP_NS 50000
#define SAMPLE_NS NS_PER_S         /* of a saturated link, within twice that time */
#define STALL_NS (500 * NS_PER_MS) /* no acknowledgement for longer: the receiver is at fault */

int64_t pacer_round_trip_ns(const struct pacer *pacer)
{
    int64_t last = pacer->round_trips_ns[0], before = pacer->round_trips_ns[1];
    return before && before < last ? before : last;
}

static int64_t half_life_ns(const struct pacer *pacer)
{
    return pacer_round_trip_ns(pacer) * 3 / 2 + QUEUE_NS; /* TCP may need another for a loss */
}

uint64_t pacer_limit(const struct pacer *pacer, int64_t now_ns)
{
    int64_t half_life = half_life_ns(pacer);
    uint64_t allowance = flight_allowance(&pacer->flight, half_life, now_ns);
    if (!pacer->is_yielding)
        return PACER_BYTES_MIN + allowance;
    /* A yielding connection gets a small minimum, because the queue of a narrow link may hold
     * only a few packets. Of the allowance, it keeps the part that its distance needs:
     * distance_ns / half_life, computed in 1024ths. */
    uint64_t least = PACER_YIELD_BYTES_MIN + allowance / 8;
    return (least < PACER_BYTES_MIN / 2 ? least : PACER_BYTES_MIN / 2) +
           allowance * (uint64_t)(pacer->distance_ns * 1024 / half_life) / 1024;
}

bool pacer_is_behind(const struct pacer *pacer, int64_t now_ns)
{
    return pacer->waits_since_ns && now_ns - pacer->waits_since_ns >= BEHIND_NS &&
           now_ns - pacer->flight.delivered_ns <= STALL_NS + pacer_round_trip_ns(pacer);
}

bool pacer_may_share(const struct pacer *pacer, const struct pacer *other, int64_t now_ns)
{
    int64_t half_life = half_life_ns(pacer);
    uint64_t rate = flight_allowance(&pacer->flight, half_life, now_ns) * 1000 /
                    (uint64_t)(half_life / NS_PER_MS);
    return !other->rate || rate / SHARE_RATIO_MAX <= other->rate;
}

uint64_t pacer_space(const struct pacer *pacer, int64_t now_ns)
{
    uint64_t limit = pacer_limit(pacer, now_ns), in_flight = pacer->sent - pacer->acknowledged;
    return pacer->is_paused || in_flight >= limit ? 0 : limit - in_flight;
}

bool pacer_begin_probe(struct pacer *pacer, int64_t now_ns)
{
    bool is_due = !pacer->sent || pacer->is_paused || now_ns - pacer->probed_ns >= PROBE_IDLE_NS;
    if (!is_due || pacer->acknowledged < pacer->marked)
        return false;
    CHECK(!pacer->probe);
    pacer->probe = pacer->sent + FRAME_MARK_SIZE;
    pacer->probed_ns = now_ns;
    return true;
}

bool pacer_count(struct pacer *pacer, uint64_t size, int64_t now_ns)
{
    pacer->sent += size;
    /* During a pause, urgent frames add no mark, or the probe would have to wait for that too. */
    bool is_draining = pacer->is_paused && !pacer->probe;
    return !is_draining &&
           pacer->sent - pacer->marked >= pacer_limit(pacer, now_ns) / MARKS_IN_FLIGHT;
}

uint64_t pacer_mark(struct pacer *pacer)
{
    pacer->sent += FRAME_MARK_SIZE;
    pacer->marked = pacer->sent;
    return pacer->marked;
}

bool pacer_rest(struct pacer *pacer, bool is_waiting, int64_t now_ns)
{
    if (!is_waiting) {
        pacer->waits_since_ns = 0;
        return false;
    }
    /* The lowest bit is set because 0 means that nothing waits. */
    if (!pacer->waits_since_ns)
        pacer->waits_since_ns = now_ns | 1;
    /* Bulk data pauses for a probe in three cases: a new period has begun, at the same time for
     * all connections; data has waited on a link that seems near, and was not probed since; or
     * the last round trip was much longer than the one before. */
    int64_t period_ns = PROBE_BUSY_NS * (1 + pacer->distance_ns / PROBE_FAR_NS);
    bool is_new_period = now_ns / period_ns != pacer->probed_ns / period_ns;
    bool is_due = is_new_period && now_ns - pacer->probed_ns >= PROBE_IDLE_NS;
    bool is_in_doubt = pacer_round_trip_ns(pacer) < QUEUE_NS &&
                       pacer->probed_ns < pacer->waits_since_ns &&
                       now_ns - pacer->waits_since_ns >= BEHIND_NS;
    bool has_risen = pacer->round_trips_ns[0] > pacer_round_trip_ns(pacer) + RISE_NS;
    bool pauses = (is_due || is_in_doubt || has_risen) && !pacer->probe && !pacer->is_paused;
    pacer->is_paused |= pauses; /* a mark ends the data, so that none is ahead of the probe */
    return pauses || pacer->acknowledged == pacer->marked;
}

/* Records the round trip of the probe. The distance follows a shorter one at once. It approaches
 * a longer one in small steps, because that may include a queue, unless the link was clear. */
static void end_probe(struct pacer *pacer, int64_t now_ns)
{
    int64_t took_ns = now_ns > pacer->probed_ns ? now_ns - pacer->probed_ns : 1;
    pacer->round_trips_ns[1] = pacer->round_trips_ns[0];
    pacer->round_trips_ns[0] = took_ns < ROUND_TRIP_MAX_NS ? took_ns : ROUND_TRIP_MAX_NS;
    int64_t grown_ns = pacer->distance_ns + pacer->distance_ns / 32 + DISTANCE_STEP_NS;
    bool is_shortest = !pacer->distance_ns || pacer->round_trips_ns[0] < grown_ns;
    pacer->distance_ns = is_shortest ? pacer->round_trips_ns[0] : grown_ns;
    if (pacer->is_probe_clear && pacer->distance_ns < pacer_round_trip_ns(pacer))
        pacer->distance_ns = pacer_round_trip_ns(pacer);
    pacer->probe = 0;
    pacer->is_paused = false;
}

static void measure_rate(struct pacer *pacer, uint64_t bytes, int64_t now_ns)
{
    struct pacer_sample *sample = &pacer->sample;
    int64_t last_ns = pacer->flight.delivered_ns;
    int64_t took_ns = now_ns - (last_ns > pacer->waits_since_ns ? last_ns : pacer->waits_since_ns);
    if (!pacer->waits_since_ns || took_ns > STALL_NS + pacer_round_trip_ns(pacer))
        return;
    if (now_ns - sample->began_ns > 2 * SAMPLE_NS)
        *sample = (struct pacer_sample){.began_ns = now_ns};
    sample->busy_ns += took_ns;
    sample->bytes += bytes;
    if (sample->busy_ns < SAMPLE_NS)
        return;
    pacer->rate = sample->bytes * 1000 / (uint64_t)(sample->busy_ns / NS_PER_MS);
    pacer->rate_ns = now_ns;
    *sample = (struct pacer_sample){.began_ns = now_ns};
}

bool pacer_acknowledge(struct pacer *pacer, uint64_t position, int64_t now_ns)
{
    CHECK(pacer->acknowledged <= pacer->marked && pacer->marked <= pacer->sent);
    if (position <= pacer->acknowledged || position > pacer->marked)
        return false;
    uint64_t bytes = position - pacer->acknowledged;
    pacer->acknowledged = position;
    measure_rate(pacer, bytes, now_ns);
    if (pacer->probe && position >= pacer->probe)
        end_probe(pacer, now_ns);
    flight_note_delivery(&pacer->flight, bytes, half_life_ns(pacer), now_ns);
    return true;
}
