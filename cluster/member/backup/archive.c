#include "cluster/member/backup/archive.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/level.h"

#define MAGIC "concordfs backup "
#define FORMAT "1\n"
#define SUMMARY_SIZE 32
#define SIZES_SIZE 8
#define BLOCK_SIZE 512
#define ROW_SIZE_MAX RECORD_SIZE_MAX /* no row is larger than the entry that wrote it */
#define BATCH_ROWS 1024
#define BATCH_BYTES (1 * MIB)

static EVP_MD_CTX *digest_new(void)
{
    EVP_MD_CTX *digest = EVP_MD_CTX_new();
    CHECK(digest && EVP_DigestInit_ex(digest, EVP_sha256(), NULL));
    return digest;
}

static size_t padding_after(uint64_t size)
{
    return (BLOCK_SIZE - size % BLOCK_SIZE) % BLOCK_SIZE;
}

/* ---- writing ---- */

struct archive_writer {
    struct view view;
    struct view_iterator *rows; /* NULL before the first bytes */
    EVP_MD_CTX *digest;
    uint64_t size; /* written so far */
};

struct archive_writer *archive_writer_new(struct backend *backend)
{
    struct archive_writer *writer = mem_xzalloc(sizeof *writer);
    writer->view = view_open_passing(backend);
    writer->digest = digest_new();
    return writer;
}

void archive_writer_free(struct archive_writer *writer)
{
    if (!writer)
        return;
    if (writer->rows)
        view_iterator_free(writer->rows);
    view_release(&writer->view);
    EVP_MD_CTX_free(writer->digest);
    free(writer);
}

static enum err_code write_head(struct archive_writer *writer, struct buf *ret, struct err *err)
{
    struct restore_summary state;
    enum err_code code = restore_describe(&writer->view, &state, err);
    if (code)
        return code;
    buf_append(ret, BYTES_LITERAL(MAGIC FORMAT));
    buf_append_le64(ret, (uint64_t)state.revision);
    buf_append_le64(ret, (uint64_t)state.floor);
    buf_append_le64(ret, (uint64_t)state.time);
    buf_append_le64(ret, state.level);
    writer->rows = view_iterator_new(&writer->view);
    view_iterator_seek(writer->rows, BYTES_LITERAL("\0"));
    return ERR_OK;
}

static enum err_code write_rows(struct view_iterator *rows, size_t until, struct buf *ret,
                                struct err *err)
{
    for (; view_iterator_valid(rows) && ret->size < until; view_iterator_next(rows)) {
        struct bytes key = view_iterator_key(rows), value = view_iterator_value(rows);
        if (!restore_keeps_row(key))
            continue;
        buf_append_le32(ret, (uint32_t)key.size);
        buf_append_le32(ret, (uint32_t)value.size);
        buf_append(ret, key);
        buf_append(ret, value);
    }
    return view_iterator_status(rows, err);
}

static uint64_t estimate_left(const struct archive_writer *writer)
{
    struct backend *backend = writer->view.backend;
    if (!view_iterator_valid(writer->rows))
        return 0;
    if (!backend->ops->disk_size)
        return BLOCK_SIZE;
    return BLOCK_SIZE +
           backend->ops->disk_size(backend, view_iterator_key(writer->rows), BYTES_LITERAL("\xff"));
}

enum err_code archive_write(struct archive_writer *writer, size_t size, struct buf *ret,
                            uint64_t *ret_left, struct err *err)
{
    size_t begin = ret->size;
    enum err_code code = writer->rows ? ERR_OK : write_head(writer, ret, err);
    if (!code)
        code = write_rows(writer->rows, begin + size, ret, err);
    if (code)
        return code;
    writer->size += ret->size - begin;
    *ret_left = estimate_left(writer);
    if (*ret_left == 0) {
        size_t zeros = SIZES_SIZE + padding_after(writer->size + SIZES_SIZE);
        memset(buf_extend(ret, zeros), 0, zeros);
    }
    CHECK(EVP_DigestUpdate(writer->digest, ret->data + begin, ret->size - begin));
    if (*ret_left == 0)
        CHECK(EVP_DigestFinal_ex(writer->digest, buf_extend(ret, ARCHIVE_DIGEST_SIZE), NULL));
    return ERR_OK;
}

/* ---- reading ---- */

struct reader {
    FILE *file;
    EVP_MD_CTX *digest;
    uint64_t size;      /* read so far */
    struct arena arena; /* of one batch of rows */
    struct err *err;
};

static enum err_code refuse(const struct reader *reader, const char *what)
{
    return err_set(reader->err, ERR_CORRUPT,
                   "the backup is %s at byte %" PRIu64 "; use another copy", what, reader->size);
}

