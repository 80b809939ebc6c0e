/* Finds the backup, swap and temporary files that are named after other files (proto/temp_name.h),
 * whether they still exist or not. */
#ifndef MVCC_HISTORY_NAMED_COPIES_H
#define MVCC_HISTORY_NAMED_COPIES_H

#include "mvcc/history/lives.h"

/* A file whose copies are wanted. until is passed to the visitor, which ignores copies that were
 * created after that revision. */
struct original {
    struct bytes key; /* its last component is not empty */
    kv_rev until;
};

struct copy_visitor {
    enum err_code (*visit)(void *context, struct loaded_key *copy, kv_rev until);
    void *context;
};

/* Loads each copy into lives, and calls the visitor for it. Stops at the first error. Reorders
 * originals. */
enum err_code named_copies_visit(struct lives *lives, struct original *originals, size_t count,
                                 struct copy_visitor visitor) MUST_USE;
/* Returns true if the name of key is certainly that of a copy, as "app.bak" and ".app.swp" are.
 * ".app.yaml" has the form of a temporary file of "app", but may be an unrelated file. */
bool named_copy_is_certain(struct bytes key);

#endif
