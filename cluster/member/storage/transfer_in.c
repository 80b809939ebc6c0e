/* Receives a state: asks for chunks and writes them. transfer_install.c verifies them and replaces
 * the store.
 *
 *   IDLE -> FETCHING -> FINISHING -> FINISHED -> STEPPED -> MARKED -> INSTALLING -> IDLE
 *              |            |            |          |         |
 *              `------------+------------+----------'
 *                                        |  the sender is silent, the files are damaged,
 *                                        v  or the core ignores the snapshot
 *                                    DISCARDING
 *
 * A store that the member fetched by itself goes from FINISHED to MARKED: its log has everything
 * that the store holds.
 */
#include "cluster/member/storage/transfer_internal.h"

#include <inttypes.h>

static bool position_before(struct home_position a, struct home_position b)
{
    return a.file != b.file ? a.file < b.file : a.offset < b.offset;
}

/* Returns the position size bytes behind at, in one file or at the start of the next. */
static struct home_position position_after(const struct home_manifest *manifest,
                                           struct home_position at, uint64_t size)
{
    at.offset += size;
    if (at.offset >= manifest->files[at.file].size)
        at = (struct home_position){at.file + 1, 0};
    return at;
}

static bool is_complete(const struct transfer_in *in, struct home_position at)
{
    return at.file >= in->manifest.count;
}

/* ---- the end ---- */

void transfer_in_forget(struct transfer *transfer)
{
    struct transfer_in *in = &transfer->in;
    for (size_t i = 0; i < in->arrived_count; i++)
        buf_release(&in->arrived[i]);
    raft_message_free(&transfer->common->mem, in->message);
    home_manifest_release(&in->manifest);
    store_mark_release(&in->mark);
    *in = (struct transfer_in){.work = in->work};
}

const char *transfer_sender_name(const struct transfer *transfer)
{
    const struct membership_member *sender =
        membership_find(&transfer->common->membership, transfer->in.message->from);
    return sender && sender->name[0] ? sender->name : "another member";
}

void transfer_in_say_done(struct transfer *transfer, const char *failure)
{
    struct transfer_in *in = &transfer->in;
    struct buf frame = {0};
    buf_append_le64(&frame, in->manifest.id);
    buf_append_u8(&frame, !failure);
    if (failure) {
        buf_append(&frame, bytes_of_text(failure));
        common_notice(transfer->common, KV_NOTICE_TRANSFER, "cannot receive the store from %s: %s",
                      transfer_sender_name(transfer), failure);
    } else {
        common_end_notice(transfer->common, KV_NOTICE_TRANSFER);
    }
    (void)transfer_say(transfer, in->message->from, TRANSFER_KIND_DONE, buf_bytes(&frame));
    buf_release(&frame);
}

static void discard_run(struct worker_job *job)
{
    struct transfer *transfer = transfer_of_in(job);
    struct transfer_job *work = &transfer->in.work;
    work->code = home_incoming_discard(transfer->common->home, &work->err);
}

static void discard_done(struct worker_job *job)
{
    struct transfer *transfer = transfer_of_in(job);
    struct common *common = transfer->common;
    struct raft_message *next = transfer->next;
    transfer->in.work.in_flight = false;
    transfer->next = NULL;
    /* what could not be removed is removed at the next arrival, or start */
    transfer_in_forget(transfer);
    if (next)
        common_failed(common, transfer_offered(transfer, next));
    raft_message_free(&common->mem, next);
    common_wake(common);
}

void transfer_in_discard(struct transfer *transfer)
{
    struct transfer_in *in = &transfer->in;
    in->state = IN_DISCARDING;
    transfer_job_start(transfer, &in->work, WORKER_BULK, discard_run, discard_done);
}

void transfer_in_give_up(struct transfer *transfer, const char *why)
{
    TRACE(transfer->common->trace, "arrival ends: %s", why);
    transfer_in_say_done(transfer, why);
    transfer_in_discard(transfer);
}

/* ---- fetching ---- */

