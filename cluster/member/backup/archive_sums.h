/* The checksums of the segments of a backup, which locate damage. A segment is a run of whole rows
 * of one column. They are the value of the last row, ARCHIVE_SUMS_KEY:
 *
 *     size (4), crc32c (4)       for each segment
 *     number of segments (4), crc32c of the list (4), "sums"
 *
 * Versions up to 0.4 write no such row. They restore it as a row that nothing reads, and copy it
 * into their own backups, where it does not fit the segments and is ignored.
 */
#ifndef CLUSTER_BACKUP_ARCHIVE_SUMS_H
#define CLUSTER_BACKUP_ARCHIVE_SUMS_H

#include "proto/base/bytes.h"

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
