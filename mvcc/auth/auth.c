#include "mvcc/auth/auth.h"

#include <pthread.h>
#include <stdlib.h>

#include "mvcc/auth/table.h"
#include "proto/base/check.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"

/* ---- rows ---- */

/* Encodes users and roles as store rows (mvcc/FORMAT) and decodes them. Stateless; any thread. */

/* The fields of a user's row. It is not a struct auth_user, so that a changed user can be encoded
 * while the table still has the old one. All fields are borrowed. */
struct auth_user_row {
    struct bytes hash; /* of the password */
    uint64_t since;    /* the auth revision of its creation or of its password */
    const struct bytes *roles;
    size_t role_count;
};

/* The field numbers of the rows, which are in protobuf's wire format. */
enum { USER_HASH = 1, USER_SINCE, USER_ROLE };
enum { ROLE_PERMISSION = 1 };
enum { PERMISSION_KEY = 1, PERMISSION_END, PERMISSION_RIGHTS };
enum { STATE_ENABLED = 1, STATE_REVISION, STATE_ENABLED_SINCE };

/* ---- writing ---- */

static void auth_user_encode(const struct auth_user_row *user, struct buf *ret)
{
    wire_put_some_bytes(ret, USER_HASH, user->hash);
    wire_put_u64(ret, USER_SINCE, user->since);
    for (size_t i = 0; i < user->role_count; i++)
        wire_put_bytes(ret, USER_ROLE, user->roles[i]);
}

static void auth_role_encode(const struct auth_permission *permissions, size_t count,
                             struct buf *ret)
{
    struct buf inner = {0};
    for (size_t i = 0; i < count; i++) {
        buf_clear(&inner);
        wire_put_bytes(&inner, PERMISSION_KEY, permissions[i].key);
        wire_put_some_bytes(&inner, PERMISSION_END, permissions[i].range_end);
        wire_put_u64(&inner, PERMISSION_RIGHTS, permissions[i].rights);
        wire_put_bytes(ret, ROLE_PERMISSION, buf_bytes(&inner));
    }
    buf_release(&inner);
}

/* Encodes the state of a table without its users and roles. */
static void auth_state_encode(const struct auth_table *table, struct buf *ret)
{
    wire_put_u64(ret, STATE_ENABLED, table->is_enabled);
    wire_put_u64(ret, STATE_REVISION, table->revision);
    wire_put_u64(ret, STATE_ENABLED_SINCE, table->enabled_since);
}

/* ---- reading ---- */

static void entity_init(struct auth_entity *entity, struct bytes name)
{
    entity->references = 1;
    entity->name = arena_copy(&entity->arena, name);
}

static struct auth_entity *entity_drop(struct auth_entity *entity)
{
    arena_release(&entity->arena);
    free(entity);
    return NULL;
}

/* These return an entity with one reference, or NULL if the row does not decode. */
static struct auth_entity *auth_user_decode(struct bytes name, struct bytes row)
{
    struct auth_user *user = mem_xzalloc(sizeof(*user));
    struct arena *arena = &user->entity.arena;
    entity_init(&user->entity, name);
    row = arena_copy(arena, row);
    user->roles = ARENA_NEW_ARRAY(arena, struct bytes, wire_count(row, USER_ROLE));
    struct cursor cursor = cursor_of(row);
    struct wire_field field;
    while (wire_next(&cursor, &field)) {
        if (field.number == USER_HASH)
            user->hash = wire_bytes(&cursor, &field);
        else if (field.number == USER_SINCE)
            user->since = wire_u64(&cursor, &field);
        else if (field.number == USER_ROLE)
            user->roles[user->role_count++] = wire_bytes(&cursor, &field);
        else
            cursor.failed = true;
    }
    user->is_root = auth_user_has(user, BYTES_LITERAL(AUTH_ROOT));
    return cursor.failed ? entity_drop(&user->entity) : &user->entity;
}

static bool permission_decode(struct bytes from, struct auth_permission *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    while (wire_next(&cursor, &field)) {
        if (field.number == PERMISSION_KEY)
            ret->key = wire_bytes(&cursor, &field);
        else if (field.number == PERMISSION_END)
            ret->range_end = wire_bytes(&cursor, &field);
        else if (field.number == PERMISSION_RIGHTS)
            ret->rights = wire_below(&cursor, &field, AUTH_READ | AUTH_WRITE);
        else
            cursor.failed = true;
    }
    return !cursor.failed;
}

