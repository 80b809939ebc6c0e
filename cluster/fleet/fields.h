/* Reads protobuf fields (proto/base/wire.h) into variables of a fixed size. A value that does not
 * fit makes the cursor fail. */
#ifndef CLUSTER_FLEET_FIELDS_H
#define CLUSTER_FLEET_FIELDS_H

#include "proto/base/wire.h"

static inline void field_array(struct cursor *cursor, const struct wire_field *field, uint8_t *to,
                               size_t size)
{
    struct bytes value = wire_bytes(cursor, field);
    if (value.size == size && value.data)
        memcpy(to, value.data, size);
    else
        cursor->failed = true;
}

/* size includes the NUL. */
static inline void field_text(struct cursor *cursor, const struct wire_field *field, char *to,
                              size_t size)
{
    struct bytes value = wire_bytes(cursor, field);
    memset(to, 0, size);
    if (value.size >= size || (value.size && memchr(value.data, '\0', value.size)))
        cursor->failed = true;
    else if (value.size)
        memcpy(to, value.data, value.size);
}

/* Reads a number that is not negative. */
static inline int64_t field_number(struct cursor *cursor, const struct wire_field *field)
{
    int64_t value = wire_i64(cursor, field);
    cursor->failed |= value < 0;
    return value < 0 ? 0 : value;
}

#endif
