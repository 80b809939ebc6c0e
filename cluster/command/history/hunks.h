/* The hunks of a unified diff of two texts, with three lines of context, as "diff -u" prints them.
 *
 * They remove and add as few lines as possible, unless that takes thousands of edits among lines
 * that both texts have. The time grows in proportion to the size of the texts. Pure. */
#ifndef CLUSTER_COMMAND_HISTORY_HUNKS_H
#define CLUSTER_COMMAND_HISTORY_HUNKS_H

#include "proto/base/bytes.h"

/* Returns true if content is not a text, and so gets no diff. */
bool hunks_is_binary(struct bytes content);
/* Appends the hunks, without the two lines of names; nothing if the texts are equal. Each text must
 * be smaller than 1 GiB. */
void hunks_append(struct bytes before, struct bytes after, struct buf *ret);

#endif
