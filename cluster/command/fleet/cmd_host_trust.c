/* concordfs host adopt, and host rekey: which state and which key the hosts accept. */
#include <stdio.h>

#include "cluster/command/fleet/cmd_host.h"
#include "cluster/command/fleet/host_local.h"
#include "cluster/net/algorithm.h"

/* Stores and releases value, if the record is still as it was read. */
static enum err_code replace(struct host_admin *admin, const char *key, const struct kv_item *old,
                             struct buf *value)
{
    struct fleet_txn txn = {0};
    fleet_txn_require(&txn, bytes_of_text(key), KV_COMPARE_MOD, KV_EQUAL,
                      old ? old->mod_revision : 0);
    fleet_txn_put(&txn, bytes_of_text(key), buf_bytes(value));
    buf_release(value);
    return host_admin_commit(admin, &txn);
}

int cmd_host_adopt(struct host_admin *admin)
{
    const struct kv_item *item;
    struct fleet_adoption previous;
    struct buf value = {0};
    if (admin->word)
        return host_adopt_mount(admin->word);
    enum err_code code = host_admin_get(admin, FLEET_ADOPTION_KEY, &item);
    if (code != ERR_OK)
        return cmd_fail_reading("host", code, &admin->err);
    struct fleet_adoption adoption = {admin->response.cluster_id, host_admin_now()};
    if (item && fleet_adoption_decode(item->value, &previous) && previous.time >= adoption.time &&
        previous.time < INT64_MAX)
        adoption.time = previous.time + 1;
    fleet_adoption_encode(&adoption, &value);
    code = replace(admin, FLEET_ADOPTION_KEY, item, &value);
    if (code == ERR_OK)
        (void)puts("hosts now replace their copies with the state of this cluster");
    return host_admin_finish(admin, code);
}

static enum err_code change_key(struct host_admin *admin, bool finishes)
{
    const struct kv_item *item;
    struct fleet_key key;
    struct buf value = {0};
    enum err_code code = host_admin_get(admin, FLEET_KEY_KEY, &item);
    if (code != ERR_OK)
        return code;
    if (!item || !fleet_key_decode(item->value, &key))
        return err_set(&admin->err, ERR_INVALID,
                       "there is no fleet key: no member has listened for hosts");
    if (finishes && !key.has_next)
        return err_set(&admin->err, ERR_INVALID,
                       "no new key is announced: run \"concordfs host rekey\" first");
    if (!finishes && key.has_next)
        return ERR_OK;
    key.current = finishes ? key.next : key.current;
    key.has_next = !finishes;
    key_draw(key.next.bytes, sizeof key.next.bytes);
    fleet_key_encode(&key, &value);
    return replace(admin, FLEET_KEY_KEY, item, &value);
}

int cmd_host_rekey(struct host_admin *admin)
{
    bool finishes = admin->finishes;
    enum err_code code = algorithm_require_basics(&admin->err);
    if (code == ERR_OK)
        code = change_key(admin, finishes);
    if (code == ERR_OK)
        (void)puts(finishes
                       ? "the members use the new fleet key; hosts and invitations that do not "
                         "have it need a new invitation"
                       : "a new fleet key is announced; when all hosts have been connected, "
                         "run \"concordfs host rekey --finish\"");
    return host_admin_finish(admin, code);
}
