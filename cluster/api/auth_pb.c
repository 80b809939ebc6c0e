/* etcdserverpb.Auth: users, roles and permissions, which the store keeps, and passwords, for which
 * clients get tokens.
 *
 * Passwords are hashed by the member that is asked, before there is an entry: the log has hashes
 * alone. What is read is as new as any answer given before. */
#include "cluster/api/auth/access.h"
#include "cluster/api/services.h"
#include "cluster/api/unary.h"
#include "cluster/member/node.h"
#include "proto/base/wire.h"

enum { PERMISSION_READ, PERMISSION_WRITE, PERMISSION_BOTH }; /* etcd's numbers */

/* ---- messages ---- */

struct question {
    struct bytes first, second; /* texts 1 and 2 */
    struct bytes third;         /* text or message 3 */
};

static bool question_decode(struct bytes from, struct question *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    while (wire_next(&cursor, &field))
        if (field.number == 1)
            ret->first = wire_bytes(&cursor, &field);
        else if (field.number == 2)
            ret->second = wire_bytes(&cursor, &field);
        else if (field.number == 3)
            ret->third = wire_bytes(&cursor, &field);
    return !cursor.failed;
}

/* Begins a call with the question in its message. what: it, where that cannot be read: then the
 * call has ended, and NULL is returned. */
static struct unary *question_new(struct rpc_call *call, struct bytes message, enum kv_kind kind,
                                  void (*answer)(struct unary *unary), const char *what,
                                  struct question *ret)
{
    struct unary *unary = unary_new(call, message, kind, answer);
    *ret = (struct question){0};
    if (question_decode(unary->message, ret))
        return unary;
    unary_malformed(unary, what);
    return NULL;
}

/* Returns true if that field of a message is. */
static bool flag_of(struct bytes from, uint32_t number)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    bool ret = false;
    while (wire_next(&cursor, &field))
        if (field.number == number)
            ret = wire_bool(&cursor, &field);
    return ret && !cursor.failed;
}

static bool permission_decode(struct bytes from, struct auth_permission *ret)
{
    static const unsigned rights[] = {AUTH_READ, AUTH_WRITE, AUTH_READ | AUTH_WRITE};
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    uint32_t kind = PERMISSION_READ;
    while (wire_next(&cursor, &field))
        if (field.number == 1)
            kind = wire_below(&cursor, &field, PERMISSION_BOTH);
        else if (field.number == 2)
            ret->key = wire_bytes(&cursor, &field);
        else if (field.number == 3)
            ret->range_end = wire_bytes(&cursor, &field);
    ret->rights = rights[kind];
    return !cursor.failed;
}

static void permission_put(const struct auth_permission *permission, struct buf *ret)
{
    struct buf inner = {0};
    unsigned both = AUTH_READ | AUTH_WRITE;
    wire_put_some_u64(&inner, 1,
                      permission->rights == both         ? PERMISSION_BOTH
                      : permission->rights == AUTH_WRITE ? PERMISSION_WRITE
                                                         : PERMISSION_READ);
    wire_put_some_bytes(&inner, 2, permission->key);
    wire_put_some_bytes(&inner, 3, permission->range_end);
    wire_put_bytes(ret, 2, buf_bytes(&inner));
    buf_release(&inner);
}

/* ---- changes: each is one entry ---- */

static void changed_answer(struct unary *unary)
{
    struct buf answer = {0};
    reply_begin(unary->api, 0, &answer);
    reply_send(unary->call, &answer);
    buf_release(&answer);
}

/* The first text is a user, or a role; the second one is a role. */
static void change(struct rpc_call *call, struct bytes message, enum auth_action action,
                   bool is_of_role)
{
    struct question question;
    struct unary *unary = question_new(call, message, KV_AUTH, changed_answer, "auth", &question);
    if (!unary)
        return;
    unary->request.auth = (struct auth_change){
        .action = action,
        .user = is_of_role ? BYTES_EMPTY : question.first,
        .role = is_of_role ? question.first : question.second,
    };
    unary_submit(unary);
}

