#include "tests/sim/world/sim_quota.h"

#include <stdlib.h>

#include "cluster/member/history/retention.h"
#include "proto/base/limits.h"
#include "proto/level.h"

#define PATH_BYTES_MAX 400 /* a record, its key, and the prefixes of a pin */
#define PLAN_PATHS_MORE 6  /* folders, and the names of a pin */

static bool limits_files(const struct sim_quota *quota)
{
    return quota->level >= LEVEL_HISTORY_SPACE;
}

static uint64_t ceiling(const struct sim_quota *quota)
{
    return limits_files(quota) ? 2 * quota->limit + quota->limit / 16 : quota->limit;
}

void sim_quota_set_level(struct sim_quota *quota, unsigned level)
{
    if (!limits_files(quota)) {
        quota->base_min = quota->live;
        quota->base_max = quota->files_max;
    }
    quota->level = level;
}

/* ---- entries ---- */

void sim_quota_begin(struct sim_quota *quota, const struct sim_ledger *ledger, uint64_t base,
                     bool has_history)
{
    quota->ledger = ledger;
    quota->base = base;
    quota->has_history = has_history;
    quota->unknown = 0;
    quota->verdict = (struct sim_verdict){0};
    if (base && !limits_files(quota))
        quota->verdict.problem = "it has a base below level 10";
    else if (ledger && base && (base < quota->base_min || base > quota->base_max + quota->pinned))
        quota->verdict.problem = "its base is not the size of the files when level 10 began";
}

static void compare_with_ledger(struct sim_quota *quota, const struct sim_ledger *ledger)
{
    if ((uint64_t)llabs(ledger->growth - quota->growth) > quota->unknown)
        quota->verdict.problem = "the store counts another growth of the files";
    if (!quota->unknown && (ledger->used != quota->used || ledger->overdraft != quota->overdraft))
        quota->verdict.problem = "the store counts another usage of the quota";
    if (!quota->has_records && ledger->files != quota->live)
        quota->verdict.problem = "the store counts another size of the files";
    if (quota->verdict.refused_by && !ledger->is_refused)
        quota->verdict.problem = "the store admits what exceeds the quota";
    quota->used = ledger->used;
    quota->overdraft = ledger->overdraft;
    quota->growth = ledger->growth;
    quota->files_max = ledger->files;
}

struct sim_verdict sim_quota_end(struct sim_quota *quota)
{
    if (quota->ledger)
        compare_with_ledger(quota, quota->ledger);
    return quota->verdict;
}

/* ---- the rule ---- */

static bool files_fit(const struct sim_quota *quota, uint64_t base, int64_t growth,
                      uint64_t reserve)
{
    return (int64_t)base + quota->growth + growth <= (int64_t)(quota->limit + reserve);
}

static bool total_fits(const struct sim_quota *quota, uint64_t bytes, bool has_reserve)
{
    uint64_t more = has_reserve ? QUOTA_RESERVE + quota->overdraft : 0;
    return quota->used + bytes <= ceiling(quota) + more;
}

/* Returns the verdict on a size that is known within a range, from those on its two ends. */
static bool decide(const struct sim_quota *quota, bool least_fits, bool most_fits)
{
    return most_fits || (least_fits && !(quota->ledger && quota->ledger->is_refused));
}

static enum err_code admit_files(struct sim_quota *quota, int64_t least, int64_t most,
                                 uint64_t reserve)
{
    struct sim_verdict *verdict = &quota->verdict;
    bool most_fits = files_fit(quota, quota->base, most, reserve);
    verdict->lacks_base = !quota->base && quota->base_min;
    if (!decide(quota, least <= 0 || files_fit(quota, quota->base, least, reserve),
                most <= 0 || most_fits)) {
        verdict->refused_by = SIM_LIMIT_FILES;
        return ERR_NO_SPACE;
    }
    verdict->is_at_full_quota = most <= 0 && !files_fit(quota, quota->base, 1, 0);
    return ERR_OK;
}