/* Returns the smallest key after key, which is the end of a range with only that key. */
static struct bytes next_key(struct arena *arena, struct bytes key)
{
    uint8_t *next = arena_alloc(arena, key.size + 1);
    if (key.size)
        memcpy(next, key.data, key.size);
    next[key.size] = 0;
    return bytes_of(next, key.size + 1);
}

/* As in etcd, an empty range_end means one key, and "\0" means no end. In a span, no end is an
 * empty "to". */
static struct auth_span span_of(struct arena *arena, const struct auth_permission *permission)
{
    if (!permission->range_end.size)
        return (struct auth_span){permission->key, next_key(arena, permission->key)};
    bool is_open = bytes_equal(permission->range_end, BYTES_LITERAL("\0"));
    return (struct auth_span){permission->key, is_open ? BYTES_EMPTY : permission->range_end};
}

/* Returns the key ranges in which role has right. The permissions are sorted by key, so each range
 * either begins after the last span, or is merged into it. */
static struct auth_spans spans_of(const struct auth_role *role, struct arena *arena,
                                  enum auth_right right)
{
    struct auth_spans ret = {.items = ARENA_NEW_ARRAY(arena, struct auth_span, role->count)};
    for (size_t i = 0; i < role->count; i++) {
        if (!(role->permissions[i].rights & right))
            continue;
        struct auth_span span = span_of(arena, &role->permissions[i]);
        struct auth_span *last = ret.count ? &ret.items[ret.count - 1] : NULL;
        if (!last || (last->to.size && bytes_compare(last->to, span.from) < 0))
            ret.items[ret.count++] = span;
        else if (last->to.size && (!span.to.size || bytes_compare(span.to, last->to) > 0))
            last->to = span.to;
    }
    return ret;
}

static struct auth_entity *auth_role_decode(struct bytes name, struct bytes row)
{
    struct auth_role *role = mem_xzalloc(sizeof(*role));
    struct arena *arena = &role->entity.arena;
    entity_init(&role->entity, name);
    row = arena_copy(arena, row);
    role->permissions =
        ARENA_NEW_ARRAY(arena, struct auth_permission, wire_count(row, ROLE_PERMISSION));
    struct cursor cursor = cursor_of(row);
    struct wire_field field;
    while (wire_next(&cursor, &field))
        if (field.number != ROLE_PERMISSION ||
            !permission_decode(wire_bytes(&cursor, &field), &role->permissions[role->count++]))
            cursor.failed = true;
    if (cursor.failed)
        return entity_drop(&role->entity);
    role->readable = spans_of(role, arena, AUTH_READ);
    role->writable = spans_of(role, arena, AUTH_WRITE);
    return &role->entity;
}

static bool auth_state_decode(struct bytes row, struct auth_table *ret)
{
    struct cursor cursor = cursor_of(row);
    struct wire_field field;
    while (wire_next(&cursor, &field)) {
        if (field.number == STATE_ENABLED)
            ret->is_enabled = wire_bool(&cursor, &field);
        else if (field.number == STATE_REVISION)
            ret->revision = wire_u64(&cursor, &field);
        else if (field.number == STATE_ENABLED_SINCE)
            ret->enabled_since = wire_u64(&cursor, &field);
        else
            cursor.failed = true;
    }
    return !cursor.failed;
}

/* ---- users and roles ---- */

#define ROW_STATE "mauth"
#define ROW_USER "mauth/user/" /* + its name */
#define ROW_ROLE "mauth/role/"

struct auth {
    /* the writer's; the published one, unless this batch has changed it */
    struct auth_table *current;
    uint64_t fold; /* of rows written; 0: none */
    pthread_mutex_t lock;
    struct auth_table *published;
};

struct auth *auth_new(void)
{
    struct auth *auth = mem_xzalloc(sizeof(*auth));
    CHECK(pthread_mutex_init(&auth->lock, NULL) == 0);
    auth->published = auth_table_new();
    auth->current = auth_table_ref(auth->published);
    return auth;
}

void auth_free(struct auth *auth)
{
    auth_table_unref(auth->current);
    auth_table_unref(auth->published);
    pthread_mutex_destroy(&auth->lock);
    free(auth);
}

const struct auth_table *auth_current(const struct auth *auth)
{
    return auth->current;
}

