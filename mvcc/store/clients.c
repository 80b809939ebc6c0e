/* Two rules that apply only to etcd's clients.
 *
 * A client's compaction deletes nothing. It only raises client_floor, below which clients are
 * refused, as by etcd. How long history is kept for .snapshot is the cluster's own setting, so a
 * controller that compacts every five minutes does not shorten it.
 *
 * A client's put removes the set-id bits and capabilities of the file, so the new content never
 * runs with the privileges of the program that it replaces.
 */
#include <sys/stat.h>

#include "mvcc/index/names.h"
#include "mvcc/index/system.h"
#include "mvcc/store/rename.h"
#include "mvcc/store/store_internal.h"

enum err_code clients_load(struct store *store, struct err *err)
{
    struct bytes found;
    enum err_code code = batch_get(store->batch, BYTES_LITERAL(META_CLIENTS), &found, err);
    store->client_floor = 0;
    if (code)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    if (found.size != 8)
        return err_set(err, ERR_CORRUPT, "the row 'clients' of the store is damaged");
    store->client_floor = (kv_rev)get_le64(found.data);
    return ERR_OK;
}

enum err_code clients_compact(struct store *store, kv_rev revision, struct err *err)
{
    uint8_t row[8];
    if (revision <= store->client_floor || revision <= content_floor(store))
        return kv_refuse_compacted(err);
    if (revision > store->state.revision)
        return err_set(err, ERR_FUTURE, "mvcc: required revision is a future revision");
    store->client_floor = revision;
    put_le64(row, (uint64_t)revision);
    batch_put(store->batch, BYTES_LITERAL(META_CLIENTS), bytes_of(row, sizeof row));
    return ERR_OK;
}

kv_rev store_client_floor(struct store *store)
{
    kv_rev own = store->client_floor_published, floor = store_content_floor(store);
    return own > floor ? own : floor;
}

/* Removes the set-id bits and capabilities from meta. Returns true if it had any. */
static bool remove_privileges(struct meta *meta)
{
    size_t kept = 0, count = meta->xattr_count;
    uint32_t mode = meta->mode;
    for (size_t i = 0; i < count; i++)
        if (!bytes_equal(meta->xattrs[i].name, XATTR_CAPABILITY))
            meta->xattrs[kept++] = meta->xattrs[i];
    meta->xattr_count = kept;
    meta->mode &= ~(uint32_t)(S_ISUID | S_ISGID);
    return kept != count || mode != meta->mode;
}

enum err_code clients_drop_privileges(struct txn *txn, struct bytes key, struct err *err)
{
    struct head value, record;
    struct meta meta;
    /* Most keys of clients have no record. The row of the name shows that without a search. */
    bool may_have_record = !system_is_inside(key);
    enum err_code code = ERR_OK;
    if (names_covers(key))
        code = names_has_record(txn->batch, key, &may_have_record, err);
    if (code || !may_have_record)
        return code;
    struct bytes record_key = rename_record_key(&txn->arena, key);
    code = txn_head(txn, record_key, &record, err);
    if (!code)
        code = txn_head(txn, key, &value, err);
    if (!code)
        code = rename_describe(txn, key, &value, &record, &meta, err);
    if (code || !remove_privileges(&meta))
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    /* The new record is valid for this life of the key, and its times for this version. */
    meta.for_create = value.create_revision;
    meta.mtime_for = value.mod.main;
    return rename_record_put(txn, record_key, &meta, err);
}
