/* Reads what is left of a damaged backup.
 *
 * Rows in a segment with the right checksum (archive.h) are verified. Elsewhere, all that
 * looks like a row is used, but is doubtful. A backup that is cut off, or from version 0.4 or
 * earlier, has only doubtful rows. The keys of all rows are kept in memory. Blocking;
 * single-threaded.
 */
#ifndef CLUSTER_BACKUP_SALVAGE_H
#define CLUSTER_BACKUP_SALVAGE_H

#include "cluster/member/backup/archive_backend.h"

/* Takes file, which can seek. The store can only be read. Errors: CORRUPT (its state and header are
 * lost), IO.
 */
enum err_code salvage_open_store(FILE *file, struct store **ret, struct err *err) MUST_USE;

/* Calls report, in order, for each current file, folder or key of such a store whose name,
 * attributes or content are not verified. Returns their number. */
size_t salvage_list_doubtful(struct store *store, void (*report)(struct bytes key));

#endif
