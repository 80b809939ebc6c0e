/* The backend with value files (values.h): reading through pointers, and writing. A value must be
 * synced before LevelDB can write a table with its pointer, or a crash would leave that dangling.
 *
 * LevelDB writes a table when its log ends. That happens in two ways:
 *
 *   - A write finds the write buffer full. The writer asks may_end_log first, and syncs if so.
 *   - hasten or reclaim is called, beside the writer. The caller syncs what was written before, and
 *     until it returns, each write syncs its own values.
 *
 * All other writes leave their values in the page cache.
 */
#include <stdlib.h>

#include "mvcc/backend/batch.h"
#include "mvcc/backend/findings.h"
#include "mvcc/backend/values_internal.h"
#include "proto/base/crc32c.h"
#include "proto/base/mem.h"

/* No list of pieces begins like this, and other values of column v are longer than a pointer. */
#define POINTER_MAGIC "\x80\0values"
#define POINTER_MAGIC_SIZE (sizeof POINTER_MAGIC - 1)
#define POINTER_SIZE 32
#define END_SIZE 16
#define DURABLE_TRIES_MAX 16
/* A sync for a nearly full write buffer counts as so many bytes: a checkpoint ends that state. */
#define FORCED_SYNC_BYTES (VALUES_CHECKPOINT_MAX / 8)
#define CHECKPOINT_BYTES_PER_TABLE_BYTE 8

struct held_snapshot {
    struct backend_snapshot *tables;
    struct value_hold hold;
};

struct values_iterator {
    struct backend_iterator iterator;
    struct backend_iterator *rows;
    struct values *values;
    struct value_hold hold;
    struct buf value; /* of the pointer below */
    struct value_pointer loaded;
    struct err *failure; /* of reading a value, since the last seek */
};

static struct values *self_of(const struct backend *backend)
{
    return container_of((struct backend *)(uintptr_t)backend, struct values, backend);
}

static const struct held_snapshot *held_of(const struct backend_snapshot *snapshot)
{
    return (const struct held_snapshot *)snapshot;
}

static const struct backend_snapshot *tables_of(const struct backend_snapshot *snapshot)
{
    return snapshot ? held_of(snapshot)->tables : NULL;
}

/* ---- pointers ---- */

static bool is_value_row(struct bytes key)
{
    return key.size && key.data[0] == COLUMN_VALUE;
}

static bool looks_like_pointer(struct bytes stored)
{
    return stored.size == POINTER_SIZE &&
           memcmp(stored.data, POINTER_MAGIC, POINTER_MAGIC_SIZE) == 0;
}

bool values_decode_pointer(struct bytes key, struct bytes stored, struct value_pointer *ret)
{
    if (!looks_like_pointer(stored) || !is_value_row(key))
        return false;
    *ret = (struct value_pointer){get_le64(stored.data + 8), get_le64(stored.data + 16),
                                  get_le32(stored.data + 24), get_le32(stored.data + 28)};
    return true;
}

static struct bytes encode_pointer(const struct value_pointer *pointer, struct arena *arena)
{
    uint8_t *to = arena_alloc(arena, POINTER_SIZE);
    memcpy(to, POINTER_MAGIC, POINTER_MAGIC_SIZE);
    put_le64(to + 8, pointer->file);
    put_le64(to + 16, pointer->offset);
    put_le32(to + 24, pointer->size);
    put_le32(to + 28, pointer->crc);
    return bytes_of(to, POINTER_SIZE);
}

/* ---- reading ---- */

/* Clients read at a snapshot. Their gets must not wait for a seek over deleted rows. */
static enum err_code get_stored(struct values *values, const struct backend_snapshot *snapshot,
                                struct bytes key, struct buf *ret, struct err *err)
{
    if (!snapshot)
        return seek_budget_read(&values->seek_budget, values->tables, key, ret, err);
    return values->tables->ops->get(values->tables, tables_of(snapshot), key, ret, err);
}

