/* HISTORY_ERASE_SEARCH: finds the versions that contain a text, in the history and in the copies of
 * pins.
 *
 * A version matches if the text is in its content, or anywhere in one of its chunks. When a part of
 * a large file is overwritten, the old bytes stay in their chunk as long as the file uses the rest
 * of it. These bytes count, because only erasing the whole chunk removes them from the disk.
 *
 * A query searches one page, which ends after a version, and returns a bookmark for the next query.
 * Its memory is bounded by the longest list of chunks, and the member keeps nothing between pages.
 * Versions share values and chunks. To avoid searching these again, the bookmark also carries the
 * results so far, as many as fit.
 */
#ifndef MVCC_HISTORY_ERASURE_SEARCH_H
#define MVCC_HISTORY_ERASURE_SEARCH_H

#include "mvcc/history/source.h"

/* INVALID: the bookmark is malformed. The first page also has the errors of erasure_paths_check. */
enum err_code erasure_search_run(const struct history_source *source,
                                 const struct history_query *query,
                                 struct history_result *ret) MUST_USE;

#endif
