#include "proto/hook_output.h"

#include <ctype.h>

#include "proto/base/wire.h"

#define NOTE_MESSAGE 10 /* the field (mvcc/FORMAT) */

struct bytes hook_output_omit(struct bytes text)
{
    for (size_t at = 0; at < text.size; at++) {
        if (!bytes_starts_with(bytes_skip(text, at), BYTES_LITERAL(HOOK_EXIT_STATUS)))
            continue;
        size_t end = at + strlen(HOOK_EXIT_STATUS);
        while (end < text.size && isdigit(text.data[end]))
            end++;
        if (end < text.size && text.data[end] == ':')
            return bytes_of(text.data, end);
    }
    return text;
}

bool hook_output_cut(char *text)
{
    char *end = text + hook_output_omit(bytes_of_text(text)).size;
    bool has_output = *end != '\0';
    *end = '\0';
    return has_output;
}

/* Copies all other fields as they are, also unknown ones. */
bool hook_output_cut_note(struct bytes note, struct buf *ret)
{
    struct cursor cursor = cursor_of(note);
    struct wire_field field;
    buf_clear(ret);
    for (struct bytes rest = note; wire_next(&cursor, &field); rest = cursor.rest) {
        struct bytes message =
            field.number == NOTE_MESSAGE ? wire_bytes(&cursor, &field) : BYTES_EMPTY;
        struct bytes kept = hook_output_omit(message);
        if (kept.size < message.size)
            wire_put_bytes(ret, NOTE_MESSAGE, kept);
        else
            buf_append(ret, bytes_of(rest.data, rest.size - cursor.rest.size));
    }
    return !cursor.failed && ret->size < note.size;
}