enum err_code values_read(struct values *values, struct bytes key,
                          const struct value_pointer *pointer, uint8_t *to, struct err *err)
{
    struct err why;
    enum err_code code = value_files_read(values->files, pointer, to, &why);
    if (code == ERR_CORRUPT)
        findings_add_value(values->backend.findings, key, pointer->size, pointer->crc, &why);
    return code ? err_set(err, code, "%s", why.text) : ERR_OK;
}

/* Appends the value to ret. If it is in a file and arena is set, it goes there and to *ret_read
 * instead. */
static enum err_code get_value(struct values *values, const struct backend_snapshot *snapshot,
                               struct bytes key, struct buf *ret, struct arena *arena,
                               struct bytes *ret_read, struct err *err)
{
    struct value_hold hold;
    struct value_pointer pointer;
    size_t start = ret->size;
    if (!snapshot)
        value_files_hold(values->files, &hold, NULL);
    enum err_code code = get_stored(values, snapshot, key, ret, err);
    if (!code && values_decode_pointer(key, bytes_skip(buf_bytes(ret), start), &pointer)) {
        ret->size = start;
        uint8_t *to = arena ? arena_alloc(arena, pointer.size) : buf_extend(ret, pointer.size);
        code = values_read(values, key, &pointer, to, err);
        if (code)
            ret->size = start;
        else if (arena)
            *ret_read = bytes_of(to, pointer.size);
    }
    if (!snapshot)
        value_files_release(values->files, &hold);
    return code;
}

static enum err_code get(struct backend *backend, const struct backend_snapshot *snapshot,
                         struct bytes key, struct buf *ret, struct err *err)
{
    struct values *values = self_of(backend);
    if (is_value_row(key))
        return get_value(values, snapshot, key, ret, NULL, NULL, err);
    return get_stored(values, snapshot, key, ret, err);
}

bool values_may_hold(const struct backend *backend, struct bytes key)
{
    return is_value_row(key) && values_of(backend);
}

enum err_code values_get(struct backend *backend, const struct backend_snapshot *snapshot,
                         struct bytes key, struct arena *arena, struct bytes *ret, struct err *err)
{
    struct buf stored = {0};
    struct bytes read = {0};
    enum err_code code =
        values_may_hold(backend, key)
            ? get_value(self_of(backend), snapshot, key, &stored, arena, &read, err)
            : backend->ops->get(backend, snapshot, key, &stored, err);
    if (!code)
        *ret = read.size ? read : arena_copy(arena, buf_bytes(&stored));
    buf_release(&stored);
    return code;
}

/* The hold comes first: a file may be retired as soon as the snapshot is taken. */
static struct backend_snapshot *snapshot_new(struct backend *backend, bool passing)
{
    struct values *values = self_of(backend);
    struct held_snapshot *held = mem_xalloc(sizeof *held);
    value_files_hold(values->files, &held->hold, NULL);
    held->tables = values->tables->ops->snapshot_new(values->tables, passing);
    return (struct backend_snapshot *)held;
}

static void snapshot_free(struct backend *backend, struct backend_snapshot *snapshot)
{
    struct values *values = self_of(backend);
    struct held_snapshot *held = (struct held_snapshot *)snapshot;
    values->tables->ops->snapshot_free(values->tables, held->tables);
    value_files_release(values->files, &held->hold);
    free(held);
}

/* ---- iterators: a value is read when it is asked for ---- */

static struct values_iterator *iterator_of(const struct backend_iterator *iterator)
{
    return container_of((struct backend_iterator *)(uintptr_t)iterator, struct values_iterator,
                        iterator);
}

static struct backend_iterator *rows_for_seek(struct backend_iterator *iterator)
{
    struct values_iterator *self = iterator_of(iterator);
    free(self->failure);
    self->failure = NULL;
    self->rows->skips_damage = iterator->skips_damage;
    return self->rows;
}

