/* The feeder (feeder.h) of a client mount of a concordfs cluster. It joins a mirror to a link
 * (member_link.h), and keeps the host's key, its invitation and the members' addresses in
 * DATA/enrolment.
 *
 * DATA/ignored-invitation identifies an invitation that a member has found to be for another
 * prefix. The members forget it when it expires, but the host goes on warning of it.
 *
 * A folder that was copied to a machine with another id gets a new key, and enrols again.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_MIRROR_MEMBER_FEEDER_H
#define CLUSTER_MIRROR_MEMBER_FEEDER_H

#include "cluster/mirror/feeder.h"

#define MEMBER_FEEDER_FILE "enrolment"

struct member_feeder_options {
    /* The text that --join names (cluster/fleet/host_invitation.h); empty: the stored one. Another
     * invitation replaces the stored one. The host keeps its key and its copy then. */
    struct bytes invitation;
    const char *name;       /* NULL: the one that was given before, or the host name */
    const char *mountpoint; /* for "host list" */
    bool is_sync;
    const char *source;               /* -o prefix=, or NULL */
    const struct mirror_state *shown; /* of the copy that the host presents */
    bool is_successor; /* it continues the last start, whose invitation may be unreadable by now */
};

/* Begins to connect, and does not wait for the network. context is copied. Errors:
 *   INVALID    the invitation or the name
 *   NOT_FOUND  there is no invitation, and none is stored
 *   CORRUPT    the file is damaged, and there is no invitation
 *   IO, NO_SPACE  a new folder's key could not be stored */
enum err_code member_feeder_open(struct feeder **ret, const struct feeder_context *context,
                                 const struct member_feeder_options *options,
                                 struct err *err) MUST_USE;
/* Returns true if a member has accepted the host of a data folder, and it has not withdrawn. Needs
 * no lock. */
bool member_feeder_is_enrolled(const char *data_path);

#endif
