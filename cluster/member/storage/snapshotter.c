/* Writes the marks of checkpoints, and releases the log (snapshotter.h). A "look" is one run of
 * the job that finds the durable index and measures the disk. While the store is held, a job
 * only measures the disk. */
#include "cluster/member/storage/snapshotter.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/member/storage/reopen.h"
#include "cluster/member/storage/space.h"
#include "cluster/member/storage/transfer.h"
#include "cluster/membership/mark.h"
#include "mvcc/backend/values.h"
#include "mvcc/store/checkpoint.h"
#include "proto/base/mem.h"

#define SNAPSHOTTER_PERIOD_NS NS_PER_S
#define SNAPSHOTTER_IDLE_PERIOD_NS (5 * NS_PER_S) /* other programs can fill the disk */
/* of entries: a large file brings hundreds of MiB in a second */
#define SNAPSHOTTER_PERIOD_BYTES (2 * MIB)
#define CALM_AFTER_NS (3 * NS_PER_S) /* without a look that the growth of the log has caused */
#define BUSY_SLACK_MAX (64 * MIB)    /* the write buffers of LevelDB come and go in it */
#define CALM_SLACK_MAX (4 * MIB)

static void find_space(struct snapshotter *snapshotter)
{
    struct common *common = snapshotter->common;
    struct err err;
    uint64_t total, free;
    if (!common->home || home_room(common->home, &total, &free, &err) != ERR_OK)
        return;
    snapshotter->found.disk_total = total;
    snapshotter->found.disk_free = free;
    snapshotter->found.free_inodes = home_free_inodes(common->home);
}

void snapshotter_measure_disk(struct snapshotter *snapshotter)
{
    struct home *home = snapshotter->common->home;
    if (home)
        snapshotter->disk_free = home_estimate_free(home, snapshotter->disk_free);
}

static void run_disk_only(struct worker_job *job)
{
    find_space(container_of(job, struct snapshotter, job));
}

static bool uses_store(const void *part)
{
    const struct snapshotter *snapshotter = part;
    return snapshotter->in_flight && snapshotter->job.run != run_disk_only;
}

static void take_space(struct snapshotter *snapshotter)
{
    snapshotter->disk_total = snapshotter->found.disk_total;
    snapshotter->disk_free = snapshotter->found.disk_free;
    snapshotter->free_inodes = snapshotter->found.free_inodes;
}

void snapshotter_note_configuration(struct snapshotter *snapshotter, raft_index index)
{
    struct common *common = snapshotter->common;
    struct buf encoded = {0}, membership = {0};
    membership_mark_encode(&common->membership, &encoded);
    membership_encode(&common->membership, &membership);
    if (snapshotter->configuration_count == snapshotter->configuration_capacity) {
        snapshotter->configuration_capacity = 2 * snapshotter->configuration_capacity + 8;
        snapshotter->configurations =
            mem_xrealloc(snapshotter->configurations,
                         snapshotter->configuration_capacity * sizeof *snapshotter->configurations);
    }
    snapshotter->configurations[snapshotter->configuration_count++] =
        (struct snapshotter_configuration){index, blob_copy(buf_bytes(&encoded)),
                                           blob_copy(buf_bytes(&membership))};
    buf_release(&encoded);
    buf_release(&membership);
}

/* Forgets the first count configurations. */
static void forget_configurations(struct snapshotter *snapshotter, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        blob_unref(snapshotter->configurations[i].encoded);
        blob_unref(snapshotter->configurations[i].membership);
    }
    snapshotter->configuration_count -= count;
    memmove(&snapshotter->configurations[0], &snapshotter->configurations[count],
            snapshotter->configuration_count * sizeof snapshotter->configurations[0]);
}

/* Forgets the configurations that no mark at index or above refers to. */
static void forget_configurations_before(struct snapshotter *snapshotter, raft_index index)
{
    size_t count = 0;
    while (count + 1 < snapshotter->configuration_count &&
           snapshotter->configurations[count + 1].index <= index)
        count++;
    forget_configurations(snapshotter, count);
}

static enum err_code on_installed(void *part, bool fetched, struct err *err)
{
    struct snapshotter *snapshotter = part;
    raft_index applied = store_applied(snapshotter->common->store);
    (void)err;
    CHECK(!uses_store(snapshotter));
    forget_configurations(snapshotter, snapshotter->configuration_count);
    snapshotter_note_configuration(snapshotter, applied);
    snapshotter->durable = applied;
    if (!fetched)
        snapshotter->marked = applied;
    snapshotter->checked_applied = applied;
    return ERR_OK;
}

