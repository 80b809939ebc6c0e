/* Rewrites the tables of an open LevelDB store, so that they no longer contain deleted rows. The
 * value files are rewritten first, by their collector.
 *
 * A manual compaction merges each level of a key range into the next one, down to the deepest level
 * that it found at its start. A deleted value survives that in two ways:
 *
 *   - It is in the same table as its deletion, at the deepest level, and no newer row lies within
 *     that table. So the first key of each old table is written again, as it is. Merging that row
 *     down rewrites the table.
 *   - An automatic compaction moves its table one level deeper in the meantime.
 *
 * The MANIFEST shows both cases afterwards, and the range is then merged again.
 */
#include <stdlib.h>

#include "mvcc/backend/manifest.h"
#include "mvcc/backend/values.h"
#include "mvcc/home/home_internal.h"
#include "proto/base/check.h"

#define RANGE_BYTES (32 * MIB) /* of tables in one step; a stop of the member waits for it */
#define ABOVE_ALL_KEYS BYTES_LITERAL("\xff")

static int by_first_key(const void *left, const void *right)
{
    return bytes_compare(((const struct manifest_table *)left)->first_key,
                         ((const struct manifest_table *)right)->first_key);
}

static bool is_old_in_range(const struct home_rewrite *rewrite, const struct manifest_table *table)
{
    return table->number <= rewrite->newest_old_table &&
           bytes_compare(table->first_key, buf_bytes(&rewrite->from)) >= 0 &&
           bytes_compare(table->first_key, buf_bytes(&rewrite->to)) < 0;
}

/* Sets the end of the range and the progress. Returns the size of the tables that begin in it. The
 * range grows to RANGE_BYTES, but never ends between two tables with the same first key. */
static uint64_t choose_range(struct home_rewrite *rewrite, struct manifest *manifest)
{
    uint64_t before = 0, within = 0, after = 0;
    qsort(manifest->tables, manifest->count, sizeof *manifest->tables, by_first_key);
    buf_assign(&rewrite->to, ABOVE_ALL_KEYS);
    for (size_t i = 0; i < manifest->count; i++) {
        const struct manifest_table *table = &manifest->tables[i];
        if (bytes_compare(table->first_key, buf_bytes(&rewrite->from)) < 0) {
            before += table->size;
        } else if (!after && (within < RANGE_BYTES || by_first_key(table - 1, table) == 0)) {
            within += table->size;
        } else {
            if (!after)
                buf_assign(&rewrite->to, table->first_key);
            after += table->size;
        }
    }
    rewrite->percent = (unsigned)(100 * before / (before + within + after + 1));
    return within;
}

static enum err_code write_again(struct backend *backend, struct bytes key, struct err *err)
{
    struct buf value = {0};
    enum err_code code = backend->ops->get(backend, NULL, key, &value, err);
    if (code == ERR_OK || code == ERR_NOT_FOUND) {
        struct backend_op op = {key, buf_bytes(&value), .is_delete = code == ERR_NOT_FOUND};
        code = backend->ops->write(backend, &op, 1, err);
    }
    buf_release(&value);
    return code;
}

enum err_code leveldb_rewrite_select(const char *store, struct backend *backend,
                                     uint64_t free_bytes, struct home_rewrite *rewrite,
                                     struct err *err)
{
    struct manifest manifest;
    if (!rewrite->has_erased_values)
        return ERR_OK;
    enum err_code code = leveldb_tables_read(store, &manifest, err);
    if (code)
        return code;
    if (!rewrite->newest_old_table && manifest.count)
        rewrite->newest_old_table = manifest.tables[manifest.count - 1].number;
    if (free_bytes < 2 * (choose_range(rewrite, &manifest) + WRITE_BUFFER_SIZE))
        code = err_set(err, ERR_BUSY, "the disk has too little space to rewrite the store");
    for (size_t i = 0; !code && i < manifest.count; i++)
        if (is_old_in_range(rewrite, &manifest.tables[i]))
            code = write_again(backend, manifest.tables[i].first_key, err);
    manifest_release(&manifest);
    return code;
}

struct range_state {
    uint64_t deepest_level;
    bool has_old_table;
};

static enum err_code inspect_range(const char *store, const struct home_rewrite *rewrite,
                                   struct range_state *ret, struct err *err)
{
    struct manifest manifest;
    enum err_code code = leveldb_tables_read(store, &manifest, err);
    if (code)
        return code;
    *ret = (struct range_state){0};
    for (size_t i = 0; i < manifest.count; i++) {
        const struct manifest_table *table = &manifest.tables[i];
        bool overlaps = bytes_compare(table->last_key, buf_bytes(&rewrite->from)) >= 0 &&
                        bytes_compare(table->first_key, buf_bytes(&rewrite->to)) <= 0;
        if (overlaps && table->level > ret->deepest_level)
            ret->deepest_level = table->level;
        ret->has_old_table |= is_old_in_range(rewrite, table);
    }
    manifest_release(&manifest);
    return ERR_OK;
}

enum err_code leveldb_rewrite_merge(const char *store, struct backend *backend,
                                    struct home_rewrite *rewrite, struct err *err)
{
    struct range_state before, after;
    if (!rewrite->has_erased_values)
        return values_erase_step(backend, &rewrite->values_pass, &rewrite->has_erased_values, err);
    enum err_code code = inspect_range(store, rewrite, &before, err);
    if (code)
        return code;
    backend->ops->reclaim(backend, buf_bytes(&rewrite->from), buf_bytes(&rewrite->to));
    code = inspect_range(store, rewrite, &after, err);
    if (code || after.has_old_table || after.deepest_level > before.deepest_level)
        return code;
    rewrite->is_done = bytes_equal(buf_bytes(&rewrite->to), ABOVE_ALL_KEYS);
    CHECK(rewrite->is_done ||
          bytes_compare(buf_bytes(&rewrite->to), buf_bytes(&rewrite->from)) > 0);
    buf_assign(&rewrite->from, buf_bytes(&rewrite->to));
    return ERR_OK;
}
