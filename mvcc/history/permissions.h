/* Finds the changes of mode, owner and ACL at a key, so that a version stays closed to the users
 * whom a later change has excluded (fs/special/past_access.h).
 *
 * Only a file that was written while it was closed may have lost a secret. So a change is left out
 * if the latest one has followed it without a write in between, and folders have none.
 *
 * The permissions with which a file arrives at the key are no change: programs create a
 * private file, rename it and then open it.
 */
#ifndef MVCC_HISTORY_PERMISSIONS_H
#define MVCC_HISTORY_PERMISSIONS_H

#include "mvcc/history/source.h"

/* Bounds the cost of one search. Changes in older versions of the key's record are not found. */
#define PERMISSION_RECORDS_MAX 1000

/* Adds to name->permission_changes those of the files that had key in the
 * revisions (since, until]. since must be readable; if it is 0, none are added. */
enum err_code permissions_find_changes(const struct history_source *source, struct bytes key,
                                       enum kv_life kind, kv_rev since, kv_rev until,
                                       struct kv_name *name) MUST_USE;

#endif
