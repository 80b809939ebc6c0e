/* The changes of one host take effect in the order in which they were made, with or without locks,
 * even if they are staged in different images of a file:
 *
 *   - Before an image changes, earlier in-place changes and appends in other images are saved. So
 *     a truncation also removes what was appended before it.
 *   - A bare truncation, after which nothing was written, is not saved until its descriptor is
 *     closed. It must not remove changes that came after it. So its save keeps what was appended
 *     since (save.h), and a later rewrite replaces it. A later change in place, and any change
 *     under a lock, expects the emptied file. The image of that change therefore takes the
 *     truncation over: it is emptied first, and the truncating image has nothing left to save.
 *
 * A rewrite that has written something is the exception: it takes effect when it is saved.
 *
 * Appends of several hosts are ordered by their saves, so an unsaved append has no final position
 * in the file.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_ORDER_H
#define FS_OPEN_ORDER_H

#include "fs/open/handles.h"

/* Saves the changes that precede op's change of image. Returns true if step follows, which must
 * then call this again. Each other image is saved at most once for a request. */
bool order_await_earlier(struct fs_op *op, const struct image *image, op_step step);
/* Returns true if the order of this host's changes is unknown. That happens if image was written as
 * a new file, but its name has turned out to belong to an existing file, for which another image of
 * this host has unsaved changes. Those changes could not be saved first, so the save of image must
 * count like a save by another host. */
bool order_is_unknown(const struct image *image);
/* Moves a handle that only appends to the newer shared image, so that its writes need not wait for
 * the save of another image. */
void order_join_appender(struct handle *handle);
/* Notes that handle, which may be NULL, is about to change image. The staging of image must have
 * begun. */
void order_on_change(struct image *image, const struct handle *handle, bool appends);
/* If the READ op reaches unsaved appends whose position is not final, saves them first. Returns
 * true if step follows, which must then call this again. Otherwise *ret_end is the offset at which
 * the READ must stop. */
bool order_await_position(struct fs_op *op, struct image *image, op_step step, uint64_t *ret_end);
/* Drops the staged truncation of an unwritten rewrite, but keeps its staged attributes. A later
 * write to the rewrite truncates again. */
void order_take_truncation(struct image *rewrite);
/* Turns the rewrite image into an update in place. */
void order_end_rewrite(struct image *image);

#endif