static bool say_ask(struct transfer *transfer, struct home_position at, uint32_t size)
{
    const struct transfer_in *in = &transfer->in;
    struct buf frame = {0};
    buf_append_le64(&frame, in->manifest.id);
    buf_append_le32(&frame, (uint32_t)at.file);
    buf_append_le64(&frame, at.offset);
    buf_append_le32(&frame, size);
    bool said = transfer_say(transfer, in->message->from, TRANSFER_KIND_ASK, buf_bytes(&frame));
    buf_release(&frame);
    return said;
}

/* Requests further chunks, while the window and the queue of unwritten chunks have space.
 * in->written <= in->expected <= in->asked are the positions up to which chunks are on the disk,
 * have arrived, and were requested. */
static void ask(struct transfer *transfer)
{
    struct transfer_in *in = &transfer->in;
    size_t outstanding = 0;
    for (struct home_position at = in->expected; position_before(at, in->asked); outstanding++)
        at = position_after(&in->manifest, at, TRANSFER_CHUNK_BYTES);
    for (; outstanding < TRANSFER_WINDOW && !is_complete(in, in->asked) &&
           in->arrived_count + outstanding < TRANSFER_REQUESTS_MAX;
         outstanding++) {
        uint64_t rest = in->manifest.files[in->asked.file].size - in->asked.offset;
        uint32_t size = rest < TRANSFER_CHUNK_BYTES ? (uint32_t)rest : TRANSFER_CHUNK_BYTES;
        if (!say_ask(transfer, in->asked, size))
            break;
        in->asked_ns = common_now(transfer->common);
        in->asked = position_after(&in->manifest, in->asked, size);
    }
}

static void begin_run(struct worker_job *job)
{
    struct transfer *transfer = transfer_of_in(job);
    struct transfer_in *in = &transfer->in;
    in->work.code =
        home_incoming_begin(transfer->common->home, &in->manifest, &in->written, &in->work.err);
}

static void begin_done(struct worker_job *job)
{
    struct transfer *transfer = transfer_of_in(job);
    struct common *common = transfer->common;
    struct transfer_in *in = &transfer->in;
    in->work.in_flight = false;
    if (in->work.code != ERR_OK) {
        transfer_in_give_up(transfer, in->work.err.text);
    } else {
        in->has_begun = true;
        in->expected = in->asked = in->written;
        in->heard_ns = common_now(common);
        if (is_complete(in, in->written))
            transfer_in_finish(transfer);
        else
            ask(transfer);
    }
    common_wake(common);
}

bool transfer_in_take_offer(struct transfer *transfer, const struct raft_message *message)
{
    struct common *common = transfer->common;
    struct transfer_in *in = &transfer->in;
    struct err err = {0};
    if (home_manifest_decode(blob_bytes(message->snapshot->data), &in->manifest, &err) != ERR_OK) {
        TRACE(common->trace, "arrival refused: %s", err.text);
        return false;
    }
    in->message = raft_message_clone(&common->mem, message);
    return in->message != NULL;
}

void transfer_in_fetch(struct transfer *transfer)
{
    struct common *common = transfer->common;
    struct transfer_in *in = &transfer->in;
    TRACE(common->trace, "arrival from=%" PRIu64 " index=%" PRIu64 " bytes=%" PRIu64,
          in->message->from, in->message->snapshot->mark.index, home_manifest_bytes(&in->manifest));
    in->state = IN_FETCHING;
    in->heard_ns = in->asked_ns = common_now(common);
    transfer_job_start(transfer, &in->work, WORKER_BULK, begin_run, begin_done);
}

enum err_code transfer_offered(struct transfer *transfer, const struct raft_message *message)
{
    struct common *common = transfer->common;
    struct transfer_in *in = &transfer->in;
    if (!message->snapshot)
        return ERR_OK;
    /* An old snapshot: the core tells the sender, and no chunk is fetched. */
    if (message->snapshot->mark.index <= raft_committed(common->raft))
        return raft_step(common->raft, message);
    /* Without the files the core must not get the snapshot: it would replace the log for good. */
    if (!common->home || common->stopping)
        return ERR_OK;
    /* The core needs a snapshot, so its log will not reach the fetched store. */
    if (in->state == IN_FINISHED && in->is_fetched) {
        transfer->next = raft_message_clone(&common->mem, message);
        transfer_in_discard(transfer);
    }
    if (in->state != IN_IDLE)
        return ERR_OK;
    if (!transfer_in_take_offer(transfer, message)) {
        transfer_in_forget(transfer);
        return ERR_OK;
    }
    transfer_in_fetch(transfer);
    return ERR_OK;
}

