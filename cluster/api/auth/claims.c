#include "cluster/api/auth/claims.h"

#include <stdlib.h>

/* ---- JSON ---- */

struct reader {
    struct bytes rest;
    struct arena *arena;
    bool failed;
};

enum value_kind { VALUE_TEXT, VALUE_NUMBER, VALUE_OTHER };

struct value {
    enum value_kind kind;
    struct bytes text;
};

static bool fail(struct reader *reader)
{
    reader->failed = true;
    return false;
}

/* Whether the next byte is one of these. */
static bool is_one_of(const struct reader *reader, const char *bytes)
{
    return reader->rest.size && reader->rest.data[0] && strchr(bytes, reader->rest.data[0]);
}

static void skip_spaces(struct reader *reader)
{
    while (is_one_of(reader, " \t\r\n"))
        reader->rest = bytes_skip(reader->rest, 1);
}

/* Takes one byte if it is next. */
static bool take(struct reader *reader, char byte)
{
    if (reader->failed || !reader->rest.size || reader->rest.data[0] != (uint8_t)byte)
        return false;
    reader->rest = bytes_skip(reader->rest, 1);
    return true;
}

static uint32_t take_hex(struct reader *reader)
{
    uint32_t value = 0;
    for (int i = 0; i < 4; i++) {
        const char *digits = "0123456789abcdefABCDEF";
        const char *found =
            reader->rest.size && reader->rest.data[0] ? strchr(digits, reader->rest.data[0]) : NULL;
        if (!found)
            return fail(reader);
        uint32_t digit = (uint32_t)(found - digits);
        value = value * 16 + (digit > 15 ? digit - 6 : digit);
        reader->rest = bytes_skip(reader->rest, 1);
    }
    return value;
}

static void put_utf8(struct buf *to, uint32_t code)
{
    if (code < 0x80) {
        buf_append_u8(to, (uint8_t)code);
        return;
    }
    int more = code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    static const uint8_t heads[] = {0, 0xc0, 0xe0, 0xf0};
    buf_append_u8(to, (uint8_t)(heads[more] | code >> (6 * more)));
    while (more-- > 0)
        buf_append_u8(to, (uint8_t)(0x80 | (code >> (6 * more) & 0x3f)));
}

static void take_escape(struct reader *reader, struct buf *to)
{
    static const char names[] = "\"\\/bfnrt", values[] = "\"\\/\b\f\n\r\t";
    for (size_t i = 0; i < sizeof(names) - 1; i++)
        if (take(reader, names[i])) {
            buf_append_u8(to, (uint8_t)values[i]);
            return;
        }
    if (!take(reader, 'u')) {
        fail(reader);
        return;
    }
    uint32_t code = take_hex(reader);
    if (code >= 0xd800 && code < 0xdc00) { /* the first half of a pair */
        uint32_t low = take(reader, '\\') && take(reader, 'u') ? take_hex(reader) : 0;
        if (low < 0xdc00 || low > 0xdfff)
            fail(reader);
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
    } else if (code >= 0xdc00 && code < 0xe000) {
        fail(reader);
    }
    if (!reader->failed)
        put_utf8(to, code);
}

/* Behind the first quote. */
static struct bytes take_text(struct reader *reader)
{
    struct buf text = {0};
    while (!reader->failed && !take(reader, '"')) {
        if (take(reader, '\\')) {
            take_escape(reader, &text);
        } else if (!reader->rest.size || reader->rest.data[0] < ' ') {
            fail(reader);
        } else {
            buf_append_u8(&text, reader->rest.data[0]);
            reader->rest = bytes_skip(reader->rest, 1);
        }
    }
    struct bytes ret = arena_copy(reader->arena, buf_bytes(&text));
    buf_release(&text);
    return ret;
}

/* A number, or true, false, null. */
static struct bytes take_word(struct reader *reader)
{
    struct bytes from = reader->rest;
    while (reader->rest.size && !is_one_of(reader, ",]} \t\r\n:\"[{"))
        reader->rest = bytes_skip(reader->rest, 1);
    from.size -= reader->rest.size;
    if (!from.size)
        fail(reader);
    return from;
}

static void take_value(struct reader *reader, unsigned depth, struct value *ret);

