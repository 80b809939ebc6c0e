/* The part as a whole: frames, jobs and turns of both sides. */
#include "cluster/member/storage/transfer_internal.h"

void transfer_job_start(struct transfer *transfer, struct transfer_job *work, enum worker_lane lane,
                        void (*run)(struct worker_job *job), void (*done)(struct worker_job *job))
{
    CHECK(!work->in_flight);
    work->in_flight = true;
    work->code = ERR_OK;
    work->err = (struct err){0};
    work->job = (struct worker_job){.run = run, .done = done};
    worker_submit(transfer->common->worker, lane, &work->job);
}

bool transfer_say(struct transfer *transfer, raft_id to, enum transfer_kind kind,
                  struct bytes bytes)
{
    struct common *common = transfer->common;
    bool is_bulk = kind == TRANSFER_KIND_CHUNK || kind == TRANSFER_KIND_OFFER;
    enum peer_channel channel = is_bulk ? PEER_BULK : PEER_RAFT;
    return common->peers && peers_send_frame(common->peers, to, channel, kind, bytes) == ERR_OK;
}

static void on_frame(void *part, raft_id from, uint32_t kind, struct bytes from_bytes)
{
    struct transfer *transfer = part;
    struct cursor cursor = cursor_of(from_bytes);
    switch (kind) {
    case TRANSFER_KIND_ASK:
        transfer_on_ask(transfer, from, &cursor);
        break;
    case TRANSFER_KIND_CHUNK:
        transfer_on_chunk(transfer, from, &cursor);
        break;
    case TRANSFER_KIND_DONE:
        transfer_on_done(transfer, from, &cursor);
        break;
    case TRANSFER_KIND_WANTED:
        transfer_on_wanted(transfer, from);
        break;
    case TRANSFER_KIND_OFFER:
        transfer_on_offer(transfer, from, &cursor);
        break;
    }
    common_wake(transfer->common);
}

static bool work(void *part)
{
    struct transfer *transfer = part;
    transfer_out_turn(transfer);
    return transfer_in_turn(transfer);
}

static int64_t next_wake_ns(const void *part)
{
    int64_t in = transfer_in_next_wake_ns(part), out = transfer_out_next_wake_ns(part);
    return in < out ? in : out;
}

static bool is_idle(const void *part)
{
    const struct transfer *transfer = part;
    return !transfer->out.work.in_flight && !transfer->in.work.in_flight;
}

static bool uses_store(const void *part)
{
    return !is_idle(part);
}

static void release(void *part)
{
    CHECK(is_idle(part));
    transfer_out_release(part);
    transfer_in_release(part);
}

const struct part_ops transfer_part = {
    .work = work,
    .next_wake_ns = next_wake_ns,
    .is_idle = is_idle,
    .uses_store = uses_store,
    .on_frame = on_frame,
    .frame_first = TRANSFER_KIND_ASK,
    .frame_last = TRANSFER_KIND_OFFER,
    .release = release,
};
