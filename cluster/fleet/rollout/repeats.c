#include "cluster/fleet/rollout/repeats.h"

#include "proto/base/backoff.h"
#include "proto/base/mutant.h"

_Static_assert(ROLLOUT_SAMPLES_MAX <= 64, "rollout_repeats.shared has a bit for each sample");

static bool is_sampled(const struct rollout_change *change, struct rollout_sample sample)
{
    for (size_t i = 0; i < change->sample_count; i++)
        if (change->samples[i].path == sample.path)
            return change->samples[i].content == sample.content;
    return false;
}

/* The second failure is the first that causes a delay, so it gets the shortest one. */
static kv_time delay_after(uint32_t failures)
{
    return backoff_pause(REPEATS_DELAY_NS, REPEATS_DELAY_MAX_NS, failures > 2 ? failures - 2 : 0);
}

void repeats_add_failure(struct rollout_repeats *repeats, const struct change_extent *change,
                         kv_time now)
{
    struct rollout_repeats next = {.count = 1};
    extent_summarize(change, &next.last);
    for (size_t i = 0; i < next.last.sample_count; i++)
        if (is_sampled(&repeats->last, next.last.samples[i]))
            next.shared |= UINT64_C(1) << i;
    if (next.shared) {
        next.count += repeats->count;
        next.until = now + delay_after(next.count);
    }
    *repeats = next;
}

bool repeats_must_wait(const struct rollout_repeats *repeats, const struct change_extent *change,
                       kv_time now)
{
    const struct rollout_change *last = &repeats->last;
    bool was_clock_set_back = repeats->until - REPEATS_DELAY_MAX_NS > now;
    if (now >= repeats->until || was_clock_set_back || MUTANT(ROLLOUT_REPEATS_AT_ONCE))
        return false;
    /* The last change had more files than samples. A correction of an unsampled file would leave
     * all samples as they are, so the whole change is compared instead. */
    if (last->count > last->sample_count)
        return extent_contains(change, last);
    for (size_t i = 0; i < last->sample_count; i++)
        if (repeats->shared >> i & 1 && !extent_has_sample(change, last->samples[i]))
            return false;
    return true;
}