void auth_publish(struct auth *auth)
{
    if (auth->current == auth->published)
        return;
    pthread_mutex_lock(&auth->lock);
    struct auth_table *old = auth->published;
    auth->published = auth_table_ref(auth->current);
    pthread_mutex_unlock(&auth->lock);
    auth_table_unref(old);
}

struct auth_table *auth_get(struct auth *auth)
{
    pthread_mutex_lock(&auth->lock);
    struct auth_table *table = auth_table_ref(auth->published);
    pthread_mutex_unlock(&auth->lock);
    return table;
}

uint64_t auth_fold(struct auth *auth, uint64_t hash)
{
    if (!auth->fold)
        return hash;
    hash = hash_u64(hash ^ auth->fold);
    auth->fold = 0;
    return hash;
}

/* ---- loading ---- */

static bool row_take(struct auth_table *table, struct bytes key, struct bytes value)
{
    struct bytes user = BYTES_LITERAL(ROW_USER), role = BYTES_LITERAL(ROW_ROLE);
    if (bytes_equal(key, BYTES_LITERAL(ROW_STATE)))
        return auth_state_decode(value, table);
    bool is_user = bytes_starts_with(key, user);
    if (!is_user && !bytes_starts_with(key, role))
        return false;
    struct bytes name = bytes_skip(key, is_user ? user.size : role.size);
    struct auth_entity *entity =
        is_user ? auth_user_decode(name, value) : auth_role_decode(name, value);
    if (entity)
        auth_set_put(is_user ? &table->users : &table->roles, entity);
    return entity != NULL;
}

enum err_code auth_load(struct auth *auth, const struct view *view, struct err *err)
{
    struct auth_table *table = auth_table_new();
    struct view_iterator *iterator = view_iterator_new(view);
    enum err_code code = ERR_OK;
    view_iterator_seek(iterator, BYTES_LITERAL(ROW_STATE));
    for (; !code && view_iterator_valid(iterator); view_iterator_next(iterator)) {
        struct bytes key = view_iterator_key(iterator);
        if (!bytes_starts_with(key, BYTES_LITERAL(ROW_STATE)))
            break;
        if (!row_take(table, key, view_iterator_value(iterator)))
            code = err_set(err, ERR_CORRUPT, "row '%.*s' of the store is damaged", (int)key.size,
                           key.data);
    }
    if (!code)
        code = view_iterator_status(iterator, err);
    view_iterator_free(iterator);
    if (code) {
        auth_table_unref(table);
        return code;
    }
    auth_table_unref(auth->current);
    auth->current = table;
    auth->fold = 0;
    return ERR_OK;
}

/* ---- changing ---- */

/* What one change works on: a table that nobody else has, and the batch. */
struct auth_edit {
    struct auth *auth;
    struct auth_table *table;
    struct batch *batch;
};

static struct auth_edit edit_begin(struct auth *auth, struct batch *batch)
{
    if (auth->current == auth->published) {
        struct auth_table *copy = auth_table_copy(auth->current);
        auth_table_unref(auth->current);
        auth->current = copy;
    }
    return (struct auth_edit){auth, auth->current, batch};
}

/* Adds a written row to the hash for auth_fold. "| 1" keeps it from being 0, which means no
 * rows. */
static void fold_row(struct auth *auth, struct bytes key, struct bytes value)
{
    auth->fold = hash_bytes(hash_bytes(auth->fold, key), value) | 1;
}

static void row_key(const char *prefix, struct bytes name, struct buf *ret)
{
    buf_append(ret, bytes_of_text(prefix));
    buf_append(ret, name);
}

/* Writes a row, or deletes it if value is NULL. */
static void row_write(struct auth_edit *edit, const char *prefix, struct bytes name,
                      const struct buf *value)
{
    struct buf key = {0};
    row_key(prefix, name, &key);
    if (value)
        batch_put(edit->batch, buf_bytes(&key), buf_bytes(value));
    else
        batch_delete(edit->batch, buf_bytes(&key));
    fold_row(edit->auth, buf_bytes(&key), value ? buf_bytes(value) : BYTES_EMPTY);
    buf_release(&key);
}

static void state_write(struct auth_edit *edit)
{
    struct buf row = {0};
    auth_state_encode(edit->table, &row);
    row_write(edit, ROW_STATE, BYTES_EMPTY, &row);
    buf_release(&row);
}

/* Ends a change, and advances the revision of the users and roles, with which credentials are
 * compared. */
