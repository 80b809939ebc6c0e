#include "fs/tree/record.h"

#define VARINT_SIZE_MAX 10

void record_init(struct record *record, struct records *records, enum record_kind kind)
{
    *record = (struct record){.records = records, .kind = kind};
    list_init(&record->touched);
    record_touch(record);
}

void record_drop(struct record *record)
{
    list_remove(&record->touched);
    if (record->place && record->records->commit)
        buf_append_le64(&record->records->dropped, record->place);
    record->place = 0;
}

/* This runs several times for each request, so it reserves space only once. */
void fields_put(struct buf *ret, const uint64_t *values, size_t count)
{
    CHECK(count < 0x80);
    buf_reserve(ret, 1 + count * VARINT_SIZE_MAX);
    uint8_t *to = ret->data + ret->size;
    *to++ = (uint8_t)count;
    for (size_t i = 0; i < count; i++) {
        uint64_t value = values[i];
        for (; value >= 0x80; value >>= 7U)
            *to++ = (uint8_t)(value | 0x80U);
        *to++ = (uint8_t)value;
    }
    ret->size = (size_t)(to - ret->data);
}

void fields_get(struct cursor *from, uint64_t *values, size_t count)
{
    size_t stored = cursor_u8(from);
    for (size_t i = 0; i < stored; i++) {
        uint64_t value = cursor_varint(from);
        if (i < count)
            values[i] = value;
    }
}

void field_put_bytes(struct buf *ret, struct bytes bytes)
{
    buf_append_varint(ret, bytes.size);
    buf_append(ret, bytes);
}

struct bytes field_get_bytes(struct cursor *from)
{
    return cursor_take(from, (size_t)cursor_varint(from));
}
