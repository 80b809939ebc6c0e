#include "mvcc/index/pinned.h"

#include <inttypes.h>

/* COLUMN_PINNED has a row for each value row to which live copies refer. If their number equals
 * that of its owners, which are all versions that refer to it, only pins keep the value. */
#define ROW_SIZE (1 + REVISION_SIZE)
#define COUNT_SIZE 16 /* the number of copies, and the size of the value row */

void pin_marker_append(struct buf *ret, kv_rev id)
{
    buf_append_format(ret, PIN_DATA_PREFIX "%016" PRIx64, (uint64_t)id);
}

void pin_space_append(struct buf *ret, kv_rev id)
{
    pin_marker_append(ret, id);
    buf_append_u8(ret, '/');
}

static struct bytes row_of(uint8_t row[ROW_SIZE], struct revision place)
{
    row[0] = COLUMN_PINNED;
    revision_encode(row + 1, place);
    return bytes_of(row, ROW_SIZE);
}

static enum err_code corrupt(struct err *err)
{
    return err_set(err, ERR_CORRUPT, "a row of column '%c' of the store is damaged", COLUMN_PINNED);
}

static enum err_code copies_get(struct batch *batch, struct revision place, uint64_t *ret,
                                struct err *err)
{
    uint8_t row[ROW_SIZE];
    struct bytes found = BYTES_EMPTY;
    enum err_code code = batch_get(batch, row_of(row, place), &found, err);
    *ret = 0;
    if (code)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    if (found.size != COUNT_SIZE)
        return corrupt(err);
    *ret = get_le64(found.data);
    return ERR_OK;
}

enum err_code pinned_count(struct batch *batch, const struct head *head, int change,
                           struct err *err)
{
    uint8_t row[ROW_SIZE];
    uint64_t copies;
    enum err_code code = copies_get(batch, head->place, &copies, err);
    if (code)
        return code;
    if (copies == 0 && change < 0)
        return corrupt(err);
    copies += (uint64_t)(int64_t)change;
    if (copies == 0) {
        batch_delete(batch, row_of(row, head->place));
        return ERR_OK;
    }
    uint8_t *value = batch_put_place(batch, row_of(row, head->place), COUNT_SIZE);
    put_le64(value, copies);
    put_le64(value + 8, stored_size(head));
    return ERR_OK;
}

enum err_code pinned_add_exclusive(struct batch *batch, const struct head *head, int sign,
                                   int64_t *sum, struct err *err)
{
    uint64_t copies, owners = 0;
    enum err_code code = copies_get(batch, head->place, &copies, err);
    if (code || copies == 0)
        return code;
    code = index_owners(batch, head->place, &owners, err);
    if (owners == copies)
        *sum += sign * (int64_t)stored_size(head);
    return code;
}
