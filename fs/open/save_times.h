/* The times of a saved file. They normally come from the leader's clock. But a program that calls
 * fstat(2) after its last write may record the result, as git does in its index, and would take
 * other times for a later change. So in this case the save stores the times that the program has
 * seen in the file's metadata record. Other saves pay nothing for this.
 *
 * Each save also compares this host's clock with the leader's. While the clocks are far apart,
 * files get the leader's times. The save that discovers the difference has already stored this
 * host's times, and corrects them in a second revision.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_SAVE_TIMES_H
#define FS_OPEN_SAVE_TIMES_H

#include "fs/open/image.h"

/* Notes that a response shows the present times of image. */
static inline void save_times_on_shown(struct image *image)
{
    image->shown_time = image->touched;
}

/* Puts the times that the writer has seen into save->meta, if the save that is about to be
 * submitted is to keep them. Returns true if it has changed save->meta. */
bool save_times_keep(struct image *image);
/* Compares the clocks, after the save has got leader_time. Returns true if it has staged a
 * correction, with which the save must continue. */
bool save_times_correct(struct image *image, kv_time leader_time);

#endif
