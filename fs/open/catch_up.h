/* One reader, one version. A handle stays at the version that it has opened, so that archive
 * readers and programs that keep a file open for months read one version. Apart from locks
 * (coherence.h), it moves in three cases, and its size, times and content then move together:
 *
 *   - It asks for more, and the newest version extends its own. It asks by a READ at the end, or by
 *     a GETATTR of its process, at any node of the file (revalidate.h). The other readers of its
 *     version and node move with it.
 *   - It follows the file, and reads from offset 0. It follows once it has read to the end and has
 *     kept asking for FOLLOWS_MS.
 *   - It has made the file and has read nothing yet, and only this host has saved the file since.
 *     Programs let a command or an editor fill their temporary file by its name. The same holds
 *     for a saved rewrite at the first access to its map, whose pages would undo those saves.
 *
 * So it never continues at its old offset in unrelated content. To make a follower of a rewritten
 * file begin again, GETATTR shows it an empty file (enum handle_reading).
 *
 * Only a handle without unsaved changes moves. Loop thread only.
 */
#ifndef FS_OPEN_CATCH_UP_H
#define FS_OPEN_CATCH_UP_H

#include "fs/open/handles.h"

#define FOLLOWS_MS 1000

/* Both move handle if the READ or GETATTR op calls for that. They return true if step follows,
 * always with OK, and use op->keep. */
bool catch_up_for_read(struct fs_op *op, struct handle *handle, op_step step);
/* is_certain: op is known to be for handle, and so counts as asking. */
bool catch_up_for_attr(struct fs_op *op, struct handle *handle, bool is_certain, op_step step);

/* Moves a reader to op->task.file, the newest version, which extends its own. */
void catch_up_to_found(struct fs_op *op, struct handle *handle);

/* Notes a READ of size bytes at offset, from content that ends at end. */
void catch_up_note_read(struct handle *handle, uint64_t offset, uint64_t size, uint64_t end);
/* Notes the OPEN op. The GETATTR that has checked its permission did not ask for more. */
void catch_up_note_open(const struct fs_op *op);
/* Changes the response to a GETATTR for a follower of a rewritten file. Returns true if it has. */
bool catch_up_alter_attr(struct handle *handle, struct stat *attr);
/* Lets the readers of image keep its version, because other content is about to replace that. */
void catch_up_leave_readers(struct image *image);

#endif
