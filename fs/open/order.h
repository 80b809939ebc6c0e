/* The changes of one host take effect in the order in which they were made, with or without locks,
 * even if they are staged in different images of a file:
 *
 *   - Before an image changes, earlier in-place changes and appends in other images are saved. So
 *     a truncation also removes what was appended before it.
 *   - A bare truncation is not saved until its descriptor is closed, and removes nothing that came
 *     after it. Its save keeps what was appended since (save.h), and a later rewrite replaces it.
 *     A change in place, and any change under a lock, depends on it, and so takes it over.
 *
 * A rewrite that has written something is the exception: it takes effect when it is saved.
 *
 * Appends of several hosts are ordered by their saves, so an unsaved one has no final position.
 * Loop thread only.
 */
#ifndef FS_OPEN_ORDER_H
#define FS_OPEN_ORDER_H

#include "fs/open/handles.h"

/* Saves the changes that precede op's change of image. Returns true if step follows, which must
 * then call this again. Each other image is saved at most once for a request. */
bool order_await_earlier(struct fs_op *op, const struct image *image, op_step step);
/* Returns true if image was written as a new file, and has turned out to be one with unsaved
 * changes here. They could not be saved first, so its save must count as that of another host. */
bool order_is_unknown(const struct image *image);
/* Lets a handle that only appends join the newest image, so that it has nothing to wait for. */
void order_join_appender(struct handle *handle);
/* Notes that handle, which may be NULL, is about to change the begun staging of image. */
void order_on_change(struct image *image, const struct handle *handle, bool appends);
/* Saves the appends that the READ op reaches, unless their position is final. Returns true if step
 * follows, which must then call this again. Otherwise *ret_end is where the READ must stop. */
bool order_await_position(struct fs_op *op, struct image *image, op_step step, uint64_t *ret_end);
/* Drops the truncation of an unwritten rewrite, but no attribute. A write truncates again. */
void order_take_truncation(struct image *rewrite);
/* Turns the rewrite image into an update in place. */
void order_end_rewrite(struct image *image);

#endif
