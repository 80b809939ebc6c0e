/* The edits of HISTORY_PUBLISH (history.h): the state that each changed file and folder gets.
 *
 * A list of edits is the concatenation of their encodings, in the order of history_edit_compare,
 * without duplicates. It is part of a log entry, so unknown fields are malformed. The encoding is
 * described in schema/history.proto.
 *
 * Pure.
 */
#ifndef PROTO_HISTORY_EDIT_H
#define PROTO_HISTORY_EDIT_H

#include "proto/kv.h"

enum history_edit_kind {
    HISTORY_EDIT_DELETE,     /* of a folder: only its record; its content needs edits too */
    HISTORY_EDIT_ATTRIBUTES, /* a file keeps its content; a folder is created if it is missing */
    HISTORY_EDIT_BYTES,      /* data is the content */
    HISTORY_EDIT_PIECE,      /* the content is that of a piece, which stays unpublished */
    HISTORY_EDIT_LIST,       /* data is a list of pieces (pieces.h), which are published */
};

struct history_edit {
    struct bytes key;
    bool is_directory;
    enum history_edit_kind kind;
    /* For meta_decode. Only type, mode, owner, mtime and extended attributes count. */
    struct bytes record;
    struct bytes data;
    uint64_t piece;
};

/* Orders by key, and a file before the folder with the same key. */
int history_edit_compare(const struct history_edit *left, const struct history_edit *right);
void history_edit_append(const struct history_edit *edit, struct buf *edits);
/* Reads the next edit, which borrows from the cursor's bytes. Returns false at the end, and for
 * malformed input, which also fails the cursor. */
bool history_edit_next(struct cursor *edits, struct history_edit *ret);

#endif
