#include "proto/base/text.h"

#include "proto/base/log.h"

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

void text_shell_quote(const char *word, struct buf *ret)
{
    char room[5];
    bool is_printable = true;
    for (struct bytes rest = bytes_of_text(word); rest.size;)
        is_printable &= log_take_character(&rest, room).data != (const uint8_t *)room;
    buf_append(ret, bytes_of_text(is_printable ? "'" : "$'"));
    for (const unsigned char *at = (const unsigned char *)word; *at; at++) {
        if (!is_printable && (*at < ' ' || *at > '~' || *at == '\'' || *at == '\\'))
            buf_append_format(ret, "\\%03o", *at);
        else if (*at == '\'')
            buf_append(ret, BYTES_LITERAL("'\\''"));
        else
            buf_append_u8(ret, *at);
    }
    buf_append_u8(ret, '\'');
}
