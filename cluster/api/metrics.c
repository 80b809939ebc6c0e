/* /metrics: etcd's names for what its dashboards and alerts read, as far as it exists here. */
#include <inttypes.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include "cluster/api/http.h"
#include "cluster/api/reply.h"
#include "cluster/member/node.h"

enum kind { GAUGE, COUNTER };

static void one(struct buf *ret, const char *name, enum kind kind, const char *help, double value)
{
    buf_append_format(ret, "# HELP %s %s\n# TYPE %s %s\n%s %.17g\n", name, help, name,
                      kind == GAUGE ? "gauge" : "counter", name, value);
}

/* A fact that is in the label; the value is 1. */
static void fact(struct buf *ret, const char *name, const char *help, const char *label,
                 const char *value)
{
    buf_append_format(ret, "# HELP %s %s\n# TYPE %s gauge\n%s{%s=\"%s\"} 1\n", name, help, name,
                      name, label, value);
}

void metrics_note_leader(struct api *api, const struct kv_status *status)
{
    struct api_counts *counts = &api->counts;
    if (!status->leader_id ||
        (status->leader_id == counts->leader_id && status->raft_term == counts->leader_term))
        return;
    counts->leader_id = status->leader_id;
    counts->leader_term = status->raft_term;
    counts->leader_changes++;
}

static void raft_write(struct api *api, const struct kv_status *status, struct buf *ret)
{
    uint64_t committed = api->node ? raft_committed(node_raft(api->node)) : status->applied_index;
    char id[20];
    snprintf(id, sizeof id, "%" PRIx64, status->member_id);
    one(ret, "etcd_server_has_leader", GAUGE, "Whether a leader is known.", status->has_quorum);
    one(ret, "etcd_server_is_leader", GAUGE, "Whether this member leads.",
        status->leader_id == status->member_id);
    one(ret, "etcd_server_is_learner", GAUGE, "Whether this member has no vote.",
        reply_is_learner(status));
    one(ret, "etcd_server_leader_changes_seen_total", COUNTER, "Leaders that this member has seen.",
        (double)api->counts.leader_changes);
    one(ret, "etcd_server_proposals_committed_total", GAUGE, "Entries that are committed.",
        (double)committed);
    one(ret, "etcd_server_proposals_applied_total", GAUGE, "Entries that are applied.",
        (double)status->applied_index);
    one(ret, "etcd_server_proposals_pending", GAUGE, "Entries that are not committed yet.",
        status->raft_index > committed ? (double)(status->raft_index - committed) : 0);
    one(ret, "etcd_server_proposals_failed_total", COUNTER,
        "Writes of clients that found no quorum in time.", (double)api->counts.failed_writes);
    fact(ret, "etcd_server_id", "The member.", "server_id", id);
    fact(ret, "etcd_server_version", "The version of the API.", "server_version", API_VERSION);
    fact(ret, "etcd_cluster_version", "The version of the API.", "cluster_version", "3.6");
}

static void store_write(const struct kv_status *status, struct buf *ret)
{
    one(ret, "etcd_server_quota_backend_bytes", GAUGE, "The quota.", (double)status->quota_limit);
    one(ret, "etcd_mvcc_db_total_size_in_bytes", GAUGE, "Keys and values with their history.",
        (double)status->quota_used);
    one(ret, "etcd_mvcc_db_total_size_in_use_in_bytes", GAUGE, "What no compaction can free of it.",
        (double)status->quota_live);
    if (status->key_count != UINT64_MAX)
        one(ret, "etcd_debugging_mvcc_keys_total", GAUGE, "Keys.", (double)status->key_count);
    one(ret, "etcd_debugging_mvcc_current_revision", GAUGE, "The newest revision.",
        (double)status->revision);
    one(ret, "etcd_debugging_mvcc_compact_revision", GAUGE, "The oldest revision that can be read.",
        (double)status->client_floor);
    one(ret, "etcd_disk_wal_write_bytes_total", GAUGE, "Bytes written to the log since the start.",
        (double)status->log_bytes);
    one(ret, "concordfs_log_flushes_total", COUNTER, "Flushes of the log since the start.",
        (double)status->flushes);
    one(ret, "concordfs_disk_free_bytes", GAUGE, "Free bytes of the disk with the data folder.",
        (double)status->disk_free);
    one(ret, "concordfs_disk_size_bytes", GAUGE, "Size of that disk.", (double)status->disk_total);
    one(ret, "concordfs_no_space", GAUGE, "Whether only what frees space is accepted.",
        status->no_space);
}

static double seconds_of(struct timeval time)
{
    return (double)time.tv_sec + (double)time.tv_usec / 1e6;
}

static void process_write(struct buf *ret)
{
    struct rusage usage;
    unsigned long pages = 0;
    FILE *file = fopen("/proc/self/statm", "re");
    if (file) {
        if (fscanf(file, "%*u %lu", &pages) == 1)
            one(ret, "process_resident_memory_bytes", GAUGE, "Resident memory.",
                (double)pages * (double)sysconf(_SC_PAGESIZE));
        fclose(file);
    }
    if (getrusage(RUSAGE_SELF, &usage) == 0)
        one(ret, "process_cpu_seconds_total", COUNTER, "Time of processors.",
            seconds_of(usage.ru_utime) + seconds_of(usage.ru_stime));
}

static void times_write(const struct node *node, struct buf *ret)
{
    buf_append(ret,
               BYTES_LITERAL("# HELP etcd_disk_wal_fsync_duration_seconds Flushes of the log.\n"
                             "# TYPE etcd_disk_wal_fsync_duration_seconds histogram\n"));
    call_metrics_write_histogram(ret, "etcd_disk_wal_fsync_duration_seconds", "",
                                 node_flushes(node));
    buf_append(ret,
               BYTES_LITERAL(
                   "# HELP etcd_disk_backend_commit_duration_seconds Batches of applied entries.\n"
                   "# TYPE etcd_disk_backend_commit_duration_seconds histogram\n"));
    call_metrics_write_histogram(ret, "etcd_disk_backend_commit_duration_seconds", "",
                                 node_batches(node));
}

int64_t api_call_begun(void *context, const struct rpc_method *method)
{
    struct api *api = context;
    call_metrics_begun(&api->call_metrics, method);
    return clock_monotonic_ns(clock_system());
}

void api_call_ended(void *context, const struct rpc_method *method, enum grpc_status status,
                    int64_t begun_ns)
{
    struct api *api = context;
    call_metrics_ended(&api->call_metrics, method, status,
                       clock_monotonic_ns(clock_system()) - begun_ns);
}

void metrics_write(struct api *api, struct buf *ret)
{
    struct kv_status status;
    kv_status_get(api->kv, &status);
    metrics_note_leader(api, &status);
    raft_write(api, &status, ret);
    store_write(&status, ret);
    if (api->node)
        times_write(api->node, ret);
    call_metrics_write(&api->call_metrics, ret);
    process_write(ret);
}
