#include "cluster/member/backup/archive_backend.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/mem.h"

#define BLOCK_BYTES (8 * KIB) /* a larger row is a block of its own */

struct block {
    struct bytes first_key;
    uint64_t offset, size;
    uint32_t crc;
    enum row_trust trust;
    const uint8_t *rebuilt; /* the row, if it is ROW_REBUILT */
};

struct archive_backend {
    struct backend backend;
    FILE *file;
    struct buf blocks; /* of struct block, in the order of the file */
    struct arena keys;
    struct buf last_key; /* while the index is built */
    uint64_t doubts;
};

static struct archive_backend *archive_of(struct backend *backend)
{
    return container_of(backend, struct archive_backend, backend);
}

static size_t block_count(const struct archive_backend *archive)
{
    return archive->blocks.size / sizeof(struct block);
}

static struct block *block_at(const struct archive_backend *archive, size_t index)
{
    CHECK(index < block_count(archive));
    return (struct block *)(void *)archive->blocks.data + index;
}

/* ---- building the index ---- */

static void index_row(struct archive_backend *archive, const struct backend_op *row)
{
    uint8_t sizes[ARCHIVE_SIZES_SIZE];
    uint64_t size = sizeof sizes + row->key.size + row->value.size;
    size_t count = block_count(archive);
    struct block *block = count ? block_at(archive, count - 1) : NULL;
    if (!block || block->size + size > BLOCK_BYTES) {
        struct block next = {.first_key = arena_copy(&archive->keys, row->key),
                             .offset = block ? block->offset + block->size : ARCHIVE_ROWS_OFFSET};
        buf_append(&archive->blocks, bytes_of(&next, sizeof next));
        block = block_at(archive, count);
    }
    put_le32(sizes, (uint32_t)row->key.size);
    put_le32(sizes + 4, (uint32_t)row->value.size);
    block->crc = crc32c(block->crc, bytes_of(sizes, sizeof sizes));
    block->crc = crc32c(crc32c(block->crc, row->key), row->value);
    block->size += size;
}

static enum err_code index_rows(struct backend *backend, const struct backend_op *rows,
                                size_t count, struct err *err)
{
    struct archive_backend *archive = archive_of(backend);
    for (size_t i = 0; i < count; i++) {
        if (bytes_compare(buf_bytes(&archive->last_key), rows[i].key) >= 0)
            return err_set(err, ERR_CORRUPT,
                           "the backup is damaged: its rows are out of order; use another copy");
        buf_assign(&archive->last_key, rows[i].key);
        index_row(archive, &rows[i]);
    }
    return ERR_OK;
}

void archive_backend_add(struct backend *backend, uint64_t offset, struct bytes row,
                         enum row_trust trust)
{
    struct archive_backend *archive = archive_of(backend);
    struct bytes key = bytes_of(row.data + ARCHIVE_SIZES_SIZE, get_le32(row.data));
    CHECK(ARCHIVE_SIZES_SIZE + key.size <= row.size);
    struct block block = {
        arena_copy(&archive->keys, key), offset, row.size, crc32c(0, row), trust, NULL};
    if (trust == ROW_REBUILT)
        block.rebuilt = arena_copy(&archive->keys, row).data;
    buf_append(&archive->blocks, bytes_of(&block, sizeof block));
}

static int compare_blocks(const void *left, const void *right)
{
    const struct block *a = left, *b = right;
    int order = bytes_compare(a->first_key, b->first_key);
    return order ? order : (int)a->trust - (int)b->trust;
}

void archive_backend_sort(struct backend *backend)
{
    struct archive_backend *archive = archive_of(backend);
    size_t count = block_count(archive), kept = 1;
    if (!count)
        return;
    struct block *blocks = block_at(archive, 0);
    qsort(blocks, count, sizeof *blocks, compare_blocks);
    for (size_t i = 1; i < count; i++)
        if (!bytes_equal(blocks[i].first_key, blocks[kept - 1].first_key))
            blocks[kept++] = blocks[i];
    archive->blocks.size = kept * sizeof *blocks;
}

uint64_t archive_backend_doubts(struct backend *backend)
{
    return archive_of(backend)->doubts;
}

/* ---- iterators ---- */

struct archive_iterator {
    struct backend_iterator iterator;
    struct archive_backend *archive;
    size_t block;          /* whose rows are loaded */
    struct buf rows;       /* empty: none are */
    size_t at, end;        /* of the current row in them */
    struct backend_op row; /* its key is empty if there is none */
    struct err failure;
};

static struct archive_iterator *iterator_of(const struct backend_iterator *iterator)
{
    return container_of(iterator, struct archive_iterator, iterator);
}