/* An array or object whose content nobody wants. */
static void pass_over(struct reader *reader, char end, unsigned depth)
{
    struct value value;
    if (depth > CLAIMS_DEPTH_MAX)
        fail(reader);
    skip_spaces(reader);
    if (take(reader, end))
        return;
    while (!reader->failed) {
        take_value(reader, depth, &value);
        skip_spaces(reader);
        if (end == '}' && (value.kind != VALUE_TEXT || !take(reader, ':')))
            fail(reader);
        if (end == '}')
            take_value(reader, depth, &value);
        skip_spaces(reader);
        if (take(reader, end))
            return;
        if (!take(reader, ','))
            fail(reader);
    }
}

static void take_value(struct reader *reader, unsigned depth, struct value *ret)
{
    skip_spaces(reader);
    *ret = (struct value){.kind = VALUE_OTHER};
    if (take(reader, '"')) {
        *ret = (struct value){VALUE_TEXT, take_text(reader)};
    } else if (take(reader, '{')) {
        pass_over(reader, '}', depth + 1);
    } else if (take(reader, '[')) {
        pass_over(reader, ']', depth + 1);
    } else {
        ret->text = take_word(reader);
        bool is_number = ret->text.size && ret->text.data[0] >= '0' && ret->text.data[0] <= '9';
        ret->kind = is_number ? VALUE_NUMBER : VALUE_OTHER;
    }
}

static bool find(struct bytes text, const char *name, enum value_kind kind, struct arena *arena,
                 struct bytes *ret)
{
    struct reader reader = {.rest = text, .arena = arena};
    bool found = false;
    skip_spaces(&reader);
    if (!take(&reader, '{'))
        return false;
    skip_spaces(&reader);
    for (bool is_first = true; !reader.failed && !take(&reader, '}'); is_first = false) {
        struct value key, value;
        if (!is_first && !take(&reader, ','))
            return false;
        take_value(&reader, 0, &key);
        skip_spaces(&reader);
        if (key.kind != VALUE_TEXT || !take(&reader, ':'))
            return false;
        take_value(&reader, 0, &value);
        skip_spaces(&reader);
        if (bytes_equal(key.text, bytes_of_text(name))) {
            found = value.kind == kind;
            *ret = value.text;
        }
    }
    skip_spaces(&reader);
    return found && !reader.failed && !reader.rest.size;
}

bool claims_text(struct bytes text, const char *name, struct arena *arena, struct bytes *ret)
{
    return find(text, name, VALUE_TEXT, arena, ret);
}

bool claims_number(struct bytes text, const char *name, struct arena *arena, uint64_t *ret)
{
    struct bytes found;
    char copy[40], *end;
    if (!find(text, name, VALUE_NUMBER, arena, &found) || found.size >= sizeof(copy))
        return false;
    memcpy(copy, found.data, found.size);
    copy[found.size] = 0;
    double value = strtod(copy, &end);
    if (*end || !(value >= 0) || value >= 9e18 || strpbrk(copy, "xXpPnN"))
        return false;
    *ret = (uint64_t)value;
    return true;
}

void claims_quote(struct bytes text, struct buf *ret)
{
    buf_append_u8(ret, '"');
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte < ' ' || byte == '"' || byte == '\\')
            buf_append_format(ret, "\\u%04x", byte);
        else
            buf_append_u8(ret, byte);
    }
    buf_append_u8(ret, '"');
}

/* ---- base64 ---- */

static const char DIGITS[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

void claims_encode(struct bytes from, struct buf *ret)
{
    uint32_t bits = 0;
    int count = 0;
    for (size_t i = 0; i < from.size; i++) {
        bits = bits << 8 | from.data[i];
        for (count += 8; count >= 6; count -= 6)
            buf_append_u8(ret, (uint8_t)DIGITS[bits >> (count - 6) & 63]);
    }
    if (count)
        buf_append_u8(ret, (uint8_t)DIGITS[bits << (6 - count) & 63]);
}

bool claims_decode(struct bytes from, struct buf *ret)
{
    uint32_t bits = 0;
    int count = 0;
    for (size_t i = 0; i < from.size; i++) {
        const char *digit = from.data[i] ? strchr(DIGITS, from.data[i]) : NULL;
        if (!digit)
            return false;
        bits = bits << 6 | (uint32_t)(digit - DIGITS);
        count += 6;
        if (count >= 8) {
            count -= 8;
            buf_append_u8(ret, (uint8_t)(bits >> count));
        }
    }
    return count < 6 && (bits & ((1u << count) - 1)) == 0;
}
