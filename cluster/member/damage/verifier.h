/* Runs "concordfs verify" on all members, and tells the others while this one is damaged.
 *
 *     VERIFY    token (8)
 *     REPORT    token (8; 0: unrequested), state (1), percent (1), any damage is known (1), text
 *
 * A token is a number that identifies one run of the command. The command polls one member, which
 * passes each poll on to its peers. A member that sees a new token from a peer starts a check, and
 * responds to each poll with its state. So lost frames and restarts need no timer, and nothing is
 * stored.
 *
 * Invariant: a member reports INTACT only after a check that began after it first saw the token, or
 * after it has received a store since then.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_VERIFIER_H
#define CLUSTER_VERIFIER_H

#include "cluster/member/damage/store_check.h"
#include "cluster/member/damage/store_repair.h"
#include "proto/verify.h"

#define VERIFIER_TOKENS 8 /* commands at a time */

struct verify_report {
    uint64_t token;
    enum verify_state state;
    unsigned percent;
    bool has_damage;
    char text[ERR_TEXT_SIZE];
};

struct verifier_member {
    raft_id id;
    int64_t damaged_until_ns;    /* its last report of damage counts until then */
    struct verify_report report; /* its last response to this member */
    /* The token of its last request to this member, and the number of the check that this has
     * started (store_check_request). */
    uint64_t token, check;
    /* This member's counts of repairs at that time, so that a report names only the later ones. */
    uint64_t repaired_values, repaired_stores;
};

struct verifier {
    struct common *common;
    struct store_check *checker;
    struct store_repair *repair;

    struct verifier_member *members; /* added on first use; includes this member */
    size_t count;
    /* The tokens of recent commands, the newest first. All commands share the check of the
     * newest. */
    uint64_t tokens[VERIFIER_TOKENS];
    int64_t began_ns;     /* when the newest token first arrived */
    bool has_told_damage; /* in the last unrequested report */
    int64_t tell_ns;      /* when that report is repeated, while the damage lasts */
};

extern const struct part_ops verifier_part;

/* Starts a verification of all members if token, which is not 0, is new. Appends the state of each
 * member to ret (proto/verify.h). */
void verifier_poll(struct verifier *verifier, uint64_t token, struct buf *ret);
/* Returns true if that peer has recently reported damage. */
bool verifier_is_damaged(const struct verifier *verifier, raft_id id);
/* Returns false if from is malformed. Pure. */
bool verify_report_decode(struct bytes from, struct verify_report *ret);

#endif
