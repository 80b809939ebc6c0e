/* Decides what a host that has connected may get, and enrols it if it is new. A hello
 * that withdraws deletes its record instead, and refunds the use of its invitation.
 *
 * Invariants
 *   - The decision rests on a linearizable read, so a member that is behind admits no revoked host.
 *   - A known host costs one read, and one write a day or after a stored stop.
 *   - An enrolment spends one use, however often it is repeated. A withdrawal refunds one. Those of
 *     different hosts do not conflict.
 *   - An ephemeral invitation that is used up still enrols the successor of an absent host: one
 *     with the same name and folder. The removal of its predecessor repays that use.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_ENROLMENT_H
#define CLUSTER_FLEET_ENROLMENT_H

#include "cluster/fleet/fleet_txn.h"
#include "cluster/fleet/host_protocol.h"

struct enrolment {
    /* filled in by the caller; all else is zeroed */
    struct kv *kv;
    struct member_key id;
    struct host_hello hello;
    char address[FLEET_ADDRESS_SIZE];
    kv_time now;
    bool may_rename; /* otherwise a known host keeps its record if hello has another name */
    bool is_one_shot;
    bool needs_own_invitation; /* the rank is too high for earlier ones (cluster_choice.h) */
    kv_rev withdrawn_revision; /* a withdrawal leaves a record with another mod revision; 0: any */
    /* Returns true if a host is connected to any member. A withdrawal does not need it. */
    bool (*is_connected)(struct enrolment *enrolment, const struct member_key *id);
    /* If set, nothing is admitted: the record is read into host, and gets the stop that this
     * returns, with ret_run. That needs only kv, id and done. */
    enum fleet_stop (*find_stop)(struct enrolment *enrolment, struct fleet_last_run *ret_run);
    /* Runs once, later. DENIED: the cluster refuses the host. Otherwise the errors of the kv. */
    void (*done)(struct enrolment *enrolment, enum err_code code);

    /* the result */
    struct err err;
    bool is_declined;        /* with DENIED: because of its rank */
    bool ignores_invitation; /* a known host has presented one for another prefix */
    struct fleet_host host;
    kv_rev revision; /* at which host was its record */

    /* private */
    struct kv_request request;
    struct fleet_txn txn;
    struct buf prefix;
    const char *refusal; /* why its invitation cannot be used */
    char key[FLEET_RECORD_KEY_SIZE], end[FLEET_RECORD_KEY_SIZE];
    uint8_t hash[INVITATION_HASH_SIZE];
    kv_rev host_revision, revocation_revision; /* of their last changes; 0: there is none */
    bool is_known, is_successor, is_canceled;
    unsigned attempts;
};

void enrolment_start(struct enrolment *enrolment);
/* done still runs. */
void enrolment_cancel(struct enrolment *enrolment);
/* After done. */
void enrolment_release(struct enrolment *enrolment);

/* Adds the refund of one use to txn, which can have only one. invitation is NULL if it is gone. */
void enrolment_add_refund(struct fleet_txn *txn, const struct kv_item *invitation);

#endif