/* ---- writing ---- */

static void write_run(struct worker_job *job)
{
    struct transfer *transfer = transfer_of_in(job);
    struct common *common = transfer->common;
    struct transfer_in *in = &transfer->in;
    in->work.code = home_incoming_write(common->home, in->written.file, in->written.offset,
                                        buf_bytes(&in->arrived[0]), &in->written, &in->work.err);
}

static void write_next(struct transfer *transfer);

static void write_done(struct worker_job *job)
{
    struct transfer *transfer = transfer_of_in(job);
    struct common *common = transfer->common;
    struct transfer_in *in = &transfer->in;
    in->work.in_flight = false;
    in->heard_ns = common_now(common); /* what came while this took long is still to be looked at */
    buf_release(&in->arrived[0]);
    in->arrived_count--;
    memmove(&in->arrived[0], &in->arrived[1], in->arrived_count * sizeof in->arrived[0]);
    in->arrived[in->arrived_count] = (struct buf){0};
    if (in->work.code != ERR_OK) {
        transfer_in_give_up(transfer, in->work.err.text);
    } else if (is_complete(in, in->written)) {
        transfer_in_finish(transfer);
    } else {
        write_next(transfer);
        ask(transfer);
    }
    common_wake(common);
}

static void write_next(struct transfer *transfer)
{
    struct transfer_in *in = &transfer->in;
    if (in->arrived_count && !in->work.in_flight)
        transfer_job_start(transfer, &in->work, WORKER_BULK, write_run, write_done);
}

void transfer_on_chunk(struct transfer *transfer, raft_id from, struct cursor *cursor)
{
    struct transfer_in *in = &transfer->in;
    uint64_t id = cursor_le64(cursor);
    struct home_position at;
    at.file = cursor_le32(cursor);
    at.offset = cursor_le64(cursor);
    if (in->state != IN_FETCHING || !in->has_begun || cursor->failed || from != in->message->from ||
        id != in->manifest.id || is_complete(in, in->expected) || at.file != in->expected.file ||
        at.offset != in->expected.offset || in->arrived_count == TRANSFER_REQUESTS_MAX)
        return; /* asked for twice, or of an earlier arrival */
    uint64_t rest = in->manifest.files[at.file].size - at.offset;
    if (cursor->rest.size != (rest < TRANSFER_CHUNK_BYTES ? rest : TRANSFER_CHUNK_BYTES))
        return;
    buf_append(&in->arrived[in->arrived_count++], cursor->rest);
    in->heard_ns = common_now(transfer->common);
    in->expected = position_after(&in->manifest, in->expected, cursor->rest.size);
    if (position_before(in->asked, in->expected))
        in->asked = in->expected;
    write_next(transfer);
    ask(transfer);
}

/* ---- turns ---- */

static bool is_at_work(const struct transfer_in *in)
{
    return (in->state == IN_FETCHING || in->state == IN_FINISHING) && in->work.in_flight;
}

/* Returns when the sender needs the next sign of life: it gives up a silent receiver, and a slow
 * disk may take long to write or to verify. After TRANSFER_WORK_NS there is none any more, because
 * others want the sender's copy. */
static int64_t next_sign_ns(const struct transfer_in *in)
{
    int64_t next = in->asked_ns + TRANSFER_RETRY_NS;
    return next < in->heard_ns + TRANSFER_WORK_NS ? next : INT64_MAX;
}

