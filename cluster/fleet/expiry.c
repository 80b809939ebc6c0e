#include "cluster/fleet/expiry.h"

#include "proto/publisher.h"

#define PAGE_KEYS_MAX (FLEET_TXN_OPS_MAX / 2) /* a credential takes two operations */

static void read_page(struct expiry *expiry);

static void finish(struct expiry *expiry)
{
    kv_request_release(&expiry->request);
    buf_release(&expiry->next);
    expiry->finished(expiry);
}

static void go_on(struct expiry *expiry)
{
    if (expiry->next.size && !expiry->is_stopping)
        read_page(expiry);
    else
        finish(expiry);
}

/* The next sweep repeats what has failed. */
static void on_written(struct kv_request *request, enum err_code code)
{
    struct expiry *expiry = container_of(request, struct expiry, request);
    (void)code;
    fleet_txn_release(&expiry->txn);
    go_on(expiry);
}

static void renew(struct expiry *expiry, const struct kv_item *item, struct fleet_host *host)
{
    struct buf value = {0};
    host->seen = expiry->now;
    host->stop = FLEET_STOP_NONE; /* another member may have stored it late */
    fleet_host_encode(host, &value);
    fleet_txn_put(&expiry->txn, item->key, buf_bytes(&value));
    fleet_txn_guard_last(&expiry->txn, item->mod_revision);
    buf_release(&value);
}

/* A credential never changes, so nothing is compared. */
static void expire_credential(struct expiry *expiry, const struct kv_item *item, kv_time limit)
{
    struct publisher publisher;
    char space[PUBLISHER_KEY_SIZE];
    if (!publisher_decode(item->value, &publisher) || !publisher.expires ||
        publisher.expires >= limit)
        return;
    fleet_txn_delete(&expiry->txn, item->key);
    fleet_txn_delete(&expiry->txn,
                     publisher_key(PUBLISHER_RECEIPTS_PREFIX, publisher_id(publisher.hash), space));
}

static void examine(struct expiry *expiry, const struct kv_item *item)
{
    struct fleet_host host;
    struct fleet_invitation invitation;
    struct fleet_revocation revocation;
    kv_time last_use = INT64_MAX, limit = expiry->previous_time - FLEET_ABSENCE_MAX_NS;
    kv_time expires;
    if (fleet_refunds_decode(item, &expires)) {
        last_use = expires;
    } else if (bytes_starts_with(item->key, BYTES_LITERAL(FLEET_INVITATION_PREFIX))) {
        last_use = fleet_invitation_decode(item, &invitation) ? invitation.expires : INT64_MAX;
    } else if (bytes_starts_with(item->key, BYTES_LITERAL(FLEET_REVOKED_PREFIX))) {
        last_use =
            fleet_revocation_decode(item->value, &revocation) ? revocation.expires : INT64_MAX;
    } else if (bytes_starts_with(item->key, BYTES_LITERAL(PUBLISHER_PREFIX))) {
        expire_credential(expiry, item, limit);
    } else if (fleet_host_decode(item, &host)) {
        limit -= FLEET_DAY_NS; /* it may have been connected so long after host.seen */
        if (!expiry->is_connected(expiry, &host.id))
            last_use = host.seen;
        else if (expiry->now - host.seen > FLEET_DAY_NS || host.stop)
            renew(expiry, item, &host);
    }
    if (last_use < limit) {
        fleet_txn_delete(&expiry->txn, item->key);
        fleet_txn_guard_last(&expiry->txn, item->mod_revision);
    }
}

static void on_page_read(struct kv_request *request, enum err_code code)
{
    struct expiry *expiry = container_of(request, struct expiry, request);
    const struct kv_range_result *page = &request->result.range;
    if (code != ERR_OK || expiry->is_stopping) {
        finish(expiry);
        return;
    }
    for (size_t i = 0; i < page->count; i++)
        examine(expiry, &page->items[i]);
    buf_clear(&expiry->next);
    if (page->more && page->count) {
        buf_append(&expiry->next, page->items[page->count - 1].key);
        buf_append_u8(&expiry->next, 0);
    }
    if (expiry->txn.txn.success_count == 0) {
        go_on(expiry);
        return;
    }
    kv_request_release(request);
    *request = (struct kv_request){
        .kind = KV_TXN, .txn = expiry->txn.txn, .privileged = true, .done = on_written};
    kv_submit(expiry->kv, request);
}

static void read_page(struct expiry *expiry)
{
    kv_request_release(&expiry->request);
    expiry->request = (struct kv_request){.kind = KV_RANGE,
                                          .range = {.key = buf_bytes(&expiry->next),
                                                    .range_end = BYTES_LITERAL(KV_FLEET_END),
                                                    .limit = PAGE_KEYS_MAX,
                                                    .serializable = true,
                                                    .any_total = true},
                                          .privileged = true,
                                          .done = on_page_read};
    kv_submit(expiry->kv, &expiry->request);
}

void expiry_sweep(struct expiry *expiry, kv_time now, kv_time stamp)
{
    if (!expiry_is_idle(expiry) || expiry->is_stopping)
        return;
    expiry->previous_time = expiry->cluster_time;
    expiry->cluster_time = now < stamp ? now : stamp;
    expiry->now = now;
    buf_assign(&expiry->next, BYTES_LITERAL(FLEET_HOST_PREFIX));
    read_page(expiry);
}

void expiry_stop(struct expiry *expiry)
{
    expiry->is_stopping = true;
    kv_cancel(expiry->kv, &expiry->request);
}

bool expiry_is_idle(const struct expiry *expiry)
{
    return !expiry->request.owner;
}
