#include "cluster/member/backup/archive.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/net/algorithm.h"
#include "mvcc/backend/values.h"
#include "mvcc/index/index.h"
#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/level.h"

#define MAGIC "concordfs backup "
#define FORMAT "1\n"
#define SUMMARY_SIZE 32
#define ROW_KEY_SIZE_MAX RECORD_SIZE_MAX /* no key is larger than the entry that wrote it */
#define MAGIC_DAMAGE_MAX 4               /* wrong bytes with which MAGIC is still recognised */
#define BATCH_ROWS 1024
#define BATCH_BYTES (1 * MIB)

static_assert(ARCHIVE_ROWS_OFFSET == sizeof MAGIC FORMAT - 1 + SUMMARY_SIZE, "the header");

static EVP_MD_CTX *digest_new(void)
{
    EVP_MD_CTX *digest = EVP_MD_CTX_new();
    CHECK(digest && EVP_DigestInit_ex(digest, EVP_sha256(), NULL));
    return digest;
}

static size_t padding_after(uint64_t size)
{
    return (ARCHIVE_BLOCK_SIZE - size % ARCHIVE_BLOCK_SIZE) % ARCHIVE_BLOCK_SIZE;
}

static bool is_sums_row(struct bytes key)
{
    return bytes_equal(key, BYTES_LITERAL(ARCHIVE_SUMS_KEY));
}

/* ---- writing ---- */

struct archive_writer {
    struct view view;
    struct view_iterator *rows; /* NULL before the first bytes */
    EVP_MD_CTX *digest;
    uint64_t size;        /* written so far */
    uint64_t values_left; /* estimated bytes of value files that are still to be written */
    struct archive_sums sums;
    struct buf damaged; /* the key of the next row, if its value could not be read */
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
    buf_release(&writer->sums.list);
    buf_release(&writer->damaged);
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
    writer->values_left = values_disk_size(writer->view.backend);
    writer->rows = view_iterator_new(&writer->view);
    view_iterator_seek(writer->rows, BYTES_LITERAL("\0"));
    return ERR_OK;
}

void archive_encode_row(struct bytes key, struct bytes value, struct buf *ret)
{
    buf_append_le32(ret, (uint32_t)key.size);
    buf_append_le32(ret, (uint32_t)value.size);
    buf_append(ret, key);
    buf_append(ret, value);
}

static void write_row(struct archive_writer *writer, struct bytes key, struct bytes value,
                      struct buf *ret)
{
    size_t begin = ret->size;
    if (!restore_keeps_row(key) || is_sums_row(key))
        return;
    archive_encode_row(key, value, ret);
    archive_sums_add(&writer->sums, bytes_skip(buf_bytes(ret), begin));
    if (value.size >= VALUES_SIZE_MIN && value.size <= writer->values_left)
        writer->values_left -= value.size;
}

/* Writes the row whose value was damaged, and moves the iterator behind it. The backup's
 * snapshot still has the damaged copy, so the value is read from the current store. That is
 * correct because a value row never changes. */
static enum err_code write_repaired(struct archive_writer *writer, struct buf *ret, struct err *err)
{
    struct backend *backend = writer->view.backend;
    struct buf *key = &writer->damaged, value = {0};
    enum err_code code = backend->ops->get(backend, NULL, buf_bytes(key), &value, err);
    if (!code) {
        write_row(writer, buf_bytes(key), buf_bytes(&value), ret);
        buf_append_u8(key, 0);
        view_iterator_seek(writer->rows, buf_bytes(key));
        buf_clear(key);
    }
    buf_release(&value);
    if (code == ERR_NOT_FOUND)
        return err_set(err, ERR_BUSY,
                       "a damaged value was compacted during the backup; save the backup again");
    return code;
}

static enum err_code write_next(struct archive_writer *writer, struct buf *ret, struct err *err)
{
    struct bytes key = view_iterator_key(writer->rows), value = view_iterator_value(writer->rows);
    enum err_code code = value.size ? ERR_OK : view_iterator_status(writer->rows, err);
    if (code && key.size == VALUE_ROW_SIZE && key.data[0] == COLUMN_VALUE) {
        buf_assign(&writer->damaged, key);
        return write_repaired(writer, ret, err);
    }
    if (!code) {
        write_row(writer, key, value, ret);
        view_iterator_next(writer->rows);
    }
    return code;
}

