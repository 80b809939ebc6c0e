#include "cluster/fleet/rollout/roster.h"

#include <stdlib.h>

#include "cluster/fleet/range_follower.h"
#include "proto/base/mem.h"
#include "proto/rollout.h"

#define RELOAD_PAUSE_MS 500 /* between two loads of the records, while hosts keep enrolling */
/* The pause between two views grows with the number of hosts: each write to a folder and each
 * enrolment causes a turn, but must not cause a scan of all hosts. */
#define HOSTS_PER_PAUSE_MS 100

struct roster {
    struct range_follower records;
    roster_survey *survey;
    struct fleet_host *enrolled; /* by number; they borrow from the copy of the records */
    size_t enrolled_count;
    int64_t loaded_ms;
    struct roster_host *hosts; /* has space for the members' mounts too */
    struct report_page members;
    struct roster_view view;
    bool has_view;
    int64_t polled_ms, polling_since_ms;
};

static uint64_t number_of(const struct fleet_host *host)
{
    return rollout_host_number(bytes_of(&host->id, sizeof host->id));
}

static int enrolled_compare(const void *left, const void *right)
{
    uint64_t a = number_of(left), b = number_of(right);
    return (a > b) - (a < b);
}

static void load(struct roster *roster)
{
    const struct kv_range_result *stored = &range_follower_copy(&roster->records)->result.range;
    roster->enrolled =
        mem_xrealloc(roster->enrolled, (stored->count + 1) * sizeof *roster->enrolled);
    roster->hosts =
        mem_xrealloc(roster->hosts, (stored->count + KV_MEMBERS_MAX) * sizeof *roster->hosts);
    roster->enrolled_count = 0;
    for (size_t i = 0; i < stored->count; i++)
        if (fleet_host_decode(&stored->items[i], &roster->enrolled[roster->enrolled_count]))
            roster->enrolled_count++;
    qsort(roster->enrolled, roster->enrolled_count, sizeof *roster->enrolled, enrolled_compare);
}

/* The table gets the reports of other members only while this member polls them, and keeps the old
 * reports in between. So after a pause in polling, the table is complete only when the members have
 * responded again. */
static bool are_reports_complete(struct roster *roster, int64_t now_ms)
{
    if (now_ms - roster->polled_ms > STANDING_SILENT_MS / 2)
        roster->polling_since_ms = now_ms;
    roster->polled_ms = now_ms;
    struct roster_view view = {.members = &roster->members, .now_ms = now_ms};
    return roster_view_is_complete(&view, roster->polling_since_ms, STANDING_SILENT_MS);
}

static void fill_view(struct roster *roster, const struct report_table *table, int64_t now_ms)
{
    struct roster_view *view = &roster->view;
    struct kv_status status;
    kv_status_get(roster->records.kv, &status);
    *view = (struct roster_view){roster->hosts, 0, &roster->members, status.cluster_id, now_ms};
    for (size_t i = 0; i < roster->members.source_count; i++)
        if (roster_view_reported_mount(view, table, &roster->members.sources[i],
                                       &roster->hosts[view->count]))
            view->count++;
    /* A host's number is the first 8 bytes of its id, so two hosts have the same number only if
     * their keys were made up for that. The second host is then left out, and shares the admission
     * of the first. */
    for (size_t i = 0; i < roster->enrolled_count; i++) {
        struct roster_host host = roster_view_host(view, table, &roster->enrolled[i]);
        if (host.number != (i ? number_of(&roster->enrolled[i - 1]) : 0))
            roster->hosts[view->count++] = host;
    }
}

const struct roster_view *roster_view(struct roster *roster, int64_t now_ms)
{
    if (roster->has_view && roster->view.now_ms == now_ms)
        return &roster->view;
    const struct report_table *table = roster->survey(roster->records.context, &roster->members);
    bool is_due =
        !range_follower_copy(&roster->records) || now_ms - roster->loaded_ms >= RELOAD_PAUSE_MS;
    if (is_due && range_follower_update(&roster->records)) {
        roster->loaded_ms = now_ms;
        load(roster);
    }
    bool is_recent =
        range_follower_is_current(&roster->records) || now_ms - roster->loaded_ms < RELOAD_PAUSE_MS;
    int64_t pause_ms = (int64_t)(roster->enrolled_count / HOSTS_PER_PAUSE_MS);
    bool has_paused = !pause_ms || now_ms - roster->view.now_ms >= pause_ms;
    roster->has_view = are_reports_complete(roster, now_ms) &&
                       range_follower_copy(&roster->records) && is_recent && has_paused;
    if (roster->has_view)
        fill_view(roster, table, now_ms);
    return roster->has_view ? &roster->view : NULL;
}

void roster_end_turn(struct roster *roster)
{
    roster->has_view = false;
}

struct roster *roster_new(struct kv *kv, roster_survey *survey, void (*wake)(void *context),
                          void *context)
{
    struct roster *roster = mem_xzalloc(sizeof *roster);
    roster->records = (struct range_follower){.kv = kv,
                                              .key = BYTES_LITERAL(FLEET_HOST_PREFIX),
                                              .end = BYTES_LITERAL(FLEET_HOST_END),
                                              .wake = wake,
                                              .context = context};
    roster->survey = survey;
    roster->polled_ms = INT64_MIN / 2;
    return roster;
}

void roster_clear(struct roster *roster)
{
    range_follower_stop(&roster->records);
    free(roster->enrolled);
    free(roster->hosts);
    roster->enrolled = NULL;
    roster->hosts = NULL;
    roster->enrolled_count = 0;
    roster->has_view = false;
}

void roster_free(struct roster *roster)
{
    CHECK(!roster->hosts);
    free(roster);
}
