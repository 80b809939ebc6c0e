/* etcdserverpb.Auth: users, roles and permissions, which the store keeps, and passwords, for which
 * clients get tokens.
 *
 * The member that receives a password hashes it before it proposes the entry, so the log has only
 * hashes. Logins and queries first wait for a read barrier (KV_CURRENT), so they see every change
 * that was confirmed before. */
#include "cluster/api/auth/access.h"
#include "cluster/api/services.h"
#include "cluster/api/unary.h"
#include "cluster/member/node.h"
#include "proto/base/base64.h"
#include "proto/message_pb.h"
#include "proto/schema/api.pb-c.h"

/* Indexed by Api__Permission__Type. */
static const unsigned rights_of_type[] = {AUTH_READ, AUTH_WRITE, AUTH_READ | AUTH_WRITE};

/* ---- changes: each is one entry ---- */

static void change_respond(struct unary *unary)
{
    reply_message(unary->call, 0, NULL);
}

/* Returns the request in message, as unary_unpack does. */
static const void *change_begin(struct rpc_call *call, struct bytes message,
                                const ProtobufCMessageDescriptor *type, struct unary **ret)
{
    *ret = unary_new(call, BYTES_EMPTY, KV_AUTH, change_respond);
    return unary_unpack(*ret, type, message);
}

static void change_submit(struct unary *unary, struct auth_change change)
{
    unary->request.auth = change;
    unary_submit(unary);
}

static void change_state(struct rpc_call *call, struct bytes message, enum auth_action action)
{
    struct unary *unary;
    if (change_begin(call, message, &api__empty__descriptor, &unary))
        change_submit(unary, (struct auth_change){.action = action});
}

static void change_named(struct rpc_call *call, struct bytes message, enum auth_action action)
{
    struct unary *unary;
    struct auth_change change = {.action = action};
    const Api__AuthNameRequest *request =
        change_begin(call, message, &api__auth_name_request__descriptor, &unary);
    if (!request)
        return;
    if (action == AUTH_USER_DELETE)
        change.user = message_bytes(request->name);
    else
        change.role = message_bytes(request->name);
    change_submit(unary, change);
}

static void change_roles(struct rpc_call *call, struct bytes message, enum auth_action action)
{
    struct unary *unary;
    const Api__AuthUserGrantRoleRequest *request =
        change_begin(call, message, &api__auth_user_grant_role_request__descriptor, &unary);
    if (request)
        change_submit(unary, (struct auth_change){.action = action,
                                                  .user = message_bytes(request->user),
                                                  .role = message_bytes(request->role)});
}

#define CHANGE(name, change, action)                                                               \
    static void name(struct rpc_call *call, struct bytes message)                                  \
    {                                                                                              \
        change(call, message, action);                                                             \
    }

CHANGE(enable, change_state, AUTH_ENABLE)
CHANGE(disable, change_state, AUTH_DISABLE)
CHANGE(user_delete, change_named, AUTH_USER_DELETE)
CHANGE(user_grant, change_roles, AUTH_USER_GRANT)
CHANGE(user_revoke, change_roles, AUTH_USER_REVOKE)
CHANGE(role_add, change_named, AUTH_ROLE_ADD)
CHANGE(role_delete, change_named, AUTH_ROLE_DELETE)

static void role_grant(struct rpc_call *call, struct bytes message)
{
    struct unary *unary;
    const Api__AuthRoleGrantPermissionRequest *request =
        change_begin(call, message, &api__auth_role_grant_permission_request__descriptor, &unary);
    if (!request)
        return;
    const Api__Permission *permission = request->perm;
    struct auth_change change = {.action = AUTH_ROLE_GRANT, .role = message_bytes(request->name)};
    if (permission && (size_t)permission->permtype >= ARRAY_COUNT(rights_of_type)) {
        unary_malformed(unary, "permission");
        return;
    }
    if (permission)
        change.permission = (struct auth_permission){message_bytes(permission->key),
                                                     message_bytes(permission->range_end),
                                                     rights_of_type[permission->permtype]};
    change_submit(unary, change);
}

static void role_revoke(struct rpc_call *call, struct bytes message)
{
    struct unary *unary;
    const Api__AuthRoleRevokePermissionRequest *request =
        change_begin(call, message, &api__auth_role_revoke_permission_request__descriptor, &unary);
    if (!request)
        return;
    struct auth_permission permission = {.key = message_bytes(request->key),
                                         .range_end = message_bytes(request->range_end)};
    change_submit(unary, (struct auth_change){.action = AUTH_ROLE_REVOKE,
                                              .role = message_bytes(request->role),
                                              .permission = permission});
}