static enum err_code write_rows(struct archive_writer *writer, size_t until, struct buf *ret,
                                struct err *err)
{
    enum err_code code = writer->damaged.size ? write_repaired(writer, ret, err) : ERR_OK;
    while (!code && view_iterator_valid(writer->rows) && ret->size < until)
        code = write_next(writer, ret, err);
    return code ? code : view_iterator_status(writer->rows, err);
}

/* Returns 0 only after the last row. ARCHIVE_BLOCK_SIZE keeps every other estimate above that. */
static uint64_t estimate_left(const struct archive_writer *writer)
{
    struct backend *backend = writer->view.backend;
    if (!view_iterator_valid(writer->rows))
        return 0;
    if (!backend->ops->disk_size)
        return ARCHIVE_BLOCK_SIZE;
    return ARCHIVE_BLOCK_SIZE + writer->values_left +
           backend->ops->disk_size(backend, view_iterator_key(writer->rows), BYTES_LITERAL("\xff"));
}

enum err_code archive_write(struct archive_writer *writer, size_t size, struct buf *ret,
                            uint64_t *ret_left, struct err *err)
{
    size_t begin = ret->size;
    enum err_code code = writer->rows ? ERR_OK : write_head(writer, ret, err);
    if (!code)
        code = write_rows(writer, begin + size, ret, err);
    *ret_left = code ? ARCHIVE_BLOCK_SIZE + writer->values_left : estimate_left(writer);
    if (*ret_left == 0)
        archive_encode_row(BYTES_LITERAL(ARCHIVE_SUMS_KEY), archive_sums_finish(&writer->sums),
                           ret);
    CHECK(code || ret->size > begin);
    writer->size += ret->size - begin;
    if (*ret_left == 0) {
        size_t zeros = ARCHIVE_SIZES_SIZE + padding_after(writer->size + ARCHIVE_SIZES_SIZE);
        memset(buf_extend(ret, zeros), 0, zeros);
    }
    if (ret->size > begin)
        CHECK(EVP_DigestUpdate(writer->digest, ret->data + begin, ret->size - begin));
    if (*ret_left == 0)
        CHECK(EVP_DigestFinal_ex(writer->digest, buf_extend(ret, ARCHIVE_DIGEST_SIZE), NULL));
    return code;
}

/* ---- reading ---- */

struct archive_input {
    FILE *file;
    EVP_MD_CTX *digest;
    uint64_t size;      /* read so far */
    struct arena arena; /* of one batch of rows */
    struct buf large;   /* a row of more than BATCH_BYTES, which is the last of its batch */
    struct restore_counts counts;
    struct err *err;
};

static enum err_code refuse(const struct archive_input *reader, const char *what)
{
    return err_set(reader->err, ERR_CORRUPT,
                   "the backup is %s at byte %" PRIu64 "; use another copy", what, reader->size);
}

static enum err_code read_raw(struct archive_input *reader, uint8_t *to, size_t size)
{
    size_t got = fread(to, 1, size, reader->file);
    reader->size += got;
    if (got == size)
        return ERR_OK;
    return ferror(reader->file) ? err_set(reader->err, ERR_IO, "%s", strerror(errno))
                                : refuse(reader, "cut off or damaged");
}

static enum err_code read_hashed(struct archive_input *reader, uint8_t *to, size_t size)
{
    enum err_code code = read_raw(reader, to, size);
    if (!code)
        CHECK(EVP_DigestUpdate(reader->digest, to, size));
    return code;
}

