/* Users, roles and permissions as defined by etcd (api/authpb, api/etcdserverpb): the types of
 * change and the reasons for rejecting a request, with etcd's messages and status codes. Both lists
 * are shared by the store, which makes the decision, and the API, which reports it to clients.
 *
 * A user with the role "root" has all permissions. Stateless; any thread.
 */
#ifndef PROTO_AUTH_H
#define PROTO_AUTH_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"

/* the user without whom access cannot be enabled, and the role that may everything */
#define AUTH_ROOT "root"
#define AUTH_DIGEST_SIZE 32 /* of a token: SHA-256 */

/* The client of a request. A request without one comes from the member's own host, and is not
 * checked. */
struct auth_client {
    struct bytes user; /* empty: the client has no credentials */
    /* The revision of the users and roles at which the client was authenticated. It reveals
     * credentials from before a change of the password. */
    uint64_t revision;
};

enum auth_right { AUTH_READ = 1, AUTH_WRITE = 2 }; /* bits */

/* range_end as in struct kv_range: empty: the one key; "\0": every key from key on; else
 * exclusive. */
struct auth_permission {
    struct bytes key, range_end;
    unsigned rights;
};

enum auth_action {
    AUTH_ENABLE = 1,
    AUTH_DISABLE,
    AUTH_USER_ADD,      /* user; hash, or none: it has no password, only a certificate */
    AUTH_USER_DELETE,   /* user */
    AUTH_USER_PASSWORD, /* user; hash */
    AUTH_USER_GRANT,    /* user, role */
    AUTH_USER_REVOKE,   /* user, role */
    AUTH_ROLE_ADD,      /* role */
    AUTH_ROLE_DELETE,   /* role */
    AUTH_ROLE_GRANT,    /* role; permission */
    AUTH_ROLE_REVOKE,   /* role; permission.key and range_end */
    AUTH_TOKEN,         /* user has shown its password: from now on digest stands for it */
    AUTH_ACTION_END
};

struct auth_change {
    enum auth_action action;
    struct bytes user, role;
    struct bytes hash;   /* of a password, by crypt(3): "$2b$..." */
    struct bytes digest; /* AUTH_DIGEST_SIZE */
    struct auth_permission permission;
};

#define AUTH_CLOSED_TEXT                                                                           \
    "the port admits nobody while authentication is disabled: run \"concordfs auth enable\" on a " \
    "member, or restart this one with --client-ca FILE, or with --open-clients if everybody who "  \
    "reaches the port may read and change all keys"

/*   reason             code          gRPC status           text, behind "etcdserver: " */
#define AUTH_REFUSALS(X)                                                                           \
    X(NO_ROOT_USER, NOT_FOUND, FAILED_PRECONDITION, "root user does not exist")                    \
    X(NO_ROOT_ROLE, NOT_FOUND, FAILED_PRECONDITION, "root user does not have root role")           \
    X(USER_EXISTS, EXISTS, FAILED_PRECONDITION, "user name already exists")                        \
    X(USER_EMPTY, INVALID, INVALID_ARGUMENT, "user name is empty")                                 \
    X(NO_USER, NOT_FOUND, FAILED_PRECONDITION, "user name not found")                              \
    X(ROLE_EXISTS, EXISTS, FAILED_PRECONDITION, "role name already exists")                        \
    X(NO_ROLE, NOT_FOUND, FAILED_PRECONDITION, "role name not found")                              \
    X(ROLE_EMPTY, INVALID, INVALID_ARGUMENT, "role name is empty")                                 \
    X(FAILED, DENIED, INVALID_ARGUMENT, "authentication failed, invalid user ID or password")      \
    X(NOT_GIVEN, INVALID, INVALID_ARGUMENT, "permission not given")                                \
    X(DENIED, DENIED, PERMISSION_DENIED, "permission denied")                                      \
    X(ROLE_NOT_GRANTED, NOT_FOUND, FAILED_PRECONDITION, "role is not granted to the user")         \
    X(NOT_GRANTED, NOT_FOUND, FAILED_PRECONDITION, "permission is not granted to the role")        \
    X(NOT_ENABLED, INVALID, FAILED_PRECONDITION, "authentication is not enabled")                  \
    X(BAD_TOKEN, DENIED, UNAUTHENTICATED, "invalid auth token")                                    \
    X(BAD_CHANGE, INVALID, INVALID_ARGUMENT, "invalid auth management")                            \
    X(OLD_REVISION, CONFLICT, INVALID_ARGUMENT, "revision of auth store is old")                   \
    X(TOO_MANY_USERS, TOO_BIG, RESOURCE_EXHAUSTED, "too many users")                               \
    X(TOO_MANY_ROLES, TOO_BIG, RESOURCE_EXHAUSTED, "too many roles")                               \
    X(TOO_MANY_RIGHTS, TOO_BIG, RESOURCE_EXHAUSTED, "too many permissions in a role")              \
    X(NAME_TOO_LONG, TOO_BIG, INVALID_ARGUMENT, "user and role names have at most 255 bytes")      \
    X(CLOSED, DENIED, PERMISSION_DENIED, AUTH_CLOSED_TEXT)

/* The numbers stand in sessions' answers (mvcc/FORMAT): new ones go to the end. */
enum auth_refusal {
    AUTH_FINE = 0,
#define AUTH_REFUSAL_ENUM(name, code, status, text) AUTH_REFUSED_##name,
    AUTH_REFUSALS(AUTH_REFUSAL_ENUM)
#undef AUTH_REFUSAL_ENUM
        AUTH_REFUSAL_END
};

/* Fills in err and returns the code of the reason; OK for AUTH_FINE. */
enum err_code auth_refuse(enum auth_refusal refusal, struct err *err);
/* The reason that err has been filled in with; AUTH_FINE: it is no such error. */
enum auth_refusal auth_refusal_of(const struct err *err);
enum grpc_status auth_refusal_status(enum auth_refusal refusal);

#endif
