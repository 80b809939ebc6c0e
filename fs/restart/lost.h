/* What does not survive a crash, and the errors that programs get for it.
 *
 *   a change in flight          ETIMEDOUT. After a write, other than an append, the handle's later
 *                               changes fail with EIO: they would leave a part of a file.
 *   a handle that could write   It is not restored, and gives EIO. Its locks last until they are
 *   or has read unsaved data    released. Other readers go on with the saved version.
 *   pages of such a handle      They may be dirty, so the file gets another node.
 *   a file with unsaved data    Renaming or linking it, or renaming its folder, fails with EIO for
 *                               LOST_NAME_MS after the crash or the last use of a lost handle, or
 *                               until it is rewritten here: a shell ignores the error of close,
 *                               and would publish an incomplete temporary file. If the file was
 *                               never saved, this applies to its name. A conflict without content
 *                               names the file (fs/open/conflict.h).
 *   a deleted file with such    All its handles give EIO, since it would never have been saved.
 *   data
 *   a database with shared      If one of its files has lost data, all its handles and locks are
 *   memory                      lost: the memory would refer to that data.
 *
 * Loop thread only.
 */
#ifndef FS_RESTART_LOST_H
#define FS_RESTART_LOST_H

#include "fs/restart/state.h"

#define LOST_NAME_MS 60000

/* Returns true if image shows something that the store may not have. */
bool lost_is_unsaved(const struct image *image);
/* Returns true if that is only the truncation of an empty file, as in "exec 9>file; flock 9". */
bool lost_is_empty_lock_file(const struct image *image);
/* Returns true if a program here has removed the file, whose data is therefore never saved. */
bool lost_is_scratch(const struct node *node);
/* Returns true if the pages of node were filled from the present content of one image. */
bool lost_has_plain_pages(const struct node *node);

/* Collects the losses while a table is loaded. To begin, set fs and zero the rest. */
struct losses {
    struct fs *fs;
    struct buf data, pages; /* pointers to nodes, which the caller keeps referenced */
};

/* Notes that the file at node had unsaved data. was_saved: an earlier version is in the store. The
 * conflict is recorded at once, while the table still has the loss, so that another crash cannot
 * hide it. */
void lost_add_data(struct losses *losses, struct node *node, bool was_saved);
/* Notes that the pages that the kernel has of node must be given up. */
void lost_add_pages(struct losses *losses, struct node *node);
/* Closes the handles that depend on these, logs the files, and frees losses. is_damaged: there may
 * be more losses than are known. No request is in flight. */
void lost_apply(struct losses *losses, bool is_damaged);
/* Notes that the kernel keeps a handle at node, opened with flags, that this daemon lacks. */
void lost_note_handle(struct node *node, int flags);
/* Gives up the pages that the kernel has of node: the file gets another node, and the writable
 * handles of this one give EIO. It may be called at any time. */
void lost_pages(struct fs *fs, struct node *node);

/* Implements fs->hooks.is_incomplete. lost_take checks a rename by its names, but a rename of another
 * hard link learns only later which file it moves, and then calls this. */
bool lost_is_incomplete(struct fs *fs, uint64_t ino);
/* Responds to op, and returns true, if it needs what is lost. */
bool lost_take(struct restart *restart, struct fs_op *op);

#endif
