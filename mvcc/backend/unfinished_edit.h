/* Removes an edit from LevelDB's MANIFEST that a loss of power has interrupted.
 *
 * LevelDB ends a flush or a compaction in these steps:
 *
 *     1  write and sync the new tables
 *     2  append an edit that names them to the MANIFEST
 *     3  sync the folder, which makes their names durable
 *     4  sync the MANIFEST
 *     5  delete the log or the tables that they replace
 *
 * The edit can reach the disk at any time after step 2. So a loss of power can leave an edit whose
 * tables have no name, or only some sectors of an edit. LevelDB refuses both as corrupt.
 *
 * Step 5 distinguishes this from damage. If the version before the edit still has its log and all
 * its tables, it has every row that was reported as durable (backend.h). Otherwise the edit was
 * finished, and the store is damaged.
 */
#ifndef MVCC_UNFINISHED_EDIT_H
#define MVCC_UNFINISHED_EDIT_H

#include "proto/base/err.h"

/* Durably truncates the MANIFEST of the closed store in folder, if it ends with such an edit. The
 * logs must still be in place. Leaves a missing or damaged store unchanged, for LevelDB to report.
 * Errors: IO, NO_SPACE. */
enum err_code unfinished_edit_remove(const char *folder, struct err *err) MUST_USE;

#endif
