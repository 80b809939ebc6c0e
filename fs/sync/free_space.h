/* Finds out whether the disk of a directory is full. Blocking. */
#ifndef FS_SYNC_FREE_SPACE_H
#define FS_SYNC_FREE_SPACE_H

#include <stdbool.h>

#include "proto/base/err.h"

/* Returns true if the filesystem reports so little space that a write may fail. It writes nothing.
 * Quotas of users are not included. */
bool free_space_is_low(const char *directory);
/* Writes a small file without a name. NO_SPACE: that fails for lack of space or quota. Any other
 * failure tells nothing about the space, and gives OK. */
enum err_code free_space_probe(const char *directory, struct err *err) MUST_USE;

#endif
