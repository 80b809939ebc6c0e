#include "cluster/serve/private_keys.h"

#include "proto/status.h"

#define SETTING_KEY KV_CONFIG_PREFIX "client_keys"
/* A new cluster can wait long for its members, and a repeated request would queue behind those of
 * clients. */
#define TIMEOUT_MS (365LL * 24 * 3600 * 1000)
#define LITERAL(text)                                                                              \
    {                                                                                              \
        (const uint8_t *)(text), sizeof(text) - 1                                                  \
    }

/* Other members may have taken writes that this one has yet to apply. */
static const struct kv_compare is_unused[] = {
    {.key = LITERAL(SETTING_KEY), .target = KV_COMPARE_CREATE},
    {.key = LITERAL("\0"), .range_end = LITERAL(KV_SYSTEM_PREFIX), .target = KV_COMPARE_CREATE},
    {.key = LITERAL(KV_SYSTEM_END), .range_end = LITERAL("\0"), .target = KV_COMPARE_CREATE},
};

static const struct kv_op make_private = {
    .kind = KV_OP_PUT, .put = {.key = LITERAL(SETTING_KEY), .value = LITERAL("private\n")}};

/* If the setting was not written, the status tells whether the keys are exposed. */
static void on_done(struct kv_request *request, enum err_code code)
{
    const struct private_keys *self = container_of(request, struct private_keys, request);
    if (!code && request->result.txn.succeeded)
        self->say(self->context, LOG_LEVEL_NOTICE,
                  "because of --client-ca, the keys of etcd clients are private on mounts; "
                  "\"concordfs config set client_keys shared\" opens them to all local users");
    kv_request_release(request);
}

void private_keys_start(struct private_keys *self, struct node *node, const struct start *start)
{
    struct store *store = node_store(node);
    if (start_client_access(start) != KV_CLIENTS_CERTIFIED || store_hides_client_keys(store))
        return;
    if (start->kind == START_JOIN || store_revision(store) > 1) {
        self->say(self->context, LOG_LEVEL_WARNING, STATUS_EXPOSED);
        return;
    }
    self->request = (struct kv_request){.kind = KV_TXN,
                                        .txn = {.compares = is_unused,
                                                .compare_count = ARRAY_COUNT(is_unused),
                                                .success = &make_private,
                                                .success_count = 1},
                                        .timeout_ms = TIMEOUT_MS,
                                        .privileged = true,
                                        .is_guest = true,
                                        .done = on_done};
    kv_submit(node_kv(node), &self->request);
}

void private_keys_stop(struct private_keys *self)
{
    if (self->request.owner)
        kv_cancel(self->request.owner, &self->request);
}