#define CHANGE(name, action, is_of_role)                                                           \
    static void name(struct rpc_call *call, struct bytes message)                                  \
    {                                                                                              \
        change(call, message, action, is_of_role);                                                 \
    }

CHANGE(enable, AUTH_ENABLE, false)
CHANGE(disable, AUTH_DISABLE, false)
CHANGE(user_delete, AUTH_USER_DELETE, false)
CHANGE(user_grant, AUTH_USER_GRANT, false)
CHANGE(user_revoke, AUTH_USER_REVOKE, false)
CHANGE(role_add, AUTH_ROLE_ADD, true)
CHANGE(role_delete, AUTH_ROLE_DELETE, true)

static void role_grant(struct rpc_call *call, struct bytes message)
{
    struct question question;
    struct unary *unary =
        question_new(call, message, KV_AUTH, changed_answer, "permission", &question);
    if (!unary)
        return;
    struct auth_change *change = &unary->request.auth;
    if (wire_count(unary->message, 2) && !permission_decode(question.second, &change->permission)) {
        unary_malformed(unary, "permission");
        return;
    }
    change->action = AUTH_ROLE_GRANT;
    change->role = question.first;
    unary_submit(unary);
}

static void role_revoke(struct rpc_call *call, struct bytes message)
{
    struct question question;
    struct unary *unary =
        question_new(call, message, KV_AUTH, changed_answer, "permission", &question);
    if (!unary)
        return;
    unary->request.auth = (struct auth_change){
        .action = AUTH_ROLE_REVOKE,
        .role = question.first,
        .permission = {.key = question.second, .range_end = question.third},
    };
    unary_submit(unary);
}

/* ---- passwords ---- */

/* In the arena of the call. A worker reads and writes it while it works. */
struct secret {
    struct bytes name, password;
    struct buf hash;
    unsigned cost;
    bool fits;
    uint64_t revision; /* of users and roles, when hash was read */
    struct bytes token;
    enum err_code code;
    struct err err;
};

static struct secret *secret_of(struct unary *unary)
{
    return unary->user;
}

static void hash_run(struct unary *unary)
{
    struct secret *secret = secret_of(unary);
    secret->code = password_hash(secret->password, secret->cost, &secret->hash, &secret->err);
}

static void hash_done(struct unary *unary)
{
    struct secret *secret = secret_of(unary);
    unary->request.auth.hash = arena_copy(&unary->arena, buf_bytes(&secret->hash));
    buf_release(&secret->hash);
    if (secret->code != ERR_OK)
        unary_end(unary, GRPC_UNKNOWN, secret->err.text);
    else
        unary_submit(unary);
}

static struct secret *secret_new(struct unary *unary, const struct question *question)
{
    struct secret *secret = ARENA_NEW(&unary->arena, struct secret);
    secret->name = question->first;
    secret->password = question->second;
    secret->cost = unary->api->access ? access_password_cost(unary->api->access) : 0;
    unary->user = secret;
    return secret;
}

static void with_password(struct rpc_call *call, struct bytes message, enum auth_action action)
{
    struct question question;
    struct unary *unary = question_new(call, message, KV_AUTH, changed_answer, "user", &question);
    if (!unary)
        return;
    unary->request.auth = (struct auth_change){.action = action, .user = question.first};
    (void)secret_new(unary, &question);
    if (action == AUTH_USER_ADD && flag_of(question.third, 1))
        unary_submit(unary);
    else if (!unary_work(unary, hash_run, hash_done))
        unary_drop(unary);
}

static void user_add(struct rpc_call *call, struct bytes message)
{
    with_password(call, message, AUTH_USER_ADD);
}

static void user_password(struct rpc_call *call, struct bytes message)
{
    with_password(call, message, AUTH_USER_PASSWORD);
}

/* ---- tokens ---- */

static void token_answer(struct unary *unary)
{
    struct buf answer = {0};
    reply_begin(unary->api, 0, &answer);
    wire_put_bytes(&answer, 2, secret_of(unary)->token);
    reply_send(unary->call, &answer);
    buf_release(&answer);
}

static void compare_run(struct unary *unary)
{
    struct secret *secret = secret_of(unary);
    secret->fits = password_fits(secret->password, buf_bytes(&secret->hash));
}

