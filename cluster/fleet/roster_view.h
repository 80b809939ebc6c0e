/* The list of hosts that a change is judged by: their records, joined with the reports of all
 * members. The leader has these inputs in memory (rollout/roster.h), and a command fetches them
 * (cluster/command/hosts/survey.h). All results borrow from the inputs.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROSTER_VIEW_H
#define CLUSTER_FLEET_ROSTER_VIEW_H

#include "cluster/fleet/records.h"
#include "cluster/fleet/standing.h"

struct roster_host {
    uint64_t number; /* rollout_host_number; 0: a member's own mount, which has --on-change */
    struct bytes id;
    const char *name, *group;
    struct bytes prefix;
    struct bytes shown; /* the folder that it shows or installs, at or below prefix */
    bool may_show_less; /* it has not told that folder, so shown is prefix */
    struct presence presence;
    kv_time seen; /* as in its record */
    bool is_ephemeral;
};

struct roster_view {
    const struct roster_host *hosts; /* on the leader, sorted by number */
    size_t count;
    const struct report_page *members;
    uint64_t cluster_id;
    int64_t now_ms;
};

/* These use view->members and view->now_ms. */

/* Returns true once each member has responded after since_ms, or was awaited for
 * STANDING_SILENT_MS. One from which nothing has come for long is awaited for down_patience_ms. */
bool roster_view_is_complete(const struct roster_view *view, int64_t since_ms,
                             int64_t down_patience_ms);
struct roster_host roster_view_host(const struct roster_view *view,
                                    const struct report_table *reports,
                                    const struct fleet_host *record);
/* Finds the mount that member has last reported. Returns false if there is none. */
bool roster_view_reported_mount(const struct roster_view *view, const struct report_table *reports,
                                const struct report_source *member, struct roster_host *ret);
/* Finds the mount that member has now. For a silent member, record counts, which may be NULL. */
bool roster_view_current_mount(const struct roster_view *view, const struct report_table *reports,
                               const struct report_source *member, const struct fleet_mount *record,
                               struct roster_host *ret);
/* Returns when a host was last seen, by the clock that shows now; without a report, recorded. */
kv_time roster_view_last_seen(const struct roster_view *view, const struct presence *presence,
                              kv_time recorded, kv_time now);
/* Returns true if a host is neither connected nor on its way to another member. */
bool roster_view_is_offline(const struct roster_view *view, const struct presence *presence);
/* Returns true if a host is offline, and is not known to have stopped cleanly. */
bool roster_view_is_disconnected(const struct roster_view *view, const struct presence *presence);

#endif
