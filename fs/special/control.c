#include "fs/special/control.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "fs/kernel/notify.h"
#include "fs/open/conflict.h"
#include "fs/special/state_internal.h"
#include "fs/special/stream.h"
#include "fs/tree/cache.h"
#include "proto/base/anchor.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "proto/status.h"

#define CONTROL_INO 2           /* of .fs; its files follow. Files of users have hashes */
#define CONFLICTS_INO 64        /* of .fs/conflicts; those in it follow, by number */
#define CONFLICTS "conflicts"
#define CONTROL_REVISION 1      /* in control_files */

enum { DIRECTORY_CONTROL, DIRECTORY_CONFLICTS };       /* node->control of the two directories */

struct control_file {
    const char *name;
    mode_t mode;
    void (*text)(struct fs *fs, uid_t uid, struct buf *ret);       /* NULL: a stream (stream.h) */
    /* Its LOOKUP waits until this host is current. It is not listed: "ls -l .fs" must work without a quorum. */
    bool needs_quorum;
};

static void status_text(struct fs *fs, uid_t uid, struct buf *ret);
static void revision_text(struct fs *fs, uid_t uid, struct buf *ret);
static void now_text(struct fs *fs, uid_t uid, struct buf *ret);

/* Add new rows at the end: the index gives the inode number, and the next daemon gets it. */
static const struct control_file control_files[] = {
    {"status", 0444, status_text, .needs_quorum = false},
    {"revision", 0444, revision_text, .needs_quorum = false},
    {"watch", 0400, NULL, .needs_quorum = false},      /* it names what lies in directories that others may not read */
    {"now", 0444, now_text, .needs_quorum = true},
};

static_assert(ARRAY_COUNT(control_files) == FS_CONTROL_FILES, "struct fs has a text for each row");
static_assert(CONTROL_INO + FS_CONTROL_FILES < CONFLICTS_INO, "inode numbers are unique");

/* ---- the texts ---- */

static void status_text(struct fs *fs, uid_t uid, struct buf *ret)
{
    static const char *const reads[] = {
        [FS_READS_STRICT] = "strict", [FS_READS_LOCAL] = "local", [FS_READS_LEASE] = "lease"};
    const struct status_writer to = {.text = ret, .uid = uid};
    struct kv_status status;
    kv_status_get(fs->kv, &status);
    if (fs->loop->status)
        fs->loop->status(fs->loop, &to);
    else
        status_write(&to, &status, fs->options.data_path ? anchor_show(fs->options.data_path).text : NULL);
    status_write_format(&to, STATUS_MOUNT, "%s, reads %s, prefix \"%s\"", fs->options.mountpoint,
                        reads[fs->options.reads], fs->options.prefix);
    status_write_format(&to, STATUS_REQUESTS, "%" PRIu64 ", %" PRIu64 " of them refused, %" PRIu64
                        " in flight", fs->requests, fs->errors, fs->metrics.requests_in_flight);
    status_write_format(&to, STATUS_NODES, "%" PRIu32, fs->nodes.ids.count);
    status_write_conflicts(&to, conflicts_count(fs));
    if (conflicts_evicted(fs))
        status_write_format(&to, STATUS_DROPPED, "%" PRIu64 " conflicts, for newer ones", conflicts_evicted(fs));
    if (fs->loop->more_status)
        fs->loop->more_status(fs->loop, &to);
}

static void revision_text(struct fs *fs, uid_t uid, struct buf *ret)
{
    struct kv_status status;
    (void)uid;
    kv_status_get(fs->kv, &status);
    buf_append_format(ret, "%" PRId64 "\n", status.revision);
}

/* The path of the current snapshot. If a shell cannot read it, "$(cat .fs/now)" is empty and
 * cp(1) fails; with only a number, it would copy all of .snapshot. */
static void now_text(struct fs *fs, uid_t uid, struct buf *ret)
{
    buf_append_format(ret, "%s/%s/", fs->options.mountpoint, fs->options.snapshot_name);
    revision_text(fs, uid, ret);
}

/* Takes the text anew for a LOOKUP. Its size is told then, and OPEN shows that very text, because sendfile(2) and
 * copy_file_range(2) read as far as the size that the kernel knows. */
