/* Selects the store rows that belong in a backup, and builds the store of a new cluster from them.
 *
 * This module never handles files, checksums or the membership; see cluster/member/backup for
 * those.
 */
#ifndef MVCC_RESTORE_H
#define MVCC_RESTORE_H

#include "mvcc/backend/batch.h"
#include "mvcc/store/store.h"
#include "proto/base/limits.h"

struct restore_summary {
    kv_rev revision, floor;
    kv_time time;   /* of the last entry */
    unsigned level; /* a program has to know it to read the rows */
};

/* Describes the state that view shows. Any thread. Errors: BUSY (a joiner without data), CORRUPT,
 * IO. */
enum err_code restore_describe(const struct view *view, struct restore_summary *ret,
                               struct err *err) MUST_USE;
/* Returns true if the row with this key means something to another cluster. Members, sessions,
 * alarms and the time of the last backup do not. Nor does mvcc/index/piece_changes.h. */
bool restore_keeps_row(struct bytes key);
/* Turns such rows in options->backend, which is borrowed, into a durable store of the member that
 * options name. It has no membership yet. Its revision is higher by gap, a multiple of
 * RESTORE_REVISION_GAP, and etcd's clients are refused all older ones. Errors: CORRUPT (rows are
 * missing), IO, NO_SPACE. */
enum err_code restore_finish(const struct store_options *options, kv_rev gap,
                             struct err *err) MUST_USE;
/* Does the same to an open store, with the smallest gap, in one durable step, and keeps its file
 * ids. The store is to be closed then. */
enum err_code restore_succeed(struct store *store, const struct store_options *options,
                              struct err *err) MUST_USE;
/* Compacts the rows of a backup in backend at their revision, so that another backup of them has no
 * history and no overwritten bytes. level: of the backup. Errors as above. */
enum err_code restore_drop_history(struct backend *backend, unsigned level,
                                   struct err *err) MUST_USE;
/* Opens the rows of a backup for reading only, and never writes to backend, which is taken. Errors:
 * CORRUPT, IO. */
enum err_code restore_open_read_only(struct backend *backend, struct store **ret,
                                     struct err *err) MUST_USE;
/* For a damaged backup: writes, in one batch, a lost state from header, and lost names from the
 * versions. The counts of such a folder are not exact. Errors: CORRUPT, IO. */
enum err_code restore_rebuild_rows(struct backend *backend, const struct restore_summary *header,
                                   struct err *err) MUST_USE;

struct restore_counts {
    uint64_t files; /* below "/": all that is no folder */
    uint64_t keys;  /* of users */
};

/* Adds one row of a backup to counts. Pure. */
void restore_count_row(struct bytes key, struct bytes value, struct restore_counts *counts);
/* Returns false for a malformed name or version. Other rows are not examined. Pure. */
bool restore_row_decodes(struct bytes key, struct bytes value);

#endif
