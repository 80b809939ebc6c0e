/* Verifies a table of LevelDB without LevelDB, which serves blocks from its caches, and ignores a
 * damaged filter. Pure; any thread. */
#ifndef MVCC_TABLE_CHECK_H
#define MVCC_TABLE_CHECK_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"

/* Compares the checksum of every block of file, which may hold any bytes. CORRUPT: the text says
 * where. */
enum err_code table_check(struct bytes file, struct err *err) MUST_USE;

#endif
