/* Renames of files that are open for writing: the version that a handle is based on goes on
 * under another key, with another revision, and a save goes there.
 *
 * Each rename is noted with the key that the file had before. A save that knows what stands now follows
 * them one by one: when the base was still the newest version just before a rename, what that rename made is
 * the base. Where history is compacted it counts as that: a mount's own mv does not make saves fail.
 */
#ifndef FS_MOVES_H
#define FS_MOVES_H

#include "fs/tree/task.h"

#define MOVES_MAX 256               /* of one handle between two saves; the oldest goes */

struct move {
    kv_rev revision;                /* of the rename */
    struct buf key;                 /* before it */
};

struct moves {
    struct move *items;             /* oldest first */
    size_t count, capacity;
    task_step step;                   /* moves_follow's */
};

struct image;

void moves_release(struct moves *moves);
/* The handle's file goes to another key at revision; its node is at the old one still. */
void moves_note(struct image *image, kv_rev revision);
/* image shows the same version as old, whose file may have been renamed since. */
void moves_copy(struct image *image, const struct image *old);
/* The handle is based on a version of that revision or later. */
void moves_forget(struct moves *moves, kv_rev revision);
/* Bases image on file at key, which has the same value, as of revision read. */
void moves_arrive(struct image *image, struct bytes key, const struct fs_file *file, kv_rev read);
/* There is one to follow to what stood at revision. */
bool moves_are_due(const struct moves *moves, kv_rev revision);
/* Follows and forgets those up to the handle's store_revision, with the op of its save. step gets OK, or
 * why history cannot be read. */
void moves_follow(struct image *image, task_step step);

#endif