/* Reads the rest of the file, whatever its format. Returns true if it ends with its checksum. */
static bool has_checksum(struct archive_input *reader)
{
    /* The last ARCHIVE_DIGEST_SIZE bytes are always held back at the start of block, unhashed,
     * because they may be the checksum. */
    uint8_t block[ARCHIVE_DIGEST_SIZE + 16 * ARCHIVE_BLOCK_SIZE], digest[ARCHIVE_DIGEST_SIZE];
    size_t got = fread(block, 1, ARCHIVE_DIGEST_SIZE, reader->file);
    while (got) {
        reader->size += got;
        got =
            fread(block + ARCHIVE_DIGEST_SIZE, 1, sizeof block - ARCHIVE_DIGEST_SIZE, reader->file);
        CHECK(EVP_DigestUpdate(reader->digest, block, got));
        memmove(block, block + got, ARCHIVE_DIGEST_SIZE);
    }
    CHECK(EVP_DigestFinal_ex(reader->digest, digest, NULL));
    return reader->size % ARCHIVE_BLOCK_SIZE == ARCHIVE_DIGEST_SIZE &&
           memcmp(block, digest, sizeof digest) == 0;
}

static enum err_code refuse_head(const struct archive_input *reader)
{
    if (ferror(reader->file))
        return err_set(reader->err, ERR_IO, "%s", strerror(errno));
    return err_set(reader->err, ERR_CORRUPT,
                   "the backup is damaged in its header; use another copy");
}

static size_t count_magic_errors(struct bytes head)
{
    size_t count = 0;
    for (size_t i = 0; i < head.size && i < sizeof MAGIC - 1; i++)
        count += head.data[i] != (uint8_t)MAGIC[i];
    return count;
}

/* Returns the program that has compressed or encrypted the file, or NULL if none is recognised. */
static const char *find_wrapper(struct bytes head)
{
    static const struct {
        const char *magic, *program;
    } wrappers[] = {
        {"\x1f\x8b", "gzip"},    {"\x28\xb5\x2f\xfd", "zstd"}, {"\3757zXZ", "xz"},
        {"BZh", "bzip2"},        {"age-encryption", "age"},    {"-----BEGIN PGP", "gpg"},
        {"Salted__", "openssl"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(wrappers); i++)
        if (bytes_starts_with(head, bytes_of_text(wrappers[i].magic)))
            return wrappers[i].program;
    return NULL;
}

/* Refuses a file that does not begin with MAGIC. It counts as a damaged backup if most of MAGIC
 * is there, or if it has the size of one and its checksum is wrong. A character device is not
 * read to its end, because it may have none. */
static enum err_code refuse_magic(struct archive_input *reader, struct bytes head)
{
    struct stat status;
    const char *wrapper = find_wrapper(head);
    if (wrapper)
        return err_set(
            reader->err, ERR_INVALID,
            "not a backup of concordfs, but the output of %s; decompress or decrypt it first",
            wrapper);
    bool is_device = fstat(fileno(reader->file), &status) == 0 && S_ISCHR(status.st_mode);
    if ((head.size >= sizeof MAGIC && count_magic_errors(head) <= MAGIC_DAMAGE_MAX) ||
        (!is_device && !has_checksum(reader) && reader->size > ARCHIVE_BLOCK_SIZE &&
         reader->size % ARCHIVE_BLOCK_SIZE == ARCHIVE_DIGEST_SIZE))
        return refuse_head(reader);
    return err_set(reader->err, ERR_INVALID,
                   "not a backup of concordfs; if it is compressed or encrypted, decompress or "
                   "decrypt it first; a snapshot of etcd is read by etcdutl");
}

static enum err_code read_head(struct archive_input *reader, struct restore_summary *ret)
{
    uint8_t head[ARCHIVE_ROWS_OFFSET] = {0};
    enum err_code code = read_hashed(reader, head, sizeof head);
    struct bytes got = bytes_of(head, reader->size);
    if (code != ERR_IO && (!got.size || count_magic_errors(got)))
        return refuse_magic(reader, got);
    if (code)
        return code;
    struct cursor cursor = cursor_of(bytes_skip(got, sizeof MAGIC - 1));
    bool is_known = bytes_equal(cursor_take(&cursor, sizeof FORMAT - 1), BYTES_LITERAL(FORMAT));
    ret->revision = (kv_rev)cursor_le64(&cursor);
    ret->floor = (kv_rev)cursor_le64(&cursor);
    ret->time = (kv_time)cursor_le64(&cursor);
    uint64_t level = cursor_le64(&cursor);
    ret->level = (unsigned)level;
    if (is_known && level <= LEVEL_KNOWN)
        return ERR_OK;
    /* The format or level is unknown. The checksum tells a later version from a damaged header. */
    if (!has_checksum(reader))
        return refuse_head(reader);
    return err_set(reader->err, ERR_OUTDATED,
                   "a later version of concordfs wrote this backup; use that version");
}

/* A value has no useful limit: the row of a role holds all its permissions. The size may be
 * damaged, so memory is allocated only for bytes that arrive. */
static enum err_code read_large(struct archive_input *reader, uint64_t size)
{
    enum err_code code = ERR_OK;
    buf_clear(&reader->large);
    while (!code && size) {
        size_t part = size < BATCH_BYTES ? (size_t)size : BATCH_BYTES;
        code = read_hashed(reader, buf_extend(&reader->large, part), part);
        size -= part;
    }
    return code;
}

/* Reads one row, which lives until the next batch. Its key is empty after the last one. */
static enum err_code read_row(struct archive_input *reader, struct backend_op *ret)
{
    uint8_t sizes[ARCHIVE_SIZES_SIZE];
    *ret = (struct backend_op){0};
    enum err_code code = read_hashed(reader, sizes, sizeof sizes);
    if (code || get_le64(sizes) == 0)
        return code;
    uint64_t key_size = get_le32(sizes), value_size = get_le32(sizes + 4);
    if (key_size == 0 || key_size > ROW_KEY_SIZE_MAX)
        return refuse(reader, "damaged");
    uint64_t size = key_size + value_size;
    uint8_t *row = size > BATCH_BYTES ? NULL : arena_alloc(&reader->arena, size);
    code = row ? read_hashed(reader, row, size) : read_large(reader, size);
    if (code)
        return code;
    row = row ? row : reader->large.data;
    *ret = (struct backend_op){.key = bytes_of(row, key_size),
                               .value = bytes_of(row + key_size, value_size)};
    return ERR_OK;
}

static enum err_code read_batch(struct archive_input *reader, struct backend *backend,
                                bool *ret_more)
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
        if (!*ret_more || is_sums_row(rows[count].key))
            continue;
        restore_count_row(rows[count].key, rows[count].value, &reader->counts);
        count++;
    }
    return backend && count ? backend->ops->write(backend, rows, count, reader->err) : ERR_OK;
}

