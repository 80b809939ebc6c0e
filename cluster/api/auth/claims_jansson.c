/* jansson handles only UTF-8. Other text is therefore treated as Latin-1, which has a character for
 * every byte, and is converted on its way to and from jansson. */
#include "cluster/api/auth/claims.h"

#include <jansson.h>
#include <stdlib.h>

#include "proto/base/check.h"

#define NUMBER_MAX 9e18 /* fits into int64_t */

/* ---- Latin-1 ---- */

/* A byte from 0x80 on becomes two: 110000xx with its top two bits, and 10xxxxxx with the rest. */
static void latin1_to_utf8(struct bytes from, struct buf *ret)
{
    for (size_t i = 0; i < from.size; i++) {
        uint8_t byte = from.data[i];
        if (byte >= 0x80)
            buf_append_u8(ret, (uint8_t)(0xc0 | byte >> 6));
        buf_append_u8(ret, byte >= 0x80 ? byte & 0xbf : byte);
    }
}

/* from is valid UTF-8. Returns false if it has a character that Latin-1 lacks. */
static bool utf8_to_latin1(struct bytes from, struct buf *ret)
{
    for (size_t i = 0; i < from.size; i++) {
        uint8_t byte = from.data[i];
        if (byte > 0xc3) /* it begins a character above U+00FF */
            return false;
        if (byte >= 0x80)
            byte = (uint8_t)(byte << 6 | (from.data[++i] & 0x3f));
        buf_append_u8(ret, byte);
    }
    return true;
}

/* ---- writing ---- */

/* Returns NULL if text is not UTF-8. */
static json_t *string_new(struct bytes text)
{
    return json_stringn(text.size ? (const char *)text.data : "", text.size);
}

/* Appends object as JSON, and frees it. With is_latin1, each character becomes one byte again. */
static void object_write(json_t *object, bool is_latin1, struct buf *ret)
{
    char *text = json_dumps(object, JSON_COMPACT | JSON_SORT_KEYS);
    CHECK(text);
    if (is_latin1)
        CHECK(utf8_to_latin1(bytes_of_text(text), ret));
    else
        buf_append(ret, bytes_of_text(text));
    free(text);
    json_decref(object);
}

void claims_encode_header(const char *method, struct buf *ret)
{
    object_write(json_pack("{ssss}", "alg", method, "typ", "JWT"), false, ret);
}

void claims_encode(const struct claims *claims, struct buf *ret)
{
    json_t *name = string_new(claims->client.user);
    bool is_latin1 = !name;
    if (is_latin1) {
        struct buf converted = {0};
        latin1_to_utf8(claims->client.user, &converted);
        name = string_new(buf_bytes(&converted));
        buf_release(&converted);
    }
    object_write(json_pack("{sIsIso}", "exp", (json_int_t)claims->expires_s, "revision",
                           (json_int_t)claims->client.revision, "username", name),
                 is_latin1, ret);
}

/* ---- reading ---- */

/* Numbers are read as doubles, as etcd does. */
static json_t *parse(struct bytes text, json_error_t *error)
{
    return json_loadb(text.size ? (const char *)text.data : "", text.size,
                      JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, error);
}

static json_t *parse_latin1(struct bytes text)
{
    struct buf converted = {0};
    latin1_to_utf8(text, &converted);
    json_t *value = parse(buf_bytes(&converted), NULL);
    buf_release(&converted);
    return value;
}

static struct bytes string_get(const json_t *string)
{
    return bytes_of(json_string_value(string), json_string_length(string));
}

bool claims_header_names(struct bytes header, const char *method)
{
    json_t *object = parse(header, NULL);
    bool is_same = bytes_equal(string_get(json_object_get(object, "alg")), bytes_of_text(method));
    json_decref(object);
    return is_same;
}

/* Leaves *ret unchanged if the claim is absent, and clamps a number that does not fit. Returns
 * false if the claim is not a number. */
static bool number_read(const json_t *object, const char *name, int64_t *ret)
{
    const json_t *value = json_object_get(object, name);
    if (!json_is_number(value))
        return !value;
    double number = json_number_value(value);
    *ret = number > NUMBER_MAX ? INT64_MAX : number < -NUMBER_MAX ? INT64_MIN : (int64_t)number;
    return true;
}

static bool name_read(const json_t *object, bool is_latin1, struct arena *arena, struct bytes *ret)
{
    const json_t *value = json_object_get(object, "username");
    struct buf converted = {0};
    bool is_valid =
        json_is_string(value) && (!is_latin1 || utf8_to_latin1(string_get(value), &converted));
    if (is_valid)
        *ret = arena_copy(arena, is_latin1 ? buf_bytes(&converted) : string_get(value));
    buf_release(&converted);
    return is_valid;
}

bool claims_decode(struct bytes text, struct arena *arena, struct claims *ret)
{
    struct claims claims = {.not_before_s = INT64_MIN, .expires_s = INT64_MAX};
    int64_t revision = -1;
    json_error_t error;
    json_t *object = parse(text, &error);
    bool is_latin1 = !object && json_error_code(&error) == json_error_invalid_utf8;
    if (is_latin1)
        object = parse_latin1(text);
    /* An absent revision stays -1. That also rejects text that is not an object, in which jansson
     * finds no claim. */
    bool is_valid = number_read(object, "nbf", &claims.not_before_s) &&
                    number_read(object, "exp", &claims.expires_s) &&
                    number_read(object, "revision", &revision) && revision >= 0 &&
                    name_read(object, is_latin1, arena, &claims.client.user);
    json_decref(object);
    claims.client.revision = (uint64_t)revision;
    if (is_valid)
        *ret = claims;
    return is_valid;
}
