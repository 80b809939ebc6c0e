/* Puts a state that has arrived in place: verifies it, makes it durable, and replaces the store
 * when the mark is durable. */
#include "cluster/member/storage/transfer_internal.h"

#include <inttypes.h>

#include "cluster/member/storage/reapply.h"

/* ---- finishing ---- */

static void finish_run(struct worker_job *job)
{
    struct transfer *transfer = transfer_of_in(job);
    struct common *common = transfer->common;
    struct transfer_in *in = &transfer->in;
    struct err *err = &in->work.err;
    struct store_options options = common_store_options(common);
    in->work.code = home_incoming_finish(common->home, err);
    if (in->work.code == ERR_OK)
        in->work.code = home_incoming_open(common->home, &options.backend, err);
    if (in->work.code != ERR_OK)
        return;
    in->work.code = store_adopt(&options, &in->mark, err);
    backend_close(options.backend);
}

/* Returns true if the store that arrived is at the index and term of its snapshot. */
static bool fits(const struct transfer_in *in)
{
    const struct snapshot_mark *mark = &in->message->snapshot->mark;
    return in->mark.applied == mark->index && in->mark.term == mark->term;
}

static void finish_done(struct worker_job *job)
{
    struct transfer *transfer = transfer_of_in(job);
    struct transfer_in *in = &transfer->in;
    in->work.in_flight = false;
    if (in->work.code != ERR_OK) {
        transfer_in_give_up(transfer, in->work.err.text);
    } else if (!fits(in)) {
        transfer_in_give_up(transfer, "the received store does not end at the announced log entry");
    } else {
        transfer_in_say_done(transfer, NULL);
        in->state = IN_FINISHED;
    }
    common_wake(transfer->common);
}

void transfer_in_finish(struct transfer *transfer)
{
    struct transfer_in *in = &transfer->in;
    in->state = IN_FINISHING;
    transfer_job_start(transfer, &in->work, WORKER_WORK, finish_run, finish_done);
}

/* ---- installing ---- */

void transfer_marked(struct transfer *transfer, const struct raft_snapshot *snapshot)
{
    struct transfer_in *in = &transfer->in;
    CHECK(in->state == IN_STEPPED);
    CHECK(snapshot->mark.index == in->message->snapshot->mark.index);
    in->state = IN_MARKED;
}

void transfer_install(struct transfer *transfer)
{
    CHECK(transfer->in.state == IN_MARKED);
    transfer->in.install_wanted = true;
}

bool transfer_holds_store(const struct transfer *transfer)
{
    const struct transfer_in *in = &transfer->in;
    return transfer->lacks_store || in->install_wanted || in->state == IN_INSTALLING;
}

bool transfer_is_restoring(const struct transfer *transfer)
{
    return transfer->in.state == IN_MARKED && !transfer->in.is_fetched;
}

/* Applies to the fetched store the entries that this member has applied beyond it, so that the
 * applied index does not fall when it is installed. */
static enum err_code catch_up(struct transfer *transfer, struct err *err)
{
    struct common *common = transfer->common;
    struct store_options options = common_store_options(common);
    enum err_code code = home_incoming_open(common->home, &options.backend, err);
    if (code == ERR_OK)
        code = store_catch_up(common->store, &options, &transfer->in.replay, err);
    backend_close(options.backend);
    return code;
}

/* Replaces the store. After a full disk this runs again, and skips the steps that are done. */
static void install_run(struct worker_job *job)
{
    struct transfer *transfer = transfer_of_in(job);
    struct common *common = transfer->common;
    struct transfer_job *work = &transfer->in.work;
    struct store_options options = common_store_options(common);
    if (transfer->in.is_behind && (work->code = catch_up(transfer, &work->err)) != ERR_OK)
        return;
    transfer->in.is_behind = false;
    if (store_backend(common->store))
        store_detach(common->store);
    if (!transfer->in.is_flipped)
        work->code = home_flip(common->home, &work->err);
    transfer->in.is_flipped |= work->code == ERR_OK;
    if (work->code == ERR_OK)
        work->code = home_open(common->home, false, &options.backend, &work->err);
    if (work->code == ERR_OK)
        work->code = store_attach(common->store, &options, &work->err);
}

static void install_done(struct worker_job *job)
{
    struct transfer *transfer = transfer_of_in(job);
    struct common *common = transfer->common;
    struct transfer_in *in = &transfer->in;
    in->work.in_flight = false;
    token_give(&transfer->applier->token);
    reapply_release(&in->replay);
    /* The job clears is_behind after the catch-up. So that has failed, and the old store is
     * still in place. */
    if (in->is_behind) {
        common_notice(common, KV_NOTICE_TRANSFER, "the store of %s cannot be used: %s",
                      transfer_sender_name(transfer), in->work.err.text);
        transfer_in_discard(transfer);
        common_wake(common);
        return;
    }
    if (in->work.code == ERR_NO_SPACE) {
        TRACE(common->trace, "install waits: %s", in->work.err.text);
        in->state = IN_MARKED;
        in->install_wanted = true;
        in->install_ns = common_now(common) + TRANSFER_RETRY_NS;
        common_wake(common);
        return;
    }
    if (in->work.code != ERR_OK) {
        common_fail(common, in->work.code, &in->work.err);
    } else {
        TRACE(common->trace, "install index=%" PRIu64, store_applied(common->store));
        transfer->installed(transfer, in->is_fetched);
    }
    transfer_in_forget(transfer);
    common_wake(common);
}

void transfer_install_begin(struct transfer *transfer)
{
    struct transfer_in *in = &transfer->in;
    in->install_wanted = false;
    in->state = IN_INSTALLING;
    in->is_behind = in->is_fetched && !in->is_flipped &&
                    in->mark.applied < store_applied(transfer->common->store) &&
                    !MUTANT(DAMAGE_NO_CATCH_UP);
    if (in->is_behind)
        in->replay = reapply_gather(transfer->snapshotter);
    token_take(&transfer->applier->token);
    transfer_job_start(transfer, &in->work, WORKER_APPLY, install_run, install_done);
}
