/* Sends a state: makes a copy of the store, and reads the chunks that the receiver asks for.
 *
 * When the receiver is silent for TRANSFER_PATIENCE_NS, the copy is closed and the core learns that
 * the snapshot failed. A copy that the core asked for and did not use is closed after the same
 * time.
 *
 * After a receiver has given up, the store is checked (damage/store_check.h). While it is damaged,
 * the member goes on serving, but hands the leadership over so that another member sends its store.
 */
#include "cluster/member/storage/transfer_internal.h"
#include "cluster/membership/mark.h"

#include <inttypes.h>

#include "mvcc/backend/findings.h"
#include "proto/base/backoff.h"

#define HAND_OVER_PAUSE_NS (30 * NS_PER_S) /* the next leader's store may be damaged too */

static struct transfer *of_out(struct worker_job *job)
{
    return container_of(job, struct transfer, out.work.job);
}

static void to_state(struct transfer *transfer, enum transfer_out_state state)
{
    struct transfer_out *out = &transfer->out;
    out->state = state;
    out->since_ns = common_now(transfer->common);
}

/* ---- the end of a copy ---- */

static void forget_copy(struct transfer *transfer)
{
    struct transfer_out *out = &transfer->out;
    home_copy_close(out->copy);
    blob_unref(out->configuration);
    blob_unref(out->manifest);
    out->copy = NULL;
    out->configuration = out->manifest = NULL;
    out->request_count = 0;
    out->handed = out->offered = out->ending = out->needs_token = false;
    out->wanted_by = RAFT_NOBODY;
    raftlog_hold(&transfer->common->raftlog, 0);
    to_state(transfer, OUT_IDLE);
}

/* Closes the copy, after the job that reads it. */
static void out_end(struct transfer *transfer)
{
    struct transfer_out *out = &transfer->out;
    if (out->work.in_flight)
        out->ending = true;
    else
        forget_copy(transfer);
}

static void out_report(struct transfer *transfer, bool failed)
{
    struct common *common = transfer->common;
    struct transfer_out *out = &transfer->out;
    raft_id to = out->to;
    if (out->state != OUT_SENDING || out->ending)
        return;
    TRACE(common->trace, "transfer to=%" PRIu64 " %s", to, failed ? "failed" : "arrived");
    bool offered = out->offered;
    out_end(transfer);
    if (!offered)
        common_failed(common, raft_report_snapshot(common->raft, to, failed));
}

void transfer_drop_copy(struct transfer *transfer)
{
    if (transfer->out.state == OUT_SENDING)
        out_report(transfer, true);
    else if (transfer->out.state == OUT_READY)
        out_end(transfer);
}

/* ---- making a copy ---- */

static void copy_run(struct worker_job *job)
{
    struct transfer *transfer = of_out(job);
    struct common *common = transfer->common;
    struct transfer_out *out = &transfer->out;
    struct backend *backend = store_backend(common->store);
    out->work.code = home_copy_open(common->home, backend, &out->copy, &out->work.err);
    if (out->work.code == ERR_CORRUPT && !findings_explain(backend->findings, out->work.code))
        findings_add_table(backend->findings, &out->work.err);
}

/* Waits longer after each failure, up to 1.6 s, and reports some of them. */
static void back_off(struct transfer *transfer, const char *whom, struct bytes why)
{
    struct transfer_out *out = &transfer->out;
    out->again_ns =
        common_now(transfer->common) + backoff_pause(50, 1600, out->failures) * NS_PER_MS;
    /* This is failure number failures + 1. It is reported if that is a power of two, or a
     * multiple of 256. */
    if (!(out->failures & (out->failures + 1)) || out->failures % 256 == 255)
        common_notice(transfer->common, KV_NOTICE_TRANSFER, "the store cannot be sent to %s: %.*s",
                      whom, (int)why.size, (const char *)why.data);
    out->failures++;
}

/* Forgets a copy that failed (disk full, or files removed meanwhile) or is wanted no more; the core
 * asks again. Returns false if it is good. */
static bool copy_failed(struct transfer *transfer)
{
    struct common *common = transfer->common;
    struct transfer_out *out = &transfer->out;
    if (out->work.code == ERR_OK && !out->ending)
        return false;
    TRACE(common->trace, "transfer copy code=%s: %s", err_name(out->work.code), out->work.err.text);
    if (out->work.code == ERR_CORRUPT &&
        !findings_explain(store_backend(common->store)->findings, out->work.code))
        common_fail(common, out->work.code, &out->work.err);
    else if (out->work.code != ERR_OK)
        back_off(transfer, "a member that needs it", bytes_of_text(out->work.err.text));
    forget_copy(transfer);
    return true;
}

