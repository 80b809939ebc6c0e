/* Reads LevelDB's log format, which its MANIFEST and its *.log files share:
 *
 *     blocks of 32 KiB, each filled with fragments:
 *         masked crc32c of kind and payload (4), size (2),
 *         kind (1: whole, 2: first, 3: middle, 4: last), payload
 *     a rest of fewer than 7 bytes is zeros; a record continues in the next block
 *
 * Any thread.
 */
#ifndef MVCC_LOG_READER_H
#define MVCC_LOG_READER_H

#include "proto/base/bytes.h"

struct log_reader {
    struct bytes from;   /* set by the caller; all else is zeroed */
    size_t at;           /* offset of the last fragment that was examined */
    size_t end;          /* offset behind the last whole record */
    const char *damage;  /* why the reading has ended early; NULL: it has not */
    bool has_wrong_size; /* the damage is one that LevelDB takes for the end of the file */
    struct buf record;
};

/* Appends the file at path, relative to the descriptor folder, to ret. Returns false if it cannot
 * be read to its end. */
bool log_reader_load(int folder, const char *path, struct buf *ret);

/* Reads the next record, which is borrowed until the next call. Returns false at the end of the
 * file, at an unfinished record there, and at damage. */
bool log_reader_next(struct log_reader *reader, struct bytes *ret_record);
void log_reader_release(struct log_reader *reader);

/* Assigns to ret the last value that a *.log file puts for key before its end or its first damage.
 * Returns false if there is none. */
bool log_reader_find_last(struct bytes file, struct bytes key, struct buf *ret);

/* Makes the empty buffer ret a file with one record. */
void leveldb_log_encode(struct bytes record, struct buf *ret);
/* Returns the least size of a record, from size_min on, with which that file ends at the same
 * offset in a block as another one, whose last record is not empty and ends at end. */
size_t leveldb_log_align(size_t size_min, size_t end);

/* Returns the checksum that LevelDB has stored as masked. */
uint32_t leveldb_crc_unmask(uint32_t masked);

#endif
