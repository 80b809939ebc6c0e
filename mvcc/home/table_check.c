/* From LevelDB's doc/table_format.md, and snappy's format_description.txt:
 *
 *     data blocks, filter block, list of filters, index, footer
 *
 *     block    content, compression (1: 0 none, 1 snappy), masked crc32c of both (4)
 *     footer   handles of the list and of the index, zeros up to 40 bytes, magic number (8)
 *     handle   offset and size of a block's content, varints
 *
 * The list and the index consist of entries, whose values are the handles of all other blocks:
 *
 *     entries: shared, key size, value size (varints), key, value; restarts (4 each), count (4)
 */
#include "mvcc/home/table_check.h"

#include <inttypes.h>

#include "mvcc/backend/log_reader.h"
#include "proto/base/crc32c.h"

#define FOOTER_SIZE 48
#define MAGIC 0xdb4775248b80fb57u
#define TRAILER_SIZE 5

enum compression { COMPRESSION_NONE, COMPRESSION_SNAPPY };
enum element { ELEMENT_LITERAL, ELEMENT_COPY_1, ELEMENT_COPY_2, ELEMENT_COPY_4 };

/* ---- snappy ---- */

static size_t take_number(struct cursor *from, size_t size)
{
    size_t number = 0;
    for (size_t i = 0; i < size; i++)
        number |= (size_t)cursor_u8(from) << 8 * i;
    return number;
}

/* Decodes one element. The two low bits of its tag are the kind, and the other six are the size
 * minus 1. A literal has its bytes inline; a copy repeats output from distance bytes back. Two
 * forms differ:
 *
 *   - In a literal, the sizes 61 to 64 mean that the size minus 1 follows, in 1 to 4 bytes.
 *   - ELEMENT_COPY_1 has 3 bits for the size minus 4, and then the top 3 bits of the distance.
 */
static bool expand_element(struct cursor *from, struct buf *to)
{
    uint8_t tag = cursor_u8(from);
    size_t size = (size_t)(tag >> 2) + 1, distance;
    if ((tag & 3) == ELEMENT_LITERAL) {
        buf_append(to, cursor_take(from, size > 60 ? take_number(from, size - 60) + 1 : size));
        return !from->failed;
    }
    if ((tag & 3) == ELEMENT_COPY_1) {
        size = 4 + (size_t)(tag >> 2 & 7);
        distance = (size_t)(tag >> 5) << 8 | cursor_u8(from);
    } else {
        distance = take_number(from, (tag & 3) == ELEMENT_COPY_2 ? 2 : 4);
    }
    if (from->failed || !distance || distance > to->size)
        return false;
    uint8_t *place = buf_extend(to, size);
    const uint8_t *source = place - distance;
    for (size_t i = 0; i < size; i++) /* they may overlap */
        place[i] = source[i];
    return true;
}

static bool expand(struct bytes compressed, struct buf *ret)
{
    struct cursor from = cursor_of(compressed);
    uint64_t size = cursor_varint(&from);
    while (!from.failed && from.rest.size)
        if (!expand_element(&from, ret))
            return false;
    return !from.failed && ret->size == size;
}

/* ---- blocks ---- */

struct block {
    uint64_t offset;
    struct bytes content;
    uint8_t compression;
};

static enum err_code fail_block(uint64_t offset, const char *why, struct err *err)
{
    return err_set(err, ERR_CORRUPT, "the block at byte %" PRIu64 " %s", offset, why);
}

/* Takes a handle, and verifies its block. */
static enum err_code check_block(struct bytes file, struct cursor *handle, struct block *ret,
                                 struct err *err)
{
    uint64_t offset = cursor_varint(handle), size = cursor_varint(handle);
    if (handle->failed || offset > file.size || size > file.size ||
        offset + size + TRAILER_SIZE > file.size)
        return fail_block(offset, "is outside the file", err);
    const uint8_t *start = file.data + offset;
    if (crc32c(0, bytes_of(start, size + 1)) != leveldb_crc_unmask(get_le32(start + size + 1)))
        return fail_block(offset, "has a wrong checksum", err);
    *ret = (struct block){offset, bytes_of(start, size), start[size]};
    return ERR_OK;
}

/* Verifies each block that index names. The restarts at its end and the keys are skipped. */
static enum err_code check_entries(struct bytes file, const struct block *index, struct err *err)
{
    struct bytes content = index->content;
    uint64_t restarts = content.size >= 4 ? get_le32(content.data + content.size - 4) : 0;
    if (4 * (restarts + 1) > content.size)
        return fail_block(index->offset, "is not a valid index", err);
    struct cursor entries = cursor_of(bytes_of(content.data, content.size - 4 * (restarts + 1)));
    enum err_code code = ERR_OK;
    while (!code && entries.rest.size) {
        struct block block;
        (void)cursor_varint(&entries);
        uint64_t key_size = cursor_varint(&entries), value_size = cursor_varint(&entries);
        (void)cursor_take(&entries, key_size);
        struct cursor handle = cursor_of(cursor_take(&entries, value_size));
        code = entries.failed ? fail_block(index->offset, "is not a valid index", err)
                              : check_block(file, &handle, &block, err);
    }
    return code;
}

/* Takes the handle of the index or the list, and verifies it with all blocks that it names. */
static enum err_code check_index(struct bytes file, struct cursor *handle, struct err *err)
{
    struct block index = {0};
    struct buf expanded = {0};
    enum err_code code = check_block(file, handle, &index, err);
    if (!code && index.compression != COMPRESSION_NONE) {
        if (index.compression != COMPRESSION_SNAPPY || !expand(index.content, &expanded))
            code = fail_block(index.offset, "cannot be decompressed", err);
        index.content = buf_bytes(&expanded);
    }
    if (!code)
        code = check_entries(file, &index, err);
    buf_release(&expanded);
    return code;
}

enum err_code table_check(struct bytes file, struct err *err)
{
    if (file.size < FOOTER_SIZE || get_le64(file.data + file.size - 8) != MAGIC)
        return err_set(err, ERR_CORRUPT, "it has no valid table footer");
    struct cursor footer = cursor_of(bytes_skip(file, file.size - FOOTER_SIZE));
    /* Each call takes one handle from the footer: that of the list, then that of the index. */
    enum err_code code = check_index(file, &footer, err);
    return code ? code : check_index(file, &footer, err);
}
