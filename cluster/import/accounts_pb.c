/* Copies the users, roles and permissions of a running etcd into the new cluster (accounts.h). */
#include "cluster/import/accounts.h"

#include "cluster/import/source_pb.h"
#include "proto/message_pb.h"
#include "proto/schema/api.pb-c.h"

#define AUTH "/etcdserverpb.Auth/"
#define LOCKED_HASH BYTES_LITERAL("*") /* as in shadow(5) */
#define REVISION_GAP 1000000000        /* beyond the source's, which etcd 3.4 does not report */

struct copy {
    struct source *source;
    struct load *load;
    struct arena arena; /* of one user or role */
};

/* Requests something about the user or role with that name. */
static void *ask(struct copy *copy, const char *path, struct bytes name,
                 const ProtobufCMessageDescriptor *type, struct err *err)
{
    Api__AuthNameRequest request = API__AUTH_NAME_REQUEST__INIT;
    request.name = message_field(name);
    return source_call(copy->source, path, &request.base, type, &copy->arena, err);
}

enum err_code accounts_check_root(struct source *source, struct err *err)
{
    struct arena arena = {0};
    bool is_allowed = source_call(source, AUTH "RoleList", NULL,
                                  &api__auth_user_get_response__descriptor, &arena, err);
    arena_release(&arena);
    if (is_allowed)
        return ERR_OK;
    if (err->code != ERR_DENIED && err->code != ERR_INVALID)
        return err->code;
    return err_wrap(err, err->code, "the source requires a user with the root role (--user)");
}

/* etcd 3.4 has no AuthStatus, but refuses a login with a text of its own while authentication is
 * disabled. Any other result counts as enabled, or as an error. */
static enum err_code find_enabled(struct copy *copy, bool *ret, uint64_t *ret_revision,
                                  struct err *err)
{
    const Api__AuthStatusResponse *status =
        ask(copy, AUTH "AuthStatus", BYTES_EMPTY, &api__auth_status_response__descriptor, err);
    *ret = !status || status->enabled;
    *ret_revision = status ? status->authrevision : 0;
    if (status || err->code != ERR_NOT_CAPABLE)
        return status ? ERR_OK : err->code;
    if (ask(copy, AUTH "Authenticate", BYTES_EMPTY, &api__authenticate_response__descriptor, err))
        return ERR_OK;
    *ret = !strstr(err->text, "authentication is not enabled");
    return !*ret || err->code == ERR_DENIED ? ERR_OK : err->code;
}

/* Older releases accept an empty key as the start of a range. */
static struct auth_permission permission_of(const Api__Permission *from)
{
    struct auth_permission permission = {message_bytes(from->key), message_bytes(from->range_end),
                                         0};
    if (!permission.key.size && permission.range_end.size)
        permission.key = SOURCE_ALL;
    if (from->permtype == API__PERMISSION__TYPE__READWRITE)
        permission.rights = AUTH_READ | AUTH_WRITE;
    else if (from->permtype == API__PERMISSION__TYPE__WRITE)
        permission.rights = AUTH_WRITE;
    else if (from->permtype == API__PERMISSION__TYPE__READ)
        permission.rights = AUTH_READ;
    return permission;
}

/* Returns the rights of all permissions for the same range, which etcd may list several times. */
static unsigned rights_of(const Api__AuthRoleGetResponse *role, const struct auth_permission *range)
{
    unsigned rights = 0;
    for (size_t i = 0; i < role->n_perm; i++) {
        struct auth_permission other = permission_of(role->perm[i]);
        if (bytes_equal(other.key, range->key) && bytes_equal(other.range_end, range->range_end))
            rights |= other.rights;
    }
    return rights;
}

static enum err_code copy_role(struct copy *copy, struct bytes name, struct err *err)
{
    const Api__AuthRoleGetResponse *role =
        ask(copy, AUTH "RoleGet", name, &api__auth_role_get_response__descriptor, err);
    if (!role)
        return err->code;
    struct auth_change change = {.action = AUTH_ROLE_ADD, .role = name};
    enum err_code code = load_auth(copy->load, &change, err);
    change.action = AUTH_ROLE_GRANT;
    for (size_t i = 0; !code && i < role->n_perm; i++) {
        /* etcd makes this one up for the root role. */
        if (!role->perm[i]->key.len && bytes_equal(name, BYTES_LITERAL(AUTH_ROOT)))
            continue;
        change.permission = permission_of(role->perm[i]);
        change.permission.rights = rights_of(role, &change.permission);
        code = load_auth(copy->load, &change, err);
        if (code && auth_refusal_of(err) == AUTH_REFUSED_BAD_CHANGE)
            code = ERR_OK; /* an empty range grants nothing */
    }
    return code;
}

static enum err_code copy_user(struct copy *copy, struct bytes name, struct err *err)
{
    const Api__AuthUserGetResponse *user =
        ask(copy, AUTH "UserGet", name, &api__auth_user_get_response__descriptor, err);
    if (!user)
        return err->code;
    struct auth_change change = {.action = AUTH_USER_ADD, .user = name, .hash = LOCKED_HASH};
    enum err_code code = load_auth(copy->load, &change, err);
    change.action = AUTH_USER_GRANT;
    for (size_t i = 0; !code && i < user->n_roles; i++) {
        change.role = message_bytes(user->roles[i]);
        code = load_auth(copy->load, &change, err);
    }
    return code;
}

/* Calls copy_one for each user or role that list_path lists. Both lists have the same wire form
 * as the roles in a response to UserGet, so that type decodes them. */
static enum err_code copy_all(struct copy *copy, const char *list_path,
                              enum err_code (*copy_one)(struct copy *, struct bytes, struct err *),
                              size_t *ret_count, struct err *err)
{
    struct arena arena = {0};
    const Api__AuthUserGetResponse *names = source_call(
        copy->source, list_path, NULL, &api__auth_user_get_response__descriptor, &arena, err);
    enum err_code code = names ? ERR_OK : err->code;
    for (size_t i = 0; names && !code && i < names->n_roles; i++) {
        struct bytes name = message_bytes(names->roles[i]);
        code = copy_one(copy, name, err);
        if (code)
            err_wrap(err, code, "\"%.*s\"", (int)(name.size < 64 ? name.size : 64),
                     (const char *)name.data);
        arena_clear(&copy->arena);
        *ret_count = i + 1;
    }
    arena_release(&arena);
    return code;
}

enum err_code accounts_copy(struct source *source, struct load *load, struct accounts_summary *ret,
                            struct err *err)
{
    struct copy copy = {.source = source, .load = load};
    *ret = (struct accounts_summary){0};
    uint64_t revision;
    enum err_code code = find_enabled(&copy, &ret->is_enabled, &revision, err);
    if (!code) /* no token that the source has signed is valid for the copy */
        code = load_skip_auth(load, revision + REVISION_GAP, err);
    if (!code)
        code = copy_all(&copy, AUTH "RoleList", copy_role, &ret->roles, err);
    if (!code)
        code = copy_all(&copy, AUTH "UserList", copy_user, &ret->users, err);
    if (!code)
        code = find_enabled(&copy, &ret->is_enabled, &revision, err);
    if (!code && ret->is_enabled)
        code = load_auth(load, &(struct auth_change){.action = AUTH_ENABLE}, err);
    arena_release(&copy.arena);
    return code ? err_wrap(err, code, "cannot copy users and roles") : ERR_OK;
}
