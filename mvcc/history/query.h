/* Runs the queries of proto/history.h. Each function fills in its part of the result. */
#ifndef MVCC_HISTORY_QUERY_H
#define MVCC_HISTORY_QUERY_H

#include "mvcc/history/source.h"

enum err_code history_query_run(const struct history_source *source,
                                const struct history_query *query,
                                struct history_result *ret) MUST_USE;

/* Finds the time of a readable revision; 0: unknown. */
enum err_code history_time_of(const struct history_source *source, kv_rev revision,
                              kv_time *ret) MUST_USE;
/* HISTORY_LOG without notes, from the readable revision start. */
enum err_code history_find_changes(const struct history_source *source,
                                   const struct history_scope *scope, kv_rev start, size_t limit,
                                   struct history_result *ret) MUST_USE;
/* Sets the note of point, if its revision has one. */
enum err_code history_read_note(const struct history_source *source,
                                struct history_point *point) MUST_USE;

#endif
