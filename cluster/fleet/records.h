/* What a cluster stores about its client mounts: keys below KV_FLEET_PREFIX.
 *
 *     adoption         the last "host adopt"
 *     erased/PREFIX    the last erasure that concerns the sync clients of that prefix
 *     expired/ID, refused/ID       see lockout.h
 *     host/ID          an enrolled host. A machine with several client mounts is several hosts
 *     invitation/ID    its version counts the uses, so that enrolments never conflict
 *     invitation/ID/refunds   its version counts the uses that were returned (enrolment.h)
 *     key              the fleet key, which members prove to hosts
 *     member/ID        the addresses at which hosts reach that member
 *     mount/ID         the prefix of that member's own mount, if it has --on-change
 *     publisher/ID, receipts/ID    see mvcc/history/publisher.h
 *     retry            the last "host retry". Members act when it is written
 *     revoked/ID       a host that must not return with the invitation that it has
 *
 * A group is only a name in the records of hosts and invitations. proto/schema/fleet.proto defines
 * the values. Decoders return false for malformed input, and what they return borrows from it.
 *
 * Only the member itself, and root or its user on the local socket, can read these keys, with a
 * range that begins with KV_FLEET_PREFIX.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_RECORDS_H
#define CLUSTER_FLEET_RECORDS_H

#include "cluster/membership/member_key.h"
#include "cluster/net/key_tls.h"
#include "proto/feed.h"
#include "proto/fleet_range.h"

#define FLEET_ADOPTION_KEY KV_FLEET_PREFIX "adoption"
#define FLEET_ERASED_PREFIX KV_FLEET_PREFIX "erased/"
#define FLEET_ERASED_END KV_FLEET_PREFIX "erased0"
#define FLEET_EXPIRED_PREFIX KV_FLEET_PREFIX "expired/"
#define FLEET_HOST_PREFIX KV_FLEET_PREFIX "host/"
#define FLEET_HOST_END KV_FLEET_PREFIX "host0"
#define FLEET_INVITATION_PREFIX KV_FLEET_PREFIX "invitation/"
#define FLEET_KEY_KEY KV_FLEET_PREFIX "key"
#define FLEET_MEMBER_PREFIX KV_FLEET_PREFIX "member/"
#define FLEET_MOUNT_PREFIX KV_FLEET_PREFIX "mount/"
#define FLEET_MOUNT_END KV_FLEET_PREFIX "mount0"
#define FLEET_REFUSED_PREFIX KV_FLEET_PREFIX "refused/"
#define FLEET_REFUSED_END KV_FLEET_PREFIX "refused0"
#define FLEET_RETRY_KEY KV_FLEET_PREFIX "retry"
#define FLEET_REVOKED_PREFIX KV_FLEET_PREFIX "revoked/"
#define FLEET_RECORD_KEY_SIZE 64

#define FLEET_NAME_SIZE 65 /* of hosts and groups, with the NUL */
#define FLEET_MOUNTPOINT_SIZE 256
#define FLEET_SOURCE_SIZE 256
#define FLEET_ADDRESS_SIZE 64
#define FLEET_MACHINE_SIZE 16
#define FLEET_DAY_NS (INT64_C(86400) * 1000 * 1000 * 1000)
#define FLEET_ABSENCE_MAX_NS (30 * FLEET_DAY_NS)

/* Returns true for 1 to 64 letters, digits, '.', '-' and '_', of which the first is no '-'. */
bool fleet_name_is_valid(struct bytes name);
/* Copies name, or returns false if it is not valid. */
bool fleet_name_copy(struct bytes name, char ret[FLEET_NAME_SIZE]) MUST_USE;

/* How the last run of a host has ended. These numbers are stored. */
enum fleet_stop {
    FLEET_STOP_NONE, /* it runs, or has vanished */
    FLEET_STOP_CLEAN,
    FLEET_STOP_GOODBYE, /* as CLEAN; only releases up to 1.2 store it */
};

/* What the last report of a host that has stopped cleanly has told. It is only displayed. Members
 * up to 2.0 store zeros. */
struct fleet_last_run {
    kv_time ended;
    uint64_t cluster_id;
    kv_rev applied; /* the host has applied all changes of its prefix up to this one; or 0 */
};

/* What a host says that it is. These numbers are sent and stored. */
enum fleet_kind {
    FLEET_KIND_UNKNOWN, /* the host, or the member that wrote its record, is of 0.7 or older */
    FLEET_KIND_MOUNT,
    FLEET_KIND_SYNC,
};

/* The source of a mount without -o prefix=. Mounts up to 1.2 send "", whatever they show. */
#define FLEET_SOURCE_WHOLE "."

struct fleet_role {
    enum fleet_kind kind;
    char source[FLEET_SOURCE_SIZE]; /* -o prefix=, FLEET_SOURCE_WHOLE or ""; untrusted */
};

/* Reads the fields of a message. A kind that a later release adds is unknown. */
bool fleet_role_decode(uint64_t kind, struct bytes source, struct fleet_role *ret) MUST_USE;

struct fleet_host {
    struct member_key id;       /* the fingerprint of its key; the only unique field */
    char name[FLEET_NAME_SIZE]; /* chosen by the host */
    char group[FLEET_NAME_SIZE];
    char mountpoint[FLEET_MOUNTPOINT_SIZE]; /* untrusted text */
    char address[FLEET_ADDRESS_SIZE]; /* from which it was connected, without the port; or "" */
    struct bytes prefix;
    uint8_t machine[FLEET_MACHINE_SIZE]; /* a hash of its machine id; zeros: it has none */
    uint64_t invitation;
    uint64_t rights; /* beyond reading its prefix; none is defined */
    kv_time enrolled;
    kv_time seen;                   /* it was connected then; renewed once a day */
    bool is_ephemeral;              /* as its invitation */
    bool is_one_shot;               /* as in the report with which it last connected */
    enum fleet_stop stop;           /* how its last run has ended; stored by departures.h */
    struct fleet_last_run last_run; /* is stored only with a stop */
    struct fleet_role role;
};