static enum err_code read_end(struct archive_input *reader, uint8_t ret_digest[ARCHIVE_DIGEST_SIZE])
{
    uint8_t block[ARCHIVE_BLOCK_SIZE];
    struct stat status;
    enum err_code code = read_hashed(reader, block, padding_after(reader->size));
    if (!code)
        code = read_raw(reader, block, ARCHIVE_DIGEST_SIZE);
    if (code)
        return code;
    CHECK(EVP_DigestFinal_ex(reader->digest, ret_digest, NULL));
    if (memcmp(block, ret_digest, ARCHIVE_DIGEST_SIZE) != 0)
        return err_set(reader->err, ERR_CORRUPT,
                       "the backup is damaged: its checksum is wrong; use another copy");
    if (fstat(fileno(reader->file), &status) == 0 && S_ISBLK(status.st_mode))
        return ERR_OK;
    return fgetc(reader->file) == EOF ? ERR_OK : refuse(reader, "followed by other data");
}

enum err_code archive_read(FILE *file, struct backend *backend, struct archive_summary *ret,
                           struct err *err)
{
    enum err_code code = algorithm_require_digest("SHA256", err);
    if (code)
        return code;
    struct archive_input reader = {.file = file, .digest = digest_new(), .err = err};
    struct archive_summary summary = {0};
    code = read_head(&reader, &summary.state);
    values_enable(backend); /* a restored cluster begins at the highest level */
    for (bool more = true; !code && more;)
        code = read_batch(&reader, backend, &more);
    if (!code)
        code = read_end(&reader, summary.digest);
    summary.size = reader.size;
    summary.counts = reader.counts;
    if (!code)
        *ret = summary;
    arena_release(&reader.arena);
    buf_release(&reader.large);
    EVP_MD_CTX_free(reader.digest);
    return code;
}