static enum auth_refusal changed(struct auth_edit *edit)
{
    edit->table->revision++;
    state_write(edit);
    return AUTH_FINE;
}

static void user_write(struct auth_edit *edit, struct bytes name, const struct auth_user_row *user)
{
    struct buf row = {0};
    auth_user_encode(user, &row);
    row_write(edit, ROW_USER, name, &row);
    struct auth_entity *entity = auth_user_decode(name, buf_bytes(&row));
    CHECK(entity);
    auth_set_put(&edit->table->users, entity);
    buf_release(&row);
}

static void role_write(struct auth_edit *edit, struct bytes name,
                       const struct auth_permission *permissions, size_t count)
{
    struct buf row = {0};
    auth_role_encode(permissions, count, &row);
    row_write(edit, ROW_ROLE, name, &row);
    struct auth_entity *entity = auth_role_decode(name, buf_bytes(&row));
    CHECK(entity);
    auth_set_put(&edit->table->roles, entity);
    buf_release(&row);
}

static bool is_root(struct bytes name)
{
    return bytes_equal(name, BYTES_LITERAL(AUTH_ROOT));
}

static enum auth_refusal enable(struct auth *auth, struct batch *batch)
{
    const struct auth_user *root = auth_user_find(auth->current, BYTES_LITERAL(AUTH_ROOT));
    if (auth->current->is_enabled)
        return AUTH_FINE;
    if (!root)
        return AUTH_REFUSED_NO_ROOT_USER;
    if (!root->is_root)
        return AUTH_REFUSED_NO_ROOT_ROLE;
    struct auth_edit edit = edit_begin(auth, batch);
    edit.table->is_enabled = true;
    edit.table->enabled_since = edit.table->revision;
    state_write(&edit);
    return AUTH_FINE;
}

void auth_skip(struct auth *auth, struct batch *batch, uint64_t count)
{
    struct auth_edit edit = edit_begin(auth, batch);
    edit.table->revision += count;
    state_write(&edit);
}

static enum auth_refusal disable(struct auth *auth, struct batch *batch)
{
    if (!auth->current->is_enabled)
        return AUTH_FINE;
    struct auth_edit edit = edit_begin(auth, batch);
    edit.table->is_enabled = false;
    return changed(&edit);
}

/* ---- users ---- */

static enum auth_refusal user_add(struct auth *auth, struct batch *batch,
                                  const struct auth_change *change)
{
    if (!change->user.size)
        return AUTH_REFUSED_USER_EMPTY;
    if (change->user.size > AUTH_NAME_SIZE_MAX)
        return AUTH_REFUSED_NAME_TOO_LONG;
    if (auth_user_find(auth->current, change->user))
        return AUTH_REFUSED_USER_EXISTS;
    if (auth->current->users.count >= AUTH_USERS_MAX)
        return AUTH_REFUSED_TOO_MANY_USERS;
    struct auth_edit edit = edit_begin(auth, batch);
    user_write(&edit, change->user,
               &(struct auth_user_row){.hash = change->hash, .since = edit.table->revision + 1});
    return changed(&edit);
}

static enum auth_refusal user_delete(struct auth *auth, struct batch *batch,
                                     const struct auth_change *change)
{
    if (auth->current->is_enabled && is_root(change->user))
        return AUTH_REFUSED_BAD_CHANGE;
    if (!auth_user_find(auth->current, change->user))
        return AUTH_REFUSED_NO_USER;
    struct auth_edit edit = edit_begin(auth, batch);
    row_write(&edit, ROW_USER, change->user, NULL);
    auth_set_remove(&edit.table->users, change->user);
    return changed(&edit);
}

/* A user who was created without a password logs in only by certificate, and gets none here. The
 * new value of since ends the user's earlier credentials. */
static enum auth_refusal user_password(struct auth *auth, struct batch *batch,
                                       const struct auth_change *change)
{
    const struct auth_user *user = auth_user_find(auth->current, change->user);
    if (!user)
        return AUTH_REFUSED_NO_USER;
    struct auth_edit edit = edit_begin(auth, batch);
    user_write(&edit, change->user,
               &(struct auth_user_row){.hash = user->hash.size ? change->hash : BYTES_EMPTY,
                                       .since = edit.table->revision + 1,
                                       .roles = user->roles,
                                       .role_count = user->role_count});
    return changed(&edit);
}

/* Puts what add names in its place among the user's roles, and leaves out what drop names; one of
 * them is empty. */
