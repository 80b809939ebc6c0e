/* Answers HISTORY_EFFECTS: the differences of many small revisions or commands in one result. */
#ifndef MVCC_HISTORY_RUNS_H
#define MVCC_HISTORY_RUNS_H

#include "mvcc/history/source.h"

#define RUN_CHANGES_MAX 1024 /* of stored keys, in any scope; a larger run ends the result */

/* A run that cannot be read because of the floor also ends the result. Errors besides those of
 * source.h: FUTURE. */
enum err_code runs_read(const struct history_source *source, const struct history_query *query,
                        struct history_result *ret) MUST_USE;

#endif
