/* Makes invisible writers open a file one after the other.
 *
 * The O_TRUNC of an open(2) arrives as a SETATTR after the OPEN, and names no handle. Only the
 * thread id relates the two requests, and the requests of invisible callers have none. If two such
 * opens overlapped, one handle would get the other's truncation, and the second truncation would
 * publish an empty file.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_OPEN_TURN_H
#define FS_OPEN_OPEN_TURN_H

#include "fs/tree/op.h"

/* Delays the OPEN op, for a limited time, while the truncation of an earlier OPEN may still arrive.
 * Returns true if step follows, which must then call this again. */
bool open_turn_await(struct fs_op *op, op_step step);

#endif
