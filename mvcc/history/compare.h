/* Compares the files and folders of a scope at two revisions. This is the one definition of what
 * differs, for diffs, restores and pins.
 *
 * The result depends only on the replicated state, so apply may use it.
 */
#ifndef MVCC_HISTORY_COMPARE_H
#define MVCC_HISTORY_COMPARE_H

#include "mvcc/history/source.h"

/* A file or folder at one revision. */
struct tree_side {
    /* In the store, a file may derive its file id, birth, times and origin from the revisions of
     * its key. Here, state.meta has them all explicitly, so sides of different keys and revisions
     * can be compared. for_create is 0, and so is mtime_for of a file. For a folder, mtime_for is
     * the change of its names for which its times are valid. */
    struct history_state state;
    bool has_value, has_record; /* the record may be one that no longer applies (meta_counts) */
    struct head value, record;
    kv_rev changed; /* only from tree_sides_at: when a part was last written or deleted, or 0 */
};

struct tree_pair {
    struct bytes key;
    bool is_directory;
    unsigned aspects; /* enum history_aspect */
    struct tree_side before, after;
};

struct tree_comparison {
    struct history_scope scope;
    kv_rev before, after;            /* readable; before may be 0: an empty tree */
    const struct bytes *start_after; /* NULL: from the first key */
    bool wants_links;                /* also visit equal files with hard links */
};

struct tree_visitor {
    /* Returns false to end the comparison. pair is valid during the call. */
    bool (*visit)(struct tree_visitor *visitor, const struct tree_pair *pair);
};

/* Visits the pairs that differ, in the order of keys. It also visits, without aspects, a folder
 * that has a record on only one side but is equal otherwise. */
enum err_code compare_trees(const struct history_source *source,
                            const struct tree_comparison *comparison,
                            struct tree_visitor *visitor) MUST_USE;
/* As compare_trees, for only the file at key, or only the folder without its content. */
enum err_code compare_parts(const struct history_source *source,
                            const struct tree_comparison *comparison, struct bytes key,
                            bool is_directory, struct tree_visitor *visitor) MUST_USE;
/* Describes the file or folder at key. ret lives in the source's arena. */
enum err_code tree_side_at(const struct history_source *source, struct bytes key, kv_rev revision,
                           bool is_directory, struct tree_side *ret) MUST_USE;
/* As tree_side_at, for both revisions of comparison. Of a file, it sets only the two sides of ret,
 * and of a folder all fields. */
enum err_code tree_sides_at(const struct history_source *source,
                            const struct tree_comparison *comparison, struct bytes key,
                            bool is_directory, struct tree_pair *ret) MUST_USE;
/* Finds the aspects in which two sides differ. They may be of different keys. */
enum err_code compare_sides(const struct history_source *source, struct bytes left_key,
                            const struct tree_side *left, struct bytes right_key,
                            const struct tree_side *right, unsigned *ret) MUST_USE;
/* Hashes what a comparison reads of the content of side, which is at key. Without one, it is 0. */
enum err_code tree_side_digest(const struct history_source *source, struct bytes key,
                               const struct tree_side *side, uint64_t *ret) MUST_USE;
/* Finds out what has the name key at revision. All flags of ret are false if nothing has. */
enum err_code tree_name_at(const struct history_source *source, struct bytes key, kv_rev revision,
                           struct kv_name *ret) MUST_USE;

struct tree_pair tree_pair_copy(const struct tree_pair *pair, struct arena *arena);

static inline bool tree_side_has_links(const struct tree_side *side)
{
    return side->state.exists && side->state.meta.links > 1;
}

static inline bool tree_pair_has_lease(const struct tree_pair *pair)
{
    return pair->before.state.has_lease || pair->after.state.has_lease;
}

/* The result borrows from pair. */
static inline struct history_difference tree_pair_difference(const struct tree_pair *pair)
{
    return (struct history_difference){.key = pair->key,
                                       .is_directory = pair->is_directory,
                                       .aspects = pair->aspects,
                                       .before = pair->before.state,
                                       .after = pair->after.state};
}

#endif
