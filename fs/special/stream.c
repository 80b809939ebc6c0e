#include "fs/special/stream.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>

#include "fs/special/state_internal.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define NAME_BASE "watch"
#define NAME_FROM NAME_BASE "?rev="
#define REVISION_DIGITS_MAX 18
#define READABLE (POLLIN | POLLRDNORM)

#define LINE_START "{\"revision\":"

/* Of the next byte for the reader. */
struct position {
    kv_rev revision;
    size_t offset; /* in the lines of that revision */
};

struct stream {
    struct fs *fs;
    uint64_t id; /* the kernel's handle */
    struct record record;
    struct position position;
    /* The last READ, and the position before it: its response may not have left a daemon that has
     * died. */
    uint64_t last_read;
    struct position before;
    uint64_t poll_id;
    bool has_begun;                     /* its watch */
    struct list link;                   /* in fs->special_state->streams */
    struct kv_watch watch;
    struct buf key, range_end;          /* what it watches */
    kv_rev next;                        /* nothing has been told of that revision yet */
    struct buf lines;
    size_t read_at;                     /* how much of lines has been read */
    struct list readers;                /* ops, oldest first */
    void *poll;                         /* the kernel wants to be woken; NULL: it does not */
    bool paused, released;
    enum err_code end;                  /* OK: it goes on */
};

bool stream_is_name(struct bytes name, kv_rev *ret_revision)
{
    struct bytes from = BYTES_LITERAL(NAME_FROM);
    kv_rev revision = 0;
    *ret_revision = 0;
    if (bytes_equal(name, BYTES_LITERAL(NAME_BASE)))
        return true;
    if (!bytes_starts_with(name, from))
        return false;
    struct bytes digits = bytes_skip(name, from.size);
    if (digits.size == 0 || digits.size > REVISION_DIGITS_MAX || digits.data[0] == '0')
        return false;
    for (size_t i = 0; i < digits.size; i++) {
        if (digits.data[i] < '0' || digits.data[i] > '9')
            return false;
        revision = revision * 10 + (digits.data[i] - '0');
    }
    *ret_revision = revision;
    return true;
}

static struct stream *stream_of(const struct fs_op *op)
{
    return ids_find(&op->task.fs->special_state->stream_ids, op->request.handle);
}

static struct stream *stream_of_watch(struct kv_watch *watch)
{
    return container_of(watch, struct stream, watch);
}

/* ---- readers ---- */

static struct bytes unread(const struct stream *stream)
{
    return bytes_skip(buf_bytes(&stream->lines), stream->read_at);
}

/* Whole lines, as many as fit; of one that does not fit by itself what does. */
static struct bytes lines_for(struct bytes lines, size_t room)
{
    if (lines.size <= room)
        return lines;
    const uint8_t *end = memrchr(lines.data, '\n', room);
    return bytes_of(lines.data, end ? (size_t)(end - lines.data) + 1 : room);
}

static kv_rev revision_of(const uint8_t *line)
{
    return strtoll((const char *)line + sizeof(LINE_START) - 1, NULL, 10);
}

/* Moves the position past the first size bytes that are unread. */
static void advance(struct stream *stream, size_t size)
{
    struct position *position = &stream->position;
    for (struct bytes rest = unread(stream); size > 0;) {
        size_t line = (size_t)((const uint8_t *)memchr(rest.data, '\n', rest.size) - rest.data) + 1;
        size_t part = line < size ? line : size;
        position->offset += part;
        size -= part;
        rest = bytes_skip(rest, part);
        kv_rev next = part < line ? position->revision
                      : rest.size ? revision_of(rest.data)
                                  : stream->next;
        if (next != position->revision)
            *position = (struct position){next, 0};
    }
    record_touch(&stream->record);
}

/* Follows new lines. was_empty: none were unread. Passes over what an earlier daemon has delivered.
 */
static void on_appended(struct stream *stream, bool was_empty)
{
    struct bytes lines = unread(stream);
    struct position *position = &stream->position;
    if (!was_empty)
        return;
    kv_rev first = lines.size ? revision_of(lines.data) : stream->next;
    if (first != position->revision || position->offset >= lines.size)
        *position = (struct position){first, 0};
    stream->read_at += position->offset;
    record_touch(&stream->record);
}

/* Room again: the watch goes on. */
static void took(struct stream *stream, size_t size)
{
    stream->read_at += size;
    if (stream->read_at == stream->lines.size) {
        stream->read_at = 0;
        if (stream->lines.size > STREAM_BYTES_MAX)
            buf_release(&stream->lines);
        buf_clear(&stream->lines);
    }
    if (stream->paused && unread(stream).size <= STREAM_BYTES_MAX / 2) {
        stream->paused = false;
        kv_watch_resume(stream->fs->kv, &stream->watch);
    }
}

