/* The line that "concordfs member invite" prints and --join reads. It contains the addresses and
 * key fingerprints of members, and the secret of an invitation (invitation.h).
 *
 *     concordfs-invitation/1/NAME/SECRET/HOST:PORT=KEY/HOST:PORT=KEY
 *
 * NAME is "-" if the invitation is valid for any name. SECRET and KEY are hexadecimal.
 *
 * Pure.
 */
#ifndef CLUSTER_TICKET_H
#define CLUSTER_TICKET_H

#include "cluster/membership/membership.h"

#define TICKET_WORD "concordfs-invitation"
#define TICKET_SECRET_SIZE 16
#define TICKET_DOORS_MAX 3 /* members that a joiner may ask; one that answers is enough */
#define TICKET_TEXT_MAX 2048

/* A parsed invitation. A "door" is a member that the joining host may contact. */
struct ticket {
    char name[MEMBER_NAME_SIZE]; /* "": any */
    uint8_t secret[TICKET_SECRET_SIZE];
    size_t count; /* 0: zeroed memory is no ticket */
    struct ticket_door {
        char address[MEMBER_ADDRESS_SIZE];
        struct member_key key;
    } doors[TICKET_DOORS_MAX];
};

/* Lists up to TICKET_DOORS_MAX members that can be reached, self first. Their keys are known. */
void ticket_add_doors(struct ticket *ticket, const struct membership *membership, raft_id self);
void ticket_format(const struct ticket *ticket, struct buf *ret);
/* Reads the invitation in text, and ignores what surrounds it, such as the greeting of a shell.
 * INVALID: there is none, only a part of one, or several different ones. */
enum err_code ticket_parse(struct bytes text, struct ticket *ret, struct err *err) MUST_USE;
/* Returns true if text begins like an invitation, even a damaged one. */
bool ticket_is_meant(const char *text);

#endif