static void iterator_seek(struct backend_iterator *iterator, struct bytes key)
{
    struct backend_iterator *rows = rows_for_seek(iterator);
    rows->ops->seek(rows, key);
}

static void iterator_seek_last(struct backend_iterator *iterator)
{
    struct backend_iterator *rows = rows_for_seek(iterator);
    rows->ops->seek_last(rows);
}

static void iterator_next(struct backend_iterator *iterator)
{
    struct backend_iterator *rows = iterator_of(iterator)->rows;
    rows->ops->next(rows);
}

static void iterator_previous(struct backend_iterator *iterator)
{
    struct backend_iterator *rows = iterator_of(iterator)->rows;
    rows->ops->previous(rows);
}

static bool iterator_valid(const struct backend_iterator *iterator)
{
    const struct values_iterator *self = iterator_of(iterator);
    return !self->failure && self->rows->ops->valid(self->rows);
}

static struct bytes iterator_key(const struct backend_iterator *iterator)
{
    const struct backend_iterator *rows = iterator_of(iterator)->rows;
    return rows->ops->key(rows);
}

/* After a failure the value is empty, and the iteration ends with that status. */
static struct bytes load_value(struct values_iterator *self, const struct value_pointer *pointer)
{
    struct err err;
    if (self->value.size && self->loaded.file == pointer->file &&
        self->loaded.offset == pointer->offset)
        return buf_bytes(&self->value);
    self->loaded = *pointer;
    buf_clear(&self->value);
    err.code = values_read(self->values, self->rows->ops->key(self->rows), pointer,
                           buf_extend(&self->value, pointer->size), &err);
    if (err.code) {
        buf_clear(&self->value);
        self->failure = mem_xrealloc(self->failure, sizeof err);
        *self->failure = err;
    }
    return buf_bytes(&self->value);
}

static struct bytes iterator_value(const struct backend_iterator *iterator)
{
    struct values_iterator *self = iterator_of(iterator);
    struct value_pointer pointer;
    struct bytes stored = self->rows->ops->value(self->rows);
    if (looks_like_pointer(stored) &&
        values_decode_pointer(self->rows->ops->key(self->rows), stored, &pointer))
        return load_value(self, &pointer);
    return stored;
}

static enum err_code iterator_status(const struct backend_iterator *iterator, struct err *err)
{
    const struct values_iterator *self = iterator_of(iterator);
    if (!self->failure)
        return self->rows->ops->status(self->rows, err);
    if (err)
        *err = *self->failure;
    return self->failure->code;
}

static void iterator_free(struct backend_iterator *iterator)
{
    struct values_iterator *self = iterator_of(iterator);
    self->rows->ops->free(self->rows);
    value_files_release(self->values->files, &self->hold);
    buf_release(&self->value);
    free(self->failure);
    free(self);
}

static const struct backend_iterator_ops iterator_ops = {
    .seek = iterator_seek,
    .seek_last = iterator_seek_last,
    .next = iterator_next,
    .previous = iterator_previous,
    .valid = iterator_valid,
    .key = iterator_key,
    .value = iterator_value,
    .status = iterator_status,
    .free = iterator_free,
};

static struct backend_iterator *iterator_new(struct backend *backend,
                                             const struct backend_snapshot *snapshot)
{
    struct values *values = self_of(backend);
    struct values_iterator *self = mem_xalloc(sizeof *self);
    *self = (struct values_iterator){.iterator.ops = &iterator_ops, .values = values};
    value_files_hold(values->files, &self->hold, snapshot ? &held_of(snapshot)->hold : NULL);
    self->rows = values->tables->ops->iterator_new(values->tables, tables_of(snapshot));
    return &self->iterator;
}

/* ---- runs: the iterator's hold keeps their files ---- */

