/* Detects databases whose processes share memory through a mapped file: SQLite in WAL mode
 * ("NAME-shm") and LMDB ("lock.mdb", "NAME-lock"). The processes take shared locks on that file
 * and assume that all lock holders see the same memory, which is true only within one host. Pure.
 */
#ifndef FS_LOCK_SHARED_H
#define FS_LOCK_SHARED_H

#include "fs/tree/nodes.h"

#define SHARED_MAGIC_SIZE 4

enum shared_name { SHARED_NO, SHARED_MAYBE, SHARED_YES };

/* Returns whether node is such a file, as far as its name shows. */
enum shared_name shared_by_name(const struct node *node);
/* Decides SHARED_MAYBE by the first SHARED_MAGIC_SIZE bytes of the file. */
bool shared_by_content(struct bytes start);
/* Returns true if name in folder is a file of the database whose shared memory is at memory, or
 * is that one. */
bool shared_covers(const struct node *memory, const struct node *folder, struct bytes name);

#endif