static void text_take(struct fs *fs, int file, uid_t uid)
{
    if (!control_files[file].text)
        return;
    buf_clear(&fs->special_state->control_texts[file]);
    control_files[file].text(fs, uid, &fs->special_state->control_texts[file]);
    fs->special_state->control_readers[file] = uid;
}

/* ---- names ---- */

static bool is_conflicts(const struct node *node)
{
    return node->kind == NODE_CONTROL_DIRECTORY && node->control == DIRECTORY_CONFLICTS;
}

static bool is_conflict(const struct node *node)
{
    return node->kind == NODE_CONTROL_FILE && is_conflicts(node->parent);
}

/* NULL: it has made room for newer ones. */
static const struct conflict *conflict_of(const struct fs *fs, const struct node *node)
{
    const struct conflict *conflict = conflicts_find(fs, (uint64_t)node->control);
    /* The next daemon may use a number again. */
    return conflict && bytes_equal(bytes_of_text(conflict->name), node_name(node)) ? conflict
                                                                                   : NULL;
}

static void conflict_attr(const struct fs *fs, const struct conflict *conflict, struct stat *ret)
{
    layout_virtual(&fs->layout, CONFLICTS_INO + conflict->number, S_IFREG | 0400,
                   conflict->size, conflict->time, ret);
    ret->st_uid = conflict->uid;
    ret->st_gid = conflict->gid;
}

bool control_attr(const struct fs *fs, const struct node *node, struct stat *ret)
{
    if (is_conflict(node)) {
        const struct conflict *conflict = conflict_of(fs, node);
        if (conflict)
            conflict_attr(fs, conflict, ret);
        return conflict != NULL;
    }
    if (node->kind == NODE_CONTROL_DIRECTORY)
        layout_virtual(&fs->layout, is_conflicts(node) ? CONFLICTS_INO : CONTROL_INO, S_IFDIR | 0555, 0,
                       fs->status.clock, ret);
    else
        layout_virtual(&fs->layout, CONTROL_INO + 1 + (uint64_t)node->control,
                       S_IFREG | control_files[node->control].mode,
                       fs->special_state->control_texts[node->control].size,
                       fs->status.clock, ret);
    return true;
}

/* Whose bytes they are; to others not even the name is told. */
static bool is_shown(const struct fs_op *op, const struct conflict *conflict)
{
    return op->request.uid == 0 || op->request.uid == conflict->uid;
}

static bool conflict_entry(const struct fs_op *op, size_t *place, struct control_entry *ret)
{
    const struct conflict *conflict;
    for (size_t i = 0; (conflict = conflicts_get(op->task.fs, i)) != NULL; i++) {
        if (conflict->number < *place || !is_shown(op, conflict))
            continue;
        *place = (size_t)conflict->number + 1;
        *ret = (struct control_entry){conflict->name, CONFLICTS_INO + conflict->number, S_IFREG};
        return true;
    }
    return false;
}

bool control_entry(const struct fs_op *op, const struct node *directory, size_t *place,
                   struct control_entry *ret)
{
    if (is_conflicts(directory))
        return conflict_entry(op, place, ret);
    struct control_entry listed[FS_CONTROL_FILES + 1];
    size_t count = 0;
    for (size_t i = 0; i < FS_CONTROL_FILES; i++)
        if (!control_files[i].needs_quorum)
            listed[count++] = (struct control_entry){control_files[i].name, CONTROL_INO + 1 + i, S_IFREG};
    listed[count++] = (struct control_entry){CONFLICTS, CONFLICTS_INO, S_IFDIR};
    if (*place >= count)
        return false;
    *ret = listed[(*place)++];
    return true;
}

static void answer_node(struct fs_op *op, enum node_kind kind, int control)
{
    struct nodes *nodes = &op->task.fs->nodes;
    struct bytes name = op->request.name;
    struct node *node = node_find(nodes, op->node, kind, STEP_COMPONENT, name, 0);
    node = node ? node_ref(node) : node_new(nodes, op->node, kind, STEP_COMPONENT, name, 0);
    node->control = control;
    struct fs_file file = {0};
    fs_status(op->task.fs);
    if (control_attr(op->task.fs, node, &file.attr))
        op_answer_entry(op, node, &file);
    else
        op_answer_errno(op, ENOENT);
    node_unref(nodes, node);
}