/* There is something to read, or the end. */
static void answer_reader(struct stream *stream, struct fs_op *op)
{
    struct bytes lines = lines_for(unread(stream), op->request.size);
    bool failed = stream->end != ERR_OK && stream->end != ERR_CLOSING;
    if (lines.size == 0 && failed) {
        op_answer_errno(op, op_errno(op, stream->end, false, false));
        return;
    }
    struct bytes copy = arena_copy(&op->task.arena, lines);
    stream->last_read = op->request.number;
    stream->before = stream->position;
    advance(stream, lines.size);
    op_answer_data(op, copy);
    took(stream, lines.size);
}

static bool has_news(const struct stream *stream)
{
    return unread(stream).size || stream->end != ERR_OK;
}

static void end_poll(struct stream *stream, bool wake)
{
    struct kernel *kernel = stream->fs->kernel;
    void *poll = stream->poll;
    stream->poll = NULL;
    if (poll)
        kernel->ops->poll_end(kernel, poll, wake);
}

static void wake(struct stream *stream)
{
    struct list *link;
    while (has_news(stream) && (link = list_pop_front(&stream->readers)) != NULL) {
        struct fs_op *op = container_of(link, struct fs_op, parked);
        op_unpark(op);
        answer_reader(stream, op);
    }
    if (has_news(stream))
        end_poll(stream, true);
}

/* ---- the watch ---- */

static void watch_begin(struct stream *stream);

static void append_lost(struct stream *stream, kv_rev first, kv_rev resume)
{
    buf_append_format(&stream->lines, "{\"revision\":%lld,\"kind\":\"lost\",\"resume\":%lld}\n",
                      (long long)first, (long long)resume);
}

static void append_revision(struct stream *stream, const struct kv_event *const *events, size_t count)
{
    struct arena arena = {0};
    size_t before = stream->lines.size;
    kv_rev revision = events[0]->item.mod_revision;
    stream_lines(&stream->fs->layout, events, count, &arena, &stream->lines);
    arena_release(&arena);
    if (stream->lines.size - before <= STREAM_REVISION_BYTES_MAX)
        return;
    stream->lines.size = before;
    append_lost(stream, revision, revision + 1);
}

static void on_events(struct kv_watch *watch, const struct kv_event *const *events, size_t count,
                      kv_rev revision)
{
    struct stream *stream = stream_of_watch(watch);
    bool was_empty = unread(stream).size == 0;
    for (size_t first = 0, end; first < count; first = end) {
        kv_rev of = events[first]->item.mod_revision;
        for (end = first + 1; end < count && events[end]->item.mod_revision == of;)
            end++;
        append_revision(stream, events + first, end - first);
    }
    stream->next = revision + 1;
    on_appended(stream, was_empty);
    if (!stream->paused && unread(stream).size > STREAM_BYTES_MAX) {
        stream->paused = true;
        kv_watch_pause(stream->fs->kv, watch);
    }
    wake(stream);
}

static void on_created(struct kv_watch *watch, kv_rev revision)
{
    (void)watch;
    (void)revision;
}

static void stream_free(struct stream *stream)
{
    CHECK(stream->watch.owner == NULL);
    CHECK(list_is_empty(&stream->readers));
    list_remove(&stream->link);
    record_drop(&stream->record);
    end_poll(stream, false);
    buf_release(&stream->key);
    buf_release(&stream->range_end);
    buf_release(&stream->lines);
    free(stream);
}

/* What is compacted is told, and passed over. */
static void on_ended(struct kv_watch *watch, enum err_code code, kv_rev compact_revision)
{
    struct stream *stream = stream_of_watch(watch);
    if (stream->released) {
        stream_free(stream);
        return;
    }
    if (code == ERR_COMPACTED && compact_revision > stream->next && !stream->fs->stopping) {
        bool was_empty = unread(stream).size == 0;
        if (was_empty)
            stream->position.offset = 0;
        append_lost(stream, stream->next, compact_revision);
        stream->next = compact_revision;
        on_appended(stream, was_empty);
        stream->paused = false;
        watch_begin(stream);
    } else {
        stream->end = code;
    }
    wake(stream);
}

static void watch_begin(struct stream *stream)
{
    stream->watch = (struct kv_watch){
        .key = buf_bytes(&stream->key), .range_end = buf_bytes(&stream->range_end),
        .start_revision = stream->next, .privileged = true,
        .created = on_created, .events = on_events, .ended = on_ended};
    kv_watch(stream->fs->kv, &stream->watch);
}

/* One range holds the records and the files, where these sort behind those. */
static void choose_range(struct stream *stream)
{
    struct bytes prefix = stream->fs->layout.prefix, records = BYTES_LITERAL(KV_DIR_PREFIX);
    bool is_behind = bytes_compare(prefix, records) > 0;
    buf_append(&stream->key, is_behind ? records : prefix);
    if (stream->key.size == 0)
        buf_append_u8(&stream->key, 0);         /* the first key there can be */
    if (prefix.size)
        kv_prefix_end(&stream->range_end, prefix);
    else
        buf_append_u8(&stream->range_end, 0);
}

/* ---- requests ---- */

