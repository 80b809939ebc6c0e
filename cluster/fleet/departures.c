#include "cluster/fleet/departures.h"

#include <stdlib.h>

#include "cluster/fleet/reports.h"
#include "cluster/fleet/roster_view.h"

struct departure {
    struct member_key id;
    struct hash_link by_id;
    struct list link;
    int64_t paused_until_ms;
    bool is_unstored;
};

static int64_t now_ms(const struct departures *departures)
{
    return clock_monotonic_ns(departures->options->clock) / NS_PER_MS;
}

static void on_written(struct enrolment *write, enum err_code code)
{
    struct departures *departures = container_of(write, struct departures, write);
    struct departure *departure = departures->writing;
    enrolment_release(write);
    departure->is_unstored |= code != ERR_OK;
    departure->paused_until_ms = now_ms(departures) + DEPARTURES_PAUSE_MS;
    list_push_back(&departures->paused, &departure->link);
    departures->writing = NULL;
    departures->options->wake(departures->options->context);
}

/* Returns the newest revision that the host has applied, or 0. */
static kv_rev find_applied(const struct presence *presence)
{
    const struct host_report *report = &presence->entry->report;
    kv_rev newest = report->through > report->revision ? report->through : report->revision;
    struct wanted_change change = {.cluster_id = report->cluster_id,
                                   .revision = report->returned_to ? report->returned_to : newest};
    return standing_of(presence, &change) == STANDING_APPLIED ? change.revision : 0;
}

static enum fleet_stop find_stop(struct enrolment *write, struct fleet_last_run *ret_run)
{
    struct departures *departures = container_of(write, struct departures, write);
    struct report_page members;
    const struct report_table *table = reports_survey(departures->options->reports, &members);
    struct roster_view view = {.members = &members, .now_ms = now_ms(departures)};
    struct presence presence = roster_view_host(&view, table, &write->host).presence;
    kv_time now = clock_wall_ns(departures->options->clock);
    if (presence.entry)
        *ret_run = (struct fleet_last_run){.ended = roster_view_last_seen(&view, &presence, 0, now),
                                           .cluster_id = presence.entry->report.cluster_id,
                                           .applied = find_applied(&presence)};
    return presence.stop;
}

static void forget(struct departures *departures, struct departure *departure)
{
    hash_table_remove(&departures->by_id, &departure->by_id);
    free(departure);
}

static void end_pauses(struct departures *departures)
{
    LIST_FOR_EACH_SAFE(link, &departures->paused) {
        struct departure *departure = container_of(link, struct departure, link);
        int64_t left_ms = departure->paused_until_ms - now_ms(departures);
        if (left_ms > STANDING_SILENT_MS)
            return;
        /* The stop is not stored if the host has connected again, perhaps to another member. So
         * their reports are fetched before the pause ends. */
        if (left_ms > 0 && departure->is_unstored) {
            (void)reports_survey(departures->options->reports, &(struct report_page){0});
            return;
        }
        if (left_ms > 0)
            continue;
        list_remove(link);
        if (departure->is_unstored)
            list_push_back(&departures->due, link);
        else
            forget(departures, departure);
    }
}

void departures_turn(struct departures *departures)
{
    if (departures->writing || departures->is_stopping)
        return;
    end_pauses(departures);
    if (list_is_empty(&departures->due))
        return;
    departures->writing = container_of(list_pop_front(&departures->due), struct departure, link);
    departures->writing->is_unstored = false;
    departures->write = (struct enrolment){.kv = departures->options->kv,
                                           .id = departures->writing->id,
                                           .find_stop = find_stop,
                                           .done = on_written};
    enrolment_start(&departures->write);
}

void departures_add(struct departures *departures, const struct member_key *id, uint64_t hash)
{
    HASH_TABLE_FOR_HASH(link, &departures->by_id, hash) {
        struct departure *known = container_of(link, struct departure, by_id);
        if (member_key_equal(&known->id, id)) {
            known->is_unstored = true;
            return;
        }
    }
    struct departure *departure = mem_xalloc(sizeof *departure);
    *departure = (struct departure){.id = *id, .is_unstored = true};
    hash_table_insert(&departures->by_id, &departure->by_id, hash);
    list_push_back(&departures->due, &departure->link);
    departures->options->wake(departures->options->context);
}

void departures_init(struct departures *departures, const struct host_service_options *options)
{
    *departures = (struct departures){.options = options};
    list_init(&departures->due);
    list_init(&departures->paused);
}

void departures_stop(struct departures *departures)
{
    departures->is_stopping = true;
    if (departures->writing)
        enrolment_cancel(&departures->write);
}

bool departures_is_idle(const struct departures *departures)
{
    return !departures->writing;
}

void departures_release(struct departures *departures)
{
    CHECK(departures_is_idle(departures));
    HASH_TABLE_FOR_EACH(link, &departures->by_id)
        forget(departures, container_of(link, struct departure, by_id));
    hash_table_release(&departures->by_id);
}
