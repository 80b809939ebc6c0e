#include "mvcc/store/publishers.h"

#include <sys/stat.h>

#include "mvcc/store/lease_rows.h"
#include "mvcc/store/store_internal.h"
#include "proto/acl.h"
#include "proto/level.h"
#include "proto/pieces.h"
#include "proto/rollout_pause.h"

#define SET_ID_BITS ((uint32_t)(S_ISUID | S_ISGID))
#define KEY_SHOWN_MAX 120

static enum err_code refuse(struct err *err, const char *what)
{
    return err_set(err, ERR_DENIED, "a publishing credential may not %s", what);
}

/* ---- entries ---- */

/* *ret is empty if there is no such key. */
static enum err_code read_key(struct txn *txn, struct bytes key, struct bytes *ret, struct err *err)
{
    struct head head;
    *ret = BYTES_EMPTY;
    enum err_code code = index_get(&txn->view, key, txn->main - 1, &txn->arena, &head, ret, err);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

static enum err_code check_own_lease(struct txn *txn, int64_t id, struct err *err)
{
    struct lease_row row;
    uint64_t publisher = txn->publisher->claim.id;
    if (!publisher_has_number(publisher, (uint64_t)id))
        return refuse(err, "use this lease");
    enum err_code code = lease_row_get(txn->batch, id, &row, err);
    return code || row.owner == publisher ? code : refuse(err, "use this lease");
}

/* Other leases with an owner may overdraw the quota, which is reserved for file locks. */
static enum err_code check_grant(struct txn *txn, const struct kv_lease *lease, struct err *err)
{
    if (!publisher_has_number(txn->publisher->claim.id, (uint64_t)lease->id) ||
        lease->ttl_s > PUBLISHER_LEASE_MAX_S)
        return refuse(err, "have such a lease");
    enum err_code code = alarm_check(txn->store, true, err);
    return code ? code : txn_admit(txn, LEASE_BYTES, false, err);
}

static enum err_code check_lease(struct txn *txn, const struct entry_request *request,
                                 struct err *err)
{
    if (request->lease_owner != request->publisher.id)
        return refuse(err, "use this lease");
    return request->kind == ENTRY_LEASE_GRANT ? check_grant(txn, &request->lease, err)
                                              : check_own_lease(txn, request->lease.id, err);
}

/* The id of a deleted piece is not free: a restore of a file that was moved out of the prefix would
 * take the new piece for the old one. Compaction deletes versions in the background, so only what
 * is above the floor is the same on all members. */
static enum err_code check_unused(struct txn *txn, struct bytes key, struct err *err)
{
    struct head head;
    enum err_code code = index_newest(&txn->view, key, txn->main - 1, &head, err);
    if (code)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    return head.is_tombstone && head.mod.main <= txn->floor
               ? ERR_OK
               : err_set(err, ERR_EXISTS, "the piece exists");
}

/* Allows only plain puts of new pieces, with ids and a lease that belong to the credential. */
static enum err_code check_staging(struct txn *txn, const struct kv_txn *request, struct err *err)
{
    enum err_code code = ERR_OK;
    if (request->compare_count || request->failure_count)
        return refuse(err, "run transactions");
    for (size_t i = 0; i < request->success_count && !code; i++) {
        const struct kv_put *put = &request->success[i].put;
        if (request->success[i].kind != KV_OP_PUT ||
            !publisher_has_number(txn->publisher->claim.id, piece_id_of_key(put->key)) ||
            put->want_previous || put->ignore_value || put->ignore_lease || put->is_list ||
            put->to_all_links)
            return refuse(err, "run transactions");
        code = check_own_lease(txn, put->lease, err);
        if (!code)
            code = check_unused(txn, put->key, err);
    }
    return code;
}

/* Allows a publish within the prefix. A restore or an unguard must name one of the credential's own
 * changes in unchanged_since, and the restore must go back to the state before it. */
static enum err_code check_change(const struct txn_publisher *publisher,
                                  const struct history_change *change, struct err *err)
{
    bool is_own = receipts_have_revision(publisher->receipts, change->unchanged_since);
    /* A restore that ends a guard goes to the base that apply has stored there. */
    bool is_rollback = change->action == HISTORY_RESTORE && change->revision > 0 &&
                       (change->ends_guard || change->revision == change->unchanged_since - 1);
    if (!publisher_covers_scope(&publisher->record, &change->scope))
        return publisher_refuse_key(&publisher->record, change->scope.key, err);
    if (change->action != HISTORY_PUBLISH &&
        !(is_own && (is_rollback || change->action == HISTORY_UNGUARD)))
        return refuse(err, "do more than publish, and roll back its own recent changes");
    return publisher->claim.token ? ERR_OK : err_set(err, ERR_INVALID, "the change has no token");
}

enum err_code publishers_admit(struct txn *txn, const struct entry_request *request,
                               struct err *err)
{
    uint64_t id = request->publisher.id;
    char space[PUBLISHER_KEY_SIZE];
    struct bytes stored;
    if (!id)
        return ERR_OK;
    struct txn_publisher *publisher = ARENA_NEW(&txn->arena, struct txn_publisher);
    publisher->claim = request->publisher;
    enum err_code code = read_key(txn, publisher_key(PUBLISHER_PREFIX, id, space), &stored, err);
    if (!code)
        code = publisher_load(stored, txn->time, &publisher->record, err);
    if (!code)
        code = publisher_check_write(&publisher->record, err);
    if (!code)
        code = read_key(txn, publisher_key(PUBLISHER_RECEIPTS_PREFIX, id, space),
                        &publisher->receipts, err);
    if (code)
        return code;
    txn->publisher = publisher;
    txn->privileged = true;
    txn_note(txn, &(struct note){.publisher = bytes_of_text(publisher->record.name),
                                 .publisher_id = id});
    if (request->kind == ENTRY_HISTORY)
        return check_change(publisher, &request->change, err);
    return request->kind == ENTRY_TXN ? check_staging(txn, &request->txn, err)
                                      : check_lease(txn, request, err);
}

/* ---- attributes ---- */

/* The existing folders above a key and within the prefix, nearest first. */
struct ancestry {
    const struct history_source *source;
    const struct publisher *publisher;
    unsigned level;         /* of the cluster */
    struct bytes directory; /* of the keys that they are above */
    struct buf folders;     /* struct meta */
};

static const struct meta *folders_of(const struct ancestry *ancestry, size_t *ret_count)
{
    *ret_count = ancestry->folders.size / sizeof(struct meta);
    return (const struct meta *)(const void *)ancestry->folders.data;
}

static enum err_code ancestry_read(struct ancestry *ancestry, struct bytes key)
{
    const struct history_source *source = ancestry->source;
    struct bytes directory = kv_lookup_of(key).directory;
    if (bytes_equal(directory, ancestry->directory))
        return ERR_OK;
    ancestry->directory = directory;
    buf_clear(&ancestry->folders);
    while (bytes_starts_with(directory, ancestry->publisher->prefix)) {
        struct tree_side side;
        key = history_scope_of_directory(directory).key;
        enum err_code code = tree_side_at(source, key, source->newest, true, &side);
        if (code)
            return code;
        if (side.state.exists)
            buf_append(&ancestry->folders, bytes_of(&side.state.meta, sizeof side.state.meta));
        directory = kv_lookup_of(key).directory;
    }
    return ERR_OK;
}

static bool have_same_owner(const struct meta *left, const struct meta *right)
{
    return left->has_owner == right->has_owner &&
           (!left->has_owner || (left->uid == right->uid && left->gid == right->gid));
}

/* Returns false unless the user and the group of a new file or folder each belong to a folder above
 * it. Without an owner it would belong to the user of each mount, so it gets the owner of the
 * nearest folder. */
static bool inherit_owner(const struct ancestry *ancestry, struct meta *meta)
{
    size_t count;
    const struct meta *folders = folders_of(ancestry, &count);
    bool has_user = false, has_group = false;
    if (!meta->has_owner) {
        meta->has_owner = count && folders[0].has_owner;
        meta->uid = meta->has_owner ? folders[0].uid : 0;
        meta->gid = meta->has_owner ? folders[0].gid : 0;
        return true;
    }
    for (size_t i = 0; i < count; i++) {
        has_user |= folders[i].has_owner && folders[i].uid == meta->uid;
        has_group |= folders[i].has_owner && folders[i].gid == meta->gid;
    }
    return has_user && has_group;
}

static uint32_t set_id_bits(const struct meta *meta)
{
    return meta->has_mode ? meta->mode & SET_ID_BITS : 0;
}

static uint32_t inherited_bits(const struct ancestry *ancestry, const struct meta *meta)
{
    size_t count;
    const struct meta *folders = folders_of(ancestry, &count);
    return meta->type == META_DIRECTORY && count ? set_id_bits(&folders[0]) & S_ISGID : 0;
}

/* Allows an extended attribute that the file has already, and any ACL: that is a permission like
 * the mode, and changes with it. before is NULL for a new file. */
static bool may_have_xattr(const struct meta *before, const struct meta_xattr *xattr)
{
    for (size_t i = 0; before && i < before->xattr_count; i++)
        if (bytes_equal(before->xattrs[i].name, xattr->name) &&
            bytes_equal(before->xattrs[i].value, xattr->value))
            return true;
    return bytes_equal(xattr->name, ACL_ACCESS) || bytes_equal(xattr->name, ACL_DEFAULT);
}

static void drop_privileges(struct meta *meta)
{
    size_t kept = 0;
    meta->mode &= ~SET_ID_BITS;
    for (size_t i = 0; i < meta->xattr_count; i++)
        if (!bytes_equal(meta->xattrs[i].name, XATTR_CAPABILITY))
            meta->xattrs[kept++] = meta->xattrs[i];
    meta->xattr_count = kept;
}

/* Such a change lets nobody run the file, or run other code by it, who could not before. */
static bool only_removes_permissions(const struct tree_pair *pair)
{
    const struct history_state *before = &pair->before.state, *after = &pair->after.state;
    unsigned aspects = pair->aspects | history_attribute_aspects(before, after);
    return (aspects & ~(unsigned)(HISTORY_MTIME | HISTORY_LINKS)) == HISTORY_MODE &&
           before->meta.has_mode && after->meta.has_mode &&
           !(after->meta.mode & ~before->meta.mode);
}

static enum err_code refuse_attribute(const struct ancestry *ancestry, struct bytes key,
                                      const char *what)
{
    return err_set(ancestry->source->err, ERR_DENIED,
                   "a publishing credential may not set %s of \"%.*s\"", what,
                   key.size < KEY_SHOWN_MAX ? (int)key.size : KEY_SHOWN_MAX,
                   key.size ? (const char *)key.data : "");
}

static enum err_code confine_attributes(struct ancestry *ancestry, struct tree_pair *pair)
{
    struct meta *meta = &pair->after.state.meta;
    const struct meta *before = &pair->before.state.meta;
    if (!pair->before.state.exists || before->type != meta->type)
        before = NULL;
    enum err_code code = before ? ERR_OK : ancestry_read(ancestry, pair->key);
    if (code)
        return code;
    if (before ? !have_same_owner(before, meta) : !inherit_owner(ancestry, meta))
        return refuse_attribute(ancestry, pair->key, "the owner");
    if (set_id_bits(meta) & ~(before ? set_id_bits(before) : inherited_bits(ancestry, meta)))
        return refuse_attribute(ancestry, pair->key, "a set-ID bit");
    for (size_t i = 0; i < meta->xattr_count; i++)
        if (!may_have_xattr(before, &meta->xattrs[i]))
            return refuse_attribute(ancestry, pair->key, "an extended attribute");
    bool is_narrowed = ancestry->level >= LEVEL_NARROWING && only_removes_permissions(pair);
    if (!pair->is_directory && !is_narrowed)
        drop_privileges(meta);
    return ERR_OK;
}

/* ---- changes ---- */

bool publishers_is_repeated(const struct txn *txn)
{
    return receipts_find(txn->publisher->receipts, txn->publisher->claim.token) != 0;
}

/* Returns EXISTS if a file has the name of the prefix's folder, because a new folder would hide
 * it. */
static enum err_code check_root(const struct history_source *source,
                                const struct publisher *publisher)
{
    struct bytes key = history_scope_of_directory(publisher->prefix).key;
    struct kv_name name;
    enum err_code code = tree_name_at(source, key, source->newest, &name);
    if (code || name.is_directory || !(name.has_value || name.has_node))
        return code;
    return err_set(source->err, ERR_EXISTS, "the prefix of the credential is not a folder");
}

/* A rollback needs no check of attributes, because it writes those that were there before. */
static enum err_code confine_step(struct ancestry *ancestry, bool is_publish,
                                  struct tree_pair *pair)
{
    const struct publisher *publisher = ancestry->publisher;
    if (!publisher_covers(publisher, pair->key, pair->is_directory))
        return publisher_refuse_key(publisher, pair->key, ancestry->source->err);
    if (!is_publish)
        return ERR_OK;
    if (pair->after.state.exists)
        return confine_attributes(ancestry, pair);
    return publisher_covers(publisher, pair->key, false)
               ? ERR_OK
               : refuse(ancestry->source->err, "delete the folder of its prefix");
}

/* A cluster below LEVEL_PAUSES can have the key from a backup, and its older members ignore it. */
static enum err_code check_pauses(struct txn *txn, const struct history_plan *plan, struct err *err)
{
    struct rollout_pause pause;
    struct bytes pauses;
    if (txn->store->level < LEVEL_PAUSES)
        return ERR_OK;
    enum err_code code = read_key(txn, BYTES_LITERAL(ROLLOUT_PAUSED_KEY), &pauses, err);
    for (struct cursor list = cursor_of(pauses); !code && rollout_pauses_next(&list, &pause);)
        for (size_t i = 0; i < plan->count; i++)
            if (rollout_pause_covers(&pause, plan->steps[i]->pair.key))
                return rollout_pause_refuse(&pause, err);
    return code;
}

enum err_code publishers_confine(struct txn *txn, const struct history_source *source,
                                 const struct history_change *change, struct history_plan *plan)
{
    struct ancestry ancestry = {
        .source = source, .publisher = &txn->publisher->record, .level = txn->store->level};
    bool is_publish = change->action == HISTORY_PUBLISH;
    enum err_code code = check_root(source, ancestry.publisher);
    for (size_t i = 0; i < plan->count && !code; i++)
        code = confine_step(&ancestry, is_publish, &plan->steps[i]->pair);
    buf_release(&ancestry.folders);
    return code || !is_publish ? code : check_pauses(txn, plan, source->err);
}

/* Like the note, the receipt is charged to the quota, but never refused. */
enum err_code publishers_add_receipt(struct txn *txn, struct err *err)
{
    const struct txn_publisher *publisher = txn->publisher;
    char space[PUBLISHER_KEY_SIZE];
    struct bytes key = publisher_key(PUBLISHER_RECEIPTS_PREFIX, publisher->claim.id, space);
    struct buf value = {0};
    struct head old;
    if (txn->sub == 0)
        return ERR_OK;
    enum err_code code = txn_head(txn, key, &old, err);
    if (code && code != ERR_NOT_FOUND)
        return code;
    receipts_add(publisher->receipts, publisher->claim.token, txn->main, &value);
    code = txn_put_key(txn, key, buf_bytes(&value), 0, code ? NULL : &old, err);
    buf_release(&value);
    return code;
}
