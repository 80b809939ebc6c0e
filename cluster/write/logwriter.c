#include "cluster/write/logwriter.h"

#include <inttypes.h>
#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/base/mutant.h"

#define PREPARE_RETRY_NS (5 * NS_PER_S)     /* after a full disk */
#define ZEROS_WAIT_NS (2 * NS_PER_S) /* of an entry; well below the default timeout of a save */
#define FLUSH_RETRY_NS (100 * NS_PER_MS)

static void fault(struct logwriter *writer, enum err_code code, const struct err *err)
{
    if (writer->code == ERR_OK) {
        writer->code = code;
        writer->err = *err;
        writer->err.code = code;
    }
}

void logwriter_release(struct logwriter *writer)
{
    CHECK(!writer->token.held && !writer->prepare);
    for (size_t i = 0; i < writer->gathering_count; i++)
        raft_message_free(writer->mem, writer->gathering[i]);
    for (size_t i = writer->settled; i < writer->flushing_count; i++)
        raft_message_free(writer->mem, writer->flushing[i]);
    for (size_t i = 0; i < writer->stalled_count; i++)
        raft_message_free(writer->mem, writer->stalled[i]);
    free(writer->stalled);
    free(writer->gathering);
    free(writer->flushing);
}

static void push(struct raft_message ***list, size_t *count, size_t *capacity,
                 struct raft_message *message)
{
    if (*count == *capacity) {
        *capacity = *capacity ? 2 * *capacity : 16;
        *list = mem_xrealloc(*list, *capacity * sizeof **list);
    }
    (*list)[(*count)++] = message;
}

static void note_commit(struct logwriter *writer, raft_index commit)
{
    if (commit > writer->commit_appended)
        writer->commit_appended = commit;
}

static struct hard_state state_of(const struct raft_message *message)
{
    return (struct hard_state){message->term, message->vote, message->commit};
}

static bool is_commit_alone(const struct logwriter *writer, const struct hard_state *state)
{
    return state->term == writer->state_appended.term && state->vote == writer->state_appended.vote;
}

/* From here on, all that gathers waits for a flush. */
static void note_promise(struct logwriter *writer)
{
    writer->buffers_promise = true;
    writer->must_flush |= writer->gathering_count > 0;
}

static void note_state(struct logwriter *writer, const struct hard_state *state)
{
    if (hard_state_is_empty(state))
        return;
    if (!is_commit_alone(writer, state))
        note_promise(writer);
    writer->state_appended = *state;
    note_commit(writer, state->commit);
}

void logwriter_begin(struct logwriter *writer, const struct wal_recovery *recovery)
{
    raft_index commit = recovery->state.commit > recovery->mark.index ? recovery->state.commit
                                                                      : recovery->mark.index;
    writer->state_appended = recovery->state;
    writer->mark_appended = recovery->mark.index;
    writer->commit_appended = writer->commit_flushing = writer->commit_durable = commit;
}

bool logwriter_commit_is_durable(struct logwriter *writer, raft_index index)
{
    if (writer->commit_durable >= index)
        return true;
    writer->must_flush |= writer->commit_appended >= index && writer->commit_flushing < index;
    return false;
}

void logwriter_flush_commit_soon(struct logwriter *writer)
{
    if (!writer->buffers_promise && writer->commit_appended > writer->commit_flushing && !writer->commit_flush_ns)
        writer->commit_flush_ns = clock_monotonic_ns(writer->clock) + COMMIT_FLUSH_NS;
}

static bool must_await_prepare(const struct logwriter *writer, const struct raft_message *message)
{
    int64_t age_ns = writer->token.held ? clock_monotonic_ns(writer->clock) - writer->flush_began_ns : 0;
    bool is_slow = writer->flush_took_ns[0] >= FLUSH_SLOW_NS || age_ns >= FLUSH_SLOW_NS;
    return !writer->no_space && !writer->is_stopping && !message->snapshot &&
           wal_append_outruns_prepare(writer->wal, message->entries, message->entry_count, is_slow);
}

