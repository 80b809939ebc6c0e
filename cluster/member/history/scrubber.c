#include "cluster/member/history/scrubber.h"

#include <inttypes.h>

#define RETRY_NS (2 * NS_PER_S)

static void enter(struct scrubber *scrubber, enum scrub_step step)
{
    scrubber->step = step;
    TRACE(scrubber->common->trace, "scrub index=%" PRIu64 " step=%d", scrubber->request.index,
          (int)step);
    common_wake(scrubber->common);
}

static void enter_reopening(struct scrubber *scrubber, enum scrub_step step)
{
    scrubber->reopenings = scrubber->reopen->times;
    reopen_request(scrubber->reopen);
    enter(scrubber, step);
}

static void enter_sweep(struct scrubber *scrubber)
{
    transfer_drop_copy(scrubber->transfer);
    enter(scrubber, SCRUB_SWEEP);
}

static void enter_log(struct scrubber *scrubber)
{
    scrubber->checkpointed = 0;
    wal_erase_begin(scrubber->common->wal);
    enter(scrubber, SCRUB_LOG);
}

static void restart(struct scrubber *scrubber)
{
    home_rewrite_release(&scrubber->rewrite);
    scrubber->step = SCRUB_IDLE;
    scrubber->percent = 0;
}

/* ---- jobs ---- */

static enum err_code run_step(struct scrubber *scrubber, struct err *err)
{
    struct common *common = scrubber->common;
    struct backend *backend = store_backend(common->store);
    struct scrub_completion completion = {scrubber->request.index, common->identity.member_id,
                                          common->identity.generation};
    switch (scrubber->step) {
    case SCRUB_SELECT:
        return home_rewrite_select(common->home, backend, &scrubber->rewrite, err);
    case SCRUB_MERGE:
        return home_rewrite_merge(common->home, backend, &scrubber->rewrite, err);
    case SCRUB_SWEEP:
        return home_sweep(common->home, backend, err);
    case SCRUB_LOG:
        return store_checkpoint(common->store, err);
    default:
        CHECK(scrubber->step == SCRUB_COMPLETE);
        return store_scrub_complete(common->store, &completion, err);
    }
}

static void run(struct worker_job *job)
{
    struct scrubber *scrubber = container_of(job, struct scrubber, job);
    scrubber->code = run_step(scrubber, &scrubber->err);
}

static void on_step_done(struct scrubber *scrubber)
{
    switch (scrubber->step) {
    case SCRUB_SELECT:
        scrubber->percent = scrubber->rewrite.percent;
        enter(scrubber, SCRUB_MERGE);
        break;
    case SCRUB_MERGE:
        if (scrubber->rewrite.is_done)
            enter_reopening(scrubber, SCRUB_CLOSE);
        else
            enter(scrubber, SCRUB_SELECT);
        break;
    case SCRUB_SWEEP:
        enter_log(scrubber);
        break;
    case SCRUB_LOG:
        snapshotter_mark_soon(scrubber->snapshotter);
        break;
    default:
        scrubber->completed = scrubber->request.index;
        common_say(
            scrubber->common, LOG_LEVEL_NOTICE,
            "scrubbed: what was compacted or erased up to revision %lld is gone from store and log",
            (long long)scrubber->request.floor);
        restart(scrubber);
    }
}

/* Only a failure of the store itself ends the member. A file that cannot be read or deleted leaves
 * the scrub pending. */
static void on_step_failed(struct scrubber *scrubber)
{
    struct common *common = scrubber->common;
    enum err_code code = scrubber->code;
    if (code == ERR_NO_SPACE && scrubber->has_token)
        applier_refused(scrubber->applier);
    else if (code != ERR_BUSY && scrubber->has_token &&
             !applier_stall_if_damaged(scrubber->applier, code))
        common_fail(common, code, &scrubber->err);
    else if (!scrubber->retry_ns)
        common_say(common, LOG_LEVEL_WARNING, "the scrub is delayed: %s", scrubber->err.text);
    scrubber->retry_ns = common_now(common) + RETRY_NS;
}

static void done(struct worker_job *job)
{
    struct scrubber *scrubber = container_of(job, struct scrubber, job);
    scrubber->in_flight = false;
    if (scrubber->has_token)
        token_give(&scrubber->applier->token);
    scrubber->lacks_space = scrubber->code == ERR_BUSY || scrubber->code == ERR_NO_SPACE;
    if (scrubber->code) {
        on_step_failed(scrubber);
    } else {
        scrubber->retry_ns = 0;
        on_step_done(scrubber);
    }
    common_wake(scrubber->common);
}

static void submit(struct scrubber *scrubber, enum worker_lane lane)
{
    scrubber->in_flight = true;
    scrubber->has_token = lane == WORKER_APPLY;
    scrubber->job = (struct worker_job){.run = run, .done = done};
    worker_submit(scrubber->common->worker, lane, &scrubber->job);
}

/* Returns false if the applier's token is held. The token is then reserved for the next loop
 * iteration, because a busy applier would otherwise take it again each time. */
static bool submit_as_writer(struct scrubber *scrubber)
{
    struct token *token = &scrubber->applier->token;
    if (token->held) {
        token->is_reserved = true;
        return false;
    }
    token_take(token);
    submit(scrubber, WORKER_APPLY);
    return true;
}

/* ---- steps ---- */

