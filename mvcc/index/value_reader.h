/* Reads many values that have rows of their own, in the order of those rows. That is also the order
 * of the value files, and a row that is near the last one costs a few steps instead of a look-up.
 *
 * Threads and errors are as in index.h.
 */
#ifndef MVCC_INDEX_VALUE_READER_H
#define MVCC_INDEX_VALUE_READER_H

#include "mvcc/index/index.h"

struct value_request {
    const struct head *head; /* neither inline nor in chunks */
    struct bytes *value;     /* gets the value */
};

/* Reorders requests. The values are in arena. view has no batch. */
enum err_code value_reader_run(const struct view *view, struct value_request *requests,
                               size_t count, struct arena *arena, struct err *err) MUST_USE;

#endif
