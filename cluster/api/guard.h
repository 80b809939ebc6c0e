/* Authentication and authorization of clients. All checks before and after a request to the store
 * are made here. The store itself authorizes writes when it applies the entry
 * (mvcc/store/permit.c).
 *
 *     headers -> guard_admit -> method's begin -> guard_authenticate -> guard_set_user
 *             -> kv -> guard_check_read -> response
 *
 * A client is identified by a token in the "token" or "authorization" header, or by the common name
 * of its certificate. Clients of the local socket are trusted if they run as root or as the
 * member's user (rpc_is_trusted). While authentication is disabled, all other clients are refused
 * if api.needs_login is set, and otherwise have full access outside the system range.
 *
 * Another member may have just issued a token or added a user. A call with an unknown one is
 * therefore held until this member's state is at least as new as every earlier response.
 * Every call is held while the member starts (cluster/member/kv/startup.h).
 *
 * Loop thread only.
 */
#ifndef CLUSTER_API_GUARD_H
#define CLUSTER_API_GUARD_H

#include "cluster/api/api.h"

/* The values of rpc_method.access: who may begin a call. A method that sets none is only for the
 * role root. */
enum guard_rule {
    GUARD_ROOT = 0,
    GUARD_USER,  /* any authenticated user; the method checks the permissions */
    GUARD_LATER, /* anyone; the method authenticates the client for each message */
    GUARD_ALL,   /* anyone, even with invalid credentials */
};

/* For struct rpc_host. */
bool guard_admit(void *context, struct rpc_call *call, const struct rpc_method *method);
void guard_left(void *context, struct rpc_call *call);

struct guard {
    struct auth_client client;
    bool is_trusted;
};

/* Finds the user of a call; the name lives in arena. After a refusal, ret has no user.
 *   CLOSED        authentication is disabled, and api.needs_login is set
 *   USER_EMPTY    there are no credentials
 *   BAD_TOKEN     the token is malformed, unknown or expired; or it is a simple token, and its user
 *                 was deleted or has a new password
 *   OLD_REVISION  the user of a signed token was deleted or has a new password
 *   DENIED        the certificate, or a token that another program signed, names no user */
enum auth_refusal guard_authenticate(struct rpc_call *call, struct arena *arena, struct guard *ret);
/* Detaches an authenticated user from its credentials, for a watch or a wait that has begun. From
 * now on only the user's permissions count: an expired token or a new password ends nothing. */
void guard_establish(struct guard *guard);
/* Sets the user and the privileges of request. The request points into guard, which must outlive
 * it. */
void guard_set_user(const struct api *api, const struct guard *guard, struct kv_request *request);

/* The refusals of auth_check and auth_check_root (mvcc/auth/table.h). */
enum auth_refusal guard_check(const struct api *api, const struct guard *guard, unsigned rights,
                              struct bytes key, struct bytes range_end);
enum auth_refusal guard_check_root(const struct api *api, const struct guard *guard);
/* Checks that the client may see the result of a range, or the keys of a lease. Called after the
 * read, it uses permissions that are at least as new as the result. Returns OK, or the refusal's
 * code and fills in request->err. */
enum err_code guard_check_read(const struct api *api, struct kv_request *request);

/* Returns a number that grows with each change of users and roles, or 0 while authentication is
 * disabled. */
uint64_t guard_revision(const struct api *api);

/* Returns true if only trusted clients are admitted at present. */
bool guard_is_closed(const struct api *api);

/* Ends the call with a refusal. */
void guard_refuse(struct rpc_call *call, enum auth_refusal refusal);

#endif
