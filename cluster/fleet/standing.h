/* Decides where a host stands with a change of its prefix, from the reports of all members.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_STANDING_H
#define CLUSTER_FLEET_STANDING_H

#include "cluster/fleet/records.h"
#include "cluster/fleet/report_table.h"

#define STANDING_SILENT_MS 2000 /* a member that has not responded for so long is silent */
/* After a member has started or fallen silent, hosts may be looking for a member for so long. */
#define STANDING_RECONNECT_MS 10000

/* How far a host is with a change, in the order in which hosts are listed. */
enum standing {
    STANDING_FAILED,
    STANDING_SUPERSEDED, /* only in the wait of a publish (rollout/verdict.h) */
    STANDING_LATE,
    STANDING_ABSENT,
    STANDING_HELD, /* by a rollout; only in a survey (survey.h) */
    STANDING_APPLIED,
    STANDING_COUNT
};

/* The latest that is known about a host. */
struct presence {
    const struct report_entry *entry;   /* NULL: no running member has seen it */
    const struct report_source *member; /* of entry; NULL: it was removed */
    bool is_connected;
    bool is_cloned;  /* two mounts have its key, and report to different members */
    int64_t seen_ms; /* or REPORT_NEVER */
    /* roster_view_host sets these, since they depend on the host's record. */
    enum fleet_stop stop; /* whether it has stopped cleanly */
    bool is_one_shot;     /* it runs "sync --once" */
    bool has_left;        /* no wait expects it: it is one-shot, or ephemeral and has stopped */
};

/* The last change of a host's prefix that the host must have. */
struct wanted_change {
    uint64_t cluster_id;
    kv_rev revision;
    bool is_bound; /* history does not reach back to the change: it is at or before revision */
};

bool report_source_is_silent(const struct report_source *source, int64_t now_ms);

/* members: the last page that was merged into table. The results borrow from both. */
struct presence presence_of_host(const struct report_table *table,
                                 const struct report_page *members, struct bytes id,
                                 int64_t now_ms);
struct presence presence_of_entry(const struct report_entry *entry,
                                  const struct report_page *members, int64_t now_ms);

/* Returns true if a host that is not connected may only be on its way to another member: no running
 * member has seen it leave, and a member has just started or fallen silent. */
bool presence_is_in_doubt(const struct presence *presence, const struct report_page *members,
                          int64_t now_ms);

enum stream_count { STREAMS_UNKNOWN, STREAMS_ONE_AT_MOST, STREAMS_SEVERAL };

/* Counts the open streams of a host. UNKNOWN: a running member has not sent its reports yet. */
enum stream_count presence_count_streams(const struct report_table *table,
                                         const struct report_page *members, struct bytes id,
                                         int64_t now_ms);

/* Returns why the host cannot count as applied, or "". */
const char *presence_problem(const struct presence *presence);

/* Returns the standing of a host. An absent host keeps the result that it has reported. FAILED:
 * --check has rejected a state that has the change, or --on-change or --probe has failed on one. */
enum standing standing_of(const struct presence *presence, const struct wanted_change *change);
/* Returns the failure for which standing_of is FAILED, for hook_failure_format; otherwise NULL. */
const struct hook_status *standing_failure(const struct presence *presence,
                                           const struct wanted_change *change);
/* Returns true if the host's copy has the change, whatever its command has done. */
bool presence_has_change(const struct presence *presence, const struct wanted_change *change);
const char *standing_name(enum standing standing);

#endif
