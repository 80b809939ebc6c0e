/* "x%+": a directory that is there while some longer component begins so. Nothing is stored for it. */
#ifndef FS_PARTIAL_H
#define FS_PARTIAL_H

#include "fs/tree/op.h"

/* LOOKUP and RMDIR of op->raw below op->node, spelled as STEP_PARTIAL. Listings lose it with its last name. But
 * if this mount removed a name from it, LOOKUP finds it until RMDIR, which the kernel sends only after a LOOKUP. */
void partial_start(struct fs_op *op);

#endif
