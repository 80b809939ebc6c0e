/* What the actions of "concordfs host" share: options, and access to the records. */
#ifndef CLUSTER_COMMAND_HOST_ADMIN_H
#define CLUSTER_COMMAND_HOST_ADMIN_H

#include "cluster/client/client.h"
#include "cluster/command/arguments/flags.h"
#include "cluster/fleet/fleet_txn.h"
#include "cluster/fleet/records.h"

struct survey;
struct survey_host;

struct host_admin {
    /* The options; fleet/cmd_host.c has their table. */
    const char *prefix, *uses, *ttl, *group, *invitation; /* NULL: not given */
    const char *absent;
    bool finishes, is_json;
    bool is_long, includes_hosts, keeps_invitation, selects_all;
    bool publishes, is_read_only, forces, is_ephemeral;
    const char *word; /* the operand after the action, such as a host or group; NULL: none */
    struct flags flags;
    struct client client;
    struct socket_response response; /* of the last request */
    struct err err;
};

/* Prints admin->err unless code is OK, and returns the exit status. */
int host_admin_finish(struct host_admin *admin, enum err_code code);

/* Opens admin->client, unless it is open. The functions below call it. */
enum err_code host_admin_connect(struct host_admin *admin) MUST_USE;
/* Runs and releases txn. CONFLICT: a comparison has failed. */
enum err_code host_admin_commit(struct host_admin *admin, struct fleet_txn *txn) MUST_USE;
/* Commits txn only if it has more than count operations. Call it after each record to split a large
 * change into several transactions. */
enum err_code host_admin_commit_above(struct host_admin *admin, struct fleet_txn *txn,
                                      size_t count) MUST_USE;
/* Reads one record with its times. It lives until the next call. *ret is NULL if there is none. */
enum err_code host_admin_get(struct host_admin *admin, const char *key,
                             const struct kv_item **ret) MUST_USE;
/* Calls each for all records below prefix. */
enum err_code host_admin_walk(struct host_admin *admin, const char *prefix,
                              enum err_code (*each)(void *context, const struct kv_item *item),
                              void *context) MUST_USE;
/* Calls each for all invitations, in the order of their ids. Uses that were returned to an
 * invitation are in record->refunded, and not in record->used. */
enum err_code host_admin_walk_invitations(struct host_admin *admin,
                                          void (*each)(void *context,
                                                       const struct fleet_invitation *record),
                                          void *context) MUST_USE;
/* Opens a survey, the records and reports of hosts (survey.h), for admin->group, and waits until it
 * is complete. Free *ret in any case. */
enum err_code host_admin_survey(struct host_admin *admin, struct survey **ret) MUST_USE;

/* Returns true if word is the host's name, or its id or at least the first 8 digits of that. */
bool host_admin_names(const char *word, const struct fleet_host *host);
/* Checks that admin->word is unambiguous: several hosts may match it only if they are mounts of one
 * machine. hosts has a struct fleet_host for each match; their prefixes are not read. Errors:
 * NOT_FOUND (no match), INVALID (ambiguous). */
enum err_code host_admin_require_machine(struct host_admin *admin,
                                         const struct buf *hosts) MUST_USE;
/* Returns true if host is a client mount that admin->word names. */
bool host_admin_selects(const struct host_admin *admin, const struct survey_host *host);
/* Applies host_admin_require_machine to the hosts of survey that host_admin_selects. */
enum err_code host_admin_check_selection(struct host_admin *admin,
                                         const struct survey *survey) MUST_USE;
/* Parses the id in admin->invitation; *ret is 0 without one. Returns the exit status. */
int host_admin_parse_invitation(const struct host_admin *admin, uint64_t *ret);

kv_time host_admin_now(void);
const char *host_admin_plural(size_t count); /* "" for 1, else "s" */

#endif
