#include "cluster/member/damage/record.h"

#include "proto/base/check.h"
#include "proto/base/crc32c.h"

#define FORMAT 1

struct damaged_value *damage_record_find(const struct damage_record *record, struct bytes row)
{
    struct damaged_value *values = damage_record_values(record);
    size_t count = damage_record_count(record), place = damaged_values_find(values, count, row);
    return place < count && bytes_equal(damaged_value_row(&values[place]), row) ? &values[place]
                                                                                : NULL;
}

void damage_record_add(struct damage_record *record, const struct damaged_value *value)
{
    size_t count = damage_record_count(record);
    CHECK(count < FINDINGS_VALUES_MAX);
    (void)buf_extend(&record->values, sizeof *value);
    struct damaged_value *values = damage_record_values(record);
    size_t place = damaged_values_find(values, count, damaged_value_row(value));
    memmove(&values[place + 1], &values[place], (count - place) * sizeof *value);
    values[place] = *value;
}

size_t damage_record_prune(struct damage_record *record)
{
    struct damaged_value *values = damage_record_values(record);
    size_t count = damage_record_count(record), kept = 0;
    for (size_t i = 0; i < count; i++)
        if (values[i].size)
            values[kept++] = values[i];
    record->values.size = kept * sizeof *values;
    return count - kept;
}

static uint8_t encode_broad(struct broad_damage broad)
{
    return (uint8_t)(broad.has_tables | broad.has_unlisted << 1);
}

static struct broad_damage decode_broad(uint8_t flags)
{
    return (struct broad_damage){.has_tables = flags & 1, .has_unlisted = flags & 2};
}

void damage_record_encode(const struct damage_record *record, struct buf *ret)
{
    const struct check_progress *check = &record->check;
    const struct damaged_value *values = damage_record_values(record);
    size_t start = ret->size;
    buf_append_u8(ret, FORMAT);
    buf_append_le64(ret, (uint64_t)check->verified);
    buf_append_u8(ret, (uint8_t)check->phase);
    buf_append_le64(ret, check->tables.done);
    buf_append_le64(ret, check->tables.last);
    buf_append_le64(ret, (uint64_t)check->values.next.main);
    buf_append_le64(ret, (uint64_t)check->values.next.sub);
    buf_append_le64(ret, (uint64_t)check->values.last);
    buf_append_u8(ret, encode_broad(record->broad));
    buf_append_u8(ret, encode_broad(record->broad_in_check));
    buf_append_varint(ret, strlen(record->cause.text));
    buf_append(ret, bytes_of_text(record->cause.text));
    for (size_t i = 0; i < damage_record_count(record); i++) {
        buf_append(ret, damaged_value_row(&values[i]));
        buf_append_u8(ret, values[i].is_old);
        buf_append_le32(ret, values[i].size);
        buf_append_le32(ret, values[i].crc);
    }
    buf_append_le32(ret, crc32c(0, bytes_skip(buf_bytes(ret), start)));
}

static bool decode_check(struct cursor *from, struct check_progress *ret)
{
    ret->verified = (kv_time)cursor_le64(from);
    ret->phase = (enum check_phase)cursor_u8(from);
    ret->tables.done = cursor_le64(from);
    ret->tables.last = cursor_le64(from);
    ret->values.next.main = (kv_rev)cursor_le64(from);
    ret->values.next.sub = (int64_t)cursor_le64(from);
    ret->values.last = (kv_rev)cursor_le64(from);
    return ret->phase < CHECK_PHASE_COUNT && ret->verified >= 0;
}

static bool decode_values(struct cursor *from, struct damage_record *record)
{
    struct bytes previous = BYTES_EMPTY;
    while (from->rest.size) {
        struct damaged_value value = {0};
        struct bytes row = cursor_take(from, sizeof value.row);
        value.is_old = cursor_u8(from);
        value.size = cursor_le32(from);
        value.crc = cursor_le32(from);
        /* The list must be strictly ascending, and a size of 0 would mark a value as removed. */
        if (from->failed || !value.size || bytes_compare(previous, row) >= 0 ||
            damage_record_count(record) == FINDINGS_VALUES_MAX)
            return false;
        memcpy(value.row, row.data, row.size);
        damage_record_add(record, &value);
        previous = row;
    }
    return true;
}

bool damage_record_decode(struct bytes from, struct damage_record *ret)
{
    struct damage_record record = {0};
    /* The last 4 bytes are the checksum of the rest. */
    if (from.size < 4)
        return false;
    struct cursor cursor = cursor_of(bytes_of(from.data, from.size - 4));
    if (crc32c(0, cursor.rest) != get_le32(from.data + cursor.rest.size) ||
        cursor_u8(&cursor) != FORMAT || !decode_check(&cursor, &record.check))
        return false;
    record.broad = decode_broad(cursor_u8(&cursor));
    record.broad_in_check = decode_broad(cursor_u8(&cursor));
    struct bytes cause = cursor_take(&cursor, cursor_varint(&cursor));
    if (cursor.failed || cause.size >= sizeof record.cause.text ||
        !decode_values(&cursor, &record)) {
        damage_record_release(&record);
        return false;
    }
    if (cause.size)
        memcpy(record.cause.text, cause.data, cause.size);
    *ret = record;
    return true;
}

void damage_record_release(struct damage_record *record)
{
    buf_release(&record->values);
    *record = (struct damage_record){0};
}
