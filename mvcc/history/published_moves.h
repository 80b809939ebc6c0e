/* Finds the renames that came through a publish. That stores a rename as a deletion and a creation,
 * so only the content tells it:
 *
 *   - The revision has deleted one file and created another with the same content, which is not empty.
 *   - No other file that it has changed has that content, before or after.
 *
 * Erased content cannot be compared. It may equal any content of its size, so none of these is paired.
 */
#ifndef MVCC_HISTORY_PUBLISHED_MOVES_H
#define MVCC_HISTORY_PUBLISHED_MOVES_H

#include "mvcc/history/source.h"

/* The content of a file, before or after the revision. */
struct published_file {
    struct bytes key;
    enum published_role { PUBLISHED_CREATED, PUBLISHED_DELETED, PUBLISHED_MODIFIED } role;
    const struct published_file *partner; /* its other name, or NULL */
    struct published_file *equals;        /* all that may have its content, itself too; or NULL */
    size_t equal_count;
    bool is_marked; /* for the caller */

    /* private */
    struct head head;
    uint64_t digest;
    bool is_erased;
};

struct published_moves {
    struct published_file **by_key; /* those that were created or deleted */
    size_t count;
};

/* ret lives in arena. It is empty unless revision is a publish above the floor. */
enum err_code published_moves_load(const struct history_source *source, kv_rev revision,
                                   struct arena *arena, struct published_moves *ret) MUST_USE;
/* Returns NULL unless the revision has created or deleted the file at key, and may have moved one. */
struct published_file *published_moves_find(const struct published_moves *moves, struct bytes key);

#endif
