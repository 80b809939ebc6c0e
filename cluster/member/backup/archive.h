/* The backup file format. Numbers are little-endian.
 *
 *     "concordfs backup 1\n"
 *     revision, compacted revision, time, level      8 bytes each
 *     key size (4), value size (4), key, value       for each row (mvcc/FORMAT), in key order
 *     the same for a last row with checksums         optional; see below
 *     8 zero bytes, then zero padding to a multiple of 512
 *     SHA-256 of all preceding bytes
 *
 * Later formats must keep the padding and the checksum: they tell a later version from damage.
 *
 * A writer may be used by only one thread at a time.
 */
#ifndef CLUSTER_BACKUP_ARCHIVE_H
#define CLUSTER_BACKUP_ARCHIVE_H

#include <stdio.h>

#include "mvcc/home/restore.h"
#include "proto/base/bytes.h"

struct archive_writer;

/* Begins a backup of what backend holds now, but reads nothing yet. backend must stay open until
 * archive_writer_free. */
struct archive_writer *archive_writer_new(struct backend *backend);
/* Frees writer. NULL is fine. */
void archive_writer_free(struct archive_writer *writer);
/* Appends the next size bytes to ret, or up to one row more; size must not be 0. *ret_left
 * estimates how many follow; it is 0 at the end and only then. Errors as restore_describe. After
 * one, ret has the rows before it, and the call may be repeated: it succeeds once a damaged value
 * has been repaired. */
enum err_code archive_write(struct archive_writer *writer, size_t size, struct buf *ret,
                            uint64_t *ret_left, struct err *err) MUST_USE;

#define ARCHIVE_DIGEST_SIZE 32

struct archive_summary {
    struct restore_summary state;
    struct restore_counts counts;
    uint64_t size;
    uint8_t digest[ARCHIVE_DIGEST_SIZE];
};

/* Reads and checks a whole backup, one batch of rows at a time, and writes its rows to backend
 * unless that is NULL. Only on a block device may other data follow. Errors, after which backend is
 * of no use:
 *   INVALID    file is no backup of concordfs
 *   OUTDATED   a later version wrote it
 *   CORRUPT    it is cut off or damaged
 *   IO, NO_SPACE */
enum err_code archive_read(FILE *file, struct backend *backend, struct archive_summary *ret,
                           struct err *err) MUST_USE;
/* Reads only the header of a regular file. Returns false if that or the file's size cannot be a
 * backup's. */
bool archive_peek(FILE *file, struct restore_summary *ret) MUST_USE;

#define ARCHIVE_BLOCK_SIZE 512 /* of the padding */
#define ARCHIVE_ROWS_OFFSET 51 /* of the first row */
#define ARCHIVE_SIZES_SIZE 8   /* before the key of each row */
/* Reads only the header, which is not verified. Returns false if it is not recognised. */
bool archive_read_header(FILE *file, struct restore_summary *ret);
/* Appends a row as the file has it. */
void archive_encode_row(struct bytes key, struct bytes value, struct buf *ret);

/* ---- checksums of segments ---- */

/* The checksums of the segments of a backup, which locate damage. A segment is a run of whole rows
 * of one column. They are the value of the last row, ARCHIVE_SUMS_KEY:
 *
 *     size (4), crc32c (4)       for each segment
 *     number of segments (4), crc32c of the list (4), "sums"
 *
 * Versions up to 0.4 write no such row. They restore it as a row that nothing reads, and copy it
 * into their own backups, where it does not fit the segments and is ignored.
 */

#define ARCHIVE_SUMS_KEY "zsums"
#define ARCHIVE_SUM_SIZE 8

/* Zeroed memory has no segments. The owner releases list. */
struct archive_sums {
    struct buf list;
    uint64_t size;  /* of all rows */
    uint8_t column; /* of the last one */
};

/* Adds the next row, encoded as in the file. */
void archive_sums_add(struct archive_sums *sums, struct bytes row);
/* Returns the value of the last row, which borrows from sums. Call it once. */
struct bytes archive_sums_finish(struct archive_sums *sums);
/* Reads the list of segments from the end of a file. ret stays empty if there is no intact one. */
void archive_sums_read(int fd, uint64_t file_size, struct buf *ret);

#endif
