#include "cluster/member/history/retention.h"

#include "mvcc/history/short_lived.h"
#include "proto/quota_room.h"

#define DEMAND_BYTES_MIN (4ULL * KIB) /* less may be a side effect of deleting */
#define ATTEMPT_BYTES KIB             /* more than the history that a refused file leaves */

static kv_rev smaller(kv_rev left, kv_rev right)
{
    return left < right ? left : right;
}

/* Returns the bytes that the waiting write lacks; 0: none waits, or no compaction helps it. */
static uint64_t lacking(const struct store_history *history)
{
    uint64_t wanted = history->refused_bytes;
    bool fits = wanted <= history->limit && history->used <= history->limit - wanted;
    bool fits_live = wanted <= history->limit && history->live <= history->limit - wanted;
    return !wanted || fits || !fits_live ? 0 : history->used - (history->limit - wanted);
}

/* Returns how many bytes of history are above its share. A little is not worth a compaction after
 * every write. */
static uint64_t excess(const struct store_history *history)
{
    uint64_t bytes = retention_history_bytes(history),
             least = history->limit / RETENTION_LEAST_PARTS;
    uint64_t room = history->limit > history->live ? history->limit - history->live : 0;
    uint64_t share = room / 4 * RETENTION_SHARE_NUMERATOR;
    return bytes > share && bytes > least ? bytes - share : 0;
}

static uint64_t free_bytes(const struct store_history *history)
{
    return history->limit > history->used ? history->limit - history->used : 0;
}

static bool is_nearly_full(const struct store_history *history)
{
    return free_bytes(history) < history->limit / RETENTION_FREE_PARTS;
}

/* Returns the overdraft of file locks if it has to be freed, so that they go on working. */
static uint64_t overdrawn(const struct store_history *history)
{
    bool is_short = history->is_alarmed || history->used > history->limit;
    return is_short && history->overdraft > RETENTION_OVERDRAFT ? history->overdraft : 0;
}

/* Returns the revisions of a step that frees about so many bytes, if all revisions are alike. */
static kv_rev step_size(const struct store_history *history, uint64_t needed)
{
    kv_rev span = (history->gap_end ? history->gap_after : history->revision) - history->floor;
    uint64_t bytes = retention_history_bytes(history);
    double part = bytes ? (double)needed / (double)bytes : 0;
    kv_rev wanted = part < 1 ? (kv_rev)(part * (double)span) : span;
    kv_rev least = span / RETENTION_STEPS;
    return smaller(span, (wanted > least ? wanted : least) + 1);
}

static bool is_steady(const struct retention_demand *demand, const struct store_history *history)
{
    return demand->superseded > demand->growth && demand->superseded > free_bytes(history);
}

/* Erasing a removed copy frees as much as it leaves in the count, so only further writes are steady. */
static void correct_for_copy(struct retention_demand *demand, const struct store_history *history)
{
    uint64_t attempts = (history->refused_files - demand->refused_files) * ATTEMPT_BYTES;
    uint64_t freed = demand->used > history->used ? demand->used - history->used : 0;
    demand->superseded -= attempts < demand->superseded ? attempts : demand->superseded;
    demand->superseded = freed > demand->superseded ? freed : demand->superseded;
    if (demand->level == DEMAND_STEADY && !is_steady(demand, history))
        demand->level = DEMAND_WRITES;
}

/* Splits the bytes that were written since the last observation into growth of the live data,
 * and the rest, which has become history. Raises the level of demand by them (retention.h). */
static void count_changes(struct retention_demand *demand, const struct store_history *history)
{
    uint64_t added = history->used > demand->used ? history->used - demand->used : 0;
    if (history->live < demand->live) {
        uint64_t deleted = demand->live - history->live;
        uint64_t of_growth = deleted < demand->growth ? deleted : demand->growth;
        demand->growth -= of_growth;
        demand->superseded += of_growth;
        return;
    }
    uint64_t grown = history->live - demand->live < added ? history->live - demand->live : added;
    demand->growth += grown;
    demand->superseded += added - grown;
    if (!added || demand->level == DEMAND_STEADY ||
        demand->growth + demand->superseded < DEMAND_BYTES_MIN)
        return;
    demand->level = is_steady(demand, history) ? DEMAND_STEADY : DEMAND_WRITES;
}

