#include "wal/gap.h"

#define SCAN_SIZE (256 * KIB)

/* Advances *offset to the next header that names its own position, or to the end of the file. */
static enum err_code find_header(struct reader *reader, uint64_t *offset, struct err *err)
{
    for (;;) {
        struct bytes bytes;
        enum err_code code = reader_get(reader, *offset, SCAN_SIZE, &bytes, err);
        if (code)
            return code;
        if (bytes.size < RECORD_HEADER_SIZE) {
            *offset = reader->size;
            return ERR_OK;
        }
        for (size_t at = 0; at + RECORD_HEADER_SIZE <= bytes.size; at += RECORD_ALIGN) {
            if (record_claims_place(bytes.data + at, reader->segment, *offset))
                return ERR_OK;
            *offset += RECORD_ALIGN;
        }
    }
}

enum err_code gap_find_record(struct reader *reader, const struct record_place *from,
                              struct record_place *ret_place, struct err *err)
{
    struct record_place place = *from;
    for (;; place.offset += RECORD_ALIGN) {
        struct record record;
        enum record_fault fault;
        enum err_code code = find_header(reader, &place.offset, err);
        if (code)
            return code;
        if (place.offset == reader->size)
            break;
        code = reader_get_record(reader, place.offset, place.seed, &record, &fault, err);
        if (code)
            return code;
        /* The number of the opening, which counts the times that the log was opened, never falls
         * within a log. A segment has a HEAD at its start and nowhere else. */
        if (!fault && record.opening >= from->opening &&
            (record.type == RECORD_HEAD) == (place.offset == 0)) {
            place.previous = record.previous;
            place.opening = record.opening;
            break;
        }
    }
    *ret_place = place;
    return ERR_OK;
}

/* The next record names the checksum of the one before it. If the gap begins with that checksum, or
 * its bytes sum up to it, then it is that record and nothing else. No other field is trusted. */
static bool is_one_record(struct bytes bytes, const struct record_place *next)
{
    return get_le32(bytes.data) == next->previous ||
           record_checksum(bytes.data, bytes.size, next->seed) == next->previous;
}

enum err_code gap_measure(struct gap *gap, struct reader *reader, const struct record_place *next,
                          struct err *err)
{
    bool ends_here = next->segment == gap->segment;
    gap->size = (ends_here ? next->offset : reader->size) - gap->offset;
    gap->content = GAP_UNKNOWN;
    if (!ends_here || gap->size < RECORD_HEADER_SIZE || gap->size > RECORD_SIZE_MAX)
        return ERR_OK;
    struct bytes bytes;
    enum err_code code = reader_get(reader, gap->offset, (size_t)gap->size, &bytes, err);
    if (code || bytes.size < gap->size || !is_one_record(bytes, next))
        return code;
    /* The first record of a segment is its HEAD, and one that has only a header is a FLUSH or
     * SEAL. */
    bool is_framing = gap->offset == 0 || gap->size == RECORD_HEADER_SIZE;
    gap->content = is_framing ? GAP_FRAMING : GAP_ONE_RECORD;
    return ERR_OK;
}
