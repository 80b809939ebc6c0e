/* Removes what editors and shells add to typed text: byte order marks and CR LF line ends. Results
 * borrow from the arguments. Also quotes text for a shell, and converts hexadecimal. Pure. */
#ifndef PROTO_TEXT_H
#define PROTO_TEXT_H

#include "proto/base/bytes.h"

/* Returns text without a leading UTF-8 byte order mark. */
struct bytes text_skip_bom(struct bytes text);
/* Returns line without a leading byte order mark, and without the CRs and LFs at its end. */
struct bytes text_strip_line(struct bytes line);
/* Returns true if text has a NUL byte or begins with a UTF-16 byte order mark. */
bool text_is_binary(struct bytes text);
/* Appends word as '...' if it is printable, and otherwise as $'...' with octal escapes. */
void text_shell_quote(const char *word, struct buf *ret);

/* Writes bytes in hexadecimal, with a NUL. to has room for two digits each. */
static inline void hex_format(struct bytes from, char *to)
{
    for (size_t i = 0; i < from.size; i++) {
        *to++ = "0123456789abcdef"[from.data[i] >> 4];
        *to++ = "0123456789abcdef"[from.data[i] & 15];
    }
    *to = '\0';
}

/* Reads exactly size bytes. Returns false if the text is anything else. */
static inline bool hex_parse(const char *text, uint8_t *to, size_t size)
{
    /* In both halves, a digit's place modulo 16 is its value. */
    static const char digits[] = "0123456789abcdef0123456789ABCDEF";
    if (strlen(text) != 2 * size)
        return false;
    for (size_t i = 0; i < 2 * size; i++) {
        const char *digit = strchr(digits, text[i]);
        if (!digit)
            return false;
        to[i / 2] = (uint8_t)(to[i / 2] << 4 | ((digit - digits) & 15));
    }
    return true;
}

#endif
