/* Finds the name that has succeeded a file or folder which no longer has its key. The permissions
 * of that name also apply to the old versions (fs/special/past_access.h).
 *
 *     the file was                             its successor is
 *     renamed, or has lost one of its links    its last name             sedXyZ -> app.conf
 *     moved aside, and then deleted            the next file at the name that it came from
 *     a deleted backup, swap or temporary      the file that it is named after    app.conf~
 *
 * A file is recognised by its id, which renames and links keep. So this also works for history that
 * has no notes: that of earlier releases, and of client mounts.
 */
#ifndef MVCC_HISTORY_SUCCESSOR_H
#define MVCC_HISTORY_SUCCESSOR_H

#include "mvcc/history/source.h"

/* Sets successor and successor_revision of name, the result of lookup, which has a life.
 * Adds the changes of permissions under its later names. */
enum err_code successor_find(const struct history_source *source, const struct kv_lookup *lookup,
                             struct kv_name *name) MUST_USE;

/* The file or folder has key at the revision own_at. Finds another name of it at other_at, which is
 * the next or the previous revision. *ret is empty if there is none, or history does not tell. */
enum err_code successor_find_other_name(const struct history_source *source, struct bytes key,
                                        enum kv_life kind, kv_rev own_at, kv_rev other_at,
                                        struct bytes *ret) MUST_USE;

#endif