static void working_turn(struct transfer *transfer)
{
    struct common *common = transfer->common;
    struct transfer_in *in = &transfer->in;
    int64_t now = common_now(common);
    if (now < next_sign_ns(in))
        return;
    TRACE(common->trace, "arrival is still at work");
    in->asked_ns = now;
    /* A request for no bytes is the sign of life. */
    (void)!say_ask(transfer, in->written, 0);
}

static void fetching_turn(struct transfer *transfer)
{
    struct transfer_in *in = &transfer->in;
    int64_t now = common_now(transfer->common);
    if (!in->work.in_flight && in->is_fetched && !transfer_takes_store(transfer)) {
        transfer_in_give_up(transfer, "it is not needed any more");
        return;
    }
    if (in->work.in_flight || in->arrived_count)
        return;
    struct peer_status sender;
    if (transfer->common->peers &&
        peers_find(transfer->common->peers, in->message->from, &sender) &&
        sender.link.receiving_ns[PEER_BULK] > in->heard_ns) {
        in->heard_ns = sender.link.receiving_ns[PEER_BULK]; /* a chunk is arriving slowly */
        working_turn(transfer);
    }
    if (now >= in->heard_ns + TRANSFER_PATIENCE_NS) {
        transfer_in_give_up(transfer, "the transfer timed out");
        return;
    }
    if (now >= in->asked_ns + TRANSFER_RETRY_NS && now >= in->heard_ns + TRANSFER_RETRY_NS) {
        in->asked = in->expected;
        in->asked_ns = now;
        ask(transfer);
    }
}

bool transfer_in_turn(struct transfer *transfer)
{
    struct common *common = transfer->common;
    struct transfer_in *in = &transfer->in;
    if (is_at_work(in))
        working_turn(transfer);
    switch (in->state) {
    case IN_IDLE:
        if (transfer->lacks_store && !common->stopping)
            transfer_want_turn(transfer);
        return false;
    case IN_FETCHING:
        fetching_turn(transfer);
        return false;
    case IN_FINISHED:
        if (in->is_fetched) {
            transfer_fetched_turn(transfer);
            return in->state != IN_FINISHED;
        }
        in->state = IN_STEPPED;
        common_failed(common, raft_step(common->raft, in->message));
        return true;
    case IN_STEPPED: /* the core has ignored the snapshot if no output is left */
        if (!raft_has_ready(common->raft))
            transfer_in_discard(transfer);
        return false;
    case IN_MARKED:
        if (common_now(common) >= in->install_ns)
            in->install_ns = 0;
        if (in->install_wanted && !in->install_ns && common_store_is_quiet(common))
            transfer_install_begin(transfer);
        return false;
    default:
        return false;
    }
}

int64_t transfer_in_next_wake_ns(const struct transfer *transfer)
{
    const struct transfer_in *in = &transfer->in;
    if (in->state == IN_IDLE && transfer->lacks_store && !transfer->common->stopping)
        return transfer->wanted_ns + TRANSFER_RETRY_NS;
    if (in->state == IN_MARKED && in->install_ns)
        return in->install_ns;
    if (is_at_work(in))
        return next_sign_ns(in);
    if (in->state != IN_FETCHING || in->arrived_count)
        return INT64_MAX;
    int64_t from = in->asked_ns > in->heard_ns ? in->asked_ns : in->heard_ns;
    int64_t retry = from + TRANSFER_RETRY_NS, end = in->heard_ns + TRANSFER_PATIENCE_NS;
    return retry < end ? retry : end;
}

void transfer_in_release(struct transfer *transfer)
{
    raft_message_free(&transfer->common->mem, transfer->next);
    transfer->next = NULL;
    transfer_in_forget(transfer);
}

bool transfer_arrival(const struct transfer *transfer, uint64_t *ret_done, uint64_t *ret_whole)
{
    const struct transfer_in *in = &transfer->in;
    if (in->state == IN_IDLE || in->state == IN_DISCARDING)
        return false;
    *ret_whole = home_manifest_bytes(&in->manifest);
    *ret_done = in->written.offset;
    for (size_t i = 0; i < in->manifest.count && i < in->written.file; i++)
        *ret_done += in->manifest.files[i].size;
    return true;
}
