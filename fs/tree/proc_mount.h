/* Checks whether /proc describes the processes of the daemon's own PID namespace. */
#ifndef FS_PROC_MOUNT_H
#define FS_PROC_MOUNT_H

#include <stdbool.h>

/* Returns false if /proc is missing or belongs to another PID namespace. /proc/PID is then not the
 * process that a request calls PID. Only the first call reads /proc. Any thread. */
bool process_table_is_ours(void);

#endif
