#include "cluster/fleet/report_metrics.h"

#include <ctype.h>
#include <stdio.h>

#include "cluster/fleet/reports.h"
#include "cluster/rpc/metrics_text.h"

enum { COUNT_CONNECTED, COUNT_FAILED, COUNT_LATE, COUNT_EDITED, COUNT_DISCONNECTED, COUNT_KINDS };

struct groups {
    size_t count;
    struct group {
        char name[REPORT_NAME_SIZE];
        size_t counts[COUNT_KINDS];
    } items[REPORT_METRICS_GROUPS_MAX + 1];
};

/* Returns the counters of a group, which it adds if necessary. Characters that a label would have
 * to escape become '_'. The last item takes all groups beyond the limit. */
static struct group *group_for(struct groups *groups, const char *raw_name)
{
    char name[REPORT_NAME_SIZE] = {0};
    for (size_t i = 0; raw_name[i]; i++)
        name[i] = isgraph((uint8_t)raw_name[i]) && !strchr("\"\\", raw_name[i]) ? raw_name[i] : '_';
    for (size_t i = 0; i < groups->count; i++)
        if (i == REPORT_METRICS_GROUPS_MAX || strcmp(groups->items[i].name, name) == 0)
            return &groups->items[i];
    struct group *group = &groups->items[groups->count++];
    (void)snprintf(group->name, sizeof group->name, "%s",
                   groups->count > REPORT_METRICS_GROUPS_MAX ? "(other)" : name);
    return group;
}

/* Counts a connected host. It is late if it reports a problem, has a copy of another cluster, or
 * lacks the revision due although no rollout holds it back. A member's own mount, whose id is
 * empty, is never late. */
static void count_entry(struct group *group, const struct report_entry *entry, uint64_t cluster_id,
                        kv_rev due, const struct rollout_overview *rollouts)
{
    const struct host_report *report = &entry->report;
    bool is_held =
        entry->reporter && rollout_overview_holder(rollouts, buf_bytes(&entry->id),
                                                   buf_bytes(&entry->reporter->prefix), due);
    bool is_behind = report->cluster_id != cluster_id || (report->through < due && !is_held);
    if (!entry->is_connected)
        return;
    group->counts[COUNT_CONNECTED]++;
    group->counts[COUNT_FAILED] +=
        report->hook.outcome == HOOK_FAILED || report->rejection.outcome == HOOK_FAILED;
    group->counts[COUNT_LATE] += entry->id.size && (is_behind || report->problem[0]);
}

/* A host with --once is hardly ever connected. It counts on the member of its last run, as far as
 * table knows of the others. */
static bool is_edited(const struct report_table *table, const struct report_entry *entry,
                      int64_t now_ms)
{
    struct host_warning warning;
    if (!host_warnings_find(&entry->report.warnings, HOST_WARNING_EDITED, &warning))
        return false;
    if (entry->is_connected)
        return true;
    for (const struct report_entry *other = NULL;
         (other = report_table_find(table, buf_bytes(&entry->id), other));)
        if (other->connected_ms > entry->connected_ms)
            return false;
    return entry->report.is_one_shot && now_ms - entry->seen_ms < REPORT_METRICS_ONE_SHOT_MS;
}

static void write_kind(const struct groups *groups, size_t kind, struct buf *ret)
{
    static const struct {
        const char *name, *help;
    } kinds[COUNT_KINDS] = {
        {"concordfs_hosts_connected", "Hosts that are connected to this member."},
        {"concordfs_hosts_failed", "Connected hosts whose last --on-change command has failed."},
        {"concordfs_hosts_late", "Connected hosts whose copy is not being updated."},
        {"concordfs_hosts_edited", "Hosts of this member that report a local edit."},
        {"concordfs_hosts_disconnected",
         "Hosts that reach no member, and have not stopped cleanly."},
    };
    metrics_text_header(ret, kinds[kind].name, METRIC_GAUGE, kinds[kind].help);
    for (size_t i = 0; i < groups->count; i++) {
        char label[REPORT_NAME_SIZE + sizeof "group=\"\""];
        (void)snprintf(label, sizeof label, "group=\"%s\"", groups->items[i].name);
        metrics_text_sample(ret, kinds[kind].name, label, (double)groups->items[i].counts[kind]);
    }
}

void report_metrics_write(struct report_metrics *metrics, const struct report_table *table,
                          const struct rollout_overview *rollouts, const struct kv_status *status,
                          int64_t now_ms, struct buf *ret)
{
    /* The previous sample becomes due, so hosts have had at least REPORT_METRICS_LATE_MS to get
     * it. */
    if (now_ms - metrics->sampled_ms >= REPORT_METRICS_LATE_MS || !metrics->sampled)
        *metrics = (struct report_metrics){metrics->sampled, status->revision, now_ms};
    struct groups groups = {.count = 1, .items[0].name = REPORT_MOUNT_GROUP};
    REPORT_TABLE_FOR_EACH(link, table)
    {
        const struct report_entry *entry = report_entry_of(link);
        if (entry->member_id != status->member_id)
            continue;
        struct group *group = group_for(&groups, entry->group);
        count_entry(group, entry, status->cluster_id, metrics->due, rollouts);
        group->counts[COUNT_EDITED] += is_edited(table, entry, now_ms);
    }
    for (size_t kind = 0; kind < COUNT_DISCONNECTED; kind++)
        write_kind(&groups, kind, ret);
}

void report_metrics_write_disconnected(const struct roster_view *view, struct buf *ret)
{
    struct groups groups = {.count = 1, .items[0].name = REPORT_MOUNT_GROUP};
    for (size_t i = 0; i < view->count; i++) {
        const struct roster_host *host = &view->hosts[i];
        group_for(&groups, host->group)->counts[COUNT_DISCONNECTED] +=
            host->id.size && roster_view_is_disconnected(view, &host->presence);
    }
    write_kind(&groups, COUNT_DISCONNECTED, ret);
}
