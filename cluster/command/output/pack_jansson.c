/* The helpers with which commands build and print their --json output (pack.h). */
#include "cluster/command/output/pack.h"

#include <inttypes.h>
#include <jansson.h>
#include <time.h>

#include "cluster/command/output/terminal.h"
#include "proto/base/base64.h"
#include "proto/base/check.h"
#include "proto/json_text.h"
#include "proto/layout.h"

#define VERBATIM "" /* an object with this member stands for the JSON text in it */

json_t *pack(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    json_t *value = json_vpack_ex(NULL, 0, format, arguments);
    va_end(arguments);
    CHECK(value);
    return value;
}

void pack_add(json_t *object, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int status = json_object_update_new(object, json_vpack_ex(NULL, 0, format, arguments));
    va_end(arguments);
    CHECK(status == 0);
}

static json_t *take_verbatim(struct buf *json)
{
    return pack("{so}", VERBATIM, pack_take(json));
}

void pack_element(json_t *array, json_t *value)
{
    struct buf json = {0};
    pack_format(value, PACK_VALUE, &json);
    int status = json_array_append_new(array, take_verbatim(&json));
    CHECK(status == 0);
}

json_t *pack_bytes(struct bytes text)
{
    return pack("o", json_stringn_nocheck(text.size ? (const char *)text.data : "", text.size));
}

json_t *pack_take(struct buf *text)
{
    json_t *string = pack_bytes(buf_bytes(text));
    buf_release(text);
    return string;
}

json_t *pack_nonempty(struct bytes text)
{
    return text.size ? pack_bytes(text) : NULL;
}

json_t *pack_escaped(struct bytes text)
{
    struct buf quoted = {0}, json = {0};
    json_text_append(text, &quoted);
    terminal_escape(buf_bytes(&quoted), TERMINAL_JSON, &json);
    buf_release(&quoted);
    return take_verbatim(&json);
}

json_t *pack_unsigned(uint64_t number)
{
    return pack("{so}", VERBATIM, json_sprintf("%" PRIu64, number));
}

json_t *pack_number_if(bool is_known, int64_t number)
{
    return is_known ? pack("I", (json_int_t)number) : NULL;
}

json_t *pack_time_if(bool is_known, kv_time time)
{
    char text[sizeof("2026-12-24T09:00:30")] = "";
    struct tm civil;
    struct timespec parts = layout_timespec(time);
    if (gmtime_r(&parts.tv_sec, &civil))
        strftime(text, sizeof(text), "%FT%T", &civil);
    return is_known ? pack("o", json_sprintf("%s.%09ldZ", text, parts.tv_nsec)) : NULL;
}

/* ---- printing ---- */

static struct bytes bytes_of_string(const json_t *string)
{
    return bytes_of(json_string_value(string), json_string_length(string));
}

static void append_value(json_t *value, struct buf *ret);

static void append_members(json_t *object, struct buf *ret)
{
    const char *name, *separator = "";
    json_t *value;
    json_object_foreach(object, name, value)
    {
        buf_append_format(ret, "%s\"%s\":", separator, name);
        separator = ",";
        if (!json_is_string(value)) {
            append_value(value, ret);
        } else if (!json_text_append(bytes_of_string(value), ret)) {
            buf_append_format(ret, ",\"%s_base64\":\"", name);
            base64_encode(bytes_of_string(value), ret);
            buf_append_u8(ret, '"');
        }
    }
}

static void append_value(json_t *value, struct buf *ret)
{
    const json_t *verbatim = json_object_get(value, VERBATIM);
    if (verbatim) {
        buf_append(ret, bytes_of_string(verbatim));
    } else if (json_is_string(value)) {
        json_text_append(bytes_of_string(value), ret);
    } else if (json_is_object(value)) {
        buf_append_u8(ret, '{');
        append_members(value, ret);
        buf_append_u8(ret, '}');
    } else if (json_is_array(value)) {
        buf_append_u8(ret, '[');
        for (size_t i = 0; i < json_array_size(value); i++) {
            buf_append(ret, bytes_of_text(i ? "," : ""));
            append_value(json_array_get(value, i), ret);
        }
        buf_append_u8(ret, ']');
    } else {
        char text[sizeof("-9223372036854775808")];
        size_t size = json_dumpb(value, text, sizeof(text), JSON_ENCODE_ANY);
        CHECK(size && size <= sizeof(text));
        buf_append(ret, bytes_of(text, size));
    }
}

void pack_format(json_t *value, enum pack_part part, struct buf *ret)
{
    if (part == PACK_MEMBERS)
        append_members(value, ret);
    else
        append_value(value, ret);
    if (part == PACK_LINE)
        buf_append_u8(ret, '\n');
    if (part == PACK_OPEN_LIST) {
        /* Remove "]}", so that the caller can print the elements of the last array. */
        CHECK(bytes_equal(bytes_skip(buf_bytes(ret), ret->size - 3), BYTES_LITERAL("[]}")));
        ret->size -= 2;
    }
    json_decref(value);
}

void pack_print(json_t *value, enum pack_part part)
{
    struct buf json = {0};
    pack_format(value, part, &json);
    terminal_write(stdout, buf_bytes(&json), TERMINAL_JSON);
    buf_release(&json);
}
