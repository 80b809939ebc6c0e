#include "cluster/member/history/reclaimer.h"

static void run(struct worker_job *job)
{
    store_reclaim_step(container_of(job, struct reclaimer, job)->common->store);
}

static void done(struct worker_job *job)
{
    struct reclaimer *reclaimer = container_of(job, struct reclaimer, job);
    reclaimer->in_flight = false;
    common_wake(reclaimer->common);
}

static bool end(void *part)
{
    struct reclaimer *reclaimer = part;
    struct common *common = reclaimer->common;
    if (reclaimer->in_flight || common->stopping || common_store_is_held(common) ||
        !store_reclaim_is_due(common->store))
        return false;
    reclaimer->in_flight = true;
    reclaimer->job = (struct worker_job){.run = run, .done = done};
    worker_submit(common->worker, WORKER_WORK, &reclaimer->job);
    return false;
}

static bool is_idle(const void *part)
{
    const struct reclaimer *reclaimer = part;
    return !reclaimer->in_flight;
}

static bool uses_store(const void *part)
{
    return !is_idle(part);
}

const struct part_ops reclaimer_part = {
    .end = end,
    .is_idle = is_idle,
    .uses_store = uses_store,
};
