/* Publishing credentials, from LEVEL_GENERATIONS on. A publisher is a machine that is no member,
 * and publishes below one prefix over the hosts' port (cluster/fleet/README.md).
 *
 *     .concordfs/fleet/publisher/ID    the credential (schema/fleet.proto); deleting it revokes it
 *     .concordfs/fleet/receipts/ID     its last changes; only apply writes them
 *
 * Release 0.3 reads neither, so it never takes a credential for an invitation.
 *
 * Pure. Decoders return false for malformed input, and borrow from it.
 */
#ifndef MVCC_HISTORY_PUBLISHER_H
#define MVCC_HISTORY_PUBLISHER_H

#include "proto/fleet_range.h"
#include "proto/history.h"

#define PUBLISHER_PREFIX KV_FLEET_PREFIX "publisher/"
#define PUBLISHER_RECEIPTS_PREFIX KV_FLEET_PREFIX "receipts/"
#define PUBLISHER_KEY_SIZE 64
#define PUBLISHER_HASH_SIZE 32
#define PUBLISHER_NAME_SIZE 65 /* with the NUL */
#define PUBLISHER_LEASE_MAX_S 60
#define PUBLISHER_RECEIPTS_MAX 60 /* so that they are an inline value */
#define PUBLISHER_REFUSED_TEXT                                                                     \
    "the credential is unknown or was revoked: create a new one with \"concordfs host invite "     \
    "--publish\""

struct publisher {
    uint8_t hash[PUBLISHER_HASH_SIZE]; /* of its secret */
    char name[PUBLISHER_NAME_SIZE];
    struct bytes prefix; /* ends in '/' */
    kv_time expires;     /* 0: never */
    bool is_read_only;   /* from LEVEL_READ_ONLY on */
};

/* Returns the id of the credential with this hash. It is printed as 16 hexadecimal digits. */
uint64_t publisher_id(const uint8_t hash[PUBLISHER_HASH_SIZE]);
/* prefix is one of the two above. The result borrows from space. */
struct bytes publisher_key(const char *prefix, uint64_t id, char space[PUBLISHER_KEY_SIZE]);
void publisher_encode(const struct publisher *publisher, struct buf *ret);
bool publisher_decode(struct bytes from, struct publisher *ret) MUST_USE;
/* Decodes a stored credential, which is empty if there is none. DENIED: it is not valid now. */
enum err_code publisher_load(struct bytes stored, kv_time now, struct publisher *ret,
                             struct err *err) MUST_USE;

/* ---- what it may touch ---- */

/* Returns true if the file or folder at key is below the prefix, or is the prefix's own folder. A
 * file with the name of that folder is outside. */
bool publisher_covers(const struct publisher *publisher, struct bytes key, bool is_directory);
bool publisher_covers_scope(const struct publisher *publisher, const struct history_scope *scope);
/* Returns true if prefix, which is empty or ends in '/', is at, above or below the publisher's. */
bool publisher_overlaps(const struct publisher *publisher, struct bytes prefix);
/* Errors: DENIED if the credential is read-only. */
enum err_code publisher_check_write(const struct publisher *publisher, struct err *err) MUST_USE;
/* Returns DENIED, with a text that names key and the prefix. */
enum err_code publisher_refuse_key(const struct publisher *publisher, struct bytes key,
                                   struct err *err);

/* The ids of a publisher's leases and pieces begin with bits of its own id, so it cannot take an id
 * that a mount is about to use. publisher_number makes such an id from a random number. It is
 * positive, and leaves enough ids above it for any publish to count up from it.
 * publisher_has_number returns true if number has the bits of the publisher id. */
uint64_t publisher_number(uint64_t id, uint64_t random);
bool publisher_has_number(uint64_t id, uint64_t number);

/* ---- receipts ----
 *
 * Each change of a publisher has a random token. Apply stores it with the revision that the change
 * has made, and ignores a change whose token it has. The encoding is token and revision as 8 bytes
 * each, little endian, oldest first. */

/* Returns the revision that token has made, or 0. */
kv_rev receipts_find(struct bytes receipts, uint64_t token);
bool receipts_have_revision(struct bytes receipts, kv_rev revision);
/* Returns false if the receipt of a revision after since may have been dropped. */
bool receipts_are_complete(struct bytes receipts, kv_rev since);
/* Appends receipts and the new one to ret, without the oldest if they are too many. */
void receipts_add(struct bytes receipts, uint64_t token, kv_rev revision, struct buf *ret);

#endif
