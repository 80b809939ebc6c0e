/* Answers HISTORY_LIST (proto/history.h): one page of the names in a folder at a revision or in a
 * pin. Each name is returned as a difference from an empty tree. */
#ifndef MVCC_HISTORY_FOLDER_H
#define MVCC_HISTORY_FOLDER_H

#include "mvcc/history/source.h"

enum err_code folder_list(const struct history_source *source, const struct history_query *query,
                          struct history_result *ret) MUST_USE;

#endif
