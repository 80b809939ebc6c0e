/* The time of the last good backup. It is a row and no key, so a backup makes no revision, and is
 * recorded even when the quota is full. The last entry wins, so a wrong clock is corrected by the
 * next backup. */
#include "mvcc/store/store_internal.h"

enum err_code last_backup_load(struct store *store, struct err *err)
{
    struct bytes found;
    enum err_code code = batch_get(store->batch, BYTES_LITERAL(META_LAST_BACKUP), &found, err);
    if (!code && found.size != sizeof(kv_time))
        return err_set(err, ERR_CORRUPT, "the time of the last backup is damaged");
    store->last_backup = code ? 0 : (kv_time)get_le64(found.data);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

void last_backup_apply(struct store *store, kv_time time)
{
    put_le64(batch_put_place(store->batch, BYTES_LITERAL(META_LAST_BACKUP), sizeof time),
             (uint64_t)time);
    store->last_backup = time;
}

kv_time store_last_backup(struct store *store)
{
    return store->last_backup_published;
}