static bool is_on_pointer(const struct backend_iterator *iterator, struct value_pointer *ret)
{
    if (iterator->ops != &iterator_ops)
        return false;
    const struct backend_iterator *rows = iterator_of(iterator)->rows;
    return values_decode_pointer(rows->ops->key(rows), rows->ops->value(rows), ret);
}

static bool copy_value(const struct backend_iterator *iterator, uint8_t *to, size_t size)
{
    struct bytes value = iterator->ops->value(iterator);
    if (value.size != size || iterator->ops->status(iterator, NULL))
        return false;
    if (size)
        memcpy(to, value.data, size);
    return true;
}

bool values_add_to_run(struct backend_iterator *iterator, struct value_run *run, uint8_t *to,
                       size_t size)
{
    struct value_pointer pointer;
    if (!is_on_pointer(iterator, &pointer))
        return copy_value(iterator, to, size);
    if (pointer.size != size)
        return false;
    if (value_run_add(run, &pointer, to))
        return true;
    return values_end_run(iterator, run) && value_run_add(run, &pointer, to);
}

bool values_end_run(struct backend_iterator *iterator, struct value_run *run)
{
    return !run->count || value_files_read_run(iterator_of(iterator)->values->files, run);
}

/* ---- writing; the caller has write_lock ---- */

static bool belongs_in_file(const struct backend_op *op, bool is_enabled)
{
    return is_value_row(op->key) && !op->is_delete &&
           ((is_enabled && op->value.size >= VALUES_SIZE_MIN) || looks_like_pointer(op->value));
}

static struct backend_op end_row(struct values *values)
{
    uint8_t *to = arena_alloc(&values->arena, END_SIZE);
    put_le64(to, values->end.file);
    put_le64(to + 8, values->end.size);
    return (struct backend_op){BYTES_LITERAL(VALUES_END_ROW), bytes_of(to, END_SIZE), false};
}

/* Appends the large values of ops, and fills ret with the rows for the tables: one more. */
static enum err_code separate(struct values *values, const struct backend_op *ops, size_t count,
                              bool is_enabled, struct backend_op *ret, struct err *err)
{
    struct bytes *large = arena_alloc(&values->arena, count * sizeof *large);
    size_t used = 0;
    for (size_t i = 0; i < count; i++)
        if (belongs_in_file(&ops[i], is_enabled))
            large[used++] = ops[i].value;
    struct value_pointer *pointer = arena_alloc(&values->arena, (used + 1) * sizeof *pointer);
    enum err_code code =
        used ? value_files_append(values->files, large, used, pointer, err) : ERR_OK;
    if (code)
        return code;
    for (size_t i = 0; i < count; i++) {
        ret[i] = ops[i];
        if (!belongs_in_file(&ops[i], is_enabled))
            continue;
        values->end = (struct value_extent){pointer->file, pointer->offset + pointer->size};
        values->written += pointer->size;
        seek_budget_add(&values->seek_budget, pointer->size);
        ret[i].value = encode_pointer(pointer++, &values->arena);
    }
    ret[count] = end_row(values);
    return ERR_OK;
}

/* Syncs the values if the next write to the tables could make LevelDB write a table: its write
 * buffer is nearly full, or a call between begin_merge and end_merge is running. */
static enum err_code sync_if_log_may_end(struct values *values, struct err *err)
{
    if (value_files_are_synced(values->files))
        return ERR_OK;
    if (!values->merges && !values->may_end_log(values->tables))
        return ERR_OK;
    values->written += values->merges ? 0 : FORCED_SYNC_BYTES;
    return value_files_sync(values->files, err);
}

