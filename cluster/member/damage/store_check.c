#include "cluster/member/damage/store_check.h"

#include <inttypes.h>

#include "mvcc/backend/values.h"

#define PAUSE_FACTOR 9 /* times the duration of a paced step, at least */
#define RETRY_NS (10 * NS_PER_S)
#define REJECTION_PAUSE_NS (60 * NS_PER_S)

/* ---- steps ---- */

/* Returns at least 1, because the result is a divisor, and 0 means "not known yet". */
static uint64_t estimate_bytes(struct backend *backend)
{
    uint64_t bytes = 1 + values_disk_size(backend);
    if (backend->ops->disk_size)
        bytes += backend->ops->disk_size(backend, BYTES_LITERAL("\0"), BYTES_LITERAL("\xff"));
    return bytes;
}

static enum err_code check_table(struct store_check *checker, struct backend *backend)
{
    enum err_code code =
        home_check_step(checker->common->home, backend, &checker->progress.tables, &checker->err);
    if (code == ERR_CORRUPT)
        findings_add_table(backend->findings, &checker->err);
    if (checker->progress.tables.is_done)
        checker->progress.phase = CHECK_VALUES;
    return code == ERR_CORRUPT ? ERR_OK : code;
}

static void run(struct worker_job *job)
{
    struct store_check *checker = container_of(job, struct store_check, job);
    struct store *store = checker->common->store;
    if (!checker->total_bytes)
        checker->total_bytes = estimate_bytes(store_backend(store));
    checker->err.code = checker->progress.phase == CHECK_TABLES
                            ? check_table(checker, store_backend(store))
                            : store_check_values(store, &checker->progress.values, &checker->err);
}

static uint64_t bytes_read(const struct check_progress *progress)
{
    return progress->tables.bytes + progress->values.bytes;
}

/* Returns the pause after a step. A paced check reads at most CHECK_BYTES_PER_S, and works for
 * at most a tenth of the time. */
static int64_t pause_ns(const struct store_check *checker, int64_t now)
{
    uint64_t bytes = bytes_read(&checker->progress) - bytes_read(&checker->damage->record.check);
    int64_t by_bytes = (int64_t)(bytes * (NS_PER_S / KIB) / (CHECK_BYTES_PER_S / KIB));
    int64_t by_time = PAUSE_FACTOR * (now - checker->step_ns);
    return checker->is_urgent ? 0 : by_bytes > by_time ? by_bytes : by_time;
}

static void finish(struct store_check *checker)
{
    checker->ended = checker->begun;
    checker->is_urgent &= checker->requested > checker->begun;
    checker->progress.phase = CHECK_IDLE;
    checker->discoveries = checker->damage->discoveries;
}

static void done(struct worker_job *job)
{
    struct store_check *checker = container_of(job, struct store_check, job);
    struct common *common = checker->common;
    int64_t now = common_now(common);
    uint64_t percent = 100 * bytes_read(&checker->progress) / checker->total_bytes;
    TRACE(common->trace, "check phase=%d table=%" PRIu64 " value=%" PRId64 " code=%s",
          (int)checker->progress.phase, checker->progress.tables.done,
          checker->progress.values.next.main, err_name(checker->err.code));
    checker->in_flight = false;
    checker->percent = percent < 99 ? (unsigned)percent : 99;
    checker->next_ns = now + (checker->err.code ? RETRY_NS : pause_ns(checker, now));
    if (checker->err.code && !checker->failure.code)
        common_say(common, LOG_LEVEL_WARNING, "cannot check the store: %s", checker->err.text);
    checker->failure = checker->err;
    if (checker->progress.values.is_done) {
        damage_check_ended(checker->damage);
        finish(checker);
    } else {
        damage_check_advanced(checker->damage, &checker->progress);
    }
    common_wake(common);
}

/* ---- checks ---- */