static void roles_write(struct auth_edit *edit, const struct auth_user *user, struct bytes add,
                        struct bytes drop)
{
    struct bytes roles[AUTH_USER_ROLES_MAX + 1];
    size_t count = 0;
    for (size_t i = 0; i < user->role_count; i++) {
        if (add.size && bytes_compare(add, user->roles[i]) < 0) {
            roles[count++] = add;
            add = BYTES_EMPTY;
        }
        if (!drop.size || !bytes_equal(user->roles[i], drop))
            roles[count++] = user->roles[i];
    }
    if (add.size)
        roles[count++] = add;
    user_write(edit, user->entity.name,
               &(struct auth_user_row){user->hash, user->since, roles, count});
}

static enum auth_refusal user_grant(struct auth *auth, struct batch *batch,
                                    const struct auth_change *change)
{
    const struct auth_user *user = auth_user_find(auth->current, change->user);
    if (!user)
        return AUTH_REFUSED_NO_USER;
    if (!is_root(change->role) && !auth_role_find(auth->current, change->role))
        return AUTH_REFUSED_NO_ROLE;
    if (auth_user_has(user, change->role))
        return AUTH_FINE;
    if (user->role_count >= AUTH_USER_ROLES_MAX)
        return AUTH_REFUSED_TOO_MANY_ROLES;
    struct auth_edit edit = edit_begin(auth, batch);
    roles_write(&edit, user, change->role, BYTES_EMPTY);
    return changed(&edit);
}

static enum auth_refusal user_revoke(struct auth *auth, struct batch *batch,
                                     const struct auth_change *change)
{
    if (auth->current->is_enabled && is_root(change->user) && is_root(change->role))
        return AUTH_REFUSED_BAD_CHANGE;
    const struct auth_user *user = auth_user_find(auth->current, change->user);
    if (!user)
        return AUTH_REFUSED_NO_USER;
    if (!auth_user_has(user, change->role))
        return AUTH_REFUSED_ROLE_NOT_GRANTED;
    struct auth_edit edit = edit_begin(auth, batch);
    roles_write(&edit, user, BYTES_EMPTY, change->role);
    return changed(&edit);
}

/* ---- roles ---- */

static enum auth_refusal role_add(struct auth *auth, struct batch *batch,
                                  const struct auth_change *change)
{
    if (!change->role.size)
        return AUTH_REFUSED_ROLE_EMPTY;
    if (change->role.size > AUTH_NAME_SIZE_MAX)
        return AUTH_REFUSED_NAME_TOO_LONG;
    if (auth_role_find(auth->current, change->role))
        return AUTH_REFUSED_ROLE_EXISTS;
    if (auth->current->roles.count >= AUTH_ROLES_MAX)
        return AUTH_REFUSED_TOO_MANY_ROLES;
    struct auth_edit edit = edit_begin(auth, batch);
    role_write(&edit, change->role, NULL, 0);
    return changed(&edit);
}

static enum auth_refusal role_delete(struct auth *auth, struct batch *batch,
                                     const struct auth_change *change)
{
    if (auth->current->is_enabled && is_root(change->role))
        return AUTH_REFUSED_BAD_CHANGE;
    if (!auth_role_find(auth->current, change->role))
        return AUTH_REFUSED_NO_ROLE;
    struct auth_edit edit = edit_begin(auth, batch);
    row_write(&edit, ROW_ROLE, change->role, NULL);
    auth_set_remove(&edit.table->roles, change->role);
    for (size_t i = 0; i < edit.table->users.count; i++) {
        const struct auth_user *user =
            container_of(edit.table->users.items[i], struct auth_user, entity);
        if (auth_user_has(user, change->role))
            roles_write(&edit, user, BYTES_EMPTY, change->role);
    }
    return changed(&edit);
}

static int permission_compare(const struct auth_permission *left,
                              const struct auth_permission *right)
{
    int order = bytes_compare(left->key, right->key);
    return order ? order : bytes_compare(left->range_end, right->range_end);
}

static bool is_interval(const struct auth_permission *permission)
{
    return permission->key.size && (!permission->range_end.size ||
                                    bytes_equal(permission->range_end, BYTES_LITERAL("\0")) ||
                                    bytes_compare(permission->key, permission->range_end) < 0);
}

/* Writes the role without its permission for the interval of one. With adds, one takes that place,
 * and the permissions stay sorted. */
