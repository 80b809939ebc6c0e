/* The file of a ledger. Blocking; any thread. */
#ifndef FS_HOOK_STATE_FILE_H
#define FS_HOOK_STATE_FILE_H

#include "proto/base/bytes.h"

#define STATE_FILE_NAME "on-change.state"

/* Appends as much as can be read. Returns 0, also if there is no file, or an errno. */
int state_file_read(const char *folder, struct buf *ret);
/* Replaces the file atomically, or appends to it. The result is durable. Returns 0 or an errno. */
int state_file_write(const char *folder, struct bytes content, bool replaces);

#endif
