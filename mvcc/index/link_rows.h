/* Column n: the names of files with hard links. mvcc/store/links.h maintains it, and has its
 * invariants.
 *
 * Threads: whoever holds the view. Errors: IO, CORRUPT, BUSY.
 */
#ifndef MVCC_INDEX_LINK_ROWS_H
#define MVCC_INDEX_LINK_ROWS_H

#include "mvcc/index/index.h"

/* mvcc/FORMAT has their layout. */
enum link_row_kind {
    LINK_ROW_FILE = 'f',  /* the file id of a key; the row's own file_id is 0 */
    LINK_ROW_NAME = 'n',  /* the key is a name of the file */
    LINK_ROW_SHARED = 's' /* the bytes that the file's names share; it has no key */
};

#define LINK_ROW_HEAD_SIZE 10 /* before the user's key */

/* Returns the key of a row, in arena. */
struct bytes link_row_key(struct arena *arena, enum link_row_kind kind, uint64_t file_id,
                          struct bytes key);
/* Lists the names of a file in the order of keys, in arena. A file that never had a second name has
 * none. */
enum err_code link_rows_list(const struct view *view, uint64_t file_id, struct arena *arena,
                             struct bytes **ret, uint32_t *ret_count, struct err *err) MUST_USE;

#endif
