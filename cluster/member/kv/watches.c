#include "cluster/member/kv/watches.h"

#include "proto/base/hash.h"

static bool is_starting(const struct watches *watches)
{
    return !startup_is_done(watches->startup) && !MUTANT(START_WATCHES_AT_ONCE);
}

static bool follow_startup(void *part)
{
    struct watches *watches = part;
    watch_hub_hold(watches->hub, is_starting(watches));
    return false;
}

void watches_open(struct watches *watches, uint64_t seed)
{
    watches->hub = watch_hub_new(watches->common->store, hash_u64(seed));
    (void)follow_startup(watches);
}

static bool is_idle(const void *part)
{
    const struct watches *watches = part;
    struct watch_counts counts;
    watch_hub_count(watches->hub, &counts);
    return counts.watches == 0 && !watch_hub_is_reading(watches->hub);
}

static void read_run(struct worker_job *job)
{
    struct watches *watches = container_of(job, struct watches, job);
    watch_hub_read(watches->hub);
}

static void read_done(struct worker_job *job)
{
    struct watches *watches = container_of(job, struct watches, job);
    struct common *common = watches->common;
    struct err err = {0};
    enum err_code code = watch_hub_read_done(watches->hub, &err);
    if (code != ERR_OK && !watch_hub_survives(watches->hub, code))
        common_fail(common, code, &err);
    common_wake(common);
}

static bool end(void *part)
{
    struct watches *watches = part;
    struct common *common = watches->common;
    if (common_store_is_held(common) || is_starting(watches))     /* a later turn goes on */
        return false;
    enum watch_work work;
    struct err err = {0};
    int64_t start = common_now(common);
    enum err_code code =
        watch_hub_turn(watches->hub, start >= watches->slow_until_ns, &work, &err);
    if (code != ERR_OK && !watch_hub_survives(watches->hub, code)) {
        common_fail(common, code, &err);
        return true;
    }
    int64_t end = common_now(common);
    if (end - start > READ_SLOW_NS)
        watches->slow_until_ns = end + NS_PER_S;
    if (work == WATCH_READ) {
        watches->job = (struct worker_job){.run = read_run, .done = read_done};
        worker_submit(common->worker, WORKER_WORK, &watches->job);
    }
    return work == WATCH_AGAIN;
}

/* Tells the ends of watches. */
static bool deliver(void *part)
{
    struct watches *watches = part;
    watch_hub_end(watches->hub);
    return false;
}

static void fail(void *part)
{
    struct watches *watches = part;
    watch_hub_close(watches->hub);
}

static bool uses_store(const void *part)
{
    const struct watches *watches = part;
    return watch_hub_is_reading(watches->hub);
}

static enum err_code on_installed(void *part, bool fetched, struct err *err)
{
    struct watches *watches = part;
    (void)fetched, (void)err;
    watch_hub_reset(watches->hub, watches->common->store);
    return ERR_OK;
}

static void release(void *part)
{
    struct watches *watches = part;
    watch_hub_free(watches->hub);
}

const struct part_ops watches_part = {
    .answer = follow_startup,
    .end = end,
    .deliver = deliver,
    .stop = fail,
    .fail = fail,
    .is_idle = is_idle,
    .uses_store = uses_store,
    .on_installed = on_installed,
    .release = release,
};