/* Encodes the snapshot's configuration, from the copy's own rows, and the manifest. */
static enum err_code describe(struct transfer_out *out, struct err *err)
{
    struct membership membership = {0};
    struct buf encoded = {0};
    enum err_code code =
        membership_decode(buf_bytes(&out->copy->mark.configuration), &membership, err);
    if (code == ERR_OK) {
        membership_mark_encode(&membership, &encoded);
        out->configuration = blob_copy(buf_bytes(&encoded));
        buf_clear(&encoded);
        home_manifest_encode(&out->copy->manifest, &encoded);
        out->manifest = blob_copy(buf_bytes(&encoded));
    }
    buf_release(&encoded);
    membership_release(&membership);
    return code;
}

/* Returns the voter that has most of the log, except the last receiver; RAFT_NOBODY: none answers.
 */
static raft_id find_other_sender(const struct transfer *transfer)
{
    const struct common *common = transfer->common;
    struct raft_status status;
    struct peer_status peer;
    const struct raft_progress_status *best = NULL;
    raft_status(common->raft, &status);
    for (size_t i = 0; i < status.progress_count; i++) {
        const struct raft_progress_status *other = &status.progress[i];
        if (other->id != status.id && other->id != transfer->out.to && !other->learner &&
            common_hears(common, other->id, &peer) && (!best || other->match > best->match))
            best = other;
    }
    return best ? best->id : RAFT_NOBODY;
}

static void hand_over(struct transfer *transfer)
{
    struct common *common = transfer->common;
    struct transfer_out *out = &transfer->out;
    if (common->stopping || raft_role(common->raft) != RAFT_LEADER ||
        common_now(common) < out->hand_over_ns)
        return;
    raft_id to = find_other_sender(transfer);
    if (to == RAFT_NOBODY)
        return;
    out->hand_over_ns = common_now(common) + HAND_OVER_PAUSE_NS;
    common_say(common, LOG_LEVEL_NOTICE, "handing the leadership to %s, which can send its store",
               common_name_of(common, to));
    common_failed(common, raft_transfer_leader(common->raft, to));
}

/* Handles a request for the store while it is damaged: a leader hands over to a member that can
 * send its own. */
static void refuse_damaged(struct transfer *transfer)
{
    struct transfer_out *out = &transfer->out;
    out->is_refusing = false;
    out->again_ns = common_now(transfer->common) + TRANSFER_RETRY_NS / 4;
    if (!transfer->common->repair.is_needed || transfer->lacks_store)
        return;
    if (transfer->common->repair.is_stuck)
        common_notice(transfer->common, KV_NOTICE_TRANSFER,
                      "the store of this member is damaged and cannot be sent");
    hand_over(transfer);
}

static void copy_done(struct worker_job *job)
{
    struct transfer *transfer = of_out(job);
    struct common *common = transfer->common;
    struct transfer_out *out = &transfer->out;
    out->work.in_flight = false;
    if (out->work.code == ERR_OK)
        out->work.code = describe(out, &out->work.err);
    if (!copy_failed(transfer)) {
        raftlog_hold(&common->raftlog, out->copy->mark.applied);
        to_state(transfer, OUT_READY);
        TRACE(common->trace, "transfer copy index=%" PRIu64 " bytes=%" PRIu64,
              out->copy->mark.applied, home_manifest_bytes(&out->copy->manifest));
    }
    common_wake(common);
}

static void begin_copy(struct transfer *transfer)
{
    to_state(transfer, OUT_COPYING);
    transfer_job_start(transfer, &transfer->out.work, WORKER_WORK, copy_run, copy_done);
}

/* Tries a checkpoint without the apply token, so that writes continue. If that fails,
 * checkpoint_run makes one with the token. */
static void beside_run(struct worker_job *job)
{
    struct transfer *transfer = of_out(job);
    transfer->out.work.code = store_checkpoint_beside(transfer->common->store) ? ERR_OK : ERR_BUSY;
}

static void beside_done(struct worker_job *job)
{
    struct transfer *transfer = of_out(job);
    struct transfer_out *out = &transfer->out;
    out->work.in_flight = false;
    out->needs_token = out->work.code != ERR_OK;
    if (out->ending)
        forget_copy(transfer);
    else if (!out->needs_token)
        begin_copy(transfer);
    common_wake(transfer->common);
}

static void checkpoint_run(struct worker_job *job)
{
    struct transfer *transfer = of_out(job);
    struct transfer_job *work = &transfer->out.work;
    work->code = store_checkpoint(transfer->common->store, &work->err);
}

