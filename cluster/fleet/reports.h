/* Keeps the reports of hosts (proto/host_report.h) in a member's memory, with when and where each
 * host was last seen. Nothing is written to the log.
 *
 * Each member knows the hosts that have connected to it. While a command or a rollout polls a
 * member, that member fetches the changes of all other members' reports. Otherwise reports cause no
 * traffic.
 *
 * A member has one (member_reports in cluster/serve/loop_uv.h). No function calls back.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_REPORTS_H
#define CLUSTER_FLEET_REPORTS_H

#include "proto/host_report.h"

struct node;
struct range_follower;
struct reports;
struct roster_view;
struct report_entry;
struct report_page;
struct report_table;

/* One stream of a host. Embedded in its owner; zeroed memory is disconnected. */
struct reporter {
    const char *address; /* of the host, for reports_connect; may be NULL */
    struct buf prefix; /* of the host: set it after reports_connect; reports_disconnect frees it */
    struct report_entry *entry; /* private */
};

/* Borrows node, which must not turn after reports_free. */
struct reports *reports_new(struct node *node);
void reports_free(struct reports *reports); /* accepts NULL; does not use the node */

/* An authenticated host has subscribed. id has the bytes of fleet_host.id (records.h), and is
 * copied like group. This replaces an older reporter of the host, whose later calls are ignored. */
void reports_connect(struct reports *reports, struct reporter *reporter, struct bytes id,
                     const char *group);
/* report may be anything that the host has sent. */
void reports_update(struct reports *reports, struct reporter *reporter,
                    const struct host_report *report);
/* Call it before reporter is freed. Harmless when repeated. */
void reports_disconnect(struct reports *reports, struct reporter *reporter);
/* Drops the ended streams of a host whose record is gone. */
void reports_forget(struct reports *reports, struct bytes id);

/* Sets the report of this member's own mount, which has --on-change: before the node's first turn,
 * and whenever the status changes. Only hook and problem are needed; the member fills in the rest.
 * hook.last must reach each revision that changes the prefix, and once the command is started, be
 * at least the cluster's revision at the start of the mount. */
void reports_update_mount(struct reports *reports, struct bytes prefix,
                          const struct host_report *report);

/* Lets the metrics include the rollouts in keys, which is borrowed. To count the disconnected
 * hosts, the module calls survey, whose owner must then call reports_count_disconnected later. */
void reports_set_rollouts(struct reports *reports, const struct range_follower *keys,
                          void (*survey)(void *context), void *context);
/* This member listens for hosts, so its metrics count the disconnected ones. */
void reports_expect_hosts(struct reports *reports);
/* Updates the metric of disconnected hosts from view, which has the hosts of the whole cluster. */
void reports_count_disconnected(struct reports *reports, const struct roster_view *view);

/* Returns all reports that this member has, sets the sources of ret_members, and requests newer
 * reports from the other members. It does not wait for them. */
const struct report_table *reports_survey(struct reports *reports, struct report_page *ret_members);
/* Appends a page (report_table.h) with all members and the reports that have changed since the
 * cursor, and requests newer ones from the other members. It does not wait for them. */
void reports_poll(struct reports *reports, uint64_t epoch, uint64_t sequence, struct buf *ret);

#endif
