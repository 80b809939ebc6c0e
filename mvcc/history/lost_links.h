/* Finds the hard links that a file has lost, for an erasure. Each loss has changed the records of
 * all its names. A revision is read once, however many files have lost a link in it. */
#ifndef MVCC_HISTORY_LOST_LINKS_H
#define MVCC_HISTORY_LOST_LINKS_H

#include "mvcc/history/lives.h"

/* Zeroed memory with lives is empty. */
struct lost_links {
    struct lives *lives;
    struct hash_table marks;
};

void lost_links_release(struct lost_links *links);
/* Appends to ret, as pointers, the lives of the names that the file lost during life, or that were
 * deleted together with it. It may leave out those of earlier calls. source has the arena for
 * scratch data. */
enum err_code lost_links_find(struct lost_links *links, const struct history_source *source,
                              const struct key_life *life, struct buf *ret) MUST_USE;

#endif
