/* A view of the whole fleet, through the socket of any member: the enrolled hosts, the changes of
 * their prefixes, and the reports of all members (cluster/fleet/reports.h).
 *
 *     survey_open;  survey_poll until survey_is_complete, or for longer;  survey_free
 *
 * A poll transfers only the reports that have changed. It needs root or the member's user. Blocks.
 */
#ifndef CLUSTER_COMMAND_SURVEY_H
#define CLUSTER_COMMAND_SURVEY_H

#include "cluster/client/client.h"
#include "cluster/fleet/rollout/verdict.h"

#define SURVEY_POLL_MS 20

/* A rollout has confirmed folder up to a revision. */
struct survey_settled {
    struct bytes folder;
    kv_rev through;
};

struct survey_options {
    const char *group;     /* NULL: all; borrowed */
    kv_rev revision;       /* later changes are not looked at; 0: the newest */
    bool only_changed;     /* only hosts whose prefix that very revision has changed */
    uint32_t change_limit; /* of each prefix, 1 or more */
    /* Only hosts whose prefix contains this folder or lies in it. NULL: all; borrowed. */
    const struct history_scope *folder;
    /* Leaves out the client mounts of these folders, unless their prefix changed later. Borrowed.
     */
    const struct survey_settled *settled;
    size_t settled_count;
};

struct survey_prefix {
    struct hash_link by_key;
    struct bytes key;
    struct judged_prefix judged;   /* its last change */
    struct history_point *changes; /* newest first */
    size_t change_count;
    /* Private to survey_find_later_change: the prefix has no change after the survey's revision up
     * to unchanged_through, and has one at changed_at (0: none is known). */
    kv_rev unchanged_through, changed_at;
};

struct survey_host {
    struct fleet_host record; /* of a member's mount: name, group and prefix */
    uint64_t member_id;       /* of a member's mount; otherwise 0 */
    struct survey_prefix *prefix;
    kv_rev written; /* the last change of its record */
    kv_time written_time;
    bool is_locked_out; /* see survey_add_locked_out */
    bool may_reconnect; /* it is absent, but presence_is_in_doubt; see survey_prepare_list */
    /* Each poll sets these: the latest report of the host, and how far it is with the change
     * (cluster/fleet/standing.h). */
    struct presence presence;
    enum standing standing;
    enum way_back_place way_back;
    /* These are set by the caller. */
    bool is_ignored;
    kv_rev later_revision; /* a change that it has in addition, or that supersedes the wanted one */
};

struct survey {
    struct client *client;
    struct survey_options options; /* with the revision that is used */
    struct survey_host *hosts;     /* callers may reorder them */
    size_t host_count, host_capacity;
    struct report_page members;
    struct rollout_overview rollouts; /* as of a recent poll */
    /* These list the hosts in their order at the last poll. */
    struct roster_view view;
    struct judged_change change;
    struct verdict verdict;
    kv_time polled; /* view.now_ms by the wall clock */

    /* private */
    struct report_table reports;
    struct hash_table prefixes;
    int64_t rollouts_due_ms;
    struct roster_host *viewed;          /* view.hosts */
    const struct judged_prefix **judged; /* change.prefixes */
    struct buf mounts;                   /* struct fleet_mount: as stored */
    struct arena arena;
};

/* Free *ret in any case. Errors:
 *   COMPACTED, FUTURE  the revision
 *   NOT_CAPABLE        the server is remote
 *   DENIED, and those of client_call */
enum err_code survey_open(struct survey **ret, struct client *client,
                          const struct survey_options *options, struct err *err) MUST_USE;
void survey_free(struct survey *survey); /* accepts NULL */
/* Does not wait for other members. Members' mounts come and go with their reports. */
enum err_code survey_poll(struct survey *survey, struct err *err) MUST_USE;
/* The two halves of survey_poll. Between them, the caller may set the successors of prefixes. */
enum err_code survey_fetch(struct survey *survey, struct err *err) MUST_USE;
void survey_judge(struct survey *survey);
/* Polls until survey_is_complete. */
enum err_code survey_complete(struct survey *survey, struct err *err) MUST_USE;
/* Adds the hosts that are locked out (cluster/fleet/lockout.h), as absent ones. Call it after the
 * last poll and the last use of view.hosts. */
enum err_code survey_add_locked_out(struct survey *survey, struct err *err) MUST_USE;
/* Adapts the standings to a list of the hosts' condition, and sets may_reconnect. A host that a
 * rollout holds back counts as failed if its hooks fail with the files that it has. One whose last
 * report is lost is judged by the stop in its record. Call it after the last poll. */
void survey_prepare_list(struct survey *survey);
/* Returns true once each member has responded since the survey began, or counts as silent. */
bool survey_is_complete(const struct survey *survey);
/* Returns when the host was last seen; 0: never. After members have restarted, that is only known
 * to a day, unless it has stopped cleanly. */
kv_time survey_last_seen(const struct survey *survey, const struct survey_host *host);
/* Returns a change of the host's prefix after the survey's revision that was part of the state with
 * which the host has succeeded; 0 if there is none, or history does not tell. */
kv_rev survey_find_later_change(struct survey *survey, const struct survey_host *host);
/* Sorts the hosts by standing, then those on a way back first, and then by name. */
void survey_sort(struct survey *survey);

#endif
