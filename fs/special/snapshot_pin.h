/* Pins in a mount: .snapshot/NAME is a copy of the folder that compaction does not delete.
 *
 * A pin is read as an old revision (proto/history.h), so its nodes are NODE_PAST. Only root and the
 * member's user may use pins (past_access.h); for other users their names do not exist.
 *
 * The kernel does not cache the name of a pin: any host may release a pin and create another one of
 * that name, and each lookup must be authorized. The new pin has another revision, and so other
 * nodes. Requests on the nodes of a released pin fail with ESTALE.
 *
 * A thread that walks a pin looks its name up for each file. Its lookups within 20 ms share one
 * read barrier, as long as local state still has that pin.
 */
#ifndef FS_SNAPSHOT_PIN_H
#define FS_SNAPSHOT_PIN_H

#include "fs/tree/op.h"

/* LOOKUP, MKDIR and RMDIR of request.name in op->node, a .snapshot. Each responds to op. */
void snapshot_pin_lookup(struct fs_op *op);
void snapshot_pin_create(struct fs_op *op);
void snapshot_pin_release(struct fs_op *op);

#endif