/* Returns the configuration that holds at index; NULL: it is too old. */
static const struct snapshotter_configuration *configuration_at(
    const struct snapshotter *snapshotter, raft_index index)
{
    for (size_t i = snapshotter->configuration_count; i-- > 0;)
        if (snapshotter->configurations[i].index <= index)
            return &snapshotter->configurations[i];
    return NULL;
}

struct bytes snapshotter_membership_at(const struct snapshotter *snapshotter, raft_index index)
{
    const struct snapshotter_configuration *found = configuration_at(snapshotter, index);
    return found ? blob_bytes(found->membership) : BYTES_EMPTY;
}

void snapshotter_open(struct snapshotter *snapshotter, raft_index marked)
{
    snapshotter_note_configuration(snapshotter, store_applied(snapshotter->common->store));
    snapshotter->marked = snapshotter->released = marked;
    snapshotter->idle_due_ns = common_now(snapshotter->common) + SNAPSHOTTER_IDLE_PERIOD_NS;
    find_space(snapshotter);
    take_space(snapshotter);
}

static void release(void *part)
{
    struct snapshotter *snapshotter = part;
    CHECK(!snapshotter->in_flight);
    forget_configurations(snapshotter, snapshotter->configuration_count);
    free(snapshotter->configurations);
}

/* Marks index in the log, unless a later mark is there: that of a snapshot whose store is not in
 * place yet. */
static enum err_code mark(struct snapshotter *snapshotter, raft_index index)
{
    struct common *common = snapshotter->common;
    const struct snapshotter_configuration *configuration = configuration_at(snapshotter, index);
    struct snapshot_mark mark = {
        .index = index,
        .term = raftlog_term(&common->raftlog, index),
        .configuration = configuration ? configuration->encoded : NULL,
    };
    if (index <= snapshotter->marked || index <= snapshotter->writer->mark_appended ||
        mark.term == 0 || !mark.configuration)
        return ERR_OK;
    enum err_code code = logwriter_mark(snapshotter->writer, &mark);
    if (code == ERR_OK) {
        snapshotter->marked = index;
        TRACE(common->trace, "mark index=%" PRIu64, index);
        forget_configurations_before(snapshotter, index);
    }
    return code == ERR_NO_SPACE ? ERR_OK : code;
}

static void run(struct worker_job *job)
{
    struct snapshotter *snapshotter = container_of(job, struct snapshotter, job);
    struct common *common = snapshotter->common;
    raft_index before = snapshotter->found.durable;
    values_tend(store_backend(common->store));
    store_checkpoint_if_due(common->store);
    if (snapshotter->gives_back)
        values_settle(store_backend(common->store));
    if (store_backend(common->store))
        snapshotter->found.durable = MUTANT(MARK_BEFORE_DURABLE)
                                         ? store_applied(common->store)
                                         : store_durable_index(common->store);
    if (snapshotter->gives_back)
        heap_trim(&snapshotter->heap, CALM_SLACK_MAX);
    else if (snapshotter->found.durable != before) /* LevelDB has freed its write buffer */
        heap_trim(&snapshotter->heap, BUSY_SLACK_MAX);
    find_space(snapshotter);
}

static void done_disk_only(struct worker_job *job)
{
    struct snapshotter *snapshotter = container_of(job, struct snapshotter, job);
    snapshotter->in_flight = false;
    if (snapshotter->disk_free < SPACE_ENOUGH && snapshotter->found.disk_free >= SPACE_ENOUGH)
        logwriter_retry_prepare(snapshotter->writer);
    take_space(snapshotter);
    common_wake(snapshotter->common);
}

static void done(struct worker_job *job)
{
    struct snapshotter *snapshotter = container_of(job, struct snapshotter, job);
    struct common *common = snapshotter->common;
    done_disk_only(job);
    snapshotter->durable = snapshotter->found.durable;
    if (common->fault_code == ERR_OK && !common->stopping &&
        !transfer_needs_log(snapshotter->transfer) &&
        mark(snapshotter, snapshotter->durable) != ERR_OK)
        common_fail(common, snapshotter->writer->code, &snapshotter->writer->err);
}

static bool may_use_store(const struct snapshotter *snapshotter)
{
    const struct reopen *reopen = snapshotter->reopen;
    return !transfer_holds_store(snapshotter->transfer) &&
           (!reopen_holds_store(reopen) || reopen->state == REOPEN_WAITING);
}