static struct stream *stream_new(struct fs *fs)
{
    struct stream *stream = mem_xzalloc(sizeof(*stream));
    stream->fs = fs;
    record_init(&stream->record, &fs->nodes.records, RECORD_STREAM);
    list_init(&stream->readers);
    list_push_back(&fs->special_state->streams, &stream->link);
    choose_range(stream);
    return stream;
}

static void begin_once(struct stream *stream)
{
    if (stream->has_begun)
        return;
    stream->has_begun = true;
    stream->next = stream->position.revision;
    watch_begin(stream);
}

static void release(struct stream *stream)
{
    ids_remove(&stream->fs->special_state->stream_ids, stream->id);
    record_drop(&stream->record);
    stream->released = true;
    if (stream->watch.owner)
        kv_unwatch(stream->fs->kv, &stream->watch);
    else
        stream_free(stream);
}

void stream_open(struct fs_op *op)
{
    struct fs *fs = op->task.fs;
    struct kv_status status;
    kv_rev revision;
    if (!(kv_capabilities(fs->kv) & KV_CAN_WATCH)) {
        op_answer_errno(op, EOPNOTSUPP);
        return;
    }
    CHECK(stream_is_name(node_name(op->node), &revision));
    kv_status_get(fs->kv, &status);
    struct stream *stream = stream_new(fs);
    stream->id = ids_add(&fs->special_state->stream_ids, stream);
    stream->position.revision = revision ? revision : status.revision + 1;
    begin_once(stream);
    struct kernel_open answer = {
        .handle = stream->id, .direct_io = true, .no_flush = true, .is_stream = true};
    if (!op_answer_open(op, &answer))
        release(stream);
}

void stream_read(struct fs_op *op)
{
    struct stream *stream = stream_of(op);
    if (!stream->has_begun && op->request.is_resent && op->request.number == stream->last_read)
        stream->position = stream->before;
    begin_once(stream);
    if (has_news(stream)) {
        answer_reader(stream, op);
    } else if (op->request.flags & O_NONBLOCK) {
        op_answer_errno(op, EAGAIN);
    } else {
        op->any_signal = true;                  /* as with a pipe */
        op_park(op, &stream->readers, op_cancel_with_eintr);
    }
}

void stream_poll(struct fs_op *op)
{
    struct stream *stream = stream_of(op);
    begin_once(stream);
    if (op->request.poll) {
        stream->poll_id = op->request.poll_id;
        record_touch(&stream->record);
        end_poll(stream, false);
        stream->poll = op->request.poll;
    }
    bool news = has_news(stream);
    short events = news ? READABLE : 0;
    if (stream->end != ERR_OK)
        events |= POLLHUP;
    if (news)
        end_poll(stream, false);
    op_answer_poll(op, (unsigned)events);
}

void stream_release(struct fs_op *op)
{
    release(stream_of(op));
    op_answer_errno(op, 0);
}

/* ---- for the next daemon ---- */

#define STREAM_FIELDS(X)                                                                           \
    X(id)                                                                                          \
    X(position.revision)                                                                           \
    X(position.offset) X(last_read) X(before.revision) X(before.offset) X(poll_id)

void stream_encode(const struct record *record, struct buf *ret)
{
    FIELDS_PUT(ret, STREAM_FIELDS, container_of(record, struct stream, record));
}

struct record *stream_restore(struct fs *fs, struct cursor *from)
{
    struct stream *stream = stream_new(fs);
    FIELDS_GET(from, STREAM_FIELDS, stream);
    ids_restore(&fs->special_state->stream_ids, stream->id, stream);
    return &stream->record;
}

void streams_touch(struct fs *fs)
{
    LIST_FOR_EACH(link, &fs->special_state->streams)
        if (!container_of(link, struct stream, link)->released)
            record_touch(&container_of(link, struct stream, link)->record);
}

void streams_resume(struct fs *fs)
{
    LIST_FOR_EACH(link, &fs->special_state->streams) {
        struct kernel_note note = {.kind = KERNEL_NOTE_POLL,
                                   .node = container_of(link, struct stream, link)->poll_id};
        if (note.node)
            (void)fs->kernel->ops->note(fs->kernel, &note);
    }
}

/* ---- the mount ends ---- */

void streams_stop(struct fs *fs)
{
    LIST_FOR_EACH_SAFE(link, &fs->special_state->streams)
        kv_unwatch(fs->kv, &container_of(link, struct stream, link)->watch);
}

bool streams_are_idle(const struct fs *fs)
{
    LIST_FOR_EACH(link, &fs->special_state->streams)
        if (container_of(link, struct stream, link)->watch.owner)
            return false;
    return true;
}

struct ids *streams_ids(const struct fs *fs)
{
    return &fs->special_state->stream_ids;
}

void streams_close(struct fs *fs)
{
    LIST_FOR_EACH_SAFE(link, &fs->special_state->streams)
        stream_free(container_of(link, struct stream, link));
    ids_release(&fs->special_state->stream_ids);
}
