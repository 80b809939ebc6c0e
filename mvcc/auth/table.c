#include "mvcc/auth/table.h"

#include <stdlib.h>

#include "mvcc/index/system.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

/* ---- users and roles ---- */

static void entity_unref(struct auth_entity *entity)
{
    if (atomic_fetch_sub(&entity->references, 1) > 1)
        return;
    arena_release(&entity->arena);
    free(entity);
}

/* The place of name: of the first item that is not before it. */
static size_t place_of(const struct auth_set *set, struct bytes name, bool *ret_found)
{
    size_t low = 0, high = set->count;
    *ret_found = false;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = bytes_compare(set->items[middle]->name, name);
        *ret_found |= order == 0;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct auth_entity *find(const struct auth_set *set, struct bytes name)
{
    bool found;
    size_t place = place_of(set, name, &found);
    return found ? set->items[place] : NULL;
}

void auth_set_put(struct auth_set *set, struct auth_entity *entity)
{
    bool found;
    size_t place = place_of(set, entity->name, &found);
    if (found) {
        entity_unref(set->items[place]);
        set->items[place] = entity;
        return;
    }
    if (set->count == set->capacity) {
        set->capacity = set->capacity ? 2 * set->capacity : 8;
        set->items = mem_xrealloc(set->items, set->capacity * sizeof(struct auth_entity *));
    }
    memmove(set->items + place + 1, set->items + place,
            (set->count - place) * sizeof(struct auth_entity *));
    set->items[place] = entity;
    set->count++;
}

void auth_set_remove(struct auth_set *set, struct bytes name)
{
    bool found;
    size_t place = place_of(set, name, &found);
    if (!found)
        return;
    entity_unref(set->items[place]);
    set->count--;
    memmove(set->items + place, set->items + place + 1,
            (set->count - place) * sizeof(struct auth_entity *));
}

static struct auth_set set_copy(const struct auth_set *from)
{
    struct auth_set ret = {.count = from->count, .capacity = from->count};
    if (!from->count)
        return ret;
    ret.items = mem_xalloc(from->count * sizeof(struct auth_entity *));
    for (size_t i = 0; i < from->count; i++) {
        ret.items[i] = from->items[i];
        atomic_fetch_add(&ret.items[i]->references, 1);
    }
    return ret;
}

static void set_release(struct auth_set *set)
{
    for (size_t i = 0; i < set->count; i++)
        entity_unref(set->items[i]);
    free(set->items);
}

/* ---- tables ---- */

struct auth_table *auth_table_new(void)
{
    struct auth_table *table = mem_xzalloc(sizeof(*table));
    table->references = 1;
    table->revision = 1;
    return table;
}

struct auth_table *auth_table_copy(const struct auth_table *from)
{
    struct auth_table *table = auth_table_new();
    table->is_enabled = from->is_enabled;
    table->revision = from->revision;
    table->enabled_since = from->enabled_since;
    table->users = set_copy(&from->users);
    table->roles = set_copy(&from->roles);
    return table;
}

struct auth_table *auth_table_ref(struct auth_table *table)
{
    atomic_fetch_add(&table->references, 1);
    return table;
}

void auth_table_unref(struct auth_table *table)
{
    if (!table || atomic_fetch_sub(&table->references, 1) > 1)
        return;
    set_release(&table->users);
    set_release(&table->roles);
    free(table);
}

const struct auth_user *auth_user_find(const struct auth_table *table, struct bytes name)
{
    struct auth_entity *found = find(&table->users, name);
    return found ? container_of(found, struct auth_user, entity) : NULL;
}

const struct auth_role *auth_role_find(const struct auth_table *table, struct bytes name)
{
    struct auth_entity *found = find(&table->roles, name);
    return found ? container_of(found, struct auth_role, entity) : NULL;
}

bool auth_user_has(const struct auth_user *user, struct bytes role)
{
    for (size_t i = 0; i < user->role_count; i++)
        if (bytes_equal(user->roles[i], role))
            return true;
    return false;
}

/* ---- judging ---- */

/* The span that has key; NULL: none. */
static const struct auth_span *span_at(const struct auth_spans *spans, struct bytes key)
{
    size_t low = 0, high = spans->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(spans->items[middle].from, key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    const struct auth_span *span = low ? &spans->items[low - 1] : NULL;
    return span && (!span->to.size || bytes_compare(key, span->to) < 0) ? span : NULL;
}

/* Returns the span with key that reaches furthest among the user's roles; NULL if none has key. */
static const struct auth_span *furthest_at(const struct auth_table *table,
                                           const struct auth_user *user, enum auth_right right,
                                           struct bytes key)
{
    const struct auth_span *ret = NULL;
    for (size_t i = 0; i < user->role_count; i++) {
        const struct auth_role *role = auth_role_find(table, user->roles[i]);
        if (!role)
            continue;
        const struct auth_span *span =
            span_at(right == AUTH_READ ? &role->readable : &role->writable, key);
        /* An empty "to" means that the span has no end, so it reaches further than any other. */
        if (span &&
            (!ret || !span->to.size || (ret->to.size && bytes_compare(span->to, ret->to) > 0)))
            ret = span;
    }
    return ret;
}

/* Goes from span to span: they may belong to several roles, and touch or overlap. */
static bool user_may(const struct auth_table *table, const struct auth_user *user,
                     enum auth_right right, struct bytes key, struct bytes range_end)
{
    bool is_open = bytes_equal(range_end, BYTES_LITERAL("\0"));
    /* A single key has no range_end. An empty interval is checked like its first key. */
    bool is_point = !is_open && bytes_compare(range_end, key) <= 0;
    struct bytes at = key;
    for (;;) {
        const struct auth_span *span = furthest_at(table, user, right, at);
        if (!span || !span->to.size || is_point)
            return span != NULL;
        if (!is_open && bytes_compare(span->to, range_end) >= 0)
            return true;
        at = span->to;
    }
}

enum auth_refusal auth_identify(const struct auth_table *table, const struct auth_client *client,
                                const struct auth_user **ret)
{
    if (!client->user.size)
        return AUTH_REFUSED_USER_EMPTY;
    const struct auth_user *user = auth_user_find(table, client->user);
    if (!user)
        return AUTH_REFUSED_NO_USER;
    if (client->revision < user->since || client->revision < table->enabled_since)
        return AUTH_REFUSED_OLD_REVISION;
    *ret = user;
    return AUTH_FINE;
}

enum auth_refusal auth_check(const struct auth_table *table, const struct auth_client *client,
                             unsigned rights, struct bytes key, struct bytes range_end)
{
    const struct auth_user *user;
    bool is_system = system_is_inside(key);
    if (!table->is_enabled)
        return is_system ? AUTH_REFUSED_DENIED : AUTH_FINE;
    enum auth_refusal refusal = auth_identify(table, client, &user);
    if (refusal)
        return refusal == AUTH_REFUSED_NO_USER ? AUTH_REFUSED_DENIED : refusal;
    if (user->is_root)
        return AUTH_FINE;
    bool may = !is_system &&
               (!(rights & AUTH_READ) || user_may(table, user, AUTH_READ, key, range_end)) &&
               (!(rights & AUTH_WRITE) || user_may(table, user, AUTH_WRITE, key, range_end));
    return may ? AUTH_FINE : AUTH_REFUSED_DENIED;
}

enum auth_refusal auth_check_root(const struct auth_table *table, const struct auth_client *client)
{
    const struct auth_user *user;
    if (!table->is_enabled)
        return AUTH_FINE;
    enum auth_refusal refusal = auth_identify(table, client, &user);
    if (refusal)
        return refusal;
    return user->is_root ? AUTH_FINE : AUTH_REFUSED_DENIED;
}
