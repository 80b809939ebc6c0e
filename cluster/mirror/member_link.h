/* A host's end of the stream (cluster/fleet/host_protocol.h). It enrols, accepts only the fleet
 * key, tries all addresses, notices a silent member, and reconnects with jitter and back-off. It
 * needs neither a mirror nor a disk, so that one process can have many.
 *
 * While it waits for an adoption, it moves on to the next address after growing pauses.
 *
 * Callbacks never run inside a call of this header, and may call anything of it. Loop thread only.
 */
#ifndef CLUSTER_MIRROR_MEMBER_LINK_H
#define CLUSTER_MIRROR_MEMBER_LINK_H

#include "cluster/fleet/host_invitation.h"
#include "proto/host_report.h"

struct member_link;
struct uv_loop_s;

struct member_link_events {
    /* A stream begins. Returns where its feed has to start. */
    struct feed_position (*begin)(void *context);
    /* One message of the feed (proto/feed.h); borrowed. */
    void (*feed)(void *context, struct bytes message);
    /* The feed has ended, or an attempt has failed. is_last: all addresses have failed, or the
     * cluster has refused the host. The link keeps trying. An address that cannot be reached does
     * not hide the reason that another one has given. */
    void (*lost)(void *context, const struct err *why, bool is_last);
    /* A member has accepted the host, or has sent new addresses or keys. May be NULL. */
    void (*welcomed)(void *context, const char *group, const struct fleet_directory *directory);
    /* Before welcomed: the invitation is for another prefix, and has no effect. May be NULL. */
    void (*ignored)(void *context);
    /* An operator has run "host retry" on a member. May be NULL. */
    void (*retry)(void *context);
    /* Returns true if key was the fleet key once; for the text of an error. May be NULL. */
    bool (*is_retired)(void *context, const struct member_key *key);
};

struct member_link_options {
    struct uv_loop_s *loop;
    const struct host_invitation *invitation;
    const struct fleet_directory *learned; /* from welcomed, in an earlier run; may be NULL */
    /* Until a member has accepted the host, the invitation's addresses come before the learned
     * ones, and the keys of both are accepted. */
    bool has_new_invitation;
    bool shows_copy;                     /* as in host_hello */
    struct key_secret key;               /* the host's private key, from key_draw */
    uint8_t machine[FLEET_MACHINE_SIZE]; /* a hash of the machine id (host_machine_get) */
    struct fleet_role role;
    const char *name, *mountpoint;           /* name: fleet_name_is_valid */
    const struct member_link_events *events; /* static; all else is copied */
    void *context;
};

/* Begins to connect. */
struct member_link *member_link_new(const struct member_link_options *options);
/* Sends a report that is still due. No event follows. closed runs once, later; the link is freed
 * before. */
void member_link_close(struct member_link *link, void (*closed)(void *context), void *context);

/* Asks the cluster to undo the host's enrolment, on a new stream, and tries a few addresses for
 * that. No event follows but done, once and later. why is NULL if the host is no longer enrolled.
 * Close the link in done. */
void member_link_withdraw(struct member_link *link,
                          void (*done)(void *context, const struct err *why));
/* Returns true if a hello was sent and not refused, so that the host may be enrolled. */
bool member_link_has_greeted(const struct member_link *link);
/* Returns true if a new host has fallen back to a restored copy of the cluster, because it could
 * not reach the original (cluster/fleet/cluster_choice.h). */
bool member_link_uses_copy(const struct member_link *link);

/* Sends report if it differs from the last one, and again on each new stream. */
void member_link_report(struct member_link *link, const struct host_report *report);
/* Requests a PROGRESS with this barrier, on the current stream. */
void member_link_request_barrier(struct member_link *link, uint64_t barrier);
/* Stops or resumes reading. Messages that were read already still arrive. */
void member_link_pause(struct member_link *link, bool is_paused);
/* Ends the feed because the host cannot use it, without a call of lost. Reports are still sent. A
 * new stream begins after a pause, which is long for NO_SPACE and CONFLICT, or after an adoption.
 * It grows with each call, except for COMPACTED (mirror_feeder.failed). */
void member_link_suspend(struct member_link *link, enum err_code why);
/* Begins a new stream without a pause. */
void member_link_reconnect(struct member_link *link);
/* Returns the address of the member that has accepted the host, or NULL. */
const char *member_link_address(const struct member_link *link);

#endif