static void checkpoint_done(struct worker_job *job)
{
    struct transfer *transfer = of_out(job);
    struct transfer_out *out = &transfer->out;
    out->work.in_flight = false;
    token_give(&transfer->applier->token);
    if (out->work.code == ERR_NO_SPACE)
        applier_refused(transfer->applier);
    else
        (void)applier_stall_if_damaged(transfer->applier, out->work.code);
    if (!copy_failed(transfer))
        begin_copy(transfer);
    common_wake(transfer->common);
}

static void begin(struct transfer *transfer)
{
    struct common *common = transfer->common;
    if (transfer->out.state != OUT_IDLE || !common->home || common->stopping ||
        common_now(common) < transfer->out.again_ns)
        return;
    if (common->repair.is_needed) {
        transfer->out.is_refusing = true;
    } else {
        to_state(transfer, OUT_CHECKPOINT);
    }
    common_wake(common);
}

enum err_code transfer_snapshot(struct transfer *transfer, struct raft_snapshot *ret_snapshot)
{
    struct transfer_out *out = &transfer->out;
    begin(transfer);
    if (out->state != OUT_READY || out->handed || out->ending)
        return ERR_BUSY;
    *ret_snapshot = (struct raft_snapshot){
        .mark = {out->copy->mark.applied, out->copy->mark.term, blob_ref(out->configuration)},
        .data = blob_ref(out->manifest),
    };
    out->handed = true;
    return ERR_OK;
}

/* ---- sending ---- */

void transfer_send(struct transfer *transfer, const struct raft_message *message)
{
    struct common *common = transfer->common;
    struct transfer_out *out = &transfer->out;
    bool is_ours = out->state == OUT_READY && out->handed && !out->ending &&
                   message->snapshot->mark.index == out->copy->mark.applied;
    if (!is_ours) {
        common_failed(common, raft_report_snapshot(common->raft, message->to, true));
        return;
    }
    out->to = message->to;
    to_state(transfer, OUT_SENDING);
    TRACE(common->trace, "transfer to=%" PRIu64 " index=%" PRIu64, message->to,
          message->snapshot->mark.index);
    peers_send(common->peers, message);
}

void transfer_lost(struct transfer *transfer, raft_id to)
{
    if (transfer->out.to == to && !transfer->out.offered)
        out_report(transfer, true);
}

static void chunk_run(struct worker_job *job)
{
    struct transfer *transfer = of_out(job);
    struct transfer_out *out = &transfer->out;
    const struct transfer_chunk *chunk = &out->requests[0];
    buf_clear(&out->chunk);
    buf_append_le64(&out->chunk, out->copy->manifest.id);
    buf_append_le32(&out->chunk, (uint32_t)chunk->file);
    buf_append_le64(&out->chunk, chunk->offset);
    uint8_t *place = buf_extend(&out->chunk, chunk->size);
    out->work.code =
        home_copy_read(out->copy, chunk->file, chunk->offset, place, chunk->size, &out->work.err);
}

static void chunk_next(struct transfer *transfer);

static void chunk_done(struct worker_job *job)
{
    struct transfer *transfer = of_out(job);
    struct transfer_out *out = &transfer->out;
    out->work.in_flight = false;
    if (out->ending) {
        forget_copy(transfer);
    } else if (out->work.code == ERR_OK) {
        (void)transfer_say(transfer, out->to, TRANSFER_KIND_CHUNK, buf_bytes(&out->chunk));
        out->request_count--;
        memmove(&out->requests[0], &out->requests[1], out->request_count * sizeof out->requests[0]);
        chunk_next(transfer);
    } else {
        out_report(transfer, true);
    }
    common_wake(transfer->common);
}

static void chunk_next(struct transfer *transfer)
{
    struct transfer_out *out = &transfer->out;
    if (out->request_count && !out->work.in_flight && !out->ending)
        transfer_job_start(transfer, &out->work, WORKER_BULK, chunk_run, chunk_done);
}

void transfer_on_ask(struct transfer *transfer, raft_id from, struct cursor *cursor)
{
    struct transfer_out *out = &transfer->out;
    uint64_t id = cursor_le64(cursor);
    struct transfer_chunk chunk;
    chunk.file = cursor_le32(cursor);
    chunk.offset = cursor_le64(cursor);
    chunk.size = cursor_le32(cursor);
    bool is_sound = !cursor->failed && chunk.size <= TRANSFER_CHUNK_BYTES;
    if (out->state != OUT_SENDING || out->ending || from != out->to || !is_sound ||
        id != out->copy->manifest.id)
        return;
    out->since_ns = common_now(transfer->common);
    if (chunk.size == 0 || out->request_count == TRANSFER_REQUESTS_MAX)
        return;
    out->requests[out->request_count++] = chunk;
    chunk_next(transfer);
}