/* Appends to the log's buffer; the message then waits for its flush. NO_SPACE: nothing happened. */
static enum err_code append(struct logwriter *writer, struct raft_message *message)
{
    struct hard_state state = state_of(message);
    struct err err = {0};
    enum err_code code = ERR_OK;
    if (writer->code != ERR_OK) {           /* an earlier message may be missing in the log */
        raft_message_free(writer->mem, message);
        return ERR_IO;
    }
    bool has_waited = writer->awaits_prepare;
    writer->awaits_prepare = must_await_prepare(writer, message);
    if (writer->awaits_prepare && !has_waited)
        writer->hurry_ns = clock_monotonic_ns(writer->clock) + ZEROS_WAIT_NS;
    if (writer->awaits_prepare)
        return ERR_NO_SPACE;
    if (message->snapshot)
        code = wal_mark(writer->wal, &message->snapshot->mark, &err);
    if (code == ERR_OK)
        code = wal_append(writer->wal, hard_state_is_empty(&state) ? NULL : &state,
                          message->entries, message->entry_count, &err);
    if (code == ERR_NO_SPACE)
        return code;
    if (code != ERR_OK) {
        fault(writer, code, &err);
        raft_message_free(writer->mem, message);
        return code;
    }
    note_state(writer, &state);
    if (message->snapshot) {
        writer->mark_appended = message->snapshot->mark.index;
        note_commit(writer, message->snapshot->mark.index);
    }
    if (message->entry_count)
        TRACE(writer->trace, "append index=%" PRIu64 " entries=%zu", message->entries[0].index,
              message->entry_count);
    if (message->entry_count || message->snapshot)
        note_promise(writer);
    writer->must_flush |= message->response_count > 0 && writer->buffers_promise;
    logwriter_flush_commit_soon(writer);
    push(&writer->gathering, &writer->gathering_count, &writer->gathering_capacity, message);
    return ERR_OK;
}

/* It rides with the next flush. NO_SPACE: nothing happened. */
static enum err_code append_state(struct logwriter *writer, const struct hard_state *state)
{
    struct err err = {0};
    enum err_code code = wal_append(writer->wal, state, NULL, 0, &err);
    if (code == ERR_OK)
        note_state(writer, state);
    else if (code != ERR_NO_SPACE)
        fault(writer, code, &err);
    return code;
}

static enum err_code stall(struct logwriter *writer, struct raft_message *clone)
{
    push(&writer->stalled, &writer->stalled_count, &writer->stalled_capacity, clone);
    writer->no_space |= !writer->awaits_prepare;
    return ERR_OK;
}

enum err_code logwriter_queue(struct logwriter *writer, const struct raft_message *message)
{
    enum err_code code = writer->stalled_count ? ERR_NO_SPACE : ERR_OK;
    bool state_alone = !message->entry_count && !message->response_count && !message->snapshot;
    if (state_alone && code == ERR_OK) {
        struct hard_state state = state_of(message);
        code = append_state(writer, &state);
        /* A commit index is found out again. A term or vote is not: what is acknowledged later may
         * rest on it. */
        if (code != ERR_NO_SPACE || is_commit_alone(writer, &state))
            return code == ERR_NO_SPACE ? ERR_OK : code;
    }
    struct raft_message *clone = raft_message_clone(writer->mem, message);
    if (!clone)
        return ERR_NO_MEMORY;
    if (code == ERR_OK)
        code = append(writer, clone);
    return code == ERR_NO_SPACE ? stall(writer, clone) : code;
}

static void stalled_retry(struct logwriter *writer)
{
    size_t done = 0;
    while (done < writer->stalled_count && append(writer, writer->stalled[done]) != ERR_NO_SPACE)
        done++;
    if (done)
        memmove(writer->stalled, writer->stalled + done,
                (writer->stalled_count - done) * sizeof *writer->stalled);
    writer->stalled_count -= done;
}

enum err_code logwriter_mark(struct logwriter *writer, const struct snapshot_mark *mark)
{
    struct err err = {0};
    CHECK(mark->index > writer->mark_appended);
    enum err_code code = wal_mark(writer->wal, mark, &err);
    if (code == ERR_OK) {
        writer->must_flush = true;
        writer->mark_appended = mark->index;
    } else if (code != ERR_NO_SPACE) {
        fault(writer, code, &err);
    }
    return code;
}

/* A leader that only announces its commit index needs no second acknowledgement of the same entries. Should
 * it lack the first one, it asks again after the next heartbeat. */
static void send_response(struct logwriter *writer, const struct raft_message *message,
                          const struct raft_message *response)
{
    struct acknowledgement *last = &writer->acknowledged;
    if (response->type == RAFT_MSG_APP_RESP && !response->reject) {
        bool is_repeated = response->to == last->to && response->term == last->term && response->index == last->index;
        if (is_repeated && message->commit && !message->entry_count && !message->snapshot)
            return;
        *last = (struct acknowledgement){response->to, response->term, response->index};
    }
    writer->send(writer, response);
}

static void deliver(struct logwriter *writer, const struct raft_message *message)
{
    for (size_t i = 0; i < message->response_count; i++) {
        const struct raft_message *response = &message->responses[i];
        enum err_code code = ERR_OK;
        if (response->to == message->from)
            code = raft_step(writer->raft, response);
        else
            send_response(writer, message, response);
        if (code != ERR_OK && err_kind(code) == ERR_KIND_FAULT)
            fault(writer, code,
                  &(struct err){.text = "internal error: Raft rejected the result of a log write"});
    }
}

