/* Appends bytes as a JSON string (json_text.h). */
#include "proto/json_text.h"

#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>

#include "proto/base/check.h"

/* Appends UTF-8 text without quotes. jansson's "\u001F" and "\n" become "\u001f" and "\u000a". */
static void append_valid(struct bytes text, struct buf *ret)
{
    static const char letters[] = "btnvfr"; /* for U+0008 to U+000D */
    json_t *string = json_stringn((const char *)text.data, text.size);
    char *json = json_dumps(string, JSON_ENCODE_ANY);
    CHECK(json);
    /* This skips the quotes at both ends. Of the four digits after "\u", only the last can be a
     * letter, because jansson escapes only control characters in this way. */
    for (char *at = json + 1; at[1];) {
        size_t size = *at == '\\' ? 2 : 1;
        const char *letter = size == 2 ? strchr(letters, at[1]) : NULL;
        if (size == 2 && at[1] == 'u')
            at[5] = (char)tolower(at[5]);
        if (letter)
            buf_append_format(ret, "\\u%04x", (int)('\b' + (letter - letters)));
        else
            buf_append(ret, bytes_of(at, size));
        at += size;
    }
    free(json);
    json_decref(string);
}

bool json_text_append(struct bytes text, struct buf *ret)
{
    bool is_utf8 = true;
    buf_append_u8(ret, '"');
    while (text.size) {
        size_t valid = 0, size;
        while (valid < text.size && (size = bytes_utf8_size(bytes_skip(text, valid))))
            valid += size;
        if (valid)
            append_valid(bytes_of(text.data, valid), ret);
        else
            buf_append(ret, BYTES_LITERAL("\\ufffd"));
        is_utf8 = is_utf8 && valid;
        text = bytes_skip(text, valid ? valid : 1);
    }
    buf_append_u8(ret, '"');
    return is_utf8;
}