/* ---- to a member that lacks a store ---- */

void transfer_on_wanted(struct transfer *transfer, raft_id from)
{
    struct common *common = transfer->common;
    struct transfer_out *out = &transfer->out;
    bool may = raft_role(common->raft) == RAFT_LEADER || !transfer->lacks_store;
    if (!may || !membership_find(&common->membership, from))
        return;
    if (transfer->lacks_store) {
        (void)!raft_id_set_add(&transfer->lacking, from);
        return;
    }
    begin(transfer);
    if (out->state == OUT_CHECKPOINT || out->state == OUT_COPYING || out->state == OUT_READY)
        out->wanted_by = from;
}

/* Offers the copy to a member that lacks a store, unless the core has taken it. */
static void offer(struct transfer *transfer)
{
    struct transfer_out *out = &transfer->out;
    struct buf frame = {0};
    if (out->state != OUT_READY || out->handed || out->ending || out->wanted_by == RAFT_NOBODY)
        return;
    buf_append_le64(&frame, out->copy->mark.applied);
    buf_append_le64(&frame, out->copy->mark.term);
    buf_append(&frame, blob_bytes(out->manifest));
    out->to = out->wanted_by;
    out->offered = true;
    to_state(transfer, OUT_SENDING);
    TRACE(transfer->common->trace, "transfer offered to=%" PRIu64 " index=%" PRIu64, out->to,
          out->copy->mark.applied);
    if (!transfer_say(transfer, out->to, TRANSFER_KIND_OFFER, buf_bytes(&frame)))
        out_report(transfer, true);
    buf_release(&frame);
}

void transfer_on_done(struct transfer *transfer, raft_id from, struct cursor *cursor)
{
    struct transfer_out *out = &transfer->out;
    uint64_t id = cursor_le64(cursor);
    bool arrived = cursor_u8(cursor) == 1;
    if (cursor->failed || out->state != OUT_SENDING || from != out->to || !out->copy ||
        id != out->copy->manifest.id)
        return;
    out->rejections += !arrived;
    if (arrived) {
        out->failures = 0;
        common_end_notice(transfer->common, KV_NOTICE_TRANSFER);
    } else {
        back_off(transfer, common_name_of(transfer->common, from),
                 cursor->rest.size ? cursor->rest : BYTES_LITERAL("see its log"));
    }
    out_report(transfer, !arrived);
}

/* ---- turns ---- */

/* Returns true if the copy has waited too long for the core or the receiver. */
static bool out_is_late(const struct transfer *transfer)
{
    struct common *common = transfer->common;
    const struct transfer_out *out = &transfer->out;
    bool waits = out->state == OUT_READY || out->state == OUT_SENDING;
    return waits && !out->ending && common_now(common) >= out->since_ns + TRANSFER_PATIENCE_NS;
}

void transfer_out_turn(struct transfer *transfer)
{
    struct common *common = transfer->common;
    struct transfer_out *out = &transfer->out;
    bool may_begin =
        out->state == OUT_CHECKPOINT && !out->work.in_flight && !common_store_is_held(common);
    if (may_begin && !out->needs_token) {
        transfer_job_start(transfer, &out->work, WORKER_WORK, beside_run, beside_done);
    } else if (may_begin && !transfer->applier->token.held) {
        token_take(&transfer->applier->token);
        transfer_job_start(transfer, &out->work, WORKER_APPLY, checkpoint_run, checkpoint_done);
    }
    if (out->is_refusing)
        refuse_damaged(transfer);
    offer(transfer);
    bool is_wanted = raft_role(common->raft) == RAFT_LEADER || out->wanted_by != RAFT_NOBODY;
    if (out->state == OUT_SENDING && (out_is_late(transfer) || !is_wanted))
        out_report(transfer, true);
    else if (out->state == OUT_READY && !out->ending && (out_is_late(transfer) || !is_wanted))
        out_end(transfer);
}

int64_t transfer_out_next_wake_ns(const struct transfer *transfer)
{
    const struct transfer_out *out = &transfer->out;
    bool waits = (out->state == OUT_READY || out->state == OUT_SENDING) && !out->ending;
    return waits ? out->since_ns + TRANSFER_PATIENCE_NS : INT64_MAX;
}

void transfer_out_release(struct transfer *transfer)
{
    forget_copy(transfer);
    buf_release(&transfer->out.chunk);
}