static enum err_code read_block(int fd, const struct block *block, struct buf *ret, struct err *err)
{
    buf_reserve(ret, block->size);
    if (block->rebuilt)
        buf_append(ret, bytes_of(block->rebuilt, block->size));
    for (ssize_t got = 1; got > 0 && ret->size < block->size; ret->size += (size_t)got) {
        got = pread(fd, ret->data + ret->size, block->size - ret->size,
                    (off_t)(block->offset + ret->size));
        if (got < 0)
            return err_set(err, ERR_IO, "cannot read the backup: %s", strerror(errno));
    }
    if (ret->size == block->size && crc32c(0, buf_bytes(ret)) == block->crc)
        return ERR_OK;
    return err_set(err, ERR_CORRUPT, "the backup has changed at byte %" PRIu64 " since it was read",
                   block->offset);
}

/* Leaves the iterator without a row. Returns false if there is no such block, or on an error. */
static bool load_block(struct archive_iterator *self, size_t index)
{
    self->row = (struct backend_op){0};
    if (self->failure.code || index >= block_count(self->archive))
        return false;
    if (self->rows.size && self->block == index)
        return true;
    buf_clear(&self->rows);
    self->block = index;
    return read_block(fileno(self->archive->file), block_at(self->archive, index), &self->rows,
                      &self->failure) == ERR_OK;
}

static void move_to(struct archive_iterator *self, size_t at)
{
    struct cursor cursor = cursor_of(bytes_skip(buf_bytes(&self->rows), at));
    uint32_t key_size = cursor_le32(&cursor), value_size = cursor_le32(&cursor);
    self->row.key = cursor_take(&cursor, key_size);
    self->row.value = cursor_take(&cursor, value_size);
    self->at = at;
    self->end = self->rows.size - cursor.rest.size;
    if (cursor.failed || !key_size) {
        self->row = (struct backend_op){0};
        err_set(&self->failure, ERR_CORRUPT, "the backup has changed since it was read");
    }
}

static bool iterator_valid(const struct backend_iterator *iterator)
{
    return iterator_of(iterator)->row.key.size > 0;
}

/* Moves to the row of the loaded block that ends at end. */
static void move_before(struct archive_iterator *self, size_t end)
{
    for (move_to(self, 0); iterator_valid(&self->iterator) && self->end < end;)
        move_to(self, self->end);
}

static void iterator_next(struct backend_iterator *iterator)
{
    struct archive_iterator *self = iterator_of(iterator);
    CHECK(iterator_valid(iterator));
    if (self->end < self->rows.size)
        move_to(self, self->end);
    else if (load_block(self, self->block + 1))
        move_to(self, 0);
}

static void iterator_previous(struct backend_iterator *iterator)
{
    struct archive_iterator *self = iterator_of(iterator);
    CHECK(iterator_valid(iterator));
    if (self->at > 0)
        move_before(self, self->at);
    else if (load_block(self, self->block ? self->block - 1 : SIZE_MAX))
        move_before(self, self->rows.size);
}

/* Returns the last block that does not begin after key, or the first one. */
static size_t find_block(const struct archive_backend *archive, struct bytes key)
{
    size_t low = 0;
    for (size_t high = block_count(archive); high - low > 1;) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(block_at(archive, middle)->first_key, key) <= 0)
            low = middle;
        else
            high = middle;
    }
    return low;
}

static void iterator_seek(struct backend_iterator *iterator, struct bytes key)
{
    struct archive_iterator *self = iterator_of(iterator);
    if (load_block(self, find_block(self->archive, key)))
        move_to(self, 0);
    while (iterator_valid(iterator) && bytes_compare(self->row.key, key) < 0)
        iterator_next(iterator);
    if (!iterator_valid(iterator))
        return;
    /* The result is in doubt if this row is unverified, or if the wanted key may have been among
     * the rows that were lost just before it. */
    enum row_trust trust = block_at(self->archive, self->block)->trust;
    if (trust >= ROW_REBUILT || (trust == ROW_AFTER_DAMAGE && !bytes_equal(self->row.key, key)))
        self->archive->doubts++;
}

static void iterator_seek_last(struct backend_iterator *iterator)
{
    struct archive_iterator *self = iterator_of(iterator);
    size_t count = block_count(self->archive);
    if (load_block(self, count ? count - 1 : SIZE_MAX))
        move_before(self, self->rows.size);
}

static struct bytes iterator_key(const struct backend_iterator *iterator)
{
    return iterator_of(iterator)->row.key;
}

static struct bytes iterator_value(const struct backend_iterator *iterator)
{
    return iterator_of(iterator)->row.value;
}

static enum err_code iterator_status(const struct backend_iterator *iterator, struct err *err)
{
    const struct err *failure = &iterator_of(iterator)->failure;
    if (failure->code && err)
        *err = *failure;
    return failure->code;
}

static void iterator_free(struct backend_iterator *iterator)
{
    buf_release(&iterator_of(iterator)->rows);
    free(iterator_of(iterator));
}

static struct backend_iterator *iterator_new(struct backend *backend,
                                             const struct backend_snapshot *snapshot)
{
    static const struct backend_iterator_ops ops = {.seek = iterator_seek,
                                                    .seek_last = iterator_seek_last,
                                                    .next = iterator_next,
                                                    .previous = iterator_previous,
                                                    .valid = iterator_valid,
                                                    .key = iterator_key,
                                                    .value = iterator_value,
                                                    .status = iterator_status,
                                                    .free = iterator_free};
    struct archive_iterator *self = mem_xzalloc(sizeof *self);
    (void)snapshot;
    self->iterator.ops = &ops;
    self->archive = archive_of(backend);
    return &self->iterator;
}

