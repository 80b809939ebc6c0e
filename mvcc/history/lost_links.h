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
/* Takes the lives of the names that the file lost during life, or that were deleted together with
 * it. source has the arena for scratch data. */
enum err_code lost_links_take(struct lost_links *links, const struct history_source *source,
                              const struct key_life *life) MUST_USE;

#endif