void control_lookup_self(struct fs_op *op) { answer_node(op, NODE_CONTROL_DIRECTORY, DIRECTORY_CONTROL); }

static void conflict_lookup(struct fs_op *op)
{
    const struct conflict *conflict;
    for (size_t i = 0; (conflict = conflicts_get(op->task.fs, i)) != NULL; i++) {
        if (bytes_equal(bytes_of_text(conflict->name), op->request.name) && is_shown(op, conflict)) {
            answer_node(op, NODE_CONTROL_FILE, (int)conflict->number);
            return;
        }
    }
    op_answer_errno(op, ENOENT);
}

static bool is_called(const struct control_file *file, struct bytes name)
{
    kv_rev revision;
    return file->text ? bytes_equal(name, bytes_of_text(file->name)) : stream_is_name(name, &revision);
}

/* Returns the index in control_files, or -1. */
static int find_file(struct bytes name)
{
    for (int i = 0; i < FS_CONTROL_FILES; i++)
        if (is_called(&control_files[i], name))
            return i;
    return -1;
}

static void answer_file(struct fs_op *op, int file)
{
    text_take(op->task.fs, file, op->request.uid);
    answer_node(op, NODE_CONTROL_FILE, file);
}

static void file_on_current(struct fs_op *op, enum err_code code)
{
    int file = find_file(op->request.name);
    CHECK(file >= 0);
    if (code == ERR_OK)
        answer_file(op, file);
    else
        op_answer_code(op, code, true);
}

void control_lookup(struct fs_op *op)
{
    if (is_conflicts(op->node)) {
        conflict_lookup(op);
        return;
    }
    if (bytes_equal(op->request.name, bytes_of_text(CONFLICTS))) {
        answer_node(op, NODE_CONTROL_DIRECTORY, DIRECTORY_CONFLICTS);
        return;
    }
    int file = find_file(op->request.name);
    if (file < 0) {
        op_answer_errno(op, ENOENT);
    } else if (control_files[file].needs_quorum) {
        task_prepare(&op->task, KV_CURRENT);    /* also with reads=local */
        op_submit(op, file_on_current);
    } else {
        answer_file(op, file);
    }
}

/* ---- open, read, poll, release: the handle is the text, or the stream ---- */

static bool is_stream(const struct fs_op *op)
{
    return !is_conflict(op->node) && !control_files[op->node->control].text;
}

struct text {
    uint64_t id;
    struct record record;
    struct buf bytes;
};

static struct text *text_of(const struct fs_op *op)
{
    return ids_find(&op->task.fs->special_state->texts, op->request.handle);
}

static struct text *text_new(struct fs *fs, struct buf given)
{
    struct text *text = mem_xzalloc(sizeof(*text));
    text->bytes = given;
    record_init(&text->record, &fs->nodes.records, RECORD_TEXT);
    return text;
}

static void text_free(struct fs *fs, struct text *text)
{
    ids_remove(&fs->special_state->texts, text->id);
    record_drop(&text->record);
    buf_release(&text->bytes);
    free(text);
}

/* Answers with a handle that has the text, which is given. */
static void text_answer(struct fs_op *op, struct buf given)
{
    struct fs *fs = op->task.fs;
    struct text *text = text_new(fs, given);
    text->id = ids_add(&fs->special_state->texts, text);
    struct kernel_open answer = {.handle = text->id, .direct_io = true, .no_flush = true};
    if (!op_answer_open(op, &answer))
        text_free(fs, text);
}

static void text_on_read(struct fs_op *op, enum err_code code, struct bytes content)
{
    struct buf text = {0};
    if (code != ERR_OK) {
        op_answer_errno(op, err_errno(code));
        return;
    }
    buf_assign(&text, content);
    text_answer(op, text);
}

static void text_open(struct fs_op *op)
{
    struct fs *fs = op->task.fs;
    struct buf text = {0};
    const struct conflict *conflict = is_conflict(op->node) ? conflict_of(fs, op->node) : NULL;
    if (conflict && conflict->is_lost) {
        op_answer_errno(op, ENODATA);
    } else if (conflict) {
        conflict_read(op, conflict, text_on_read);
    } else if (is_conflict(op->node)) {
        op_answer_errno(op, ENOENT);
    } else {
        if (fs->special_state->control_readers[op->node->control] != op->request.uid)
            text_take(fs, op->node->control, op->request.uid);
        buf_assign(&text, buf_bytes(&fs->special_state->control_texts[op->node->control]));
        text_answer(op, text);
    }
}

