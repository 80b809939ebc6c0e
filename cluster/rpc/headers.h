/* A list of request headers in one buffer. Names are in lower case. */
#ifndef CLUSTER_RPC_HEADERS_H
#define CLUSTER_RPC_HEADERS_H

#include "proto/base/bytes.h"

static inline void headers_add(struct buf *headers, struct bytes name, struct bytes value)
{
    buf_append_le32(headers, (uint32_t)name.size);
    buf_append_le32(headers, (uint32_t)value.size);
    buf_append(headers, name);
    buf_append(headers, value);
}

/* Removes the first header from *headers. Returns false if there is none. */
static inline bool headers_next(struct bytes *headers, struct bytes *ret_name,
                                struct bytes *ret_value)
{
    if (!headers->size)
        return false;
    struct cursor cursor = cursor_of(*headers);
    uint32_t name_size = cursor_le32(&cursor), value_size = cursor_le32(&cursor);
    *ret_name = cursor_take(&cursor, name_size);
    *ret_value = cursor_take(&cursor, value_size);
    *headers = cursor.rest;
    return !cursor.failed;
}

/* Returns the first value of name. Its data is NULL if there is no such header. */
static inline struct bytes headers_find(struct bytes headers, const char *name)
{
    struct bytes found, value;
    while (headers_next(&headers, &found, &value))
        if (bytes_equal(found, bytes_of_text(name)))
            return value;
    return BYTES_EMPTY;
}

#endif
