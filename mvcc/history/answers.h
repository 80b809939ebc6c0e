/* The queries that have one answer for each of many paths: HISTORY_CONTENTS and HISTORY_LOCKS. They
 * save a command a round trip for each file. */
#ifndef MVCC_HISTORY_ANSWERS_H
#define MVCC_HISTORY_ANSWERS_H

#include "mvcc/history/source.h"

enum err_code answers_read(const struct history_source *source, const struct history_query *query,
                           struct history_result *ret) MUST_USE;

#endif
