/* Reads the rows of a backup in place, as a read-only backend. Nothing is unpacked.
 *
 * Opening verifies the whole file, and keeps the first key and a checksum of each block of rows in
 * memory. So a file that changes afterwards gives CORRUPT, never other rows.
 */
#ifndef CLUSTER_BACKUP_ARCHIVE_BACKEND_H
#define CLUSTER_BACKUP_ARCHIVE_BACKEND_H

#include "cluster/member/backup/archive.h"

/* Takes file, which is at its start, and can seek. Errors: those of archive_read. */
enum err_code archive_open_backend(FILE *file, struct backend **ret,
                                   struct archive_summary *ret_summary, struct err *err) MUST_USE;
/* The same with a store on that backend. It can only be read. */
enum err_code archive_open_store(FILE *file, struct store **ret,
                                 struct archive_summary *ret_summary, struct err *err) MUST_USE;

/* ---- for salvage.h, which finds the rows itself. Single-threaded ---- */

enum row_trust {
    ROW_VERIFIED,
    ROW_AFTER_DAMAGE, /* verified, but rows just before it may be lost */
    ROW_REBUILT,      /* doubtful, and not in the file */
    ROW_DOUBTFUL,
};

/* Takes file, and returns a backend without rows. */
struct backend *archive_backend_new(FILE *file);
/* Adds the encoded row that the file has at offset, in any order. */
void archive_backend_add(struct backend *backend, uint64_t offset, struct bytes row,
                         enum row_trust trust);
/* Call it after the last row. Of rows with the same key, the most trusted one stays. */
void archive_backend_sort(struct backend *backend);
/* After that: adds the rows of restore_rebuild_rows where the file is damaged. Same errors. */
enum err_code archive_backend_rebuild(struct backend *backend, const struct restore_summary *header,
                                      struct err *err) MUST_USE;
/* Returns the number of gets and seeks so far whose result may be wrong. */
uint64_t archive_backend_doubts(struct backend *backend);

#endif
