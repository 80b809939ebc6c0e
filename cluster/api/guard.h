/* Who a client is, and whether it may do what it asks: the one place where that is decided before
 * and after the store is asked. What is written, the store judges itself where it applies the entry
 * (mvcc/store/permit.c).
 *
 *     headers -> guard_admit -> begin of the method -> guard_authenticate -> guard_set_user -> kv
 *     -> guard_check_read -> answer
 *
 * A client shows a token in the header "token" or "authorization", or is the common name of its
 * certificate. Those of the local socket are trusted (rpc_is_trusted). While access is not enabled
 * everybody may do everything outside of the system range.
 *
 * A token may have been given by another member a moment ago: a call with one that is not known is
 * held until this member's state is as new as any answer given before.
 *
 * Loop thread only. */
#ifndef CLUSTER_API_GUARD_H
#define CLUSTER_API_GUARD_H

#include "cluster/api/api.h"

/* What the client of a method has to be: rpc_method.access. A method that says nothing is
 * root's. */
enum guard_rule {
    GUARD_ROOT = 0,
    GUARD_USER,  /* any user; the method looks further */
    GUARD_LATER, /* the method judges each message */
    GUARD_ALL,
};

/* For struct rpc_host. */
bool guard_admit(void *context, struct rpc_call *call, const struct rpc_method *method);
void guard_left(void *context, struct rpc_call *call);

struct guard {
    struct auth_client client;
    bool is_trusted;
};

/* Finds who the client of a call is; in arena. BAD_TOKEN; OLD_REVISION: with another token it may
 * be fine. */
enum auth_refusal guard_authenticate(struct rpc_call *call, struct arena *arena, struct guard *ret);
/* Makes a request the client's, who lives as long as it. */
void guard_set_user(const struct api *api, const struct guard *guard, struct kv_request *request);

/* The refusals of auth_check and auth_check_root (mvcc/auth/table.h). */
enum auth_refusal guard_check(const struct api *api, const struct guard *guard, unsigned rights,
                              struct bytes key, struct bytes range_end);
enum auth_refusal guard_check_root(const struct api *api, const struct guard *guard);
/* Whether a request that has been read may be told: by the users and roles of the state that it
 * shows, or newer ones. Returns the code for request->err. */
enum err_code guard_check_read(const struct api *api, struct kv_request *request);

/* Grows with each change of users and roles; 0: they do not count. */
uint64_t guard_revision(const struct api *api);

/* Ends the call with a refusal. */
void guard_refuse(struct rpc_call *call, enum auth_refusal refusal);

#endif