/* ---- passwords ---- */

/* A password that is being hashed or compared, and the result. Lives in the arena of the call.
 * While a worker runs, it owns the secret and the arena. */
struct secret {
    struct bytes password, hash;
    unsigned cost;
    bool fits;
    struct store_token login; /* the revision is that at which hash was read */
    struct bytes token;
    enum err_code code;
    struct err err;
};

static struct secret *secret_new(struct unary *unary, ProtobufCBinaryData password)
{
    struct secret *secret = ARENA_NEW(&unary->arena, struct secret);
    const struct access *access = unary->api->access;
    secret->password = message_bytes(password);
    secret->cost = access ? access_password_cost(access) : PASSWORD_COST_DEFAULT;
    unary->user = secret;
    return secret;
}

/* Moves the content of text into the arena. */
static struct bytes text_keep(struct unary *unary, struct buf *text)
{
    struct bytes copy = arena_copy(&unary->arena, buf_bytes(text));
    buf_release(text);
    return copy;
}

/* Returns a hash that no password matches. */
static struct bytes locked_hash(struct unary *unary, const struct secret *secret)
{
    struct buf hash = {0};
    password_lock(secret->cost, &hash);
    return text_keep(unary, &hash);
}

static void hash_run(struct unary *unary)
{
    struct secret *secret = unary->user;
    struct buf hash = {0};
    secret->code = password_hash(secret->password, secret->cost, &hash, &secret->err);
    secret->hash = text_keep(unary, &hash);
}

static void hash_submit(struct unary *unary)
{
    const struct secret *secret = unary->user;
    unary->request.auth.hash = secret->hash;
    if (secret->code != ERR_OK)
        unary_end(unary, GRPC_UNKNOWN, secret->err.text);
    else
        unary_submit(unary);
}

static void hash_decode(struct unary *unary, struct secret *secret, struct bytes encoded)
{
    struct buf hash = {0};
    bool is_valid = base64_decode(encoded, &hash) && password_is_hash(buf_bytes(&hash));
    secret->hash = text_keep(unary, &hash);
    if (is_valid)
        hash_submit(unary);
    else
        unary_end(unary, GRPC_INVALID_ARGUMENT,
                  "etcdserver: hashedPassword is not a bcrypt hash in base64");
}

/* Submits the change with the hash of password, or else with the client's own hash. If both are
 * empty, a new user has the empty password and an existing one cannot log in, as in etcd. */
static void password_submit(struct unary *unary, ProtobufCBinaryData password,
                            ProtobufCBinaryData hashed)
{
    struct secret *secret = secret_new(unary, password);
    if (!password.len && hashed.len) {
        hash_decode(unary, secret, message_bytes(hashed));
    } else if (!password.len && unary->request.auth.action == AUTH_USER_PASSWORD) {
        secret->hash = locked_hash(unary, secret);
        hash_submit(unary);
    } else if (!unary_work(unary, hash_run, hash_submit)) {
        unary_drop(unary);
    }
}

static void user_add(struct rpc_call *call, struct bytes message)
{
    struct unary *unary;
    const Api__AuthUserAddRequest *request =
        change_begin(call, message, &api__auth_user_add_request__descriptor, &unary);
    if (!request)
        return;
    unary->request.auth =
        (struct auth_change){.action = AUTH_USER_ADD, .user = message_bytes(request->name)};
    if (request->options && request->options->no_password)
        unary_submit(unary);
    else
        password_submit(unary, request->password, request->hashedpassword);
}

static void user_password(struct rpc_call *call, struct bytes message)
{
    struct unary *unary;
    const Api__AuthUserChangePasswordRequest *request =
        change_begin(call, message, &api__auth_user_change_password_request__descriptor, &unary);
    if (!request)
        return;
    unary->request.auth =
        (struct auth_change){.action = AUTH_USER_PASSWORD, .user = message_bytes(request->name)};
    password_submit(unary, request->password, request->hashedpassword);
}

/* ---- tokens ---- */

static void token_respond(struct unary *unary)
{
    const struct secret *secret = unary->user;
    Api__AuthenticateResponse response = API__AUTHENTICATE_RESPONSE__INIT;
    if (secret->login.digest.size)
        access_issued(unary->api->access, &secret->login);
    response.token = message_field(secret->token);
    reply_message(unary->call, 0, &response.base);
}

