/* The alarm: disks are nearly full, says the leader, and what needs room is refused until it says that they
 * are not (etcd server/etcdserver/apply, its capped applier). Entries raise and clear it, and it stands in the
 * store, so every member refuses the same at the same index, a new leader knows what the last one said, and a
 * member that joins is told with the rest. The default of the quota, which the leader derives from the size of the disks,
 * travels the same way.
 */
#include "mvcc/store/store_internal.h"

enum err_code alarm_load(struct store *store, struct err *err)
{
    struct bytes found;
    enum err_code code = batch_get(store->batch, BYTES_LITERAL(META_ALARM), &found, err);
    store->is_alarmed = code == ERR_OK;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

void alarm_apply(struct store *store, bool raised)
{
    if (raised == store->is_alarmed)
        return;
    if (raised)
        batch_put(store->batch, BYTES_LITERAL(META_ALARM), BYTES_LITERAL("\1"));
    else
        batch_delete(store->batch, BYTES_LITERAL(META_ALARM));
    store->is_alarmed = raised;
}

enum err_code alarm_check(const struct store *store, bool needs_room, struct err *err)
{
    if (!store->is_alarmed || !needs_room)
        return ERR_OK;
    return err_set(err, ERR_NO_SPACE, "%s", STORE_NO_SPACE);
}

bool store_alarm(struct store *store) { return store->alarm; }

enum err_code default_quota_load(struct store *store, struct err *err)
{
    struct bytes found;
    enum err_code code = batch_get(store->batch, BYTES_LITERAL(META_DEFAULT_QUOTA), &found, err);
    if (code == ERR_OK && found.size != 8)
        return err_set(err, ERR_CORRUPT, "the store's default quota has %zu bytes instead of 8", found.size);
    config_set_quota_default(store->config, code == ERR_OK ? get_le64(found.data) : 0);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

void default_quota_apply(struct store *store, uint64_t bytes)
{
    uint8_t row[8];
    put_le64(row, bytes);
    batch_put(store->batch, BYTES_LITERAL(META_DEFAULT_QUOTA), bytes_of(row, sizeof(row)));
    config_set_quota_default(store->config, bytes);
}
