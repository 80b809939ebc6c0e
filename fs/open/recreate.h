/* Creates a file again that a rollback has removed while a rewrite of it was open. The leader
 * cannot see a rewrite before its save, and must undo only the job that has failed.
 *
 * The transaction that saves the rewrite also creates the file and the folders that went with it,
 * with their last attributes. The file keeps its inode number, so its handles and locks continue.
 * That number is free, because a restore gives new ones to the files that it creates.
 *
 * Only a save that has found its file gone comes here. Loop thread only.
 */
#ifndef FS_OPEN_RECREATE_H
#define FS_OPEN_RECREATE_H

#include "fs/tree/tree.h"

struct image;

/* Continues the save of image, whose file is gone. If it is a rewrite, a rollback is known to have
 * removed the file, and the name is free, save_build follows. Otherwise save_on_removed does, or
 * save_look_again after a race, or save_end after an error. */
void recreate_on_missing(struct image *image);
/* Adds the missing folders to the transaction, and compares the one above them. */
void recreate_fill_txn(const struct image *image, struct tree *tree);
/* Notifies the kernel of the new names, which none of its requests has created. */
void recreate_on_committed(const struct image *image);

#endif
