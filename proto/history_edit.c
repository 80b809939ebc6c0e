#include "proto/history_edit.h"

#include "proto/base/wire.h"

enum { EDIT = 1 };
enum { KEY = 1, IS_DIRECTORY, KIND, RECORD, DATA, PIECE };

int history_edit_compare(const struct history_edit *left, const struct history_edit *right)
{
    int order = bytes_compare(left->key, right->key);
    return order ? order : left->is_directory - right->is_directory;
}

void history_edit_append(const struct history_edit *edit, struct buf *edits)
{
    struct buf fields = {0};
    wire_put_some_bytes(&fields, KEY, edit->key);
    wire_put_some_u64(&fields, IS_DIRECTORY, edit->is_directory);
    wire_put_some_u64(&fields, KIND, edit->kind);
    wire_put_some_bytes(&fields, RECORD, edit->record);
    wire_put_some_bytes(&fields, DATA, edit->data);
    wire_put_some_u64(&fields, PIECE, edit->piece);
    wire_put_bytes(edits, EDIT, buf_bytes(&fields));
    buf_release(&fields);
}

static bool decode(struct bytes from, struct history_edit *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct history_edit){0};
    while (wire_next(&cursor, &field)) {
        if (field.number == KEY)
            ret->key = wire_bytes(&cursor, &field);
        else if (field.number == IS_DIRECTORY)
            ret->is_directory = wire_bool(&cursor, &field);
        else if (field.number == KIND)
            ret->kind = wire_below(&cursor, &field, HISTORY_EDIT_LIST);
        else if (field.number == RECORD)
            ret->record = wire_bytes(&cursor, &field);
        else if (field.number == DATA)
            ret->data = wire_bytes(&cursor, &field);
        else if (field.number == PIECE)
            ret->piece = wire_u64(&cursor, &field);
        else
            cursor.failed = true;
    }
    return !cursor.failed;
}

bool history_edit_next(struct cursor *edits, struct history_edit *ret)
{
    struct wire_field field;
    if (!wire_next(edits, &field))
        return false;
    if (field.number != EDIT || !decode(wire_bytes(edits, &field), ret))
        edits->failed = true;
    return !edits->failed;
}