static void compare_run(struct unary *unary)
{
    struct secret *secret = unary->user;
    secret->fits = password_fits(secret->password, secret->hash);
    secret->code = secret->fits ? ERR_OK : password_require_bcrypt(&secret->err);
}

/* Ends a login after the password was compared. A simple token has a digest, which must reach all
 * members in an entry before the client gets the token. A signed token has none, and is sent at
 * once. */
static void compare_done(struct unary *unary)
{
    struct secret *secret = unary->user;
    struct store_token *login = &secret->login;
    if (secret->code != ERR_OK) {
        unary_end(unary, GRPC_UNKNOWN, secret->err.text);
        return;
    }
    if (!secret->fits) {
        guard_refuse(unary->call, AUTH_REFUSED_FAILED);
        unary_drop(unary);
        return;
    }
    if (!access_make(unary->api->access, &login->client, &unary->arena, &secret->token,
                     &login->digest)) {
        unary_end(unary, GRPC_UNKNOWN, "auth: token signing attempted with verify-only key");
        return;
    }
    if (!login->digest.size) {
        token_respond(unary);
        unary_drop(unary);
        return;
    }
    unary_again(unary, KV_AUTH, token_respond);
    unary->request.client = &login->client;
    change_submit(unary, (struct auth_change){.action = AUTH_TOKEN,
                                              .user = login->client.user,
                                              .digest = login->digest});
}

/* Starts to compare the password, after the read barrier. For an unknown user, or one without a
 * password, it is compared with a hash that matches nothing, so that the time of the refusal does
 * not reveal which users exist. */
static void authenticate_current(struct unary *unary)
{
    struct secret *secret = unary->user;
    struct auth_table *table = store_auth_get(node_store(unary->api->node));
    const struct auth_user *user = auth_user_find(table, secret->login.client.user);
    secret->login.client.revision = table->revision;
    secret->hash = user && user->hash.size ? arena_copy(&unary->arena, user->hash)
                                           : locked_hash(unary, secret);
    if (table->is_enabled)
        (void)unary_work(unary, compare_run, compare_done);
    else
        guard_refuse(unary->call, AUTH_REFUSED_NOT_ENABLED);
    auth_table_unref(table);
}

static void authenticate(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, BYTES_EMPTY, KV_CURRENT, authenticate_current);
    const Api__AuthenticateRequest *request =
        unary_unpack(unary, &api__authenticate_request__descriptor, message);
    if (!request)
        return;
    secret_new(unary, request->password)->login.client.user = message_bytes(request->name);
    unary->is_for_all = true;
    unary_submit(unary);
}

/* ---- reading ---- */

struct query {
    struct unary *unary;
    struct bytes name;
    const struct auth_table *table;
    /* Returns true if user may read this without the role root. NULL: no user may. */
    bool (*is_own)(const struct auth_user *user, struct bytes name);
    /* Sends the response, unless it returns a refusal. */
    enum auth_refusal (*respond)(const struct query *query);
};

/* Authorizes the client again after the read barrier, because the users and roles may have changed
 * since the call was admitted. */
static enum auth_refusal query_authorize(const struct query *query)
{
    struct unary *unary = query->unary;
    enum auth_refusal refusal = guard_authenticate(unary->call, &unary->arena, &unary->guard);
    if (refusal)
        return refusal;
    const struct auth_user *user = auth_user_find(query->table, unary->guard.client.user);
    if (user && query->is_own && query->is_own(user, query->name))
        return AUTH_FINE;
    return guard_check_root(unary->api, &unary->guard);
}

static void query_current(struct unary *unary)
{
    struct query *query = unary->user;
    struct auth_table *table = store_auth_get(node_store(unary->api->node));
    query->table = table;
    enum auth_refusal refusal = query_authorize(query);
    if (!refusal)
        refusal = query->respond(query);
    if (refusal)
        guard_refuse(unary->call, refusal);
    auth_table_unref(table);
}

/* Starts a query. Only those with is_own (UserGet and RoleGet) have a name in their request; the
 * others have an empty one. */
