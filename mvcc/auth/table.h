/* The in-memory table of users, roles and permissions, which mirrors the rows of the store
 * (auth.h). The apply path and the client API call the same functions, so both authorize a request
 * identically.
 *
 *     user --(role names)--> roles --> permissions: a key range, with read or write access
 *
 * Invariants
 *   - A table with more than one reference is immutable, as is a user or role that belongs to
 *     more than one table.
 *   - Creating a user, setting the password of a user, or enabling authentication invalidates all
 *     credentials for that user that date from an earlier revision.
 *   - Only the root role can access keys in the system range. While authentication is disabled,
 *     no client can.
 *
 * Threads: any thread that holds a reference may read a table.
 */
#ifndef MVCC_AUTH_TABLE_H
#define MVCC_AUTH_TABLE_H

#include "proto/auth.h"
#include "proto/base/arena.h"

/* The common beginning of users and roles. */
struct auth_entity {
    atomic_uint references;
    struct arena arena; /* all that it refers to */
    struct bytes name;
};

/* Keys from (inclusive) to (exclusive; empty: without an end). */
struct auth_span {
    struct bytes from, to;
};

/* Sorted, and merged so that no two touch or overlap. */
struct auth_spans {
    struct auth_span *items;
    size_t count;
};

struct auth_role {
    struct auth_entity entity;
    struct auth_permission *permissions; /* by key and range_end */
    size_t count;
    struct auth_spans readable, writable;
};

struct auth_user {
    struct auth_entity entity;
    struct bytes hash;   /* of its password; empty: it has none */
    uint64_t since;      /* revision of its creation or password; older credentials are invalid */
    struct bytes *roles; /* in order */
    size_t role_count;
    bool is_root; /* has the role root */
};

/* In the order of their names. */
struct auth_set {
    struct auth_entity **items;
    size_t count, capacity;
};

struct auth_table {
    atomic_uint references;
    bool is_enabled;
    uint64_t revision;      /* grows with each change; a new store has 1 */
    uint64_t enabled_since; /* revision of the last enabling; older credentials are invalid */
    struct auth_set users, roles;
};

struct auth_table *auth_table_new(void);
/* A copy that may be changed. */
struct auth_table *auth_table_copy(const struct auth_table *from);
struct auth_table *auth_table_ref(struct auth_table *table);
/* NULL is fine. */
void auth_table_unref(struct auth_table *table);

/* NULL: there is none. */
const struct auth_user *auth_user_find(const struct auth_table *table, struct bytes name);
const struct auth_role *auth_role_find(const struct auth_table *table, struct bytes name);
bool auth_user_has(const struct auth_user *user, struct bytes role);

/* Adds entity and takes its reference. It replaces an entity with the same name. */
void auth_set_put(struct auth_set *set, struct auth_entity *entity);
void auth_set_remove(struct auth_set *set, struct bytes name);

/* ---- judging ---- */

/* Finds the client's user, and checks that its credential is still valid. Call it only while
 * authentication is enabled. Refusals: USER_EMPTY, OLD_REVISION, NO_USER. */
enum auth_refusal auth_identify(const struct auth_table *table, const struct auth_client *client,
                                const struct auth_user **ret);
/* Checks that the client has all of rights, bits of enum auth_right, on the keys. range_end is as
 * in struct kv_range. Refusals: USER_EMPTY, OLD_REVISION, DENIED. */
enum auth_refusal auth_check(const struct auth_table *table, const struct auth_client *client,
                             unsigned rights, struct bytes key, struct bytes range_end);
/* Checks that the client has the role root. Every client passes while authentication is disabled.
 * Refusals: USER_EMPTY, OLD_REVISION, NO_USER, DENIED. */
enum auth_refusal auth_check_root(const struct auth_table *table, const struct auth_client *client);

#endif
