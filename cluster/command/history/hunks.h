/* The hunks of a unified diff of two texts, from diff(1). The texts never reach a disk. */
#ifndef CLUSTER_COMMAND_HISTORY_HUNKS_H
#define CLUSTER_COMMAND_HISTORY_HUNKS_H

#include "proto/base/arena.h"
#include "proto/base/bytes.h"
#include "proto/base/err.h"

#define HUNKS_PAIRS_MAX 128 /* each takes two descriptors */

struct text_pair {
    struct bytes before, after;
    struct bytes hunks; /* empty: they were not computed */
};

/* Returns true if content is not a text, and so gets no diff. */
bool hunks_is_binary(struct bytes content);
/* Appends the hunks, without the two lines of names; nothing if the texts are equal. Neither may be
 * binary. Fails with IO if diff cannot be run. */
enum err_code hunks_append(struct bytes before, struct bytes after, struct buf *ret,
                           struct err *err) MUST_USE;
/* Sets the hunks of pairs of different texts with one process. They live in arena. If that fails,
 * as with the diff of BusyBox, it silently sets none; hunks_append may still work. */
void hunks_compute_all(struct text_pair *const *pairs, size_t count, struct arena *arena);

#endif
