/* What the check and the repair of a store read: tables, the damage record, and the frames of
 * peers. Each input is given to all of them, as it is and with checksums that fit. */
#include "cluster/member/damage/verifier.h"
#include "mvcc/home/table_check.h"
#include "tests/unit/mvcc/manifest_writer.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Builds a LevelDB table whose one block is the input, with a valid checksum. The footer names that
 * block as both the list of filters and the index; it is padded to 40 bytes before its magic
 * number. compression is 0 for none, or 1 for Snappy. */
static void check_table(struct bytes from, uint8_t compression)
{
    struct buf table = {0};
    buf_append(&table, from);
    buf_append_u8(&table, compression);
    buf_append_le32(&table, manifest_mask(crc32c(0, buf_bytes(&table))));
    size_t footer = table.size;
    for (int i = 0; i < 2; i++) {
        buf_append_varint(&table, 0);
        buf_append_varint(&table, from.size);
    }
    while (table.size < footer + 40)
        buf_append_u8(&table, 0);
    buf_append_le64(&table, 0xdb4775248b80fb57u);
    (void)!table_check(buf_bytes(&table), NULL);
    buf_release(&table);
}

static void check_record(struct bytes from)
{
    struct damage_record record, again;
    struct buf sealed = {0};
    buf_append_u8(&sealed, 1); /* the format */
    buf_append(&sealed, from);
    buf_append_le32(&sealed, crc32c(0, buf_bytes(&sealed)));
    if (damage_record_decode(buf_bytes(&sealed), &record)) {
        buf_clear(&sealed);
        damage_record_encode(&record, &sealed);
        CHECK(damage_record_decode(buf_bytes(&sealed), &again));
        CHECK(damage_record_count(&again) == damage_record_count(&record));
        damage_record_release(&again);
        damage_record_release(&record);
    }
    buf_release(&sealed);
}

static void check_frames(struct bytes from)
{
    struct backend_op rows[VALUE_REPAIR_ROWS];
    struct verify_report report;
    struct verify_line line;
    size_t count, size = 0;
    if (value_response_decode(from, rows, &count)) {
        for (size_t i = 0; i < count; i++)
            size += rows[i].key.size + 4 + rows[i].value.size;
        CHECK(size == from.size);
    }
    if (verify_report_decode(from, &report))
        CHECK(strlen(report.text) < sizeof report.text && report.state < VERIFY_STATE_COUNT);
    for (struct cursor lines = cursor_of(from); verify_line_next(&lines, &line);)
        CHECK(line.name.size + line.text.size < from.size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes from = bytes_of(data, size);
    (void)!table_check(from, NULL);
    check_table(from, 0);
    check_table(from, 1);
    check_record(from);
    check_frames(from);
    return 0;
}