static void permissions_write(struct auth_edit *edit, const struct auth_role *role,
                              const struct auth_permission *one, bool adds)
{
    struct auth_permission *permissions = mem_xalloc((role->count + 1) * sizeof(*permissions));
    size_t count = 0, i = 0;
    while (i < role->count && permission_compare(&role->permissions[i], one) < 0)
        permissions[count++] = role->permissions[i++];
    if (i < role->count && permission_compare(&role->permissions[i], one) == 0)
        i++;
    if (adds)
        permissions[count++] = *one;
    while (i < role->count)
        permissions[count++] = role->permissions[i++];
    role_write(edit, role->entity.name, permissions, count);
    free(permissions);
}

static bool has_interval(const struct auth_role *role, const struct auth_permission *one)
{
    for (size_t i = 0; i < role->count; i++)
        if (permission_compare(&role->permissions[i], one) == 0)
            return true;
    return false;
}

static enum auth_refusal role_grant(struct auth *auth, struct batch *batch,
                                    const struct auth_change *change)
{
    const struct auth_permission *one = &change->permission;
    const struct auth_role *role = auth_role_find(auth->current, change->role);
    if (!one->rights)
        return AUTH_REFUSED_NOT_GIVEN;
    if (!is_interval(one))
        return AUTH_REFUSED_BAD_CHANGE;
    if (!role)
        return AUTH_REFUSED_NO_ROLE;
    if (role->count >= AUTH_PERMISSIONS_MAX && !has_interval(role, one))
        return AUTH_REFUSED_TOO_MANY_RIGHTS;
    struct auth_edit edit = edit_begin(auth, batch);
    permissions_write(&edit, role, one, true);
    return changed(&edit);
}

static enum auth_refusal role_revoke(struct auth *auth, struct batch *batch,
                                     const struct auth_change *change)
{
    const struct auth_role *role = auth_role_find(auth->current, change->role);
    if (!role)
        return AUTH_REFUSED_NO_ROLE;
    if (!has_interval(role, &change->permission))
        return AUTH_REFUSED_NOT_GRANTED;
    struct auth_edit edit = edit_begin(auth, batch);
    permissions_write(&edit, role, &change->permission, false);
    return changed(&edit);
}

/* ---- any change ---- */

/* Validates a login. Nothing is stored: each member keeps tokens in its memory (store_result). */
static enum auth_refusal token(const struct auth *auth, const struct auth_client *client,
                               const struct auth_change *change)
{
    const struct auth_user *user;
    if (!auth->current->is_enabled)
        return AUTH_REFUSED_NOT_ENABLED;
    if (!client || !bytes_equal(client->user, change->user) ||
        change->digest.size != AUTH_DIGEST_SIZE)
        return AUTH_REFUSED_FAILED;
    enum auth_refusal refusal = auth_identify(auth->current, client, &user);
    if (refusal == AUTH_REFUSED_OLD_REVISION)
        return refusal;
    return refusal || !user->hash.size ? AUTH_REFUSED_FAILED : AUTH_FINE;
}

enum auth_refusal auth_apply(struct auth *auth, struct batch *batch,
                             const struct auth_client *client, const struct auth_change *change)
{
    if (change->action == AUTH_TOKEN)
        return token(auth, client, change);
    enum auth_refusal refusal = client ? auth_check_root(auth->current, client) : AUTH_FINE;
    if (refusal)
        return refusal;
    switch (change->action) {
    case AUTH_ENABLE:
        return enable(auth, batch);
    case AUTH_DISABLE:
        return disable(auth, batch);
    case AUTH_USER_ADD:
        return user_add(auth, batch, change);
    case AUTH_USER_DELETE:
        return user_delete(auth, batch, change);
    case AUTH_USER_PASSWORD:
        return user_password(auth, batch, change);
    case AUTH_USER_GRANT:
        return user_grant(auth, batch, change);
    case AUTH_USER_REVOKE:
        return user_revoke(auth, batch, change);
    case AUTH_ROLE_ADD:
        return role_add(auth, batch, change);
    case AUTH_ROLE_DELETE:
        return role_delete(auth, batch, change);
    case AUTH_ROLE_GRANT:
        return role_grant(auth, batch, change);
    case AUTH_ROLE_REVOKE:
        return role_revoke(auth, batch, change);
    case AUTH_TOKEN:
    case AUTH_ACTION_END:
        break;
    }
    return AUTH_REFUSED_BAD_CHANGE;
}