/* Gives the token in an entry, by which all members know it; one with a signature needs none. */
static void compare_done(struct unary *unary)
{
    struct secret *secret = secret_of(unary);
    struct auth_client *client = ARENA_NEW(&unary->arena, struct auth_client);
    struct bytes digest;
    *client = (struct auth_client){secret->name, secret->revision};
    buf_release(&secret->hash);
    if (!secret->fits) {
        guard_refuse(unary->call, AUTH_REFUSED_FAILED);
        unary_drop(unary);
        return;
    }
    if (!access_make(unary->api->access, client, &unary->arena, &secret->token, &digest)) {
        unary_end(unary, GRPC_UNKNOWN, "auth: token signing attempted with verify-only key");
        return;
    }
    if (!digest.size) {
        token_answer(unary);
        unary_drop(unary);
        return;
    }
    unary_again(unary, KV_AUTH, token_answer);
    unary->request.auth =
        (struct auth_change){.action = AUTH_TOKEN, .user = secret->name, .digest = digest};
    unary->request.client = client;
    unary_submit(unary);
}

/* Of no user: so that it takes as long to refuse a name as a password. */
#define NOBODYS_SALT "$2b$%02u$CCCCCCCCCCCCCCCCCCCCC."

static void authenticate_current(struct unary *unary)
{
    struct secret *secret = secret_of(unary);
    struct auth_table *table = store_auth_get(node_store(unary->api->node));
    const struct auth_user *user = auth_user_find(table, secret->name);
    bool is_enabled = table->is_enabled;
    secret->revision = table->revision;
    if (user && user->hash.size)
        buf_assign(&secret->hash, user->hash);
    else
        buf_append_format(&secret->hash, NOBODYS_SALT, secret->cost);
    auth_table_unref(table);
    if (is_enabled) {
        if (!unary_work(unary, compare_run, compare_done))
            buf_release(&secret->hash);
        return;
    }
    buf_release(&secret->hash);
    guard_refuse(unary->call, AUTH_REFUSED_NOT_ENABLED);
}

static void authenticate(struct rpc_call *call, struct bytes message)
{
    struct question question;
    struct unary *unary =
        question_new(call, message, KV_CURRENT, authenticate_current, "user", &question);
    if (!unary)
        return;
    (void)secret_new(unary, &question);
    unary->is_for_all = true;
    unary_submit(unary);
}

/* ---- reading ---- */

/* What an answer is made of; it lives while write runs. */
struct reading {
    const struct auth_table *table;
    struct bytes name;
    const struct guard *guard;
    const struct api *api;
    struct buf *answer;
};

struct reading_call {
    struct bytes name;
    enum auth_refusal (*write)(const struct reading *reading);
};

static void read_answer(struct unary *unary)
{
    const struct reading_call *wanted = unary->user;
    struct auth_table *table = store_auth_get(node_store(unary->api->node));
    struct buf answer = {0};
    const struct reading reading = {table, wanted->name, &unary->guard, unary->api, &answer};
    reply_begin(unary->api, 0, &answer);
    enum auth_refusal refusal = wanted->write(&reading);
    if (refusal)
        guard_refuse(unary->call, refusal);
    else
        reply_send(unary->call, &answer);
    auth_table_unref(table);
    buf_release(&answer);
}

static void read_begin(struct rpc_call *call, struct bytes message,
                       enum auth_refusal (*write)(const struct reading *reading))
{
    struct question question;
    struct unary *unary = question_new(call, message, KV_CURRENT, read_answer, "auth", &question);
    if (!unary)
        return;
    struct reading_call *wanted = ARENA_NEW(&unary->arena, struct reading_call);
    *wanted = (struct reading_call){question.first, write};
    unary->user = wanted;
    unary_submit(unary);
}

static enum auth_refusal status_write(const struct reading *reading)
{
    wire_put_some_u64(reading->answer, 2, reading->table->is_enabled);
    wire_put_u64(reading->answer, 3, reading->table->revision);
    return AUTH_FINE;
}

static enum auth_refusal names_write(const struct auth_set *set, struct buf *ret)
{
    for (size_t i = 0; i < set->count; i++)
        wire_put_bytes(ret, 2, set->items[i]->name);
    return AUTH_FINE;
}

