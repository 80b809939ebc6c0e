#include "mvcc/auth/rows.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/base/wire.h"

/* The field numbers of the rows, which are in protobuf's wire format. */
enum { USER_HASH = 1, USER_SINCE, USER_ROLE };
enum { ROLE_PERMISSION = 1 };
enum { PERMISSION_KEY = 1, PERMISSION_END, PERMISSION_RIGHTS };
enum { STATE_ENABLED = 1, STATE_REVISION, STATE_ENABLED_SINCE };

/* ---- writing ---- */

void auth_user_encode(const struct auth_user_row *user, struct buf *ret)
{
    wire_put_some_bytes(ret, USER_HASH, user->hash);
    wire_put_u64(ret, USER_SINCE, user->since);
    for (size_t i = 0; i < user->role_count; i++)
        wire_put_bytes(ret, USER_ROLE, user->roles[i]);
}

void auth_role_encode(const struct auth_permission *permissions, size_t count, struct buf *ret)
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

void auth_state_encode(const struct auth_table *table, struct buf *ret)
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

struct auth_entity *auth_user_decode(struct bytes name, struct bytes row)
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

struct auth_entity *auth_role_decode(struct bytes name, struct bytes row)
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

bool auth_state_decode(struct bytes row, struct auth_table *ret)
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