static void settle_one(struct logwriter *writer, struct raft_message *message)
{
    if (writer->code == ERR_OK) {
        raftlog_append(writer->raftlog, message->entries, message->entry_count);
        deliver(writer, message);
    }
    raft_message_free(writer->mem, message);
    writer->settled++;
}

/* What waited in flushing hears that it is kept; with a fault it hears nothing. Stops at a snapshot,
 * until it is installed. */
static void settle(struct logwriter *writer)
{
    while (writer->settled < writer->flushing_count) {
        struct raft_message *message = writer->flushing[writer->settled];
        if (message->snapshot && writer->code == ERR_OK) {
            writer->installing = true;
            writer->install(writer, message->snapshot);
            return;
        }
        settle_one(writer, message);
    }
    writer->flushing_count = writer->settled = 0;
}

void logwriter_installed(struct logwriter *writer)
{
    CHECK(writer->installing);
    struct raft_message *message = writer->flushing[writer->settled];
    writer->installing = false;
    raftlog_reset(writer->raftlog, message->snapshot->mark.index, message->snapshot->mark.term);
    settle_one(writer, message);
    settle(writer);
}

static void flushed(struct logwriter *writer)
{
    struct err err = {0};
    if (wal_flush_lacks_room(writer->flush)) {
        TRACE(writer->trace, "flush refused room");
        writer->flush_again_ns = clock_monotonic_ns(writer->clock) + FLUSH_RETRY_NS;
        if (MUTANT(REFUSED_FLUSH_TOLD))
            settle(writer);
        return;
    }
    writer->flush_again_ns = 0;
    writer->flush_ended_ns = clock_monotonic_ns(writer->clock);
    writer->flush_took_ns[1] = writer->flush_took_ns[0];
    writer->flush_took_ns[0] = writer->flush_ended_ns - writer->flush_began_ns;
    histogram_add(&writer->flushes, HISTOGRAM_COARSE, writer->flush_took_ns[0]);
    enum err_code code = wal_flush_end(writer->wal, writer->flush, &err);
    writer->flush = NULL;
    if (code != ERR_OK)
        fault(writer, code, &err);
    else
        writer->commit_durable = writer->commit_flushing;
    if (code == ERR_OK && writer->after_flush)
        writer->after_flush(writer);
    if (code == ERR_OK && writer->flushing_count)
        TRACE(writer->trace, "flush messages=%zu", writer->flushing_count);
    settle(writer);
}

static void flush_run(struct worker_job *job)
{
    wal_flush_run(container_of(job, struct logwriter, job)->flush);
}

static void flush_done(struct worker_job *job)
{
    struct logwriter *writer = container_of(job, struct logwriter, job);
    token_give(&writer->token);
    flushed(writer);
    writer->progressed(writer);
}

static void prepare_run(struct worker_job *job)
{
    wal_prepare_run(container_of(job, struct logwriter, prepare_job)->prepare);
}

static void prepare_done(struct worker_job *job)
{
    struct logwriter *writer = container_of(job, struct logwriter, prepare_job);
    struct err err = {0};
    enum err_code code = wal_prepare_end(writer->wal, writer->prepare, &err);
    writer->prepare = NULL;
    writer->no_space = code == ERR_NO_SPACE;
    if (writer->no_space && !writer->is_stopping)
        writer->prepare_not_before_ns = clock_monotonic_ns(writer->clock) + PREPARE_RETRY_NS;
    else if (code != ERR_OK && !writer->no_space)
        fault(writer, code, &err);
    stalled_retry(writer);
    writer->progressed(writer);
}

/* An append can need more spares than the log keeps. No prepare is due then, and none would retry it. */
static void retry_without_prepare(struct logwriter *writer)
{
    stalled_retry(writer);
    writer->no_space = writer->stalled_count > 0;
    if (writer->no_space)
        writer->prepare_not_before_ns = clock_monotonic_ns(writer->clock) + PREPARE_RETRY_NS;
    writer->progressed(writer);
}

static void prepare_turn(struct logwriter *writer)
{
    if (writer->prepare || writer->is_stopping)
        return;
    if (writer->prepare_not_before_ns &&
        clock_monotonic_ns(writer->clock) < writer->prepare_not_before_ns)
        return;
    writer->prepare_not_before_ns = 0;
    writer->prepare = wal_prepare_begin(writer->wal);
    if (!writer->prepare && (writer->no_space || writer->stalled_count))
        retry_without_prepare(writer);
    if (!writer->prepare)
        return;
    writer->prepare_job = (struct worker_job){.run = prepare_run, .done = prepare_done};
    worker_submit(writer->worker, WORKER_WORK, &writer->prepare_job);
}