bool archive_peek(FILE *file, struct restore_summary *ret)
{
    struct stat status;
    return fstat(fileno(file), &status) == 0 && S_ISREG(status.st_mode) &&
           status.st_size % ARCHIVE_BLOCK_SIZE == ARCHIVE_DIGEST_SIZE &&
           archive_read_header(file, ret);
}

bool archive_read_header(FILE *file, struct restore_summary *ret)
{
    if (algorithm_require_digest("SHA256", NULL) != ERR_OK)
        return false;
    struct archive_input reader = {.file = file, .digest = digest_new()};
    enum err_code code = read_head(&reader, ret);
    EVP_MD_CTX_free(reader.digest);
    return code == ERR_OK;
}

/* ---- checksums of segments ---- */

#define SUMS_MAGIC "sums"
#define FOOTER_SIZE 12
#define TAIL_SIZE (FOOTER_SIZE + ARCHIVE_SIZES_SIZE + ARCHIVE_BLOCK_SIZE)
/* Segments grow with the file, so that the list of 100 GiB has about 1 MiB at most. */
#define SEGMENT_BYTES (2 * KIB)
#define SEGMENT_GROWTH 8192

void archive_sums_add(struct archive_sums *sums, struct bytes row)
{
    struct buf *list = &sums->list;
    uint8_t column = row.data[ARCHIVE_SIZES_SIZE];
    uint8_t *sum = list->size ? list->data + list->size - ARCHIVE_SUM_SIZE : NULL;
    if (!sum || column != sums->column ||
        get_le32(sum) + row.size > SEGMENT_BYTES + sums->size / SEGMENT_GROWTH)
        sum = memset(buf_extend(list, ARCHIVE_SUM_SIZE), 0, ARCHIVE_SUM_SIZE);
    put_le32(sum, get_le32(sum) + (uint32_t)row.size);
    put_le32(sum + 4, crc32c(get_le32(sum + 4), row));
    sums->size += row.size;
    sums->column = column;
}

struct bytes archive_sums_finish(struct archive_sums *sums)
{
    uint32_t crc = crc32c(0, buf_bytes(&sums->list));
    buf_append_le32(&sums->list, (uint32_t)(sums->list.size / ARCHIVE_SUM_SIZE));
    buf_append_le32(&sums->list, crc);
    buf_append(&sums->list, BYTES_LITERAL(SUMS_MAGIC));
    return buf_bytes(&sums->list);
}

/* Reads the list if footer, which is at the offset end of the file, is an intact one. The sizes
 * of the segments must add up to the place of the list, or it is the list of another backup. */
static bool read_list(int fd, const uint8_t *footer, uint64_t end, struct buf *ret)
{
    uint64_t size = (uint64_t)get_le32(footer) * ARCHIVE_SUM_SIZE;
    if (memcmp(footer + 8, SUMS_MAGIC, strlen(SUMS_MAGIC)) != 0 || size == 0 || size > end ||
        pread(fd, buf_extend(ret, size), size, (off_t)(end - size)) != (ssize_t)size ||
        crc32c(0, buf_bytes(ret)) != get_le32(footer + 4))
        return false;
    uint64_t offset = ARCHIVE_ROWS_OFFSET + ARCHIVE_SIZES_SIZE + strlen(ARCHIVE_SUMS_KEY);
    for (size_t at = 0; at < size; at += ARCHIVE_SUM_SIZE)
        offset += get_le32(ret->data + at);
    return offset == end - size;
}

/* The padding behind the footer has an unknown size, so each offset is tried, from the end. */
void archive_sums_read(int fd, uint64_t file_size, struct buf *ret)
{
    uint8_t tail[TAIL_SIZE + ARCHIVE_DIGEST_SIZE];
    uint64_t start = file_size > sizeof tail ? file_size - sizeof tail : 0;
    ssize_t at = pread(fd, tail, sizeof tail, (off_t)start) - FOOTER_SIZE;
    for (; at >= 0 && !read_list(fd, tail + at, start + (uint64_t)at, ret); at--)
        buf_clear(ret);
}