static enum err_code write_rows(struct values *values, const struct backend_op *ops, size_t count,
                                struct err *err)
{
    bool is_enabled = values->is_enabled, is_plain = true;
    enum err_code code = ERR_OK;
    for (size_t i = 0; is_plain && i < count; i++) /* the end row is always overwritten */
        is_plain = !belongs_in_file(&ops[i], is_enabled) &&
                   !bytes_equal(ops[i].key, BYTES_LITERAL(VALUES_END_ROW));
    if (!is_plain) {
        struct backend_op *rows = arena_alloc(&values->arena, (count + 1) * sizeof *rows);
        code = separate(values, ops, count++, is_enabled, rows, err);
        ops = rows;
    }
    if (!code)
        code = sync_if_log_may_end(values, err);
    if (!code)
        code = values->tables->ops->write(values->tables, ops, count, err);
    if (!is_plain)
        arena_clear(&values->arena);
    return code;
}

static enum err_code write_unless_failed(struct values *values, const struct backend_op *ops,
                                         size_t count, struct err *err)
{
    struct err *failure = &values->failure;
    if (!failure->code)
        failure->code = write_rows(values, ops, count, failure);
    if (failure->code && err)
        *err = *failure;
    return failure->code;
}

/* ---- ending the log ---- */

/* Syncs all values, and makes each write sync its own until end_merge, so that the caller may end
 * LevelDB's log. The first sync does most of the work, while the writer goes on. Returns false
 * after a failure: the log must not end then, and the next write reports the error. */
static bool begin_merge(struct values *values)
{
    struct err err;
    (void)!value_files_sync(values->files, NULL);
    pthread_mutex_lock(&values->write_lock);
    err.code = value_files_sync(values->files, &err);
    if (!err.code)
        values->merges++;
    else if (!values->failure.code)
        values->failure = err;
    pthread_mutex_unlock(&values->write_lock);
    return !err.code;
}

static void end_merge(struct values *values)
{
    pthread_mutex_lock(&values->write_lock);
    values->merges--;
    pthread_mutex_unlock(&values->write_lock);
}

/* Returns true if all earlier writes are durable. */
static bool try_checkpoint(struct values *values)
{
    struct backend *tables = values->tables;
    uint64_t log, written = values->written;
    bool has_log = tables->ops->log_current(tables, &log, NULL) == ERR_OK;
    if (!begin_merge(values))
        return false;
    tables->ops->hasten(tables);
    end_merge(values);
    if (!has_log || tables->ops->log_exists(tables, log))
        return false;
    values->checkpointed = written; /* of two callers the earlier may win: one checkpoint more */
    return true;
}

static bool has_backlog(const struct values *values, uint64_t bytes)
{
    uint64_t checkpointed = values->checkpointed;
    return values->written - checkpointed >= bytes;
}

static enum err_code write_batch(struct backend *backend, const struct backend_op *ops,
                                 size_t count, struct err *err)
{
    struct values *values = self_of(backend);
    pthread_mutex_lock(&values->write_lock);
    enum err_code code = write_unless_failed(values, ops, count, err);
    pthread_mutex_unlock(&values->write_lock);
    if (!code && count && has_backlog(values, 2 * VALUES_CHECKPOINT_MAX))
        (void)try_checkpoint(values);
    return code;
}

enum err_code values_move(struct values *values, const struct value_move *moves, size_t count,
                          struct err *err)
{
    struct backend_op *ops = mem_xalloc((count + 1) * sizeof *ops);
    struct buf stored = {0};
    size_t used = 0;
    enum err_code code = ERR_OK;
    pthread_mutex_lock(&values->write_lock);
    for (size_t i = 0; !code && i < count; i++) {
        buf_clear(&stored);
        code = values->tables->ops->get(values->tables, NULL, moves[i].key, &stored, err);
        if (!code && bytes_equal(buf_bytes(&stored), moves[i].stored))
            ops[used++] = (struct backend_op){moves[i].key, moves[i].value, false};
        code = code == ERR_NOT_FOUND ? ERR_OK : code;
    }
    if (!code && used)
        code = write_unless_failed(values, ops, used, err);
    pthread_mutex_unlock(&values->write_lock);
    buf_release(&stored);
    free(ops);
    return code;
}

