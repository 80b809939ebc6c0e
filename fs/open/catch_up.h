/* One reader, one version. A handle stays at the version that it has opened, so that archive
 * readers and programs that keep a file open for months read one version. Apart from locks
 * (coherence.h), it moves in three cases, and its size, times and content then move together:
 *
 *   - The handle asks for more, and the newest version extends the handle's version. Asking is a
 *     READ at the end of the file, or a GETATTR by the handle's process at any node of the file
 *     (revalidate.h). The other readers of the same version and node move with the handle.
 *   - The handle follows the file, like that of tail -f, and reads from offset 0. It counts as a
 *     follower once it has read to the end and has kept asking for FOLLOWS_MS.
 *   - The handle has created the file and has read nothing yet, and only this host has saved the
 *     file since. For example, a program creates a temporary file, lets a command or an editor fill
 *     it by name, and then reads the result through its own descriptor. The handle of a saved
 *     rewrite moves in the same way at the first access to its map: pages of the old version, once
 *     written back, would undo this host's later saves.
 *
 * So a handle never continues at its old offset in unrelated content. To make the follower of a
 * rewritten file begin again, GETATTR shows it an empty file (enum handle_reading).
 *
 * Only a handle without unsaved changes moves. Loop thread only.
 */
#ifndef FS_OPEN_CATCH_UP_H
#define FS_OPEN_CATCH_UP_H

#include "fs/open/handles.h"

#define FOLLOWS_MS 1000

/* Both functions move handle if the READ or GETATTR op meets one of the three cases. They return
 * true if step follows, always with OK, and they use op->keep. */
bool catch_up_for_read(struct fs_op *op, struct handle *handle, op_step step);
/* is_certain: op is known to be for handle, and so counts as asking. */
bool catch_up_for_attr(struct fs_op *op, struct handle *handle, bool is_certain, op_step step);

/* Moves a reader to op->task.file, the newest version, which extends its own. */
void catch_up_to_found(struct fs_op *op, struct handle *handle);

/* Notes a READ of size bytes at offset, from content that ends at end. */
void catch_up_note_read(struct handle *handle, uint64_t offset, uint64_t size, uint64_t end);
/* Notes the OPEN op. Before an OPEN, the kernel checks the permissions with a GETATTR. That GETATTR
 * may have been counted as asking for more by another handle of the caller, which this undoes. */
void catch_up_note_open(const struct fs_op *op);
/* Changes the response to a GETATTR for a follower of a rewritten file. Returns true if it has. */
bool catch_up_alter_attr(struct handle *handle, struct stat *attr);
/* Moves the handles that only read image to a copy of its base version, because image is about to
 * get other content. Joined handles (coherence.h) stay. */
void catch_up_leave_readers(struct image *image);

#endif
