#include "proto/base/base64.h"

#define COMMON_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

static void encode(const char *digits, struct bytes from, struct buf *ret)
{
    if (!from.size)
        return;
    uint8_t *to = buf_extend(ret, (from.size * 4 + 2) / 3);
    uint32_t bits = 0;
    unsigned count = 0;
    for (size_t i = 0; i < from.size; i++) {
        bits = bits << 8 | from.data[i];
        for (count += 8; count >= 6; count -= 6)
            *to++ = (uint8_t)digits[bits >> (count - 6) & 63];
    }
    if (count)
        *to = (uint8_t)digits[bits << (6 - count) & 63];
}

void base64_encode(struct bytes from, struct buf *ret)
{
    encode(COMMON_DIGITS "+/", from, ret);
    buf_append(ret, bytes_of("==", (3 - from.size % 3) % 3));
}

void base64_encode_url(struct bytes from, struct buf *ret)
{
    encode(COMMON_DIGITS "-_", from, ret);
}

/* Returns -1 for a character that is no digit. */
static int digit_of(uint8_t character, bool is_strict)
{
    if (character >= 'A' && character <= 'Z')
        return character - 'A';
    if (character >= 'a' && character <= 'z')
        return character - 'a' + 26;
    if (character >= '0' && character <= '9')
        return character - '0' + 52;
    if (character == '-' || (character == '+' && !is_strict))
        return 62;
    return character == '_' || (character == '/' && !is_strict) ? 63 : -1;
}

static bool is_line_break(uint8_t character)
{
    return character == '\n' || character == '\r';
}

static bool decode(struct bytes from, bool is_strict, struct buf *ret)
{
    uint32_t bits = 0;
    unsigned count = 0;
    for (size_t i = 0; i < from.size; i++) {
        if (!is_strict && is_line_break(from.data[i]))
            continue;
        int digit = digit_of(from.data[i], is_strict);
        if (digit < 0)
            return false;
        bits = bits << 6 | (uint32_t)digit;
        count += 6;
        if (count >= 8) {
            count -= 8;
            buf_append_u8(ret, (uint8_t)(bits >> count));
        }
    }
    /* count bits are left over. Six would be a digit that completes no byte. The strict form also
     * requires them to be zeros. */
    return count < 6 && (!is_strict || (bits & ((1U << count) - 1)) == 0);
}

bool base64_decode(struct bytes from, struct buf *ret)
{
    while (from.size &&
           (from.data[from.size - 1] == '=' || is_line_break(from.data[from.size - 1])))
        from.size--;
    return decode(from, false, ret);
}

bool base64_decode_url(struct bytes from, struct buf *ret)
{
    return decode(from, true, ret);
}
