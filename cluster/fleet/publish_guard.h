/* Decides what a publisher may request, and removes from responses what it may not see. A
 * publisher is a command with --join, whose credential is valid for one prefix. This is access
 * control, and unrelated to the guard of "publish --rollback" (rollout/guard.h).
 *
 * For each request, call publish_guard_admit. If the access needs the subject, submit that and call
 * publish_guard_take_subject. Then submit main, and filter its result. These requests are allowed:
 *
 *     range      a file in its prefix, or any attributes there; the files between two keys that
 *                begin with its prefix; the chunks and locks of a file, if the request names it as
 *                the subject; whether any lock exists; the hosts, members' mounts, rollouts and
 *                pauses that overlap its prefix, without a limit
 *     query      differences and changes in its prefix, without notes; the revision of a time; the
 *                contents and locks of files in its prefix
 *     status     the limits of a change, and the feature level
 *     member     the reports of those hosts and mounts
 *     txn, lease, change    as apply decides (mvcc/store/publishers.h), unless it is read-only
 *
 * A host's report may quote any file that it mounts. So its name and texts are hidden if it mounts
 * more than the prefix, and so are the texts of a rollout that has counted such a host, or whose
 * folder lies above the prefix. Of such a folder, the guard and the admitted hosts are left out.
 *
 * Everything else is refused, also what a later release adds.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_PUBLISH_GUARD_H
#define CLUSTER_FLEET_PUBLISH_GUARD_H

#include "cluster/fleet/publish_protocol.h"
#include "mvcc/history/publisher.h"

/* A range of files ends with the one that reaches this size, and then has "more". */
#define PUBLISH_GUARD_RANGE_BYTES (2 * (size_t)CLIENT_CHUNK_BYTES)

enum publish_guard_access {
    GUARD_FILE,  /* or a range of files */
    GUARD_PIECE, /* a chunk of the subject */
    GUARD_LOCKS, /* whether the subject has a lock */
    GUARD_ANY_LOCK,
    GUARD_RECORDS, /* of hosts, members' mounts and rollouts */
    GUARD_HISTORY,
    GUARD_STATUS,  /* it has no kv request */
    GUARD_REPORTS, /* its kv request reads the records of all hosts */
    GUARD_STAGING, /* a txn or lease, for an upload before the change */
    GUARD_CHANGE,
};

/* One request. The caller zeroes it, sets the first two fields, and submits the requests. */
struct publish_guard {
    const struct publisher *publisher;
    struct arena *arena;

    enum publish_guard_access access;
    struct kv_request subject; /* GUARD_PIECE, GUARD_LOCKS: looks up the file that is named */
    struct kv_request main;
    struct history_query query;
};

/* Fills in the rest of guard, which borrows from request. Errors: DENIED. */
enum err_code publish_guard_admit(struct publish_guard *guard,
                                  const struct publish_request *request, struct err *err) MUST_USE;
/* Completes guard->main after the subject was read. origin: kv_status.origin_id. Errors: DENIED. */
enum err_code publish_guard_take_subject(struct publish_guard *guard, uint64_t origin,
                                         struct err *err) MUST_USE;
/* Copies what the publisher may see of the result of guard->main. Not for status and reports. */
void publish_guard_filter(struct publish_guard *guard, struct socket_response *ret);

void publish_guard_status(const struct publish_guard *guard, const struct kv_status *status,
                          struct socket_response *ret);
/* Replaces ret by an opaque list of the hosts that the publisher may see, after GUARD_REPORTS. */
void publish_guard_list_hosts(const struct publish_guard *guard, struct buf *ret);
/* Appends a page of reports (report_table.h) without those of other hosts and mounts. */
void publish_guard_filter_reports(const struct publish_guard *guard, struct bytes hosts,
                                  struct bytes page, struct buf *ret);

/* For the publisher: returns true if a record that it has read has an id in place of the name. */
bool publish_guard_has_hidden(const struct fleet_host *shown);

#endif