/* try_checkpoint returns no error. Writing an empty batch reports one that it has left behind. */
enum err_code values_make_durable(struct values *values, struct err *err)
{
    for (int i = 0; i < DURABLE_TRIES_MAX; i++) {
        if (try_checkpoint(values))
            return ERR_OK;
        enum err_code code = write_batch(&values->backend, NULL, 0, err);
        if (code)
            return code;
    }
    return err_set(err, ERR_BUSY, "cannot flush the store because of concurrent writes");
}

/* The damaged bytes become garbage of their file. */
static enum err_code repair(struct backend *backend, const struct backend_op *rows, size_t count,
                            struct err *err)
{
    struct values *values = self_of(backend);
    struct buf stored = {0};
    enum err_code code = ERR_OK;
    for (const struct backend_op *row = rows; !code && row < rows + count; row++) {
        struct value_pointer pointer;
        buf_clear(&stored);
        code = values->tables->ops->get(values->tables, NULL, row->key, &stored, err);
        struct value_move move = {row->key, buf_bytes(&stored), row->value};
        if (!code && values_decode_pointer(row->key, move.stored, &pointer) &&
            pointer.size == row->value.size && pointer.crc == crc32c(0, row->value))
            code = values_move(values, &move, 1, err);
        code = code == ERR_NOT_FOUND ? ERR_OK : code;
    }
    buf_release(&stored);
    if (!code)
        code = values_make_durable(values, err);
    return code == ERR_BUSY ? ERR_OK : code;
}

/* Each checkpoint makes a table, and LevelDB merges even a tiny one with all of its level 1, which
 * has up to 10 MiB. So the larger the tables are, the more values must be written first. */
static bool is_checkpoint_due(struct values *values)
{
    struct backend *tables = values->tables;
    if (!has_backlog(values, VALUES_CHECKPOINT_MIN))
        return false;
    uint64_t size = tables->ops->disk_size(tables, BYTES_LITERAL("\0"), BYTES_LITERAL("\xff"));
    return has_backlog(values, VALUES_CHECKPOINT_MAX) ||
           has_backlog(values, CHECKPOINT_BYTES_PER_TABLE_BYTE * size);
}

void values_tend(struct backend *backend)
{
    struct values *values = values_of(backend);
    if (!values)
        return;
    if (is_checkpoint_due(values))
        (void)!values_make_durable(values, NULL);
    collector_resume(values);
}

void values_settle(struct backend *backend)
{
    struct values *values = values_of(backend);
    if (values && has_backlog(values, VALUES_CHECKPOINT_MIN))
        (void)!values_make_durable(values, NULL);
}

static void hasten(struct backend *backend)
{
    (void)try_checkpoint(self_of(backend));
}

static enum err_code flush(struct backend *backend, struct err *err)
{
    hasten(backend);
    return write_batch(backend, NULL, 0, err);
}

static void reclaim(struct backend *backend, struct bytes from, struct bytes to)
{
    struct values *values = self_of(backend);
    if (!begin_merge(values))
        return;
    values->tables->ops->reclaim(values->tables, from, to);
    end_merge(values);
}

/* ---- the rest of the interface ---- */

static enum err_code log_current(struct backend *backend, uint64_t *ret, struct err *err)
{
    struct backend *tables = self_of(backend)->tables;
    return tables->ops->log_current(tables, ret, err);
}

static bool log_exists(struct backend *backend, uint64_t number)
{
    struct backend *tables = self_of(backend)->tables;
    return tables->ops->log_exists(tables, number);
}

static void find_lost(struct backend *backend, struct bytes key,
                      void (*found)(void *context, struct bytes value), void *context)
{
    struct backend *tables = self_of(backend)->tables;
    tables->ops->find_lost(tables, key, found, context);
}

static enum err_code forget_logs(struct backend *backend, struct err *err)
{
    struct values *values = self_of(backend);
    pthread_mutex_lock(&values->write_lock);
    enum err_code code = value_files_trim(values->files, err);
    pthread_mutex_unlock(&values->write_lock);
    return code ? code : values->tables->ops->forget_logs(values->tables, err);
}