/* The zeros of a segment take hundreds of flushes, and only make later flushes faster. */
static void hurry_prepare(struct logwriter *writer)
{
    if (!writer->awaits_prepare || clock_monotonic_ns(writer->clock) < writer->hurry_ns)
        return;
    writer->hurry_ns = 0;
    if (writer->prepare)
        wal_prepare_hurry(writer->prepare);
}

bool logwriter_resume(struct logwriter *writer)
{
    writer->must_flush |= wal_pending_bytes(writer->wal) > 0;
    return (writer->must_flush && !writer->token.held) ||
           (!writer->prepare_not_before_ns && !writer->is_stopping && wal_prepare_is_due(writer->wal));
}

void logwriter_stop(struct logwriter *writer)
{
    writer->is_stopping = true;
    writer->prepare_not_before_ns = 0;
    if (writer->prepare)
        wal_prepare_stop(writer->prepare);
    else if (writer->awaits_prepare)
        stalled_retry(writer);
}

static void swap_lists(struct logwriter *writer)
{
    struct raft_message **list = writer->flushing;
    size_t capacity = writer->flushing_capacity;
    writer->flushing = writer->gathering;
    writer->flushing_count = writer->gathering_count;
    writer->flushing_capacity = writer->gathering_capacity;
    writer->gathering = list;
    writer->gathering_count = 0;
    writer->gathering_capacity = capacity;
}

static void flush_begin(struct logwriter *writer)
{
    writer->flush = wal_flush_begin(writer->wal);
    swap_lists(writer);
    writer->must_flush = writer->buffers_promise = false;
    writer->commit_flush_ns = 0;
    writer->commit_flushing = writer->commit_appended;
}

static void flush_on_thread(struct logwriter *writer)
{
    token_take(&writer->token);
    writer->job = (struct worker_job){.run = flush_run, .done = flush_done};
    worker_submit(writer->worker, WORKER_DISK, &writer->job);
}

static bool waits_for_room(const struct logwriter *writer) { return logwriter_is_stuck(writer) && !writer->token.held; }

int64_t logwriter_next_wake_ns(const struct logwriter *writer)
{
    if (logwriter_is_stuck(writer))
        return waits_for_room(writer) ? writer->flush_again_ns : INT64_MAX;
    int64_t prepare_ns = writer->prepare_not_before_ns ? writer->prepare_not_before_ns : INT64_MAX;
    if (writer->awaits_prepare && writer->hurry_ns && writer->hurry_ns < prepare_ns)
        prepare_ns = writer->hurry_ns;
    return writer->commit_flush_ns && writer->commit_flush_ns < prepare_ns ? writer->commit_flush_ns : prepare_ns;
}

/* Delivers the responses that rest on earlier flushes alone. Returns true if there were any. */
static bool settle_without_flush(struct logwriter *writer)
{
    if (!writer->gathering_count || writer->buffers_promise || writer->token.held || writer->installing)
        return false;
    swap_lists(writer);
    settle(writer);
    return true;
}

bool logwriter_turn(struct logwriter *writer, size_t waiting)
{
    if (writer->code != ERR_OK)
        return false;
    if (waits_for_room(writer) && clock_monotonic_ns(writer->clock) >= writer->flush_again_ns) {
        writer->flush_began_ns = clock_monotonic_ns(writer->clock);
        flush_on_thread(writer);
    }
    if (logwriter_is_stuck(writer))
        return false;
    if (writer->commit_flush_ns && clock_monotonic_ns(writer->clock) >= writer->commit_flush_ns) {
        writer->commit_flush_ns = 0;
        writer->must_flush = true;
    }
    if (!writer->must_flush || writer->token.held || writer->installing) {
        prepare_turn(writer);
        hurry_prepare(writer);
        return settle_without_flush(writer);
    }
    if (writer->before_flush)
        writer->before_flush(writer, writer->gathering_count > 0);
    size_t bytes = (size_t)wal_pending_bytes(writer->wal);
    flush_begin(writer);
    if (MUTANT(FLUSH_TOLD_EARLY))
        settle(writer);
    if (!writer->flush) {               /* what was asked for is on disk already */
        if (wal_is_dead(writer->wal))
            fault(writer, ERR_IO,
                  &(struct err){
                      .text = "the log cannot be written: check the disk, and restart the member"});
        else
            writer->commit_durable = writer->commit_flushing;
        settle(writer);
        return true;
    }
    int64_t now = clock_monotonic_ns(writer->clock);
    bool may_inline = token_may_inline(&writer->token, now, waiting, bytes);
    writer->flush_began_ns = now;
    if (!may_inline) {
        flush_on_thread(writer);
        return false;
    }
    token_take(&writer->token);
    wal_flush_run(writer->flush);
    int64_t end = clock_monotonic_ns(writer->clock);
    token_took(&writer->token, end, end - now);
    token_give(&writer->token);
    flushed(writer);
    return true;
}
