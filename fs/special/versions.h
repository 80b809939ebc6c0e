/* .snapshot/@history/PATH/: the versions of the file at PATH.
 *
 *     .snapshot/@history                                     NODE_VERSIONS: the folder itself
 *     .snapshot/@history/sub                                 NODE_VERSIONS: lists its current names
 *     .snapshot/@history/sub/f                               NODE_VERSIONS: lists its versions
 *     .snapshot/@history/sub/f/2026-12-24T09:00:00Z_r000812  NODE_PAST: as .snapshot/812/sub/f
 *
 * A name is a version if it has that form and its parent was a file at that revision. Any other
 * name is a path component, and exists if history has a file or folder there.
 *
 * Permissions are those of past_access.h. A version is checked at its revision. A component is
 * checked at the newest revision or, if it was removed, at its last change: to a user who could not
 * have found it in that snapshot, it does not exist. Its attributes say nothing about the file.
 *
 * cp -a and tar keep a folder private until they have filled it. So what is refused at the revision
 * of its change is checked again just before it was replaced or removed. Such a version is listed
 * under that later revision.
 */
#ifndef FS_VERSIONS_H
#define FS_VERSIONS_H

#include "fs/tree/op.h"

#define VERSIONS_NAME "@history"

/* LOOKUP of @history in a .snapshot, and of a name in a NODE_VERSIONS. Both respond to op. */
void versions_lookup_self(struct fs_op *op);
void versions_lookup(struct fs_op *op);

/* Checks an OPENDIR of a NODE_VERSIONS, which needs the permission to read the file or folder. step
 * gets OK, or the error of past_access_test or of a lookup. */
void versions_opendir(struct fs_op *op, op_step step);
/* After OK: returns true if the node stands for a file, and false for a folder. */
bool versions_found_file(const struct fs_op *op);

/* Returns true if file, which was looked up at a revision, counts as a version. */
bool versions_include(const struct fs_file *file);
/* Returns the inode number of a raw component below parent. */
uint64_t versions_ino(const struct node *parent, struct bytes name);

#endif