/* The kernel does not wait for its last RELEASEs when a mount ends. */
struct ids *control_text_ids(const struct fs *fs)
{
    return &fs->special_state->texts;
}

void control_init(struct fs *fs)
{
    fs->special_state = mem_xzalloc(sizeof *fs->special_state);
    list_init(&fs->special_state->streams);
    fs->special_state->texts = fs->special_state->stream_ids = IDS_ABOVE_32_BITS;
}

void control_close(struct fs *fs)
{
    for (uint32_t slot = 0; slot < fs->special_state->texts.slot_count; slot++)
        if (fs->special_state->texts.slots[slot].item)
            text_free(fs, fs->special_state->texts.slots[slot].item);
    ids_release(&fs->special_state->texts);
    for (int i = 0; i < FS_CONTROL_FILES; i++)
        buf_release(&fs->special_state->control_texts[i]);
    free(fs->special_state);
}

static void text_read(struct fs_op *op)
{
    size_t offset = op->request.offset < 0 ? 0 : (size_t)op->request.offset;
    struct bytes rest = bytes_skip(buf_bytes(&text_of(op)->bytes), offset);
    if (rest.size > op->request.size)
        rest.size = op->request.size;
    op_answer_data(op, rest);
}

static void text_release(struct fs_op *op)
{
    text_free(op->task.fs, text_of(op));
    op_answer_errno(op, 0);
}

/* Whoever has read a revision here finds the files of that revision. */
static void text_on_told(struct fs_op *op, enum err_code code)
{
    if (code == ERR_OK)
        text_open(op);
    else
        op_answer_errno(op, err_errno(code));
}

void control_open(struct fs_op *op)
{
    if ((op->request.flags & O_ACCMODE) != O_RDONLY)
        op_answer_errno(op, EROFS);
    else if (is_stream(op))
        stream_open(op);
    else if (op->node->control != CONTROL_REVISION || !notify_await(op, text_on_told))
        text_open(op);
}

void control_read(struct fs_op *op)
{
    if (is_stream(op))
        stream_read(op);
    else
        text_read(op);
}

void control_poll(struct fs_op *op)
{
    if (is_stream(op))
        stream_poll(op);
    else
        op_answer_ready(op);
}

void control_release(struct fs_op *op)
{
    if (is_stream(op))
        stream_release(op);
    else
        text_release(op);
}

void control_opendir(struct fs_op *op, op_step step)
{
    if (is_conflicts(op->node))
        conflicts_look_again(op, step);
    else
        step(op, ERR_OK);
}

void control_nothing(struct fs_op *op) { op_answer_errno(op, 0); }

/* ---- for the next daemon ---- */

bool control_has_handle(const struct fs_op *op)
{
    return ids_find(is_stream(op) ? &op->task.fs->special_state->stream_ids : &op->task.fs->special_state->texts,
                    op->request.handle) != NULL;
}

void control_encode_text(const struct record *record, struct buf *ret)
{
    const struct text *text = container_of(record, struct text, record);
    buf_append_varint(ret, text->id);
    field_put_bytes(ret, buf_bytes(&text->bytes));
}

struct record *control_restore_text(struct fs *fs, struct cursor *from)
{
    struct text *text = text_new(fs, (struct buf){0});
    text->id = cursor_varint(from);
    buf_assign(&text->bytes, field_get_bytes(from));
    ids_restore(&fs->special_state->texts, text->id, text);
    return &text->record;
}

void control_touch_texts(struct fs *fs)
{
    for (uint32_t slot = 0; slot < fs->special_state->texts.slot_count; slot++)
        if (fs->special_state->texts.slots[slot].item)
            record_touch(&((struct text *)fs->special_state->texts.slots[slot].item)->record);
}

void control_resume(struct fs *fs)
{
    for (int i = 0; i < FS_CONTROL_FILES; i++)
        text_take(fs, i, 0);
}
