/* The line that "concordfs host invite" prints and "mount --join" reads:
 *
 *     concordfs-host-invitation/1/GROUP/SECRET/KEY,KEY/HOST:PORT,HOST:PORT/CHECKSUM
 *
 * KEY is a fingerprint of the fleet key. GROUP is for people: the cluster's record decides.
 * A publishing credential has "publish1" in place of the version 1, which release 0.3 refuses.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_HOST_INVITATION_H
#define CLUSTER_FLEET_HOST_INVITATION_H

#include "cluster/fleet/records.h"
#include "cluster/membership/membership.h"

#define HOST_INVITATION_WORD "concordfs-host-invitation"
#define HOST_INVITATION_SECRET_SIZE 16
#define FLEET_ADDRESSES_MAX 32
#define FLEET_KEYS_MAX 2

/* Where a host finds the members, and which keys it accepts from them. */
struct fleet_directory {
    struct member_key keys[FLEET_KEYS_MAX];
    size_t key_count;
    char addresses[FLEET_ADDRESSES_MAX][MEMBER_ADDRESS_SIZE];
    size_t address_count;
};

/* Adds the addresses of a list with commas, unless they are there or it is full. Returns false if
 * one is invalid. */
bool fleet_directory_add(struct fleet_directory *directory, struct bytes list);
void fleet_directory_set_keys(struct fleet_directory *directory, const struct fleet_key *key);
bool fleet_directory_has_key(const struct fleet_directory *directory, const struct member_key *key);
/* The text is "KEY,KEY/HOST:PORT,HOST:PORT". It has at least one key. */
void fleet_directory_format(const struct fleet_directory *directory, struct buf *ret);
bool fleet_directory_parse(struct bytes text, struct fleet_directory *ret) MUST_USE;

struct host_invitation {
    bool is_for_publisher;
    char group[FLEET_NAME_SIZE];
    uint8_t secret[HOST_INVITATION_SECRET_SIZE];
    struct fleet_directory directory;
};

void host_invitation_format(const struct host_invitation *invitation, struct buf *ret);
/* Returns true if text has an invitation for a host, even a damaged one. */
bool host_invitation_is_meant(struct bytes text);
/* Reads the invitation in text, and ignores what surrounds it. INVALID: there is none, a damaged
 * one, or several different ones. */
enum err_code host_invitation_parse(struct bytes text, struct host_invitation *ret,
                                    struct err *err) MUST_USE;
/* The same for a publishing credential. Each refuses the other kind. */
enum err_code publish_credential_parse(struct bytes text, struct host_invitation *ret,
                                       struct err *err) MUST_USE;

#endif
