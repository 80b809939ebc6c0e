/* Reads and counts the users' keys of an interval at a revision, with the results of range_next.
 * It takes what it can from the index of spans, walks the rest in the view, and adds that to the
 * index.
 *
 * A cursor belongs to the thread that holds its view. Errors: IO, CORRUPT; BUSY (batch.h).
 */
#ifndef MVCC_INDEX_SPAN_CURSOR_H
#define MVCC_INDEX_SPAN_CURSOR_H

#include "mvcc/index/index.h"
#include "mvcc/index/spans.h"

struct span_cursor {
    bool found; /* then the next three are valid until the cursor moves */
    struct bytes key;
    struct head head;
    struct bytes inline_value;
    /* private */
    struct spans *spans;
    const struct view *view;
    kv_rev at;
    struct bytes end;    /* as in spans.h */
    struct blob *rows;   /* of the current span */
    struct bytes unread; /* of rows */
    struct buf position; /* where the next span begins */
    struct span_place place;
    struct buf new_rows;
};

/* Over [key, range_end) as in kv.h, but range_end is not empty. view is a snapshot of the store of
 * spans, and at is not a pin. Borrows all arguments. Stands before the first key. */
void span_cursor_init(struct span_cursor *cursor, struct spans *spans, const struct view *view,
                      struct bytes key, struct bytes range_end, kv_rev at);
void span_cursor_release(struct span_cursor *cursor);

/* Moves to the next live key, and sets found. */
enum err_code span_cursor_next(struct span_cursor *cursor, struct err *err) MUST_USE;
/* Adds the number of keys after the current one to *total, and moves to the end. */
enum err_code span_cursor_count(struct span_cursor *cursor, int64_t *total,
                                struct err *err) MUST_USE;

#endif
