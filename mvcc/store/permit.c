/* What a client over the network may do, as etcd has it (server/etcdserver/apply, its auth
 * applier). It is decided where an entry is applied, by the users and roles of that index, so every
 * member decides alike.
 *
 *     compare, range      read
 *     put                 write; also read where the previous value is wanted; also write to all
 *                         keys of its lease, which whoever has the lease can delete
 *     delete              write; also read where the previous values are wanted
 *     rename              read and write where it takes away, write where it puts
 *     lease               its renewal and its end: write to all its keys
 *     compaction, alarm   the role root
 *
 * Both branches of a txn are checked, also in nested ones, whichever is taken.
 */
#include "mvcc/store/lease_rows.h"
#include "mvcc/store/store_internal.h"

struct permit {
    const struct auth_table *table;
    const struct auth_client *client;
    const struct view *view;
    struct arena *arena;
    struct err *err;
};

static enum err_code check(const struct permit *permit, unsigned rights, struct bytes key,
                           struct bytes range_end)
{
    return auth_refuse(auth_check(permit->table, permit->client, rights, key, range_end),
                       permit->err);
}

/* A lease that is missing is refused later, with its own text. */
static enum err_code check_lease(const struct permit *permit, int64_t id)
{
    struct kv_lease_result lease;
    kv_time renewed;
    if (!id || auth_check_root(permit->table, permit->client) == AUTH_FINE)
        return ERR_OK;
    enum err_code code =
        lease_rows_read(permit->view, id, true, permit->arena, &lease, &renewed, permit->err);
    if (code)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    for (size_t i = 0; i < lease.key_count && !code; i++)
        code = check(permit, AUTH_WRITE, lease.keys[i], BYTES_EMPTY);
    return code;
}

static enum err_code check_put(const struct permit *permit, const struct kv_put *put)
{
    enum err_code code = check(permit, put->want_previous ? AUTH_READ | AUTH_WRITE : AUTH_WRITE,
                               put->key, BYTES_EMPTY);
    return code ? code : check_lease(permit, put->lease);
}

/* key, and what lies below it. */
static enum err_code check_tree(const struct permit *permit, unsigned rights, struct bytes key,
                                bool alone)
{
    enum err_code code = check(permit, rights, key, BYTES_EMPTY);
    if (code || alone)
        return code;
    struct buf below = {0}, end = {0};
    buf_append(&below, key);
    buf_append(&end, key);
    buf_append_u8(&below, '/');
    buf_append_u8(&end, '/' + 1);
    code = check(permit, rights, buf_bytes(&below), buf_bytes(&end));
    buf_release(&below);
    buf_release(&end);
    return code;
}

static enum err_code check_rename(const struct permit *permit, const struct kv_rename *rename)
{
    unsigned both = AUTH_READ | AUTH_WRITE;
    enum err_code code = check_tree(permit, both, rename->from, rename->value_only);
    return code ? code
                : check_tree(permit, rename->exchange ? both : AUTH_WRITE, rename->to,
                             rename->value_only);
}

static enum err_code check_txn(const struct permit *permit, const struct kv_txn *txn);

static enum err_code check_ops(const struct permit *permit, const struct kv_op *ops, size_t count)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < count && !code; i++) {
        const struct kv_op *op = &ops[i];
        switch (op->kind) {
        case KV_OP_RANGE:
            code = check(permit, AUTH_READ, op->range.key, op->range.range_end);
            break;
        case KV_OP_PUT:
            code = check_put(permit, &op->put);
            break;
        case KV_OP_DELETE:
            code = check(permit, op->del.want_previous ? AUTH_READ | AUTH_WRITE : AUTH_WRITE,
                         op->del.key, op->del.range_end);
            break;
        case KV_OP_RENAME:
            code = check_rename(permit, &op->rename);
            break;
        case KV_OP_TXN:
            code = check_txn(permit, &op->txn);
            break;
        }
    }
    return code;
}

static enum err_code check_txn(const struct permit *permit, const struct kv_txn *txn)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < txn->compare_count && !code; i++)
        code = check(permit, AUTH_READ, txn->compares[i].key, txn->compares[i].range_end);
    if (!code)
        code = check_ops(permit, txn->success, txn->success_count);
    return code ? code : check_ops(permit, txn->failure, txn->failure_count);
}

enum err_code permit_entry(struct store *store, const struct entry_request *request,
                           struct err *err)
{
    struct view view = view_of_batch(store->batch, store->backend);
    const struct permit permit = {auth_current(store->auth), &request->client, &view,
                                  &store->scratch, err};
    const struct auth_user *user;
    switch (request->kind) {
    case ENTRY_TXN:
        return check_txn(&permit, &request->txn);
    case ENTRY_COMPACT:
    case ENTRY_CLIENT_ALARM:
    case ENTRY_BACKUP_SAVED:
        return auth_refuse(auth_check_root(permit.table, permit.client), err);
    case ENTRY_LEASE_GRANT:
        return permit.table->is_enabled
                   ? auth_refuse(auth_identify(permit.table, permit.client, &user), err)
                   : ERR_OK;
    case ENTRY_LEASE_RENEW:
    case ENTRY_LEASE_REVOKE:
        return check_lease(&permit, request->lease.id);
    case ENTRY_AUTH:
        return ERR_OK; /* auth_apply decides */
    default:
        return auth_refuse(AUTH_REFUSED_DENIED, err); /* the members' own */
    }
}

static enum err_code check_all_leases(const struct view *view, const struct auth_table *table,
                                      const struct auth_client *client, struct err *err)
{
    static const uint8_t column = COLUMN_LEASE;
    struct view_iterator *iterator = view_iterator_new(view);
    enum auth_refusal refusal = AUTH_FINE;
    view_iterator_seek(iterator, bytes_of(&column, 1));
    for (; !refusal && view_iterator_valid(iterator); view_iterator_next(iterator)) {
        struct bytes row = view_iterator_key(iterator);
        if (row.data[0] != COLUMN_LEASE)
            break;
        if (row.size > LEASE_ROW_KEY_SIZE && !kv_is_mount_key(bytes_skip(row, LEASE_ROW_KEY_SIZE)))
            refusal = auth_check(table, client, AUTH_READ, bytes_skip(row, LEASE_ROW_KEY_SIZE),
                                 BYTES_EMPTY);
    }
    enum err_code code = view_iterator_status(iterator, err);
    view_iterator_free(iterator);
    return code ? code : auth_refuse(refusal, err);
}

enum err_code store_lease_permit(struct store *store, const struct auth_client *client,
                                 struct err *err)
{
    struct auth_table *table = auth_get(store->auth);
    enum auth_refusal refusal = auth_check_root(table, client);
    enum err_code code = auth_refuse(refusal, err);
    if (refusal == AUTH_REFUSED_DENIED) {
        struct view view = view_open(store->backend);
        code = check_all_leases(&view, table, client, err);
        view_release(&view);
    }
    auth_table_unref(table);
    return code;
}