/* Returns the folder that a host shows or installs, as far as its record tells. */
struct bytes fleet_host_source(const struct fleet_host *host);

/* prefix is that of enrolled, expired, refused or revoked hosts. The result borrows from space. */
struct bytes fleet_host_key(const char *prefix, const struct member_key *id,
                            char space[FLEET_RECORD_KEY_SIZE]);
/* Returns false if key is not below FLEET_HOST_PREFIX, or has no id. */
bool fleet_host_id(struct bytes key, struct member_key *ret) MUST_USE;
void fleet_host_encode(const struct fleet_host *host, struct buf *ret);
bool fleet_host_decode(const struct kv_item *item, struct fleet_host *ret) MUST_USE;
/* As fleet_host_decode, for a key below another prefix than FLEET_HOST_PREFIX. */
bool fleet_host_decode_below(const char *prefix, const struct kv_item *item,
                             struct fleet_host *ret) MUST_USE;

struct fleet_invitation {
    uint8_t hash[INVITATION_HASH_SIZE]; /* of its secret */
    char group[FLEET_NAME_SIZE];
    struct bytes prefix;
    int64_t uses;
    int64_t used;     /* not encoded; includes the refunds */
    int64_t refunded; /* not encoded; host_admin_walk_invitations moves the refunds here */
    kv_time expires;
    bool is_ephemeral; /* its hosts are removed after a short absence */
};

/* Returns the id of the invitation with this hash. It is printed as 16 hexadecimal digits. */
uint64_t fleet_invitation_id(const uint8_t hash[INVITATION_HASH_SIZE]);
/* prefix is that of invitations, members or mounts. The result borrows from space. */
struct bytes fleet_numbered_key(const char *prefix, uint64_t id, char space[FLEET_RECORD_KEY_SIZE]);
void fleet_invitation_encode(const struct fleet_invitation *invitation, struct buf *ret);
bool fleet_invitation_decode(const struct kv_item *item, struct fleet_invitation *ret) MUST_USE;

/* The key follows that of the invitation immediately. The result borrows from space. */
struct bytes fleet_refunds_key(uint64_t invitation, char space[FLEET_RECORD_KEY_SIZE]);
/* expires is that of the invitation. */
void fleet_refunds_encode(kv_time expires, struct buf *ret);
/* Returns false also if item has another kind of key. */
bool fleet_refunds_decode(const struct kv_item *item, kv_time *ret_expires) MUST_USE;

/* The command stores it before it erases anything, so that an interruption cannot lose it. */
struct fleet_erasure {
    struct bytes prefix; /* the end of the key */
    kv_rev announced;    /* the mod revision of the key */
    kv_rev superseding;  /* the value: this revision has superseded all that is erased */
};

void fleet_erasure_encode(kv_rev superseding, struct buf *ret);
/* Returns false also if item has another kind of key. */
bool fleet_erasure_decode(const struct kv_item *item, struct fleet_erasure *ret) MUST_USE;
/* Returns that of prefix, or zeros. erasures is an array in the order of their keys. */
struct fleet_erasure fleet_erasure_find(struct bytes erasures, struct bytes prefix);

/* Selects hosts by both fields. */
struct fleet_retry {
    struct member_key host;      /* zeros: any */
    char group[FLEET_NAME_SIZE]; /* "": any */
};

bool fleet_retry_selects(const struct fleet_retry *retry, const struct member_key *id,
                         const char *group);
void fleet_retry_encode(const struct fleet_retry *retry, struct buf *ret);
bool fleet_retry_decode(struct bytes from, struct fleet_retry *ret) MUST_USE;

struct fleet_revocation {
    uint64_t invitation;
    kv_time expires; /* not before that invitation */
};

void fleet_revocation_encode(const struct fleet_revocation *revocation, struct buf *ret);
bool fleet_revocation_decode(struct bytes from, struct fleet_revocation *ret) MUST_USE;

struct fleet_adoption {
    uint64_t cluster_id; /* a restored backup has the record of another cluster */
    kv_time time;
};

void fleet_adoption_encode(const struct fleet_adoption *adoption, struct buf *ret);
bool fleet_adoption_decode(struct bytes from, struct fleet_adoption *ret) MUST_USE;

struct fleet_key {
    struct key_secret current;
    struct key_secret next; /* hosts accept it too, so that it can replace current */
    bool has_next;
};

void fleet_key_encode(const struct fleet_key *key, struct buf *ret);
bool fleet_key_decode(struct bytes from, struct fleet_key *ret) MUST_USE;

struct fleet_member {
    uint64_t id;
    struct bytes addresses; /* HOST:PORT,... */
    bool has_open_clients;  /* its client port requires neither a certificate nor a login */
};

void fleet_member_encode(const struct fleet_member *member, struct buf *ret);
bool fleet_member_decode(struct bytes from, struct fleet_member *ret) MUST_USE;

/* The records of other members are stale. */
bool fleet_has_member(const struct kv_status *status, uint64_t id);

struct fleet_mount {
    uint64_t member_id;
    struct bytes prefix;
};

void fleet_mount_encode(const struct fleet_mount *mount, struct buf *ret);
bool fleet_mount_decode(struct bytes from, struct fleet_mount *ret) MUST_USE;

#endif
