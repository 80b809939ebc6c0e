/* Blocks of memory for large arenas. malloc returns such memory to the kernel as soon as it is
 * free, and the page faults of the next large response cost a quarter of its time. The pool keeps
 * freed blocks for a moment instead.
 *
 * There is one pool per process. Any thread.
 */
#ifndef PROTO_BASE_BLOCK_POOL_H
#define PROTO_BASE_BLOCK_POOL_H

#include <stddef.h>

#include "proto/base/limits.h"

#define BLOCK_POOL_BLOCK_SIZE (120 * KIB) /* below the size from which malloc maps each block */
#define BLOCK_POOL_BYTES_MAX (48 * MIB)

/* Returns an uninitialised block. */
void *block_pool_take(void);
void block_pool_give(void *block);

/* Frees the blocks that were not needed since the last call, and returns the bytes that remain.
 * Call it about once a second. Before the first call, the pool keeps nothing. */
size_t block_pool_tick(void);

#endif
