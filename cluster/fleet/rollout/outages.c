#include "cluster/fleet/rollout/outages.h"

#include "proto/base/check.h"

/* Searches by id, since the order of members can change. Without an outage, both times are
 * REPORT_NEVER. */
static struct outage find_outage(const struct outages *outages, uint64_t member_id)
{
    for (size_t i = 0; i < KV_MEMBERS_MAX; i++)
        if (outages->members[i].state != OUTAGE_NONE && outages->members[i].member_id == member_id)
            return outages->members[i];
    return (struct outage){member_id, OUTAGE_NONE, REPORT_NEVER, REPORT_NEVER};
}

void outages_update(struct outages *outages, const struct roster_view *roster)
{
    struct outages updated = {0};
    for (size_t i = 0; i < roster->members->source_count; i++) {
        const struct report_source *member = &roster->members->sources[i];
        struct outage outage = find_outage(outages, member->id);
        bool is_silent = report_source_is_silent(member, roster->now_ms);
        if (is_silent && outage.state != OUTAGE_ONGOING) {
            /* If the member fails again while the hosts of its last outage are still awaited, both
             * failures count as one outage, which keeps its began_ms. */
            if (outage.state == OUTAGE_NONE ||
                member->heard_ms > outage.changed_ms + OUTAGE_PATIENCE_MS)
                outage.began_ms = member->heard_ms;
            outage.state = OUTAGE_ONGOING;
            outage.changed_ms = member->heard_ms;
        } else if (!is_silent && outage.state == OUTAGE_ONGOING) {
            outage.state = OUTAGE_OVER;
            outage.changed_ms = roster->now_ms;
        }
        updated.members[i] = outage;
    }
    *outages = updated;
}

/* Returns when member has last fallen silent, come back or started. */
static int64_t last_event_ms(const struct outages *outages, const struct report_source *member)
{
    int64_t changed_ms = find_outage(outages, member->id).changed_ms;
    return changed_ms > member->started_ms ? changed_ms : member->started_ms;
}

int64_t outages_latest(const struct outages *outages, const struct roster_view *roster)
{
    int64_t latest_ms = REPORT_NEVER;
    for (size_t i = 0; i < roster->members->source_count; i++) {
        int64_t event_ms = last_event_ms(outages, &roster->members->sources[i]);
        latest_ms = event_ms > latest_ms ? event_ms : latest_ms;
    }
    return latest_ms;
}

/* Returns true if the host was last seen during outage. There is a margin on both sides, because a
 * member closes its streams before it stops, and notices broken ones only after it is back. */
static bool has_left_during(struct outage outage, const struct presence *presence)
{
    if (outage.state == OUTAGE_NONE || presence->seen_ms + STANDING_RECONNECT_MS < outage.began_ms)
        return false;
    return outage.state == OUTAGE_ONGOING ||
           presence->seen_ms <= outage.changed_ms + STANDING_RECONNECT_MS;
}

int64_t outages_explain(const struct outages *outages, const struct roster_view *roster,
                        const struct presence *presence)
{
    const struct report_source *member = presence->member;
    CHECK(!presence->is_connected);
    if (member) {
        bool has_restarted = presence->entry->connected_ms < member->started_ms;
        return has_restarted || has_left_during(find_outage(outages, member->id), presence)
                   ? last_event_ms(outages, member)
                   : REPORT_NEVER;
    }
    if (presence->entry) /* its member was removed */
        return presence->seen_ms;
    return outages_latest(outages, roster); /* no report tells which member it has used */
}
