/* HISTORY_ERASE_SEARCH: finds the versions that have a text, in the history and in the copies of pins.
 *
 * A version has the text if its content does, or if one of its pieces does. So the overwritten bytes
 * of a large file count, because only the erasure of the whole piece removes them from the disk.
 *
 * A query reads one page, which ends after a version. Its memory is bounded by the longest list of
 * pieces, and the member keeps nothing between pages. Versions share values and pieces, so the
 * bookmark has the results for those that were searched, as far as they fit.
 */
#ifndef MVCC_HISTORY_ERASURE_SEARCH_H
#define MVCC_HISTORY_ERASURE_SEARCH_H

#include "mvcc/history/source.h"

/* INVALID: the bookmark is malformed. The first page also has the errors of erasure_paths_check. */
enum err_code erasure_search_run(const struct history_source *source,
                                 const struct history_query *query,
                                 struct history_result *ret) MUST_USE;

#endif
