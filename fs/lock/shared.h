/* Detects databases whose processes share memory through a mapped file: SQLite in WAL mode
 * ("NAME-shm") and LMDB ("lock.mdb", "NAME.mdb-lock"). The processes take shared locks on that file
 * and assume that all lock holders see the same memory, which is true only within one host. Pure.
 */
#ifndef FS_LOCK_SHARED_H
#define FS_LOCK_SHARED_H

#include "fs/tree/nodes.h"

/* Returns true if node is such a file, by its name. */
bool shared_is_memory(const struct node *node);
/* Returns true if node is a file of the database whose shared memory is at memory, or is that
 * one. */
bool shared_covers(const struct node *memory, const struct node *node);

#endif