/* may_wait: history is deleted for this write, if that helps. */
static enum err_code admit_total(struct sim_quota *quota, uint64_t least, uint64_t most,
                                 bool has_reserve, bool may_wait)
{
    if (decide(quota, total_fits(quota, least, has_reserve),
               total_fits(quota, most, has_reserve))) {
        if (may_wait && least >= quota->wanted)
            quota->wanted = 0;
        return ERR_OK;
    }
    quota->verdict.refused_by = SIM_LIMIT_TOTAL;
    if (may_wait && quota->live + least <= ceiling(quota))
        quota->wanted = most;
    quota->verdict.fits_live =
        may_wait && quota->has_history &&
        quota->files_max + quota->pinned + quota->leases + most <= ceiling(quota);
    return ERR_NO_SPACE;
}

enum err_code sim_quota_admit_txn(struct sim_quota *quota, uint64_t bytes, int64_t growth,
                                  bool deletes)
{
    enum err_code code = limits_files(quota) ? admit_files(quota, growth, growth, 0) : ERR_OK;
    return code ? code : admit_total(quota, bytes, bytes, deletes, true);
}

static enum err_code admit_overdraft(struct sim_quota *quota, bool is_alarmed)
{
    bool is_short = is_alarmed || !total_fits(quota, LEASE_BYTES, false);
    if (is_short && quota->overdraft + LEASE_BYTES > QUOTA_OVERDRAFT_MAX)
        return ERR_NO_SPACE;
    quota->overdraft = is_short ? quota->overdraft + LEASE_BYTES : 0;
    return ERR_OK;
}

enum err_code sim_quota_admit_lease(struct sim_quota *quota, bool is_of_mount, bool is_alarmed)
{
    enum err_code code = is_of_mount  ? admit_overdraft(quota, is_alarmed)
                         : is_alarmed ? ERR_NO_SPACE
                                      : admit_total(quota, LEASE_BYTES, LEASE_BYTES, false, true);
    if (code)
        return code;
    quota->used += LEASE_BYTES;
    quota->leases += LEASE_BYTES;
    return ERR_OK;
}

/* From level 10 on, only the files count: no history may go for a change that reads it. */
enum err_code sim_quota_admit_plan(struct sim_quota *quota, const struct sim_plan *plan)
{
    uint64_t records = (plan->paths + PLAN_PATHS_MORE) * PATH_BYTES_MAX;
    int64_t growth = plan->growth + (int64_t)plan->revived;
    bool has_reserve = !plan->is_pin && quota->level >= LEVEL_SAFEGUARDS;
    enum err_code code =
        limits_files(quota)
            ? admit_files(quota, growth - (plan->is_pin ? 0 : (int64_t)records),
                          growth + (int64_t)records, has_reserve ? QUOTA_RESERVE : 0)
            : admit_total(quota, plan->copied, plan->copied + records, has_reserve,
                          plan->is_pin && plan->is_of_present);
    if (!code)
        sim_quota_touch_plan(quota, plan);
    return code;
}

bool sim_quota_is_due(const struct sim_quota *quota)
{
    if (limits_files(quota) && quota->used > 2 * quota->limit)
        return true;
    return !total_fits(quota, quota->wanted, false) &&
           (quota->wanted || quota->overdraft > RETENTION_OVERDRAFT);
}

/* ---- counting ---- */

void sim_quota_charge(struct sim_quota *quota, uint64_t bytes, int64_t live)
{
    quota->used += bytes;
    quota->live += (uint64_t)live;
    quota->growth += limits_files(quota) ? live : 0;
}

void sim_quota_credit(struct sim_quota *quota, uint64_t bytes)
{
    quota->used -= bytes < quota->used ? bytes : quota->used;
    quota->overdraft -= bytes < quota->overdraft ? bytes : quota->overdraft;
}

void sim_quota_end_lease(struct sim_quota *quota)
{
    quota->leases -= LEASE_BYTES;
    sim_quota_credit(quota, LEASE_BYTES);
}

void sim_quota_touch_plan(struct sim_quota *quota, const struct sim_plan *plan)
{
    quota->has_records = true;
    sim_quota_touch_records(quota, plan->paths + PLAN_PATHS_MORE);
    quota->unknown += plan->is_pin ? plan->copied : 0;
}

void sim_quota_touch_records(struct sim_quota *quota, uint64_t paths)
{
    quota->unknown += quota->has_records ? paths * PATH_BYTES_MAX : 0;
}