static bool is_own(const struct common *common, const struct scrub_completion *completion)
{
    return (completion->member_id == common->identity.member_id &&
            completion->generation == common->identity.generation) ||
           MUTANT(SCRUB_OF_SENDER);
}

/* Begins the requested scrub, unless this member has completed it. If the store came from a
 * member that had completed it, the tables are clean, and only this member's other files are
 * left. */
static void begin(struct scrubber *scrubber)
{
    struct store_scrub scrub = store_scrub_get(scrubber->common->store);
    scrubber->request = scrub.requested;
    if (is_own(scrubber->common, &scrub.completed))
        scrubber->completed = scrub.completed.index;
    if (scrubber->completed >= scrub.requested.index)
        return;
    if (scrub.completed.index >= scrub.requested.index)
        enter_sweep(scrubber);
    else
        enter(scrubber, SCRUB_WALK);
}

static bool is_walked(const struct scrubber *scrubber)
{
    kv_rev next = store_compact_next(scrubber->common->store);
    return !next || next > scrubber->request.floor || MUTANT(SCRUB_BEFORE_WALK);
}

static void erase_log(struct scrubber *scrubber)
{
    struct common *common = scrubber->common;
    raft_index mark = 0;
    if (scrubber->writer->installing || logwriter_is_stuck(scrubber->writer))
        return;
    enum wal_erase_state state = wal_erase_step(common->wal, &mark);
    if (logwriter_resume(scrubber->writer))
        common_wake(common);
    if (state == WAL_ERASE_DONE)
        enter(scrubber, SCRUB_COMPLETE);
    else if (state == WAL_ERASE_NEEDS_MARK && !scrubber->checkpointed &&
             store_applied(common->store) >= mark && submit_as_writer(scrubber))
        scrubber->checkpointed = mark;
}

static void complete(struct scrubber *scrubber)
{
    if (raft_applied(scrubber->common->raft) < scrubber->request.index)
        return; /* Raft has not yet caught up with a store that came from another member */
    raftlog_forget(&scrubber->common->raftlog, scrubber->request.index);
    (void)submit_as_writer(scrubber);
}

static void advance(struct scrubber *scrubber)
{
    bool is_reopened = scrubber->reopen->times != scrubber->reopenings;
    switch (scrubber->step) {
    case SCRUB_IDLE:
        begin(scrubber);
        break;
    case SCRUB_WALK:
        if (is_walked(scrubber))
            enter_reopening(scrubber, SCRUB_OPEN);
        break;
    case SCRUB_OPEN:
        if (is_reopened)
            enter(scrubber, SCRUB_SELECT);
        break;
    case SCRUB_SELECT:
        (void)submit_as_writer(scrubber);
        break;
    case SCRUB_MERGE:
        submit(scrubber, WORKER_WORK);
        break;
    case SCRUB_CLOSE:
        if (is_reopened)
            enter_sweep(scrubber);
        break;
    case SCRUB_SWEEP:
        if (!scrubber->transfer->out.ending)
            submit(scrubber, WORKER_WORK);
        break;
    case SCRUB_LOG:
        erase_log(scrubber);
        break;
    case SCRUB_COMPLETE:
        complete(scrubber);
        break;
    }
}

/* ---- the part ---- */

static bool is_due(const struct scrubber *scrubber)
{
    const struct common *common = scrubber->common;
    return store_scrub_index(common->store) > scrubber->completed && common->home &&
           !scrubber->in_flight && !common->stopping;
}

static bool end(void *part)
{
    struct scrubber *scrubber = part;
    struct common *common = scrubber->common;
    if (!is_due(scrubber))
        return false;
    if (applier_is_stalled(scrubber->applier)) /* a merge may have failed unnoticed */
        restart(scrubber);
    else if (!common_store_is_held(common) && common->phase_ns >= scrubber->retry_ns)
        advance(scrubber);
    return false;
}

static int64_t next_wake_ns(const void *part)
{
    const struct scrubber *scrubber = part;
    bool waits = is_due(scrubber) && scrubber->retry_ns > common_now(scrubber->common);
    return waits ? scrubber->retry_ns : INT64_MAX;
}

static enum err_code on_installed(void *part, bool fetched, struct err *err)
{
    struct scrubber *scrubber = part;
    (void)fetched, (void)err;
    CHECK(!scrubber->in_flight);
    restart(scrubber);
    scrubber->completed = 0;
    return ERR_OK;
}

static bool is_idle(const void *part)
{
    const struct scrubber *scrubber = part;
    return !scrubber->in_flight;
}

static bool uses_store(const void *part)
{
    return !is_idle(part);
}

static void release(void *part)
{
    restart(part);
}

const struct part_ops scrubber_part = {
    .end = end,
    .next_wake_ns = next_wake_ns,
    .is_idle = is_idle,
    .uses_store = uses_store,
    .on_installed = on_installed,
    .release = release,
};

enum kv_scrub_phase scrubber_phase(const struct scrubber *scrubber, raft_index index)
{
    if (scrubber->completed >= index)
        return KV_SCRUB_DONE;
    if (scrubber->lacks_space || scrubber->applier->no_space || scrubber->writer->no_space ||
        logwriter_is_stuck(scrubber->writer))
        return KV_SCRUB_NO_SPACE;
    if (scrubber->step <= SCRUB_WALK)
        return KV_SCRUB_COMPACTING;
    return scrubber->step <= SCRUB_SWEEP ? KV_SCRUB_STORE : KV_SCRUB_LOG;
}