static void watch_for_copy(struct retention_demand *demand, const struct store_history *history,
                           int64_t now_ns)
{
    bool is_growing = demand->base_ns && history->live > demand->base_live &&
                      now_ns - demand->base_ns <= SHORT_LIVED_NS;
    bool is_copy =
        is_growing && history->live - demand->base_live > history->limit / SHORT_LIVED_BURST_PARTS;
    if (is_copy)
        demand->copy_ends_ns = now_ns + SHORT_LIVED_NS;
    if (now_ns >= demand->copy_ends_ns)
        demand->copy_revision = 0;
    else if (!demand->copy_revision)
        demand->copy_revision = history->revision;
    if (is_copy || !is_growing) {
        demand->base_live = history->live;
        demand->base_ns = now_ns;
    }
}

static void restart_count(struct retention_demand *demand)
{
    demand->growth = demand->superseded = 0;
    demand->level = DEMAND_NONE;
}

void retention_observe(struct retention_demand *demand, const struct store_history *history,
                       int64_t now_ns)
{
    watch_for_copy(demand, history, now_ns);
    bool is_above_share = excess(history) > 0;
    bool is_counting = is_above_share || (demand->copy_revision && is_nearly_full(history));
    if (!is_counting || !demand->is_counting)
        restart_count(demand);
    else if (!demand->copy_revision || history->used <= history->limit)
        count_changes(demand, history);
    if (demand->copy_revision)
        correct_for_copy(demand, history);
    /* An early count is kept only for steady writers. Until then it allows for their newest file. */
    uint64_t allowance = is_above_share ? 0 : free_bytes(history) / 2;
    if (!demand->is_above_share && demand->growth > demand->superseded + allowance)
        restart_count(demand);
    if (!is_above_share)
        demand->level = DEMAND_NONE;
    demand->is_above_share = is_above_share;
    demand->is_counting = is_counting;
    demand->used = history->used;
    demand->live = history->live;
    demand->refused_files = history->refused_files;
}

/* Expired history goes first. Otherwise the step is sized for the largest need: that of a
 * refused write, of history above its share, or of the disks. The overdraft of locks counts if
 * the first two need nothing. A "gap" is a run of revisions that a restore has skipped. */
struct retention_step retention_decide(const struct store_history *history,
                                       const struct retention_demand *demand,
                                       struct retention_ages ages, uint64_t for_disks)
{
    kv_rev floor = history->floor;
    bool is_at_gap = history->gap_end && floor >= history->gap_after; /* it is passed in one step */
    kv_rev furthest = is_at_gap ? history->gap_end : floor + RETENTION_STEP_MAX;
    bool has_old = ages.day_old > floor;
    bool is_displaced =
        is_nearly_full(history) &&
        demand->level >= (has_old && !demand->copy_revision ? DEMAND_WRITES : DEMAND_STEADY);
    uint64_t lacks = lacking(history), above = is_displaced ? excess(history) : 0;
    uint64_t needed = lacks > above ? lacks : above;
    bool is_for_quota = needed || (overdrawn(history) && !history->is_alarmed);
    needed = needed ? needed : overdrawn(history);
    if (history->revision <= floor)
        return (struct retention_step){0};
    if (ages.expired > floor)
        return (struct retention_step){smaller(ages.expired, furthest), KV_HISTORY_AGE};
    needed = needed > for_disks ? needed : for_disks;
    if (!needed)
        return (struct retention_step){0};
    if (has_old && !is_at_gap)
        furthest = smaller(furthest, ages.day_old);
    return (struct retention_step){
        is_at_gap ? furthest : smaller(floor + step_size(history, needed), furthest),
        is_for_quota ? KV_HISTORY_QUOTA : KV_HISTORY_DISK};
}
