/* The mark of an unfinished file (meta.is_unfinished). A marked file was
 * saved while its writer may have had more to write. It is readable, but causes no close_write,
 * --on-change or rollout.
 *
 * Other hosts see a new file before it is complete: O_EXCL commits the name, and so does a write
 * after the first second. Each pause of the writer publishes the content. These saves mark the
 * file, unless it was opened for appending.
 *
 * A "close in doubt" is one that may not be the last close of the file (verdict.h). It saves and
 * marks the file too. A rewrite remains a rewrite after such a save: its next save replaces what
 * others have saved in between, and the mark stays if its writer is killed. The save matters more
 * than the mark, so the mark is omitted if its record could make the save fail for lack of space.
 *
 * Every other save removes the mark for good. The last close does so together with the remaining
 * content, and needs a revision of its own only if nothing else is left to save. If the mark came
 * from a close in doubt, such a revision has the role AUTHOR_FINISHING, so that logs can omit it.
 *
 * A new file is a replacement if this mount has just removed its name, as in `rm f; COMMAND >f`.
 * Hosts must get neither the removal alone nor half of the output. So the mark stays if the writer
 * is killed.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_MARK_H
#define FS_OPEN_MARK_H

#include "fs/open/image.h"

struct handle;

/* Returns true if a file that is created with these flags of open(2) begins unfinished. */
bool mark_applies(int flags);
/* Returns true if the last close of image has a mark to remove. After a refused save, the mark
 * stays, and the result is false. */
bool mark_awaits_close(const struct image *image);

/* Makes the next save of image mark the file. Call it for a close in doubt. */
void mark_request(struct image *image);
/* Returns true if a write through writer continues a marked save. All saves of such output have one
 * author and refer to each other, so that an undo does not stop at half of the file. */
bool mark_keeps_author(const struct handle *writer);
/* Makes the next save of image remove the mark. A pending name can have a mark before its first
 * save (mark_applies). If image has no writer, the caller of op needs the permission to write. */
void mark_request_removal(struct image *image, const struct fs_op *op);
/* Makes the next save of image remove the mark after the last close, if mark_awaits_close. */
void mark_on_closed(struct image *image);
/* Keeps the mark at the close of a handle whose writes were lost, as by a crash of the daemon. */
void mark_on_lost_writes(struct image *image);
/* Returns true if the removal of the mark is due, which needs a save even if nothing is staged. */
bool mark_needs_save(const struct image *image);
/* Returns true if the version that the running save makes is unfinished. */
bool mark_stays(const struct image *image);
/* Returns true if the running save only removes the mark of a close in doubt. */
bool mark_is_only_removed(const struct image *image);
/* Notes that the running save has succeeded. */
void mark_on_saved(struct image *image);

/* ---- new names ---- */

/* Notes that the file or folder at key is being removed or renamed, so that a new file there counts
 * as a replacement. Only recently vacated names are remembered. */
void mark_note_vacated(struct fs *fs, struct bytes key);
/* Notes that the file of image was just created, and whether it is a replacement. */
void mark_on_created(struct image *image);
/* Notes that the name of a new file is saved. The save of its content will refer to that revision
 * (author.continues), so that an undo removes both. */
void mark_on_named(struct image *image);
/* Returns true if image is a new file whose name has been pending for so long that it is to be
 * committed now, for other hosts to see. */
bool mark_is_name_overdue(const struct image *image);

#endif
