#include "cluster/member/backup/archive_sums.h"

#include <unistd.h>

#include "cluster/member/backup/archive.h"
#include "proto/base/crc32c.h"

#define MAGIC "sums"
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
    buf_append(&sums->list, BYTES_LITERAL(MAGIC));
    return buf_bytes(&sums->list);
}

/* Reads the list if footer, which is at the offset end of the file, is an intact one. The sizes
 * of the segments must add up to the place of the list, or it is the list of another backup. */
static bool read_list(int fd, const uint8_t *footer, uint64_t end, struct buf *ret)
{
    uint64_t size = (uint64_t)get_le32(footer) * ARCHIVE_SUM_SIZE;
    if (memcmp(footer + 8, MAGIC, strlen(MAGIC)) != 0 || size == 0 || size > end ||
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
