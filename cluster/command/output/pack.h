/* Builds and prints the --json output of commands, as jansson's values.
 *
 * These values may hold any bytes and unsigned numbers, so only this module can print them. Every
 * function consumes the values that it gets, except the object or array that it extends. NULL is a
 * missing value: the format "o?" makes it null, and "o*" omits its member.
 */
#ifndef CLUSTER_COMMAND_PACK_H
#define CLUSTER_COMMAND_PACK_H

#include "proto/kv.h"

struct json_t;

/* json_pack, which must succeed. "s" is only for the program's own words, and names need no
 * escapes. "I" takes a long long. */
struct json_t *pack(const char *format, ...);
/* Packs an object, and appends its members to object. */
void pack_add(struct json_t *object, const char *format, ...);
/* Appends value to array. It is stored as text, so that a long list needs little memory. */
void pack_element(struct json_t *array, struct json_t *value);

/* Bytes that are not UTF-8 are printed as U+FFFD. A member NAME with such bytes is followed by
 * NAME_base64, which has the exact ones. */
struct json_t *pack_bytes(struct bytes text);
/* As pack_bytes, and releases text. */
struct json_t *pack_take(struct buf *text);
/* As pack_bytes; NULL if text is empty. */
struct json_t *pack_nonempty(struct bytes text);
/* A string without NAME_base64, in which DEL and C1 controls are escaped even in a pipe. */
struct json_t *pack_escaped(struct bytes text);
struct json_t *pack_unsigned(uint64_t number);
/* NULL unless is_known. */
struct json_t *pack_number_if(bool is_known, int64_t number);
/* "2026-12-24T09:00:30.250000000Z"; NULL unless is_known. */
struct json_t *pack_time_if(bool is_known, kv_time time);

enum pack_part {
    PACK_VALUE,
    PACK_LINE,      /* with a line end */
    PACK_MEMBERS,   /* an object without its braces */
    PACK_OPEN_LIST, /* an object that ends with an empty array, without the final "]}" */
};

/* Appends compact JSON, with the escapes of proto/json_text.h. */
void pack_format(struct json_t *value, enum pack_part part, struct buf *ret);
/* Writes that text to standard output (terminal.h). */
void pack_print(struct json_t *value, enum pack_part part);

#endif
