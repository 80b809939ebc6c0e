/* The paths that an erasure's query is about: the keys of query->edits, or query->scope if there
 * are no edits. Each path stands for its key and all keys below it. */
#ifndef MVCC_HISTORY_ERASURE_PATHS_H
#define MVCC_HISTORY_ERASURE_PATHS_H

#include "mvcc/history/lives.h"
#include "mvcc/history/plan.h"

/* Lives in the source's arena. */
struct erasure_paths {
    struct plan_paths paths;        /* none: all users' keys */
    struct key_interval *intervals; /* the keys of their files; ascending and disjoint */
    size_t interval_count;
};

/* INVALID: the edits are malformed, or a path is in the system range. */
enum err_code erasure_paths_load(const struct history_source *source,
                                 const struct history_query *query,
                                 struct erasure_paths *ret) MUST_USE;
bool erasure_paths_contain(const struct erasure_paths *paths, struct bytes key);
/* Returns true if a path is in folder, or folder is in a path. */
bool erasure_paths_overlap(const struct erasure_paths *paths, const struct history_scope *folder);
/* Returns NOT_FOUND for the first path that occurs neither in the history nor in a pin. */
enum err_code erasure_paths_check(const struct history_source *source,
                                  const struct erasure_paths *paths) MUST_USE;

#endif
