/* Finds the backup, swap and temporary files that are named after other files (proto/temp_name.h),
 * whether they still exist or not. */
#ifndef MVCC_HISTORY_NAMED_COPIES_H
#define MVCC_HISTORY_NAMED_COPIES_H

#include "mvcc/history/lives.h"

/* A name whose copies count up to a revision. */
struct original {
    struct bytes key; /* its last component is not empty */
    kv_rev until;
};

struct copy_visitor {
    enum err_code (*visit)(void *context, struct loaded_key *copy, kv_rev until);
    void *context;
};

/* Loads each copy into lives, and visits it, until that fails. It reorders originals. */
enum err_code named_copies_visit(struct lives *lives, struct original *originals, size_t count,
                                 struct copy_visitor visitor) MUST_USE;
/* Returns true if only a copy can have the name of key: ".app.yaml" may be no copy of "app". */
bool named_copy_is_certain(struct bytes key);

#endif
