/* Answers HISTORY_LIST. */
#ifndef MVCC_HISTORY_FOLDER_H
#define MVCC_HISTORY_FOLDER_H

#include "mvcc/history/source.h"

enum err_code folder_list(const struct history_source *source, const struct history_query *query,
                          struct history_result *ret) MUST_USE;

#endif
