#include "mvcc/store/rollback_guards.h"

#include <inttypes.h>

#include "proto/rollout.h"

struct stored {
    struct bytes key;
    struct head head;
    kv_rev revision; /* 0: the folder has no guard */
    kv_rev base;
};

static enum err_code load(struct txn *txn, const struct history_scope *scope, struct stored *ret,
                          struct err *err)
{
    struct buf key = {0};
    struct bytes value;
    rollout_guard_key(scope, &key);
    *ret = (struct stored){.key = arena_copy(&txn->arena, buf_bytes(&key))};
    buf_release(&key);
    enum err_code code =
        index_get(&txn->view, ret->key, txn->main - 1, &txn->arena, &ret->head, &value, err);
    if (code)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    ret->revision = ret->head.mod.main;
    ret->base = rollout_guard_base(value, ret->revision);
    return ERR_OK;
}

enum err_code rollback_guards_check(struct txn *txn, const struct history_change *change,
                                    struct err *err)
{
    struct stored guard;
    enum err_code code = load(txn, &change->scope, &guard, err);
    if (code || (guard.revision == change->unchanged_since && guard.base == change->revision))
        return code;
    return err_set(err, ERR_CONFLICT, "the cluster no longer guards revision %" PRId64,
                   change->unchanged_since);
}

/* Decides whether the new guard takes over the base of the earlier guard, so that a rollback undoes
 * both publishes.
 *
 * A credential may do this only if nobody has changed the folder between the two publishes. Unlike
 * a credential's publish, a rollback can write any attributes. If an operator had removed a set-ID
 * bit in between, for example, the credential could bring it back with a rollback. */
static enum err_code may_continue(struct txn *txn, const struct history_source *source,
                                  const struct history_change *change, const struct stored *earlier,
                                  bool *ret)
{
    *ret = change->continues_guard && earlier->base && earlier->base >= source->floor;
    if (!*ret || !txn->publisher)
        return ERR_OK;
    enum err_code code = plan_check_unchanged(source, change->scope, earlier->revision);
    *ret = code == ERR_OK;
    return code == ERR_CONFLICT ? ERR_OK : code;
}

enum err_code rollback_guards_prepare(struct txn *txn, const struct history_source *source,
                                      const struct history_change *change, struct buf *ret)
{
    struct stored earlier;
    bool continues = false;
    enum err_code code = load(txn, &change->scope, &earlier, source->err);
    if (!code)
        code = may_continue(txn, source, change, &earlier, &continues);
    rollout_guard_value(continues ? earlier.base : txn->main - 1, change->guard, ret);
    return code;
}

enum err_code rollback_guards_put(struct txn *txn, const struct history_scope *scope,
                                  struct bytes value, struct err *err)
{
    struct stored old;
    enum err_code code = load(txn, scope, &old, err);
    return code ? code : txn_put_key(txn, old.key, value, 0, old.revision ? &old.head : NULL, err);
}

enum err_code rollback_guards_end(struct txn *txn, const struct history_change *change,
                                  struct err *err)
{
    struct stored guard;
    CHECK(change->unchanged_since > 0);
    enum err_code code = load(txn, &change->scope, &guard, err);
    if (code || guard.revision != change->unchanged_since)
        return code;
    return txn_delete_key(txn, guard.key, &guard.head, false, err);
}
