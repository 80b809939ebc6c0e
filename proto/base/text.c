#include "proto/base/text.h"

struct bytes text_skip_bom(struct bytes text)
{
    struct bytes bom = BYTES_LITERAL("\xef\xbb\xbf");
    return bytes_starts_with(text, bom) ? bytes_skip(text, bom.size) : text;
}

struct bytes text_strip_line(struct bytes line)
{
    line = text_skip_bom(line);
    while (line.size && (line.data[line.size - 1] == '\n' || line.data[line.size - 1] == '\r'))
        line.size--;
    return line;
}

bool text_is_binary(struct bytes text)
{
    return bytes_starts_with(text, BYTES_LITERAL("\xff\xfe")) ||
           bytes_starts_with(text, BYTES_LITERAL("\xfe\xff")) ||
           (text.size && memchr(text.data, 0, text.size));
}
