#include "cluster/fleet/rollout/roster.h"

#include <stdlib.h>

#include "cluster/fleet/range_follower.h"
#include "cluster/fleet/records.h"
#include "proto/base/mem.h"
#include "proto/rollout.h"

#define RELOAD_PAUSE_MS 500 /* while hosts enrol */
/* The pause between two views grows with the number of hosts: each write to a folder and each
 * enrolment causes a turn, but must not cause a scan of all hosts. */
#define HOSTS_PER_PAUSE_MS 100

struct enrolled {
    uint64_t number;
    struct member_key id;
    char name[FLEET_NAME_SIZE], group[FLEET_NAME_SIZE];
    struct bytes prefix; /* borrows from the copy of the records */
};

struct roster {
    struct range_follower records;
    roster_survey *survey;
    struct enrolled *enrolled; /* by number */
    size_t enrolled_count;
    int64_t loaded_ms;
    struct roster_host *hosts; /* has space for the members' mounts too */
    struct report_page members;
    struct roster_view view;
    bool has_view;
    int64_t polled_ms, polling_since_ms;
};

static int enrolled_compare(const void *left, const void *right)
{
    const struct enrolled *a = left, *b = right;
    return (a->number > b->number) - (a->number < b->number);
}

static struct bytes id_of(const struct enrolled *host)
{
    return bytes_of(host->id.bytes, sizeof host->id.bytes);
}

static void load(struct roster *roster)
{
    const struct kv_range_result *stored = &range_follower_copy(&roster->records)->result.range;
    struct fleet_host record;
    roster->enrolled =
        mem_xrealloc(roster->enrolled, (stored->count + 1) * sizeof *roster->enrolled);
    roster->hosts =
        mem_xrealloc(roster->hosts, (stored->count + KV_MEMBERS_MAX) * sizeof *roster->hosts);
    roster->enrolled_count = 0;
    for (size_t i = 0; i < stored->count; i++) {
        if (!fleet_host_decode(&stored->items[i], &record))
            continue;
        struct enrolled *host = &roster->enrolled[roster->enrolled_count++];
        *host = (struct enrolled){.id = record.id, .prefix = record.prefix};
        host->number = rollout_host_number(id_of(host));
        memcpy(host->name, record.name, sizeof host->name);
        memcpy(host->group, record.group, sizeof host->group);
    }
    qsort(roster->enrolled, roster->enrolled_count, sizeof *roster->enrolled, enrolled_compare);
}

/* The table keeps old reports while nobody polls, so a pause makes it incomplete. */
static bool are_reports_complete(struct roster *roster, int64_t now_ms)
{
    if (now_ms - roster->polled_ms > STANDING_SILENT_MS / 2)
        roster->polling_since_ms = now_ms;
    roster->polled_ms = now_ms;
    for (size_t i = 0; i < roster->members.source_count; i++) {
        const struct report_source *source = &roster->members.sources[i];
        if (!source->is_outdated && source->complete_ms < roster->polling_since_ms &&
            now_ms - roster->polling_since_ms < STANDING_SILENT_MS)
            return false;
    }
    return true;
}

static void fill_view(struct roster *roster, const struct report_table *table, int64_t now_ms)
{
    size_t count = 0;
    for (const struct report_entry *entry = NULL;
         count < KV_MEMBERS_MAX && (entry = report_table_find(table, BYTES_EMPTY, entry));) {
        struct presence presence = presence_of_entry(entry, &roster->members, now_ms);
        if (presence.member)
            roster->hosts[count++] = (struct roster_host){.name = presence.member->name,
                                                          .group = entry->group,
                                                          .prefix = buf_bytes(&entry->prefix),
                                                          .presence = presence};
    }
    for (size_t i = 0; i < roster->enrolled_count; i++) {
        const struct enrolled *host = &roster->enrolled[i];
        if (host->number == (i ? host[-1].number : 0))
            continue; /* only made-up keys collide; the two then share their admission */
        roster->hosts[count++] = (struct roster_host){
            .number = host->number,
            .id = id_of(host),
            .name = host->name,
            .group = host->group,
            .prefix = host->prefix,
            .presence = presence_of_host(table, &roster->members, id_of(host), now_ms)};
    }
    struct kv_status status;
    kv_status_get(roster->records.kv, &status);
    roster->view =
        (struct roster_view){roster->hosts, count, &roster->members, status.cluster_id, now_ms};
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
                                              .end = BYTES_LITERAL(KV_FLEET_PREFIX "host0"),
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

bool roster_is_idle(const struct roster *roster)
{
    return range_follower_is_idle(&roster->records);
}

void roster_free(struct roster *roster)
{
    CHECK(!roster->hosts);
    free(roster);
}
