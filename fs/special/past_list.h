/* The listings whose names are revisions: a .snapshot, and the versions of a file (versions.h).
 *
 * A .snapshot lists the folder's pins, its latest changes, and the revisions at the last full hours
 * and days. That takes three queries, whatever the length of history. Versions are read in pages.
 * A name is listed only if the caller can look it up, and in a .snapshot also open it. @history is
 * not listed, so that recursive tools do not read every version of every file.
 *
 * Names are in descending order of revision, and an offset is a revision. So a position stays valid
 * when the names are loaded again, and a handle keeps only one page.
 */
#ifndef FS_PAST_LIST_H
#define FS_PAST_LIST_H

#include "fs/tree/op.h"

#define PAST_LIST_CHANGES 20
#define PAST_LIST_HOURS 24
#define PAST_LIST_DAYS 30
#define PAST_LIST_PAGE 128 /* versions */

struct past_name {
    const char *text;
    kv_rev revision;
    kv_time time;
    ino_t ino;
    mode_t type;
};

/* One page. Zeroed memory is a list that is not loaded. */
struct past_list {
    struct arena arena;
    struct past_name *names;
    size_t count;
    kv_rev highest; /* the page has every name from this revision down to next + 1 */
    kv_rev next;    /* 0: it is the last page */
};

void past_list_release(struct past_list *list);

/* Makes list the page that continues the listing at the offset of op, a READDIR. Offset 0 reads it
 * anew. If no name of that page follows the offset, the listing has ended. step gets OK or the kv's
 * error, and may run before this returns. */
void past_list_load(struct fs_op *op, struct past_list *list, op_step step);
/* Returns the index of the first name that follows offset; list->count if there is none. */
size_t past_list_place(const struct past_list *list, off_t offset);
/* Returns the offset that follows name. It is above those of "." and "..". */
off_t past_list_offset(const struct past_name *name);

#endif