/* ---- the backend ---- */

static enum err_code get(struct backend *backend, const struct backend_snapshot *snapshot,
                         struct bytes key, struct buf *ret, struct err *err)
{
    struct backend_iterator *iterator = iterator_new(backend, snapshot);
    iterator_seek(iterator, key);
    enum err_code code = iterator_status(iterator, err);
    if (iterator_valid(iterator) && bytes_equal(iterator_key(iterator), key))
        buf_append(ret, iterator_value(iterator));
    else if (!code)
        code = ERR_NOT_FOUND;
    iterator_free(iterator);
    return code;
}

static enum err_code refuse_write(struct backend *backend, const struct backend_op *rows,
                                  size_t count, struct err *err)
{
    (void)backend, (void)rows, (void)count;
    return err_set(err, ERR_READ_ONLY, "a backup cannot be changed");
}

/* Nothing changes, so a snapshot has no state. */
static struct backend_snapshot *snapshot_new(struct backend *backend, bool passing)
{
    (void)passing;
    return (struct backend_snapshot *)backend;
}

static void snapshot_free(struct backend *backend, struct backend_snapshot *snapshot)
{
    (void)backend, (void)snapshot;
}

static void close_backend(struct backend *backend)
{
    struct archive_backend *archive = archive_of(backend);
    fclose(archive->file);
    buf_release(&archive->blocks);
    buf_release(&archive->last_key);
    arena_release(&archive->keys);
    free(archive);
}

struct backend *archive_backend_new(FILE *file)
{
    static const struct backend_ops reading = {.get = get,
                                               .write = refuse_write,
                                               .snapshot_new = snapshot_new,
                                               .snapshot_free = snapshot_free,
                                               .iterator_new = iterator_new,
                                               .close = close_backend};
    struct archive_backend *archive = mem_xalloc(sizeof *archive);
    *archive = (struct archive_backend){.backend.ops = &reading, .file = file};
    return &archive->backend;
}

static bool is_in_doubt(struct backend *backend, struct bytes key)
{
    uint64_t doubts = archive_backend_doubts(backend);
    struct backend_iterator *iterator = iterator_new(backend, NULL);
    iterator_seek(iterator, key);
    bool is_past_end = !iterator_valid(iterator);
    iterator_free(iterator);
    return is_past_end || archive_backend_doubts(backend) != doubts;
}

/* Adds those of the rebuilt rows whose place in the file is damaged. A row that is verified as
 * absent stays absent, because the deletion of its key may be what was lost. */
static enum err_code add_rebuilt(struct backend *backend, const struct backend_op *rows,
                                 size_t count, struct err *err)
{
    struct buf wanted = {0}, row = {0};
    (void)err;
    for (size_t i = 0; i < count; i++) /* while the blocks are sorted */
        buf_append_u8(&wanted, is_in_doubt(backend, rows[i].key));
    for (size_t i = 0; i < count; i++) {
        if (!wanted.data[i])
            continue;
        buf_clear(&row);
        archive_encode_row(rows[i].key, rows[i].value, &row);
        archive_backend_add(backend, 0, buf_bytes(&row), ROW_REBUILT);
    }
    archive_backend_sort(backend);
    buf_release(&wanted);
    buf_release(&row);
    return ERR_OK;
}

enum err_code archive_backend_rebuild(struct backend *backend, const struct restore_summary *header,
                                      struct err *err)
{
    const struct backend_ops *reading = backend->ops;
    /* restore_rebuild_rows delivers its rows by writing them, so writes are redirected
     * meanwhile. */
    struct backend_ops rebuilding = *reading;
    rebuilding.write = add_rebuilt;
    backend->ops = &rebuilding;
    enum err_code code = restore_rebuild_rows(backend, header, err);
    backend->ops = reading;
    return code;
}

enum err_code archive_open_backend(FILE *file, struct backend **ret,
                                   struct archive_summary *ret_summary, struct err *err)
{
    /* archive_read verifies the file and writes each row to the backend, which only indexes it. */
    static const struct backend_ops indexing = {.write = index_rows};
    struct backend *backend = archive_backend_new(file);
    const struct backend_ops *reading = backend->ops;
    backend->ops = &indexing;
    enum err_code code = archive_read(file, backend, ret_summary, err);
    backend->ops = reading;
    if (code)
        backend_close(backend);
    else
        *ret = backend;
    return code;
}

enum err_code archive_open_store(FILE *file, struct store **ret,
                                 struct archive_summary *ret_summary, struct err *err)
{
    struct backend *backend = NULL;
    enum err_code code = archive_open_backend(file, &backend, ret_summary, err);
    return code ? code : restore_open_read_only(backend, ret, err);
}