static void begin(struct store_check *checker)
{
    kv_rev last = MUTANT(DAMAGE_SKIPS_VALUES) ? 0 : store_revision(checker->common->store);
    checker->begun = checker->requested;
    if (MUTANT(DAMAGE_CHECK_RESUMED) && checker->progress.phase != CHECK_IDLE)
        return;
    checker->progress = (struct check_progress){.phase = CHECK_TABLES,
                                                .values.last = last,
                                                .verified = checker->damage->record.check.verified};
    checker->total_bytes = checker->percent = 0;
    damage_check_began(checker->damage);
    damage_check_advanced(checker->damage, &checker->progress);
}

uint64_t store_check_request(struct store_check *checker)
{
    checker->is_urgent = true;
    checker->failure.code = ERR_OK;
    common_wake(checker->common);
    return checker->requested = checker->begun + 1;
}

void store_check_open(struct store_check *checker)
{
    checker->progress = checker->damage->record.check;
    checker->opened_ns = common_now(checker->common);
}

static bool is_regular_due(const struct store_check *checker, int64_t now)
{
    const struct common *common = checker->common;
    struct store_settings settings;
    store_settings_get(common->store, &settings);
    int64_t period_ns = (int64_t)settings.verify_s * NS_PER_S;
    kv_time verified = checker->damage->record.check.verified;
    int64_t age_ns = clock_wall_ns(common->clock) - verified;
    if (!period_ns)
        return false;
    if (!verified || age_ns < 0) /* the clock is wrong, or was */
        return now - checker->opened_ns >=
               (period_ns < CHECK_FIRST_NS ? period_ns : CHECK_FIRST_NS);
    return age_ns >= period_ns;
}

static void request_if_due(struct store_check *checker, int64_t now)
{
    bool is_idle = checker->progress.phase == CHECK_IDLE;
    if (checker->rejections != checker->transfer->out.rejections && now >= checker->rejected_ns &&
        !checker->is_urgent) {
        checker->rejected_ns = now + REJECTION_PAUSE_NS;
        (void)store_check_request(checker);
    }
    checker->rejections = checker->transfer->out.rejections;
    if (is_idle && now >= checker->next_ns) {
        if (checker->discoveries != checker->damage->discoveries || is_regular_due(checker, now))
            checker->requested = checker->begun + 1;
        else /* the setting is not read in each turn */
            checker->next_ns = now + NS_PER_S;
    }
}

static bool may_step(const struct store_check *checker)
{
    const struct common *common = checker->common;
    return !checker->in_flight && common->home && !common->stopping &&
           !common_store_is_held(common);
}

static bool end(void *part)
{
    struct store_check *checker = part;
    if (!may_step(checker))
        return false;
    int64_t now = checker->common->phase_ns;
    request_if_due(checker, now);
    if (checker->requested > checker->begun)
        begin(checker);
    else if (checker->progress.phase == CHECK_IDLE || now < checker->next_ns)
        return false;
    checker->in_flight = true;
    checker->step_ns = now;
    checker->job = (struct worker_job){.run = run, .done = done};
    worker_submit(checker->common->worker, WORKER_WORK, &checker->job);
    return false;
}

static int64_t next_wake_ns(const void *part)
{
    const struct store_check *checker = part;
    if (!may_step(checker))
        return INT64_MAX;
    /* While idle, the timers of other parts wake the loop often enough for a regular check. */
    bool is_wanted = checker->progress.phase != CHECK_IDLE ||
                     checker->discoveries != checker->damage->discoveries;
    return is_wanted ? checker->next_ns : INT64_MAX;
}

/* Each row of the new store was read when it arrived, so all requested checks count as done. */
static enum err_code on_installed(void *part, bool fetched, struct err *err)
{
    struct store_check *checker = part;
    (void)fetched, (void)err;
    checker->begun = checker->requested;
    checker->failure.code = ERR_OK;
    finish(checker);
    return ERR_OK;
}

static bool uses_store(const void *part)
{
    const struct store_check *checker = part;
    return checker->in_flight;
}

static bool is_idle(const void *part)
{
    return !uses_store(part);
}

const struct part_ops store_check_part = {
    .end = end,
    .next_wake_ns = next_wake_ns,
    .is_idle = is_idle,
    .uses_store = uses_store,
    .on_installed = on_installed,
};
