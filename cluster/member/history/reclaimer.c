#include "cluster/member/history/reclaimer.h"

#include "cluster/member/storage/snapshotter.h"
#include "cluster/member/storage/space.h"
#include "mvcc/backend/values.h"

static void run(struct worker_job *job)
{
    struct reclaimer *reclaimer = container_of(job, struct reclaimer, job);
    struct store *store = reclaimer->common->store;
    reclaimer->code = ERR_OK;
    if (values_collect_is_due(store_backend(store)))
        reclaimer->code = values_collect_step(store_backend(store), &reclaimer->err);
    else if (store_reclaim_is_due(store, reclaimer->is_disk_short))
        store_reclaim_step(store);
    else if (reclaimer->merges_names)
        store_merge_names(store);
}

static void done(struct worker_job *job)
{
    struct reclaimer *reclaimer = container_of(job, struct reclaimer, job);
    reclaimer->in_flight = false;
    if (reclaimer->code && reclaimer->code != ERR_NO_SPACE)
        common_say(reclaimer->common, LOG_LEVEL_WARNING,
                   "cannot free the disk space of deleted values: %s", reclaimer->err.text);
    common_wake(reclaimer->common);
}

/* Returns true if there is space to reclaim. A short disk makes that due sooner, unless it is
 * too full for a merge, which needs space before it frees some. */
static bool is_due(struct reclaimer *reclaimer)
{
    struct store *store = reclaimer->common->store;
    const struct space *space = reclaimer->space;
    reclaimer->is_disk_short = space_is_short(space) && !space->lacks_inodes &&
                               space->snapshotter->disk_free >= SPACE_LOW / 2;
    if (!store_backend(store))
        return false;
    reclaimer->merges_names = !space_is_short(space) && store_merge_names_is_due(store);
    return reclaimer->merges_names || values_collect_is_due(store_backend(store)) ||
           store_reclaim_is_due(store, reclaimer->is_disk_short);
}

static bool end(void *part)
{
    struct reclaimer *reclaimer = part;
    struct common *common = reclaimer->common;
    if (reclaimer->in_flight || common->stopping || common_store_is_held(common) ||
        !is_due(reclaimer))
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
