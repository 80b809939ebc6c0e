/* Lists a local folder, and refuses a symbolic link to a folder. Blocking; any thread. */
#ifndef FS_SYNC_FOLDER_VISIT_H
#define FS_SYNC_FOLDER_VISIT_H

#include "proto/base/err.h"

/* Calls visit for each entry of the subfolder name of at, until visit returns an errno. Returns 0
 * or an errno. */
int folder_visit(int at, const char *name,
                 int (*visit)(void *context, int folder, const char *name), void *context) MUST_USE;

#endif
