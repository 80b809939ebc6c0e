#include "cluster/member/storage/reopen.h"

#include <inttypes.h>

#include "cluster/member/storage/reapply.h"
#include "cluster/member/storage/space.h"
#include "cluster/member/storage/transfer.h"

/* Room for what opening and replay write: a write buffer that becomes a table, and the log of the
 * next one. */
#define REOPEN_ROOM (2 * WRITE_BUFFER_SIZE)

static void wait_for_room(struct reopen *reopen, int64_t due_ns)
{
    reopen->state = REOPEN_WAITING;
    reopen->due_ns = due_ns;
}

/* ---- the job ---- */

static void run(struct worker_job *job)
{
    struct reopen *reopen = container_of(job, struct reopen, job);
    struct common *common = reopen->common;
    struct store_options options = common_store_options(common);
    reopen->code = reopen->is_requested ? store_checkpoint(common->store, &reopen->err) : ERR_OK;
    if (reopen->code != ERR_OK)
        return;
    if (store_backend(common->store))
        store_detach(common->store);
    reopen->code = home_open(common->home, false, &options.backend, &reopen->err);
    reopen->has_met_damage = reopen->code == ERR_CORRUPT;
    if (reopen->code == ERR_OK)
        reopen->code = store_reattach(common->store, &options, &reopen->replay,
                                      &reopen->has_met_damage, &reopen->err);
}

/* Handles the result of a reopening. Success resumes a stalled applier, and a full disk is tried
 * again later. Damage stalls the applier, or, if the store no longer opens, makes the member
 * wait for that of a peer (REOPEN_LOST). Any other error ends the member. */
static void done(struct worker_job *job)
{
    struct reopen *reopen = container_of(job, struct reopen, job);
    struct common *common = reopen->common;
    token_give(&reopen->applier->token);
    reapply_release(&reopen->replay);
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
        common_say(common, LOG_LEVEL_NOTICE, "%s: the store resumes after entry %" PRIu64,
                   reopen->applier->no_space ? "the disk has free space again"
                                             : "reopened after damage",
                   store_applied(common->store));
        applier_resume(reopen->applier);
    } else if (applier_stall_if_damaged(reopen->applier, reopen->code)) {
        reopen->state = REOPEN_FINE; /* the checkpoint has met it */
    } else if (reopen->code == ERR_CORRUPT && reopen->is_detached && !common->is_alone &&
               (common->repair.is_needed || reopen->has_met_damage)) {
        reopen->state = REOPEN_LOST;
        reopen->applier->is_damaged = true; /* it waits for another store now, not for space */
        reopen->applier->no_space = false;
    } else if (reopen->code != ERR_OK) {
        common_fail(common, reopen->code, &reopen->err);
    }
    common_wake(common);
}

static void begin(struct reopen *reopen)
{
    reopen->state = REOPEN_RUNNING;
    reopen->replay = reapply_gather(reopen->snapshotter);
    token_take(&reopen->applier->token);
    reopen->job = (struct worker_job){.run = run, .done = done};
    worker_submit(reopen->common->worker, WORKER_APPLY, &reopen->job);
}

/* ---- turns ---- */

static void was_refused(struct reopen *reopen)
{
    struct common *common = reopen->common;
    if (!common->home) {
        common_fail(common, ERR_IO,
                    &(struct err){.text = "cannot write to the store: the disk is full"});
        return;
    }
    common_say(common, LOG_LEVEL_ERROR,
               "the disk is full: this member applies no changes until you free space on it");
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
        (applier_is_stalled(reopen->applier) || common->stopping))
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

void reopen_after_repair(struct reopen *reopen)
{
    if (reopen->state == REOPEN_FINE && !reopen->applier->no_space)
        reopen->state = REOPEN_WANTED;
    common_wake(reopen->common);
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
