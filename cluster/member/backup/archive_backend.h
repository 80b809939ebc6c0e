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

#endif
