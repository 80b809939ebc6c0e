/* Looks for data in the LevelDB stores of a data folder whose owner is unknown. Removes nothing. */
#ifndef MVCC_CONTENT_H
#define MVCC_CONTENT_H

#include "proto/base/entry.h"
#include "proto/base/err.h"

/* Sets *ret to a static description of the data, such as "a store with data". Sets it to NULL if
 * there is no store, or only one without keys that has applied no entry after bootstrap_index, as
 * an unfinished first start leaves it. May open the store (backend_leveldb_open). Errors: IO,
 * NO_SPACE. */
enum err_code content_find(const char *data_folder, raft_index bootstrap_index, const char **ret,
                           struct err *err) MUST_USE;

#endif
