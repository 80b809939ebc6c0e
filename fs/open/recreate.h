/* Creates a file again that a rollback has removed while a rewrite of it was open.
 *
 * For example, one job creates a file, and a second job opens it with O_TRUNC. Then the first job's
 * change fails, and is rolled back. The leader cannot see the rewrite before its save, so the
 * rollback removes the file. But the rollback must undo only the job that has failed, so the second
 * job's output must not be lost.
 *
 * The transaction that saves the rewrite also creates the file, and the folders that were removed
 * with it, with their last attributes. The file keeps its inode number, so its handles and locks
 * continue. That number is free, because a restore gives new numbers to the files that it creates.
 *
 * Only a save that has found its file gone comes here. Loop thread only.
 */
#ifndef FS_OPEN_RECREATE_H
#define FS_OPEN_RECREATE_H

#include "fs/tree/tree.h"

struct image;

/* Continues the save of image, whose file is gone. save_build follows if image is a rewrite, a
 * rollback is known to have removed the file, and the name is free. Otherwise save_on_removed
 * follows, or save_look_again after a race, or save_end after an error. */
void recreate_on_missing(struct image *image);
/* Adds the missing folders to the transaction, and requires that the existing folder above them is
 * still there. */
void recreate_fill_txn(const struct image *image, struct tree *tree);
/* Notifies the kernel of the recreated names. It cannot know of them, because none of its requests
 * has created them. */
void recreate_on_committed(const struct image *image);

#endif
