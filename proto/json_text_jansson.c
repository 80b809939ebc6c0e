#include "proto/json_text.h"

#include <ctype.h>
#include <jansson.h>

#include "proto/base/check.h"

/* Respells "\u001F" and "\n", which arrive as chunks of their own, as "\u001f" and "\u000a". */
static int append_chunk(const char *chunk, size_t size, void *ret)
{
    static const char letters[] = "btnvfr"; /* for U+0008 to U+000D */
    if (size == 6 && memcmp(chunk, "\\u", 2) == 0)
        buf_append_format(ret, "%.5s%c", chunk, tolower(chunk[5]));
    else if (size == 2 && chunk[0] == '\\' && strchr(letters, chunk[1]))
        buf_append_format(ret, "\\u%04x", (int)('\b' + (strchr(letters, chunk[1]) - letters)));
    else
        buf_append(ret, bytes_of(chunk, size));
    return 0;
}

bool json_text_append(struct bytes text, struct buf *ret)
{
    struct buf valid = {0};
    for (size_t at = 0, size; at < text.size; at += size ? size : 1) {
        size = bytes_utf8_size(bytes_skip(text, at));
        buf_append(&valid, size ? bytes_of(text.data + at, size) : BYTES_LITERAL("\xef\xbf\xbd"));
    }
    bool is_utf8 = valid.size == text.size;
    json_t *string = json_stringn(valid.size ? (const char *)valid.data : "", valid.size);
    int result = json_dump_callback(string, append_chunk, ret, JSON_ENCODE_ANY);
    CHECK(result == 0);
    json_decref(string);
    buf_release(&valid);
    return is_utf8;
}
