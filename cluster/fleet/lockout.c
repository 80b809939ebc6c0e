#include "cluster/fleet/lockout.h"

#include <stdlib.h>

#include "cluster/rpc/metrics_text.h"

void lockout_add_refusal(struct fleet_txn *txn, const struct fleet_host *host, kv_rev mod_revision)
{
    char space[FLEET_RECORD_KEY_SIZE];
    struct buf value = {0};
    fleet_host_encode(host, &value);
    struct bytes expired = fleet_host_key(FLEET_EXPIRED_PREFIX, &host->id, space);
    fleet_txn_require(txn, expired, KV_COMPARE_MOD, KV_EQUAL, mod_revision);
    fleet_txn_put(txn, expired, buf_bytes(&value));
    fleet_txn_put(txn, fleet_host_key(FLEET_REFUSED_PREFIX, &host->id, space), buf_bytes(&value));
    buf_release(&value);
}

void lockout_add_removal(struct fleet_txn *txn, const struct member_key *id)
{
    char space[FLEET_RECORD_KEY_SIZE];
    fleet_txn_delete(txn, fleet_host_key(FLEET_EXPIRED_PREFIX, id, space));
    fleet_txn_delete(txn, fleet_host_key(FLEET_REFUSED_PREFIX, id, space));
}

static size_t count_refused(const struct kv_range_result *records)
{
    size_t count = 0;
    for (size_t i = 0; i < records->count; i++)
        count += bytes_starts_with(records->items[i].key, BYTES_LITERAL(FLEET_REFUSED_PREFIX));
    return count;
}

void lockout_write_status(const struct kv_range_result *records, const struct status_writer *to)
{
    size_t count = count_refused(records);
    if (count == 0)
        return;
    status_write_format(to, STATUS_LOCKED_OUT,
                        "%zu %s refused after 30 days of absence, and left with old files; "
                        "see \"concordfs host list\", and restart %s with a new invitation",
                        count, count == 1 ? "host is" : "hosts are", count == 1 ? "it" : "them");
}

void lockout_write_metric(const struct kv_range_result *records, struct buf *ret)
{
    metrics_text_gauge(ret, "concordfs_hosts_locked_out",
                       "Hosts that have returned after 30 days, and are refused.",
                       (double)count_refused(records));
}
