#include "mvcc/backend/log_reader.h"

#include <fcntl.h>
#include <unistd.h>

#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/file_io.h"

#define BLOCK_SIZE 32768
#define FRAGMENT_HEAD 7
#define BATCH_HEAD 12 /* sequence number and count */
#define BATCH_PUT 1   /* the tag of a row; a deletion has 0, and no value */
#define CRC_MASK_DELTA 0xa282ead8u

enum fragment_kind { FRAGMENT_WHOLE = 1, FRAGMENT_FIRST, FRAGMENT_MIDDLE, FRAGMENT_LAST };

bool log_reader_load(int folder, const char *path, struct buf *ret)
{
    int fd = openat(folder, path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    int error = file_io_read_all(fd, ret);
    close(fd);
    return !error;
}

/* LevelDB rotates each checksum right by 15 bits and adds a constant before it stores it. */
uint32_t leveldb_crc_unmask(uint32_t masked)
{
    uint32_t rotated = masked - CRC_MASK_DELTA;
    return rotated >> 17 | rotated << 15;
}

static void append_fragment(struct buf *file, uint8_t kind, struct bytes payload)
{
    uint32_t crc = crc32c(crc32c(0, bytes_of(&kind, 1)), payload);
    uint8_t head[FRAGMENT_HEAD] = {[4] = (uint8_t)payload.size, (uint8_t)(payload.size >> 8), kind};
    put_le32(head, (crc >> 15 | crc << 17) + CRC_MASK_DELTA);
    buf_append(file, bytes_of(head, sizeof head));
    buf_append(file, payload);
}

void leveldb_log_encode(struct bytes record, struct buf *ret)
{
    const size_t space = BLOCK_SIZE - FRAGMENT_HEAD;
    CHECK(ret->size == 0);
    for (; record.size > space; record = bytes_skip(record, space))
        append_fragment(ret, ret->size ? FRAGMENT_MIDDLE : FRAGMENT_FIRST,
                        bytes_of(record.data, space));
    append_fragment(ret, ret->size ? FRAGMENT_LAST : FRAGMENT_WHOLE, record);
}

/* In a file with one record, each fragment begins a block. So the last fragment alone decides the
 * offset of the end, and the record can grow by the payload of whole blocks. */
size_t leveldb_log_align(size_t size_min, size_t end)
{
    size_t size = (end - FRAGMENT_HEAD) % BLOCK_SIZE; /* of the last fragment */
    while (size < size_min)
        size += BLOCK_SIZE - FRAGMENT_HEAD;
    return size;
}

/* The checksum does not cover the size, and a size that is too large looks like an unfinished
 * fragment. Returns true if the checksum fits with a smaller size. */
static bool is_whole_earlier(struct bytes fragment)
{
    uint32_t crc = 0, expected = leveldb_crc_unmask(get_le32(fragment.data));
    for (size_t i = FRAGMENT_HEAD - 1; i < fragment.size; i++) {
        crc = crc32c(crc, bytes_of(fragment.data + i, 1));
        if (crc == expected)
            return true;
    }
    return false;
}

static bool stop(struct log_reader *reader, const char *damage)
{
    reader->damage = damage;
    return false;
}

/* Reads the fragment at *offset, and moves that behind it. Returns false if it is not whole. */
static bool read_fragment(struct log_reader *reader, size_t *offset, uint8_t *ret_kind,
                          struct bytes *ret_payload)
{
    size_t space = BLOCK_SIZE - *offset % BLOCK_SIZE;
    /* A rest of the block that is too short for a head is padding. */
    reader->at = *offset + (space < FRAGMENT_HEAD ? space : 0);
    struct bytes rest = bytes_skip(reader->from, reader->at);
    if (rest.size < FRAGMENT_HEAD)
        return false;
    size_t size = (size_t)(rest.data[4] | rest.data[5] << 8);
    if (reader->at % BLOCK_SIZE + FRAGMENT_HEAD + size > BLOCK_SIZE)
        return stop(reader, "a fragment extends beyond its block");
    /* The file ends within the fragment. That is an unfinished write, unless the size is wrong. */
    if (rest.size < FRAGMENT_HEAD + size) {
        reader->has_wrong_size = is_whole_earlier(rest);
        return stop(reader, reader->has_wrong_size ? "a record has a wrong size" : NULL);
    }
    /* The checksum covers the kind, which is byte 6 of the head, and the payload. */
    if (crc32c(0, bytes_of(rest.data + 6, 1 + size)) != leveldb_crc_unmask(get_le32(rest.data)))
        return stop(reader, "a checksum does not match");
    *ret_kind = rest.data[6];
    *ret_payload = bytes_of(rest.data + FRAGMENT_HEAD, size);
    *offset = reader->at + FRAGMENT_HEAD + size;
    return true;
}

bool log_reader_next(struct log_reader *reader, struct bytes *ret_record)
{
    size_t offset = reader->end;
    uint8_t kind = 0;
    struct bytes payload = BYTES_EMPTY;
    buf_clear(&reader->record);
    for (bool is_first = true; read_fragment(reader, &offset, &kind, &payload); is_first = false) {
        bool ends = kind == (is_first ? FRAGMENT_WHOLE : FRAGMENT_LAST);
        if (!ends && kind != (is_first ? FRAGMENT_FIRST : FRAGMENT_MIDDLE))
            return stop(reader, "fragments are out of order");
        buf_append(&reader->record, payload);
        if (ends) {
            reader->end = offset;
            *ret_record = buf_bytes(&reader->record);
            return true;
        }
    }
    return false;
}

void log_reader_release(struct log_reader *reader)
{
    buf_release(&reader->record);
}

static bool find_in_batch(struct bytes batch, struct bytes key, struct buf *ret)
{
    struct cursor cursor = cursor_of(bytes_skip(batch, BATCH_HEAD));
    bool is_found = false;
    while (!cursor.failed && cursor.rest.size) {
        bool is_put = cursor_u8(&cursor) == BATCH_PUT;
        struct bytes row_key = cursor_take(&cursor, cursor_varint(&cursor));
        struct bytes value = is_put ? cursor_take(&cursor, cursor_varint(&cursor)) : BYTES_EMPTY;
        if (is_put && !cursor.failed && bytes_equal(row_key, key)) {
            buf_assign(ret, value);
            is_found = true;
        }
    }
    return is_found;
}

bool log_reader_find_last(struct bytes file, struct bytes key, struct buf *ret)
{
    struct log_reader reader = {.from = file};
    struct bytes batch = BYTES_EMPTY;
    bool is_found = false;
    while (log_reader_next(&reader, &batch))
        is_found |= find_in_batch(batch, key, ret);
    log_reader_release(&reader);
    return is_found;
}
