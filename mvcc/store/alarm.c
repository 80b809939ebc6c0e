/* The alarm: disks are nearly full, says the leader, and what needs room is refused until it says that they
 * are not (etcd server/etcdserver/apply, its capped applier). Entries raise and clear it, and it stands in the
 * store, so every member refuses the same at the same index, a new leader knows what the last one said, and a
 * member that joins is told with the rest. The default of the quota, which the leader derives from the size of the disks,
 * travels the same way, and so do the alarms that clients raise and end.
 */
#include "mvcc/store/store_internal.h"
#include "proto/base/limits.h"

#define ALARM_SIZE 9

static enum err_code client_alarms_load(struct store *store, struct err *err)
{
    struct bytes found;
    struct kv_alarms *alarms = &store->alarms;
    enum err_code code = batch_get(store->batch, BYTES_LITERAL(META_CLIENT_ALARMS), &found, err);
    alarms->count = 0;
    if (code)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    if (found.size % ALARM_SIZE || found.size / ALARM_SIZE > KV_ALARMS_MAX)
        return err_set(err, ERR_CORRUPT, "the alarms of the store are damaged");
    for (; found.size; found = bytes_skip(found, ALARM_SIZE))
        alarms->items[alarms->count++] = (struct kv_alarm){get_le64(found.data), found.data[8], true};
    return ERR_OK;
}

enum err_code alarm_load(struct store *store, struct err *err)
{
    struct bytes found;
    enum err_code code = batch_get(store->batch, BYTES_LITERAL(META_ALARM), &found, err);
    store->is_alarmed = code == ERR_OK;
    return code == ERR_OK || code == ERR_NOT_FOUND ? client_alarms_load(store, err) : code;
}

static void client_alarms_put(struct store *store)
{
    const struct kv_alarms *alarms = &store->alarms;
    if (!alarms->count) {
        batch_delete(store->batch, BYTES_LITERAL(META_CLIENT_ALARMS));
        return;
    }
    uint8_t *to = batch_put_place(store->batch, BYTES_LITERAL(META_CLIENT_ALARMS), alarms->count * ALARM_SIZE);
    for (size_t i = 0; i < alarms->count; i++, to += ALARM_SIZE) {
        put_le64(to, alarms->items[i].member_id);
        to[8] = (uint8_t)alarms->items[i].kind;
    }
}

enum err_code alarm_apply_client(struct store *store, const struct kv_alarm *alarm, struct err *err)
{
    struct kv_alarms *alarms = &store->alarms;
    size_t place = kv_alarms_find(alarms, alarm);
    if (alarm->is_raised == (place < alarms->count))
        return ERR_OK;
    if (!alarm->is_raised)
        alarms->items[place] = alarms->items[--alarms->count];
    else if (alarms->count < KV_ALARMS_MAX)
        alarms->items[alarms->count++] = *alarm;
    else
        return err_set(
            err, ERR_TOO_BIG,
            "the limit of %d active alarms is reached: clear them with \"concordfs alarm disarm\"",
            KV_ALARMS_MAX);
    client_alarms_put(store);
    return ERR_OK;
}

void alarm_publish(struct store *store)
{
    struct quota_parts parts = quota_get_parts(store->quota);
    store->is_quota_full = quota_is_full(config_current(store->config)->quota_limit, parts.files) ||
                           quota_is_full(history_ceiling(store), parts.live);
    store->alarm = store->is_alarmed;
    if (!store->alarms.count && !store->alarm_count)
        return;
    pthread_mutex_lock(&store->lock);
    store->alarms_published = store->alarms;
    store->alarm_count = store->alarms.count;
    pthread_mutex_unlock(&store->lock);
}

void store_client_alarms(struct store *store, struct kv_alarms *ret)
{
    ret->count = 0;
    if (!store->alarm_count)
        return;
    pthread_mutex_lock(&store->lock);
    *ret = store->alarms_published;
    pthread_mutex_unlock(&store->lock);
}

bool store_quota_is_full(struct store *store)
{
    return store->is_quota_full;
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
    if (!(store->is_alarmed || store->alarms.count) || !needs_room)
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
