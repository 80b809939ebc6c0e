/* Finds the keys that a set of revisions changed, for HISTORY_EFFECT(S) and HISTORY_LOG. */
#ifndef MVCC_HISTORY_EFFECT_H
#define MVCC_HISTORY_EFFECT_H

#include "mvcc/history/source.h"

#define EFFECT_CHANGES_MAX 8192 /* of stored keys of the scope, in one query */
#define EFFECT_TESTED_MAX 32    /* of stored keys in a revision whose traits are tested */

/* A key that is changed both as a file and as a folder has two of these, the file first. */
struct effect_key {
    struct bytes key;
    bool is_directory;
    kv_rev first, last; /* of the revisions that changed it */
};

/* Fill in the first two fields, and zero the others. */
struct effect {
    const kv_rev *revisions; /* ascending */
    size_t revision_count;
    struct effect_key *keys; /* in their order */
    size_t count, capacity;
    kv_rev next;          /* the first revision that did not fit; 0: all did */
    size_t seen;          /* changes that were read, also outside the scope */
    struct bytes deleted; /* a user's key that was deleted, also outside the scope; or empty */
    struct arena arena;
};

/* Fills each of effects with at most seen_max changes. It is quickest if they are ordered newest
 * first. Errors besides those of source.h: COMPACTED, FUTURE. */
enum err_code effect_gather(const struct history_source *source, const struct history_scope *scope,
                            size_t seen_max, struct effect *effects, size_t count) MUST_USE;
void effect_release(struct effect *effect);

/* Sets absent_traits in the points of result, which query has found. */
enum err_code effect_test_traits(const struct history_source *source,
                                 const struct history_query *query,
                                 struct history_result *result) MUST_USE;

#endif
