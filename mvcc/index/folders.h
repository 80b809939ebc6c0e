/* When the names of each live folder last changed. Column d has this, and it cannot be derived from
 * the keys, so a mirror's seed copies it.
 *
 * Threads: as names.h. Errors: IO, CORRUPT, BUSY.
 */
#ifndef MVCC_FOLDERS_H
#define MVCC_FOLDERS_H

#include "mvcc/index/index.h"

struct folder_change {
    struct bytes key; /* without the final '/' */
    kv_rev revision;  /* 0: the name is no folder */
    kv_time time;
};

/* NOT_FOUND (no text): key is no folder. */
enum err_code folder_change_get(const struct view *view, struct bytes key, struct arena *arena,
                                struct folder_change *ret, struct err *err) MUST_USE;
/* Does nothing if the key is no folder. */
enum err_code folder_change_set(struct batch *batch, const struct folder_change *change,
                                struct err *err) MUST_USE;

/* Walks all names below a prefix, at any depth, folder by folder. */
struct folder_cursor {
    struct view_iterator *rows;
    struct buf within, key;
    bool has_begun;
};

/* prefix is empty or ends in '/'. first: a key that an earlier cursor has returned, or empty. */
void folder_cursor_init(struct folder_cursor *cursor, const struct view *view, struct bytes prefix,
                        struct bytes first);
/* ret->key is valid until the next call. NOT_FOUND (no text): no name is left. */
enum err_code folder_cursor_next(struct folder_cursor *cursor, struct folder_change *ret,
                                 struct err *err) MUST_USE;
void folder_cursor_release(struct folder_cursor *cursor);

#endif
