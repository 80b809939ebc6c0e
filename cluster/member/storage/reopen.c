#include "cluster/member/storage/reopen.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/member/storage/snapshotter.h"
#include "cluster/member/storage/space.h"
#include "cluster/member/storage/transfer.h"
#include "proto/base/mem.h"

/* Room for what opening and replay write: a write buffer that becomes a table, and the log of the
 * next one. */
#define REOPEN_ROOM (2 * WRITE_BUFFER_SIZE)

static void wait_for_room(struct reopen *reopen, int64_t due_ns)
{
    reopen->state = REOPEN_WAITING;
    reopen->due_ns = due_ns;
}

/* ---- the replay ---- */

/* Gathers the applied entries that are in memory; the tables hold all before them. */
static void gather(struct reopen *reopen)
{
    struct common *common = reopen->common;
    raft_index first = raftlog_first(&common->raftlog), applied = store_applied(common->store);
    reopen->count = applied >= first ? (size_t)(applied - first + 1) : 0;
    reopen->entries = mem_xalloc((reopen->count + 1) * sizeof *reopen->entries);
    reopen->configurations = mem_xzalloc((reopen->count + 1) * sizeof *reopen->configurations);
    for (size_t i = 0; i < reopen->count; i++) {
        reopen->entries[i] = *raftlog_get(&common->raftlog, first + i);
        blob_ref(reopen->entries[i].payload);
        if (reopen->entries[i].type != ENTRY_NORMAL)
            reopen->configurations[i] = snapshotter_membership_at(reopen->snapshotter, first + i);
    }
}

static void release(struct reopen *reopen)
{
    for (size_t i = 0; i < reopen->count; i++)
        blob_unref(reopen->entries[i].payload);
    free(reopen->entries);
    free(reopen->configurations);
    reopen->entries = NULL;
    reopen->configurations = NULL;
    reopen->count = 0;
}

/* ---- the job ---- */

static void run(struct worker_job *job)
{
    struct reopen *reopen = container_of(job, struct reopen, job);
    struct common *common = reopen->common;
    struct store_options options = common_store_options(common);
    struct store_replay replay = {reopen->entries, reopen->configurations, reopen->count};
    reopen->code = reopen->is_requested ? store_checkpoint(common->store, &reopen->err) : ERR_OK;
    if (reopen->code != ERR_OK)
        return;
    if (store_backend(common->store))
        store_detach(common->store);
    reopen->code = home_open(common->home, false, &options.backend, &reopen->err);
    if (reopen->code == ERR_OK)
        reopen->code = store_reattach(common->store, &options, &replay, &reopen->err);
}

static void done(struct worker_job *job)
{
    struct reopen *reopen = container_of(job, struct reopen, job);
    struct common *common = reopen->common;
    token_give(&reopen->applier->token);
    release(reopen);
    bool was_requested = reopen->is_requested;
    reopen->is_requested = false;
    reopen->is_detached = reopen->code != ERR_OK && !store_backend(common->store);
    TRACE(common->trace, "reopen applied=%" PRIu64 " code=%s", store_applied(common->store),
          err_name(reopen->code));
    wait_for_room(reopen, common_now(common) + REOPEN_PERIOD_NS);
    if (reopen->code == ERR_OK) {
        reopen->state = REOPEN_FINE;
        reopen->times++;
    }
    if (reopen->code == ERR_NO_SPACE) {
        applier_refused(reopen->applier);
    } else if (reopen->code == ERR_OK && !was_requested) {
        applier_resume(reopen->applier);
        common_say(common, LOG_LEVEL_NOTICE,
                   "there is room on the disk again: the store goes on behind entry %" PRIu64,
                   store_applied(common->store));
    } else if (reopen->code != ERR_OK) {
        common_fail(common, reopen->code, &reopen->err);
    }
    common_wake(common);
}

static void begin(struct reopen *reopen)
{
    reopen->state = REOPEN_RUNNING;
    gather(reopen);
    token_take(&reopen->applier->token);
    reopen->job = (struct worker_job){.run = run, .done = done};
    worker_submit(reopen->common->worker, WORKER_APPLY, &reopen->job);
}

/* ---- turns ---- */

static void was_refused(struct reopen *reopen)
{
    struct common *common = reopen->common;
    if (!common->home) {
        common_fail(common, ERR_IO, &(struct err){.text = "the store was refused room"});
        return;
    }
    common_say(common, LOG_LEVEL_ERROR,
               "the disk is full: nothing is applied until there is room again");
    snapshotter_was_refused(reopen->snapshotter);
    wait_for_room(reopen, common_now(common) + REOPEN_PERIOD_NS);
}

static bool has_room(const struct reopen *reopen)
{
    const struct snapshotter *measured = reopen->snapshotter;
    return measured->disk_total == 0 ||
           (measured->disk_free >= REOPEN_ROOM && measured->free_inodes >= SPACE_INODES_LOW / 2);
}

static bool work(void *part)
{
    struct reopen *reopen = part;
    struct common *common = reopen->common;
    int64_t now = common_now(common);
    if (reopen->state == REOPEN_WANTED && reopen->is_requested &&
        (reopen->applier->no_space || common->stopping))
        reopen_end(reopen);
    if (reopen->state == REOPEN_FINE && reopen->applier->no_space)
        was_refused(reopen);
    if (reopen->state == REOPEN_WAITING && now >= reopen->due_ns && !common->stopping) {
        reopen->due_ns = now + REOPEN_PERIOD_NS;
        reopen->state = has_room(reopen) ? REOPEN_WANTED : REOPEN_WAITING;
    }
    /* Not while a store from another member is to replace this one: home_open might find that
     * one. */
    if (reopen->state == REOPEN_WANTED && common_store_is_quiet(common) &&
        !transfer_holds_store(reopen->transfer))
        begin(reopen);
    return false;
}

static int64_t next_wake_ns(const void *part)
{
    const struct reopen *reopen = part;
    return reopen->state == REOPEN_WAITING && !reopen->common->stopping ? reopen->due_ns
                                                                        : INT64_MAX;
}

bool reopen_holds_store(const struct reopen *reopen)
{
    return reopen->is_detached || reopen->state == REOPEN_WANTED || reopen->state == REOPEN_RUNNING;
}

void reopen_request(struct reopen *reopen)
{
    if (reopen->state != REOPEN_FINE)
        return;
    reopen->state = REOPEN_WANTED;
    reopen->is_requested = true;
}

void reopen_end(struct reopen *reopen)
{
    reopen->is_requested = false;
    reopen->state = REOPEN_FINE;
    reopen->is_detached = false;
}

static bool is_idle(const void *part)
{
    const struct reopen *reopen = part;
    return reopen->state != REOPEN_RUNNING;
}

const struct part_ops reopen_part = {
    .work = work,
    .next_wake_ns = next_wake_ns,
    .is_idle = is_idle,
};