static enum err_code read_raw(struct reader *reader, uint8_t *to, size_t size)
{
    size_t got = fread(to, 1, size, reader->file);
    reader->size += got;
    if (got == size)
        return ERR_OK;
    return ferror(reader->file) ? err_set(reader->err, ERR_IO, "%s", strerror(errno))
                                : refuse(reader, "cut off");
}

static enum err_code read_hashed(struct reader *reader, uint8_t *to, size_t size)
{
    enum err_code code = read_raw(reader, to, size);
    if (!code)
        CHECK(EVP_DigestUpdate(reader->digest, to, size));
    return code;
}

static enum err_code read_head(struct reader *reader, struct restore_summary *ret)
{
    uint8_t head[sizeof MAGIC FORMAT - 1 + SUMMARY_SIZE] = {0};
    enum err_code code = read_hashed(reader, head, sizeof head);
    struct cursor cursor = cursor_of(bytes_of(head, sizeof head));
    if (code != ERR_IO &&
        !bytes_equal(cursor_take(&cursor, sizeof MAGIC - 1), BYTES_LITERAL(MAGIC)))
        return err_set(reader->err, ERR_INVALID,
                       "not a backup of concordfs; a snapshot of etcd is read by etcdutl");
    if (code)
        return code;
    bool is_known = bytes_equal(cursor_take(&cursor, sizeof FORMAT - 1), BYTES_LITERAL(FORMAT));
    ret->revision = (kv_rev)cursor_le64(&cursor);
    ret->floor = (kv_rev)cursor_le64(&cursor);
    ret->time = (kv_time)cursor_le64(&cursor);
    uint64_t level = cursor_le64(&cursor);
    ret->level = (unsigned)level;
    if (!is_known || level > LEVEL_KNOWN)
        return err_set(reader->err, ERR_OUTDATED,
                       "a later version of concordfs wrote this backup; use that version");
    return ERR_OK;
}

/* Reads one row into the arena. Its key is empty after the last one. */
static enum err_code read_row(struct reader *reader, struct backend_op *ret)
{
    uint8_t sizes[SIZES_SIZE];
    *ret = (struct backend_op){0};
    enum err_code code = read_hashed(reader, sizes, sizeof sizes);
    if (code || get_le64(sizes) == 0)
        return code;
    uint64_t key_size = get_le32(sizes), value_size = get_le32(sizes + 4);
    if (key_size == 0 || key_size + value_size > ROW_SIZE_MAX)
        return refuse(reader, "damaged");
    uint8_t *row = arena_alloc(&reader->arena, key_size + value_size);
    *ret = (struct backend_op){.key = bytes_of(row, key_size),
                               .value = bytes_of(row + key_size, value_size)};
    return read_hashed(reader, row, key_size + value_size);
}

static enum err_code read_batch(struct reader *reader, struct backend *backend, bool *ret_more)
{
    struct backend_op rows[BATCH_ROWS];
    size_t count = 0;
    arena_clear(&reader->arena);
    for (uint64_t until = reader->size + BATCH_BYTES;
         *ret_more && count < BATCH_ROWS && reader->size < until;) {
        enum err_code code = read_row(reader, &rows[count]);
        if (code)
            return code;
        *ret_more = rows[count].key.size > 0;
        count += *ret_more;
    }
    return backend && count ? backend->ops->write(backend, rows, count, reader->err) : ERR_OK;
}

static enum err_code read_end(struct reader *reader, uint8_t ret_digest[ARCHIVE_DIGEST_SIZE])
{
    uint8_t block[BLOCK_SIZE];
    enum err_code code = read_hashed(reader, block, padding_after(reader->size));
    if (!code)
        code = read_raw(reader, block, ARCHIVE_DIGEST_SIZE);
    if (code)
        return code;
    CHECK(EVP_DigestFinal_ex(reader->digest, ret_digest, NULL));
    if (memcmp(block, ret_digest, ARCHIVE_DIGEST_SIZE) != 0)
        return err_set(reader->err, ERR_CORRUPT,
                       "the backup is damaged: its checksum is wrong; use another copy");
    return fgetc(reader->file) == EOF ? ERR_OK : refuse(reader, "followed by other data");
}

enum err_code archive_read(FILE *file, struct backend *backend, struct archive_summary *ret,
                           struct err *err)
{
    struct reader reader = {.file = file, .digest = digest_new(), .err = err};
    struct archive_summary summary = {0};
    enum err_code code = read_head(&reader, &summary.state);
    for (bool more = true; !code && more;)
        code = read_batch(&reader, backend, &more);
    if (!code)
        code = read_end(&reader, summary.digest);
    summary.size = reader.size;
    if (!code)
        *ret = summary;
    arena_release(&reader.arena);
    EVP_MD_CTX_free(reader.digest);
    return code;
}
