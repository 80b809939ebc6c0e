/* Invitations. Each allows one host to join the cluster, once, within an hour.
 *
 * Invitations are replicated as part of the membership. The log contains only the hash of the
 * secret; the secret itself is in the line that "concordfs member invite" prints (ticket.h). Times
 * are taken from the leader's clock when it decides and are stored in the entries, so all members
 * reach the same result.
 *
 * A used invitation is kept until it expires, so that a second attempt is reported as a reuse.
 *
 * Pure.
 */
#ifndef CLUSTER_INVITATION_H
#define CLUSTER_INVITATION_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"
#include "proto/base/limits.h"
#include "proto/base/wire.h"

#define MEMBER_NAME_SIZE 64                 /* with the NUL; names are for people */
#define INVITATION_HASH_SIZE 32             /* SHA-256 */
#define INVITATION_MAX_NS (3600 * NS_PER_S) /* a person passes it on by hand */
#define INVITATIONS_MAX 64                  /* made within that time */

struct invitation {
    uint8_t hash[INVITATION_HASH_SIZE];
    char name[MEMBER_NAME_SIZE]; /* of the member that it is for; "": of any */
    uint64_t made_ns;
    bool is_used;
};

/* Zeroed memory has none. */
struct invitations {
    size_t count;
    struct invitation items[INVITATIONS_MAX]; /* oldest first */
};

/* The change that a log entry makes to the invitations. */
struct invitation_change {
    enum invitation_act {
        INVITATION_NONE,
        INVITATION_MAKE,
        INVITATION_USE,
        INVITATION_ACT_COUNT
    } act;
    uint64_t time_ns; /* of the leader */
    uint8_t hash[INVITATION_HASH_SIZE];
    char name[MEMBER_NAME_SIZE]; /* MAKE: whom it is for, or ""; USE: the joining member */
};

/* Checks that change is allowed. Errors:
 *   DENIED     USE: there is no such invitation (any more), it was used, it has expired, or it is
 *              for another name
 *   READ_ONLY  MAKE: INVITATIONS_MAX have not expired yet */
enum err_code invitations_check(const struct invitations *invitations,
                                const struct invitation_change *change, struct err *err) MUST_USE;
/* Returns true if the invitation with this hash is known and unused, even if it has expired. */
bool invitations_have_unused(const struct invitations *invitations,
                             const uint8_t hash[INVITATION_HASH_SIZE]);
/* Applies a change that invitations_check has accepted. MAKE also drops the expired invitations. */
void invitations_apply(struct invitations *invitations, const struct invitation_change *change);

/* These two append protobuf fields with that number: one for each invitation, or one for the change
 * unless it is INVITATION_NONE. */
void invitations_encode(const struct invitations *invitations, uint32_t number, struct buf *ret);
void invitation_change_encode(const struct invitation_change *change, uint32_t number,
                              struct buf *ret);
/* These two decode one such field; the first adds it to ret. They set cursor->failed if it is
 * malformed, or if ret is full. */
void invitations_take(struct cursor *cursor, const struct wire_field *field,
                      struct invitations *ret);
void invitation_change_take(struct cursor *cursor, const struct wire_field *field,
                            struct invitation_change *ret);

#endif