static enum auth_refusal users_write(const struct reading *reading)
{
    return names_write(&reading->table->users, reading->answer);
}

static enum auth_refusal roles_write(const struct reading *reading)
{
    return names_write(&reading->table->roles, reading->answer);
}

/* A user may ask for itself. */
static enum auth_refusal user_write(const struct reading *reading)
{
    const struct auth_user *user = auth_user_find(reading->table, reading->name);
    enum auth_refusal refusal = guard_check_root(reading->api, reading->guard);
    if (refusal && !bytes_equal(reading->name, reading->guard->client.user))
        return refusal;
    if (!user)
        return AUTH_REFUSED_NO_USER;
    for (size_t i = 0; i < user->role_count; i++)
        wire_put_bytes(reading->answer, 2, user->roles[i]);
    return AUTH_FINE;
}

/* A user may ask for the roles that it has. */
static enum auth_refusal role_write(const struct reading *reading)
{
    static const struct auth_permission everything = {.range_end = {(const uint8_t *)"", 1},
                                                      .rights = AUTH_READ | AUTH_WRITE};
    const struct auth_user *self = auth_user_find(reading->table, reading->guard->client.user);
    const struct auth_role *role = auth_role_find(reading->table, reading->name);
    enum auth_refusal refusal = guard_check_root(reading->api, reading->guard);
    if (refusal && !(self && auth_user_has(self, reading->name)))
        return refusal;
    if (!role)
        return AUTH_REFUSED_NO_ROLE;
    if (bytes_equal(reading->name, BYTES_LITERAL(AUTH_ROOT)))
        permission_put(&everything, reading->answer);
    for (size_t i = 0; i < role->count && !bytes_equal(reading->name, BYTES_LITERAL(AUTH_ROOT));
         i++)
        permission_put(&role->permissions[i], reading->answer);
    return AUTH_FINE;
}

#define READING(name, write)                                                                       \
    static void name(struct rpc_call *call, struct bytes message)                                  \
    {                                                                                              \
        read_begin(call, message, write);                                                          \
    }

READING(status, status_write)
READING(user_list, users_write)
READING(role_list, roles_write)
READING(user_get, user_write)
READING(role_get, role_write)

#define AUTH(name) "/etcdserverpb.Auth/" name

static const struct rpc_method methods[] = {
    UNARY_METHOD(AUTH("Authenticate"), authenticate, GUARD_ALL),
    UNARY_METHOD(AUTH("AuthStatus"), status, GUARD_ROOT),
    UNARY_METHOD(AUTH("AuthEnable"), enable, GUARD_ROOT),
    UNARY_METHOD(AUTH("AuthDisable"), disable, GUARD_ROOT),
    UNARY_METHOD(AUTH("UserAdd"), user_add, GUARD_ROOT),
    UNARY_METHOD(AUTH("UserGet"), user_get, GUARD_USER),
    UNARY_METHOD(AUTH("UserList"), user_list, GUARD_ROOT),
    UNARY_METHOD(AUTH("UserDelete"), user_delete, GUARD_ROOT),
    UNARY_METHOD(AUTH("UserChangePassword"), user_password, GUARD_ROOT),
    UNARY_METHOD(AUTH("UserGrantRole"), user_grant, GUARD_ROOT),
    UNARY_METHOD(AUTH("UserRevokeRole"), user_revoke, GUARD_ROOT),
    UNARY_METHOD(AUTH("RoleAdd"), role_add, GUARD_ROOT),
    UNARY_METHOD(AUTH("RoleGet"), role_get, GUARD_USER),
    UNARY_METHOD(AUTH("RoleList"), role_list, GUARD_ROOT),
    UNARY_METHOD(AUTH("RoleDelete"), role_delete, GUARD_ROOT),
    UNARY_METHOD(AUTH("RoleGrantPermission"), role_grant, GUARD_ROOT),
    UNARY_METHOD(AUTH("RoleRevokePermission"), role_revoke, GUARD_ROOT),
};

const struct service auth_service = SERVICE(methods);
