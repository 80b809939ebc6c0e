/* Disk space of deleted rows. Values and changes are in the order of their revisions, so new rows
 * always stand behind the old ones, and LevelDB, which merges its tables from front to back, does
 * not come back to the deletions in front.
 *
 *     tables:  [ live | deleted ........ | history | new rows
 *              |<- merged here, a piece at a time ->|
 *
 * A pass rewrites live values, too. So it begins when as much was deleted as is live: the store
 * needs at most about twice its bytes, and each byte is rewritten about once more.
 * Value files have a collector of their own (mvcc/backend/values.h).
 */
#include "mvcc/store/store_internal.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"

#define RECLAIM_LEAST (64 * MIB) /* less is not worth a pass */
#define RECLAIM_PIECE (64 * MIB) /* of tables in one step: LevelDB does nothing else meanwhile */
#define RECLAIM_SHORT_PARTS 16   /* divides the threshold while the disk is short of space */

#define PACK_SIZE_MIN (64 * KIB) /* less is not worth the flushes */
#define PACK_PARTS 8             /* a pack rewrites all tables, so it waits until 1/8 is unpacked */
#define ROWS_BEGIN BYTES_LITERAL("\x01")
#define ROWS_END BYTES_LITERAL("\xff")

struct interval {
    uint8_t from[9], to[9];
};

/* Rows of a column that is ordered by revision. */
static struct interval interval_of(char column, kv_rev from, kv_rev to)
{
    struct interval interval = {.from = {(uint8_t)column}, .to = {(uint8_t)column}};
    put_be64(interval.from + 1, (uint64_t)from);
    put_be64(interval.to + 1, (uint64_t)to);
    return interval;
}

static void merge(struct store *store, char column, kv_rev from, kv_rev to)
{
    struct interval interval = interval_of(column, from, to);
    store->backend->ops->reclaim(store->backend, bytes_of(interval.from, sizeof(interval.from)),
                                 bytes_of(interval.to, sizeof(interval.to)));
}

/* Returns the end of the piece of values that begins at from. */
static kv_rev piece_end(struct store *store, kv_rev from, kv_rev end)
{
    const struct backend_ops *ops = store->backend->ops;
    for (;;) {
        struct interval interval = interval_of('v', from, end);
        uint64_t size =
            ops->disk_size(store->backend, bytes_of(interval.from, sizeof(interval.from)),
                           bytes_of(interval.to, sizeof(interval.to)));
        if (size <= RECLAIM_PIECE || end - from <= 1)
            return end;
        end = from + (end - from) / 2;
    }
}

bool store_reclaim_is_due(struct store *store, bool is_disk_short)
{
    uint64_t parts = is_disk_short ? RECLAIM_SHORT_PARTS : 1;
    uint64_t live = quota_get_parts(store->quota).live;
    return store->backend->ops->reclaim &&
           (store->reclaim_from ||
            store->deleted_bytes >= (live > RECLAIM_LEAST ? live : RECLAIM_LEAST) / parts);
}

void store_reclaim_step(struct store *store)
{
    kv_rev from = store->reclaim_from, floor = store->floor;
    if (!from) {
        store->deleted_bytes = 0;
        merge(store, 'r', 0, floor);
    }
    kv_rev end = piece_end(store, from, floor);
    CHECK(end > from || end == floor);
    merge(store, 'v', from, end);
    store->reclaim_from = end < floor ? end : 0;
}

bool store_pack_is_due(struct store *store, uint64_t size_max)
{
    const struct backend_ops *ops = store->backend->ops;
    uint64_t unpacked = ops->reclaim ? ops->unpacked_size(store->backend) : 0;
    if (unpacked < PACK_SIZE_MIN)
        return false;
    uint64_t size = ops->disk_size(store->backend, ROWS_BEGIN, ROWS_END);
    return size <= size_max && unpacked >= size / PACK_PARTS;
}

/* Each checkpoint makes a table, and LevelDB merges every four of them with its whole level 1. A
 * full merge moves the rows below that level. */
void store_pack(struct store *store)
{
    store->backend->ops->reclaim(store->backend, ROWS_BEGIN, ROWS_END);
}
