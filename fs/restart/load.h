/* Restores a filesystem from the records of format.h. */
#ifndef FS_RESTART_LOAD_H
#define FS_RESTART_LOAD_H

#include "fs/restart/state.h"

/* Opens restart->table from fd, and fills a filesystem that has served no request. Records that
 * are not restored are dropped with the next commit. Errors: as table_open. */
enum err_code load_table(struct restart *restart, int fd, struct err *err) MUST_USE;

#endif
