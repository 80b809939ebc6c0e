/* What a client mount keeps in order to reach its cluster: a text file
 * (cluster/platform/textfile.h).
 *
 *     concordfs enrolment 1
 *     key HEX              its private key
 *     machine HEX          a hash of the machine id for which the key was generated
 *     invitation LINE      kept for clones of the folder, and for a return after a long absence
 *     name NAME            if one was given
 *     group NAME           these two from the last member that has accepted the host
 *     directory TEXT
 *     retired HEX          fingerprints of fleet keys that the cluster has replaced, newest first
 *     new invitation       no member has accepted the host since it got this invitation
 *     new key              no mount with this key has succeeded
 */
#ifndef CLUSTER_MIRROR_HOST_IDENTITY_H
#define CLUSTER_MIRROR_HOST_IDENTITY_H

#include "cluster/fleet/host_invitation.h"

#define HOST_RETIRED_KEYS_MAX 8

struct host_identity {
    struct key_secret key;
    uint8_t machine[FLEET_MACHINE_SIZE];
    struct host_invitation invitation;
    char name[FLEET_NAME_SIZE], group[FLEET_NAME_SIZE];
    struct fleet_directory learned; /* it has no key until a member has sent one */
    struct member_key retired[HOST_RETIRED_KEYS_MAX]; /* unused ones are zeros */
    bool has_new_invitation, has_new_key;
};

void host_identity_format(const struct host_identity *identity, struct buf *ret);
bool host_identity_parse(struct bytes text, struct host_identity *ret) MUST_USE;

/* Generates a key if identity has none, or belongs to another machine. */
void host_identity_claim(struct host_identity *identity, const uint8_t machine[FLEET_MACHINE_SIZE]);
/* Keeps the keys and addresses that were learned, unless the invitation has no key that this host
 * has ever known: then it may be for another cluster. */
void host_identity_invite(struct host_identity *identity, const struct host_invitation *invitation);
/* Stores what a member has sent. */
void host_identity_learn(struct host_identity *identity, const char *group,
                         const struct fleet_directory *directory);
bool host_identity_has_retired(const struct host_identity *identity, const struct member_key *key);

/* Hashes $CONCORDFS_MACHINE_ID or /etc/machine-id; zeros without either. */
void host_machine_get(uint8_t ret[FLEET_MACHINE_SIZE]);
/* The host name, as a valid name. */
void host_name_get(char ret[FLEET_NAME_SIZE]);

#endif