static void query_begin(struct rpc_call *call, struct bytes message, struct query query)
{
    query.unary = unary_new(call, BYTES_EMPTY, KV_CURRENT, query_current);
    const void *request = unary_unpack(
        query.unary, query.is_own ? &api__auth_name_request__descriptor : &api__empty__descriptor,
        message);
    if (!request)
        return;
    if (query.is_own)
        query.name = message_bytes(((const Api__AuthNameRequest *)request)->name);
    struct query *copy = ARENA_NEW(&query.unary->arena, struct query);
    *copy = query;
    query.unary->user = copy;
    unary_submit(query.unary);
}

static enum auth_refusal status_respond(const struct query *query)
{
    Api__AuthStatusResponse response = API__AUTH_STATUS_RESPONSE__INIT;
    response.enabled = query->table->is_enabled;
    response.authrevision = query->table->revision;
    reply_message(query->unary->call, 0, &response.base);
    return AUTH_FINE;
}

/* Returns a response with space for count names. The responses that list users or roles have the
 * same encoding as that of UserGet, so this type serves for all three. */
static Api__AuthUserGetResponse names_new(const struct query *query, size_t count)
{
    Api__AuthUserGetResponse response = API__AUTH_USER_GET_RESPONSE__INIT;
    response.n_roles = count;
    response.roles = ARENA_NEW_ARRAY(&query->unary->arena, ProtobufCBinaryData, count);
    return response;
}

static enum auth_refusal set_respond(const struct query *query, const struct auth_set *set)
{
    Api__AuthUserGetResponse response = names_new(query, set->count);
    for (size_t i = 0; i < set->count; i++)
        response.roles[i] = message_field(set->items[i]->name);
    reply_message(query->unary->call, 0, &response.base);
    return AUTH_FINE;
}

static enum auth_refusal users_respond(const struct query *query)
{
    return set_respond(query, &query->table->users);
}

static enum auth_refusal roles_respond(const struct query *query)
{
    return set_respond(query, &query->table->roles);
}

static bool is_self(const struct auth_user *user, struct bytes name)
{
    return bytes_equal(user->entity.name, name);
}

static enum auth_refusal user_respond(const struct query *query)
{
    const struct auth_user *user = auth_user_find(query->table, query->name);
    if (!user)
        return AUTH_REFUSED_NO_USER;
    Api__AuthUserGetResponse response = names_new(query, user->role_count);
    for (size_t i = 0; i < user->role_count; i++)
        response.roles[i] = message_field(user->roles[i]);
    reply_message(query->unary->call, 0, &response.base);
    return AUTH_FINE;
}

static Api__Permission *permission_new(const struct auth_permission *from, struct arena *arena)
{
    Api__Permission *permission = ARENA_NEW(arena, Api__Permission);
    api__permission__init(permission);
    for (size_t type = 0; type < ARRAY_COUNT(rights_of_type); type++)
        if (rights_of_type[type] == from->rights)
            permission->permtype = (Api__Permission__Type)type;
    permission->key = message_field(from->key);
    permission->range_end = message_field(from->range_end);
    return permission;
}

static enum auth_refusal role_respond(const struct query *query)
{
    static const struct auth_permission everything = {.range_end = {(const uint8_t *)"", 1},
                                                      .rights = AUTH_READ | AUTH_WRITE};
    struct arena *arena = &query->unary->arena;
    const struct auth_role *role = auth_role_find(query->table, query->name);
    if (!role)
        return AUTH_REFUSED_NO_ROLE;
    bool is_root = bytes_equal(query->name, BYTES_LITERAL(AUTH_ROOT));
    Api__AuthRoleGetResponse response = API__AUTH_ROLE_GET_RESPONSE__INIT;
    response.n_perm = is_root ? 1 : role->count;
    response.perm = ARENA_NEW_ARRAY(arena, Api__Permission *, response.n_perm);
    for (size_t i = 0; i < response.n_perm; i++)
        response.perm[i] = permission_new(is_root ? &everything : &role->permissions[i], arena);
    reply_message(query->unary->call, 0, &response.base);
    return AUTH_FINE;
}

#define QUERY(name, responder, owner_test)                                                         \
    static void name(struct rpc_call *call, struct bytes message)                                  \
    {                                                                                              \
        query_begin(call, message,                                                                 \
                    (struct query){.respond = (responder), .is_own = (owner_test)});               \
    }

QUERY(status, status_respond, NULL)
QUERY(user_list, users_respond, NULL)
QUERY(role_list, roles_respond, NULL)
QUERY(user_get, user_respond, is_self)
QUERY(role_get, role_respond, auth_user_has)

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