static uint64_t disk_size(struct backend *backend, struct bytes from, struct bytes to)
{
    struct backend *tables = self_of(backend)->tables;
    return tables->ops->disk_size(tables, from, to);
}

static uint64_t unpacked_size(struct backend *backend)
{
    struct backend *tables = self_of(backend)->tables;
    return tables->ops->unpacked_size(tables);
}

uint64_t values_disk_size(struct backend *backend)
{
    struct values *values = values_of(backend);
    struct value_extent *list = NULL;
    size_t count = 0;
    uint64_t size = 0;
    if (!values || value_files_list(values->folder, &list, &count, NULL) != ERR_OK)
        return 0;
    for (size_t i = 0; i < count; i++)
        size += list[i].size;
    free(list);
    return size;
}

enum err_code values_verify(struct backend *backend, struct err *err)
{
    struct backend_snapshot *snapshot = backend->ops->snapshot_new(backend, true);
    struct backend_iterator *rows = backend->ops->iterator_new(backend, snapshot);
    for (rows->ops->seek(rows, BYTES_EMPTY); rows->ops->valid(rows); rows->ops->next(rows))
        (void)rows->ops->value(rows);
    enum err_code code = rows->ops->status(rows, err);
    rows->ops->free(rows);
    backend->ops->snapshot_free(backend, snapshot);
    return code;
}

/* The tables come last: they hold the lock of the folder. */
static void close_values(struct backend *backend)
{
    struct values *values = self_of(backend);
    collector_free(values->collector);
    value_files_close(values->files);
    backend_close(values->tables);
    pthread_mutex_destroy(&values->write_lock);
    arena_release(&values->arena);
    free(values->folder);
    free(values);
}

static const struct backend_ops values_ops = {
    .get = get,
    .write = write_batch,
    .snapshot_new = snapshot_new,
    .snapshot_free = snapshot_free,
    .iterator_new = iterator_new,
    .log_current = log_current,
    .log_exists = log_exists,
    .flush = flush,
    .hasten = hasten,
    .find_lost = find_lost,
    .forget_logs = forget_logs,
    .reclaim = reclaim,
    .disk_size = disk_size,
    .unpacked_size = unpacked_size,
    .repair = repair,
    .close = close_values,
};

struct values *values_of(const struct backend *backend)
{
    return backend && backend->ops->close == close_values ? self_of(backend) : NULL;
}

static enum err_code load_end(struct values *values, struct err *err)
{
    struct buf row = {0};
    enum err_code code =
        values->tables->ops->get(values->tables, NULL, BYTES_LITERAL(VALUES_END_ROW), &row, err);
    if (!code && row.size != END_SIZE)
        code = err_set(err, ERR_CORRUPT, "row '" VALUES_END_ROW "' of the store is damaged");
    if (!code)
        values->end = (struct value_extent){get_le64(row.data), get_le64(row.data + 8)};
    buf_release(&row);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

enum err_code values_open(struct backend **ret, const struct values_options *options,
                          struct err *err)
{
    struct values *values = mem_xzalloc(sizeof *values);
    values->backend.ops = &values_ops;
    values->backend.findings = options->tables->findings;
    values->tables = options->tables;
    values->may_end_log = options->may_end_log;
    values->folder = mem_xstrdup(options->folder);
    values->collector = collector_new();
    pthread_mutex_init(&values->write_lock, NULL);
    enum err_code code = load_end(values, err);
    if (!code)
        code = value_files_open(&values->files, values->folder, values->end, err);
    if (code)
        close_values(&values->backend);
    else
        *ret = &values->backend;
    return code;
}

void values_enable(struct backend *backend)
{
    struct values *values = values_of(backend);
    if (values && !values->is_enabled)
        values->is_enabled = true;
}
