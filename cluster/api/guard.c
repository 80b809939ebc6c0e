#include "cluster/api/guard.h"

#include <stdlib.h>

#include "cluster/api/auth/access.h"
#include "cluster/api/reply.h"
#include "cluster/member/node.h"
#include "proto/base/mem.h"

static bool is_guarded(const struct api *api)
{
    return api->node && store_is_guarded(node_store(api->node));
}

void guard_refuse(struct rpc_call *call, enum auth_refusal refusal)
{
    struct err err;
    reply_fail(call, auth_refuse(refusal, &err), &err);
}

/* ---- who it is ---- */

static struct bytes token_of(const struct rpc_call *call)
{
    struct bytes token = rpc_header(call, "token"), bearer = BYTES_LITERAL("Bearer ");
    if (!token.size)
        token = rpc_header(call, "authorization");
    return bytes_starts_with(token, bearer) ? bytes_skip(token, bearer.size) : token;
}

/* A gateway calls with its own certificate, for whoever asked it. */
static bool has_certificate(const struct rpc_call *call)
{
    return rpc_certificate(call).size && !rpc_header(call, "grpcgateway-accept").size;
}

/* The password is another one since, or the user: whoever has a simple token gets no other answer
 * than with a wrong one. */
static enum auth_refusal token_check(const struct api *api, const struct auth_table *table,
                                     const struct auth_client *client)
{
    const struct auth_user *user;
    bool is_old = auth_identify(table, client, &user) == AUTH_REFUSED_OLD_REVISION;
    if (!is_old)
        return AUTH_FINE;
    return access_may_come(api->access) ? AUTH_REFUSED_BAD_TOKEN : AUTH_REFUSED_OLD_REVISION;
}

/* ret_unknown: no such token is known here. */
static enum auth_refusal identify(const struct api *api, struct rpc_call *call, struct arena *arena,
                                  struct auth_client *ret, bool *ret_unknown)
{
    struct bytes token = token_of(call);
    struct auth_table *table = store_auth_get(node_store(api->node));
    enum auth_refusal refusal = AUTH_FINE;
    *ret = (struct auth_client){0};
    *ret_unknown = false;
    if (token.size && api->access && access_find(api->access, token, arena, ret)) {
        refusal = token_check(api, table, ret);
    } else if (token.size) {
        *ret_unknown = true;
        refusal = AUTH_REFUSED_BAD_TOKEN;
    } else if (has_certificate(call)) {
        *ret = (struct auth_client){arena_copy(arena, rpc_certificate(call)), table->revision};
    }
    auth_table_unref(table);
    return refusal;
}

enum auth_refusal guard_authenticate(struct rpc_call *call, struct arena *arena, struct guard *ret)
{
    const struct api *api = rpc_context(call);
    bool is_unknown;
    *ret = (struct guard){.is_trusted = rpc_is_trusted(call)};
    return ret->is_trusted || !is_guarded(api)
               ? AUTH_FINE
               : identify(api, call, arena, &ret->client, &is_unknown);
}

void guard_set_user(const struct api *api, const struct guard *guard, struct kv_request *request)
{
    request->is_guest = true; /* somebody else's change, for the files that are mounted here */
    request->client = guard->is_trusted || !api->node ? NULL : &guard->client;
    request->privileged =
        guard->is_trusted || (is_guarded(api) && guard_check_root(api, guard) == AUTH_FINE);
}

/* ---- what it may ---- */

enum auth_refusal guard_check(const struct api *api, const struct guard *guard, unsigned rights,
                              struct bytes key, struct bytes range_end)
{
    if (guard->is_trusted || !api->node)
        return AUTH_FINE;
    struct auth_table *table = store_auth_get(node_store(api->node));
    enum auth_refusal refusal = auth_check(table, &guard->client, rights, key, range_end);
    auth_table_unref(table);
    return refusal;
}

enum auth_refusal guard_check_root(const struct api *api, const struct guard *guard)
{
    if (guard->is_trusted || !is_guarded(api))
        return AUTH_FINE;
    struct auth_table *table = store_auth_get(node_store(api->node));
    enum auth_refusal refusal = auth_check_root(table, &guard->client);
    auth_table_unref(table);
    return refusal;
}

enum err_code guard_check_read(const struct api *api, struct kv_request *request)
{
    enum auth_refusal refusal = AUTH_FINE;
    if (!request->client || !is_guarded(api))
        return ERR_OK;
    const struct guard guard = {.client = *request->client};
    if (request->kind == KV_RANGE)
        refusal = guard_check(api, &guard, AUTH_READ, request->range.key, request->range.range_end);
    for (size_t i = 0;
         request->kind == KV_LEASE_TIME_TO_LIVE && i < request->leased.key_count && !refusal; i++)
        refusal = guard_check(api, &guard, AUTH_READ, request->leased.keys[i], BYTES_EMPTY);
    return auth_refuse(refusal, &request->err);
}

uint64_t guard_revision(const struct api *api)
{
    if (!is_guarded(api))
        return 0;
    struct auth_table *table = store_auth_get(node_store(api->node));
    uint64_t revision = table->revision;
    auth_table_unref(table);
    return revision;
}

/* ---- whether a call begins ---- */

struct held {
    struct rpc_call *call; /* NULL: it has ended */
    struct api *api;
    unsigned rule;
    struct kv_request request;
};

/* Finishes the call of a client that is not what it has to be. False: its token may be on its
 * way. */
static bool judge(struct api *api, struct rpc_call *call, unsigned rule, bool may_wait)
{
    struct arena arena = {0};
    struct guard guard = {0};
    bool is_unknown;
    enum auth_refusal refusal = identify(api, call, &arena, &guard.client, &is_unknown);
    bool waits = is_unknown && may_wait && api->access && access_may_come(api->access);
    if (!refusal && !guard.client.user.size)
        refusal = AUTH_REFUSED_USER_EMPTY;
    if (!refusal && rule == GUARD_ROOT)
        refusal = guard_check_root(api, &guard);
    if (refusal && !waits && rule != GUARD_LATER)
        guard_refuse(call, refusal);
    arena_release(&arena);
    return !waits;
}

static void on_current(struct kv_request *request, enum err_code code)
{
    struct held *held = container_of(request, struct held, request);
    struct rpc_call *call = held->call;
    if (call) {
        struct api *api = held->api;
        if (code != ERR_OK)
            reply_fail(call, code, &request->err);
        else
            (void)judge(api, call, held->rule, false);
        rpc_admit(call);
        reply_flush(api);
    }
    kv_request_release(request);
    free(held);
}

bool guard_admit(void *context, struct rpc_call *call, const struct rpc_method *method)
{
    struct api *api = context;
    if (method->access == GUARD_ALL || rpc_is_trusted(call) || !is_guarded(api) ||
        judge(api, call, method->access, true))
        return true;
    struct held *held = mem_xzalloc(sizeof(*held));
    *held = (struct held){.call = call,
                          .api = api,
                          .rule = method->access,
                          .request = {.kind = KV_CURRENT, .done = on_current}};
    *rpc_user(call) = held;
    kv_submit(api->kv, &held->request);
    return false;
}

void guard_left(void *context, struct rpc_call *call)
{
    struct api *api = context;
    struct held *held = *rpc_user(call);
    held->call = NULL;
    kv_cancel(api->kv, &held->request);
}
