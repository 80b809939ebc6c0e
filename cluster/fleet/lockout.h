/* Records of hosts that were removed for their absence (expiry.h), so that one that returns without
 * a valid invitation can be shown as locked out. Both have the value of a host's record.
 *
 *     expired/ID    it was removed. Nothing lists it
 *     refused/ID    it has also returned, and seen is its last attempt, to a day
 *
 * Invariants
 *   - Neither record grants anything, and no wait or rollout expects their hosts.
 *   - Only a peer that proves the key ID causes a write, at most once a day. Nothing of its hello
 *     is stored, so a stranger can neither add a record nor choose its text.
 *   - An enrolled host has neither record. An enrolment deletes them.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_LOCKOUT_H
#define CLUSTER_FLEET_LOCKOUT_H

#include "cluster/fleet/fleet_txn.h"
#include "cluster/fleet/records.h"
#include "proto/status_report.h"

/* How long each record is kept after its last write. */
#define LOCKOUT_EXPIRED_KEPT_NS (365 * FLEET_DAY_NS)
#define LOCKOUT_REFUSED_KEPT_NS (7 * FLEET_DAY_NS)

#define LOCKOUT_PROBLEM                                                                            \
    "locked out with old files after 30 days of absence; restart it with a new invitation "        \
    "(--join)"

#define LOCKOUT_OPS 2 /* that each of the next two functions adds to txn */

/* Stores a refused attempt of host, if its record expired/ID was last changed at mod_revision. */
void lockout_add_refusal(struct fleet_txn *txn, const struct fleet_host *host, kv_rev mod_revision);
/* Deletes both records of a host, if it has any. */
void lockout_add_removal(struct fleet_txn *txn, const struct member_key *id);

/* These report the number of locked-out hosts in records. They give no names, because every user
 * can read a status. */
void lockout_write_status(const struct kv_range_result *records, const struct status_writer *to);
void lockout_write_metric(const struct kv_range_result *records, struct buf *ret);

#endif