/* Returns INT64_MAX while no look is possible. */
static int64_t next_look_ns(const struct snapshotter *snapshotter, bool has_grown)
{
    struct common *common = snapshotter->common;
    if (snapshotter->in_flight || common->stopping)
        return INT64_MAX;
    if (!may_use_store(snapshotter)) /* a member can be without a store for any length of time */
        return snapshotter->due_ns;
    bool is_wanted = space_is_watched(snapshotter->space) ||
                     store_applied(common->store) != snapshotter->checked_applied ||
                     snapshotter->durable > snapshotter->marked;
    return !is_wanted ? snapshotter->idle_due_ns : has_grown ? 0 : snapshotter->due_ns;
}

static void trim_log(struct snapshotter *snapshotter)
{
    struct common *common = snapshotter->common;
    struct raft_status status;
    if (snapshotter->writer->installing || transfer_needs_log(snapshotter->transfer))
        return;
    raft_status(common->raft, &status);
    raftlog_trim(&common->raftlog, &status, snapshotter->released);
}

static bool end(void *part)
{
    struct snapshotter *snapshotter = part;
    struct common *common = snapshotter->common;
    int64_t now = common->phase_ns;
    snapshotter_release_log(snapshotter);
    if (common->raftlog.bytes < snapshotter->checked_bytes)
        snapshotter->checked_bytes = common->raftlog.bytes;
    bool has_grown = common->raftlog.bytes - snapshotter->checked_bytes >= SNAPSHOTTER_PERIOD_BYTES;
    if (now < next_look_ns(snapshotter, has_grown))
        return false;
    if (has_grown)
        snapshotter->give_back_due_ns = now + CALM_AFTER_NS;
    if (may_use_store(snapshotter)) {
        snapshotter->gives_back = now >= snapshotter->give_back_due_ns;
        if (snapshotter->gives_back)
            snapshotter->give_back_due_ns = now + SNAPSHOTTER_IDLE_PERIOD_NS;
        trim_log(snapshotter);
        snapshotter->checked_bytes = common->raftlog.bytes;
        snapshotter->checked_applied = store_applied(common->store);
        snapshotter->idle_due_ns = now + SNAPSHOTTER_IDLE_PERIOD_NS;
        snapshotter->job = (struct worker_job){.run = run, .done = done};
    } else {
        snapshotter->job = (struct worker_job){.run = run_disk_only, .done = done_disk_only};
    }
    snapshotter->due_ns = now + SNAPSHOTTER_PERIOD_NS;
    snapshotter->in_flight = true;
    worker_submit(common->worker, WORKER_WORK, &snapshotter->job);
    return false;
}

void snapshotter_release_log(struct snapshotter *snapshotter)
{
    struct common *common = snapshotter->common;
    struct wal_stats stats;
    wal_get_stats(common->wal, &stats);
    if (stats.mark_index <= snapshotter->released || snapshotter->writer->installing)
        return; /* an installed snapshot's mark counts once its store is in place */
    struct raft_status status;
    raft_status(common->raft, &status);
    snapshotter->released = stats.mark_index;
    raftlog_set_alone(&common->raftlog, common->is_alone);
    raftlog_compact(&common->raftlog, raftlog_spare(&common->raftlog, &status, stats.mark_index));
    wal_release(common->wal, stats.mark_index);
}

enum err_code snapshotter_finish(struct snapshotter *snapshotter, struct err *err)
{
    struct common *common = snapshotter->common;
    if (snapshotter->transfer->lacks_store || applier_is_stalled(snapshotter->applier) ||
        !store_backend(common->store))
        return wal_flush(common->wal, err);
    enum err_code code = store_checkpoint(common->store, err);
    if (code != ERR_OK)
        return code;
    code = mark(snapshotter, store_durable_index(common->store));
    return code == ERR_OK ? wal_flush(common->wal, err) : code;
}

void snapshotter_look_soon(struct snapshotter *snapshotter)
{
    snapshotter->due_ns = 0;
}

/* Resetting checked_applied makes it seem that entries were applied since the last look. */
void snapshotter_mark_soon(struct snapshotter *snapshotter)
{
    snapshotter->checked_applied = 0;
    snapshotter_look_soon(snapshotter);
}

void snapshotter_was_refused(struct snapshotter *snapshotter)
{
    snapshotter->disk_free = 0;
    snapshotter->due_ns = 0;
}

static int64_t next_wake_ns(const void *part)
{
    return next_look_ns(part, false);
}

static bool is_idle(const void *part)
{
    const struct snapshotter *snapshotter = part;
    return !snapshotter->in_flight;
}

const struct part_ops snapshotter_part = {
    .end = end,
    .next_wake_ns = next_wake_ns,
    .is_idle = is_idle,
    .uses_store = uses_store,
    .on_installed = on_installed,
    .release = release,
};
