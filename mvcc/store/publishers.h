/* What apply lets a publishing credential (mvcc/history/publisher.h) do. It reads the credential at each
 * entry, so a request in flight changes nothing after a revocation.
 *
 *     lease     grant, renew and revoke its own, of at most PUBLISHER_LEASE_MAX_S
 *     txn       put pieces that never existed, with such a lease
 *     publish   a folder within its prefix, from pieces that it has staged
 *     restore   the state before one of its own changes, if nothing has changed since; or the
 *               base of that change's guard
 *     unguard   one of its own changes
 *
 * A read-only credential may do none of this. From LEVEL_PAUSES on, a publish is refused as a whole
 * if it changes anything in a paused folder (proto/rollout_pause.h); a restore is not.
 *
 * A publish keeps the owner and the extended attributes of what exists. What is new has the user
 * and group of a folder above it within the prefix, and no extended attributes but ACLs. A file
 * that it changes loses its set-ID bits and capabilities, from LEVEL_NARROWING on unless it only
 * loses permissions; a folder can only inherit set-group-ID.
 *
 * Threads: writer only. All functions can return IO and CORRUPT.
 */
#ifndef MVCC_STORE_PUBLISHERS_H
#define MVCC_STORE_PUBLISHERS_H

#include "mvcc/history/plan.h"
#include "mvcc/store/txn.h"
#include "proto/kv_pb.h"
#include "mvcc/history/publisher.h"

/* The publisher of an entry. It lives in the txn's arena. */
struct txn_publisher {
    struct kv_publisher claim; /* from the entry: the id, and the token of this change */
    struct publisher record;   /* the stored credential */
    struct bytes receipts;     /* token and revision of each of its recent changes */
};

/* Does nothing for an entry without a publisher. Otherwise it sets txn->publisher, makes txn
 * privileged, and names the credential in the note. DENIED; EXISTS (a piece); NOT_FOUND (a lease);
 * NO_SPACE. */
enum err_code publishers_admit(struct txn *txn, const struct entry_request *request,
                               struct err *err) MUST_USE;

/* The rest is for a change of txn->publisher. */

/* Returns true if an earlier entry has made this change. */
bool publishers_is_repeated(const struct txn *txn);
/* Checks each step, and completes or reduces its attributes as described above. DENIED; EXISTS (a
 * file has the name of the prefix's folder). */
enum err_code publishers_confine(struct txn *txn, const struct history_source *source,
                                 const struct history_change *change,
                                 struct history_plan *plan) MUST_USE;
/* Stores the receipt if txn has changed anything. */
enum err_code publishers_add_receipt(struct txn *txn, struct err *err) MUST_USE;

#endif
