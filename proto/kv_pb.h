/* Schema <-> structs: what a log entry holds, and what travels over a member's local socket. Implemented
 * in kv_pb.c and socket_pb.c.
 *
 * A log entry's payload: ENTRY_STAMP_SIZE bytes of stamp (little endian, ns since 1970; filled in by
 * the leader's node before the entry is stepped), then an EntryRequest (schema/kv.proto). An empty
 * payload is the entry the core makes at the start of a term.
 *
 * Stamps only grow, so they are wrong for as long as a clock was ahead. From LEVEL_TIMES on (proto/level.h) a
 * request also has the time that its changes get, which is the leader's clock wherever that is far from the stamp.
 *
 * Any thread; nothing here keeps state.
 */
#ifndef PROTO_KV_PB_H
#define PROTO_KV_PB_H

#include "proto/auth.h"
#include "proto/history.h"
#include "proto/kv.h"

#define ENTRY_STAMP_SIZE 8

enum entry_request_kind {
    ENTRY_TXN = 1,              /* put and delete_range are txns of one op in memory */
    ENTRY_COMPACT,              /* compact.revision */
    ENTRY_COMPACTED,            /* the walk up to compact.revision is done: freed bytes on every member */
    ENTRY_SESSION_OPEN,         /* number is the opener's nonce; the session's id is the entry's index */
    ENTRY_SESSION_CLOSE,        /* session */
    ENTRY_LEASE_GRANT,          /* lease.id, not 0, and lease.ttl_s */
    ENTRY_LEASE_RENEW,          /* lease.id */
    ENTRY_LEASE_REVOKE,         /* lease.id: a client ends it */
    ENTRY_LEASE_EXPIRE,         /* lease.id: the leader does, unless it was renewed after lease_renewed */
    ENTRY_ALARM,                /* alarm_raised: from here on what takes room is refused, or is not any more */
    ENTRY_AUTH,                 /* auth: users, roles, permissions, tokens */
    ENTRY_QUOTA,                /* default_quota: counts while no setting names one. From LEVEL_FILES on */
    ENTRY_CLIENT_ALARM,         /* alarm. From LEVEL_MOUNTS on */
    ENTRY_HISTORY,              /* change: a restore, or a pin. From LEVEL_MOUNTS on */
    ENTRY_BACKUP_SAVED,         /* its time is that of the last good backup. From LEVEL_BACKUPS on */
};

#define ENTRY_TIME_OPEN 1

struct entry_request {
    enum entry_request_kind kind;
    uint64_t session;           /* 0: none (opening one, the member's own entries) */
    uint64_t number;            /* of the request in its session */
    uint64_t lowest_open;       /* numbers below it were answered and may be forgotten */
    bool privileged;            /* may write inside the system range */
    bool has_client;            /* a client over the network asked: client. From LEVEL_ACCESS on, and so is ENTRY_AUTH */
    struct auth_client client;
    kv_time time;               /* of what it changes; 0: its stamp counts. ENTRY_TIME_OPEN until the leader knows it */
    union {
        struct kv_txn txn;
        struct kv_compact compact;
        struct kv_lease lease;
        struct auth_change auth;
        struct kv_alarm alarm;
        struct history_change change;
    };
    struct bytes author;        /* the start of the revision's note (author.h); empty: it gets none. From LEVEL_MOUNTS on */
    struct kv_publisher publisher;  /* from LEVEL_GENERATIONS on */
    uint64_t quota_base;        /* as the proposing member counts it (mvcc/index/quota.h). From LEVEL_HISTORY_SPACE on */
    uint64_t compacted_bytes;
    bool alarm_raised;
    uint64_t default_quota;
    uint64_t lease_owner;       /* kv_lease.owner of a grant, renewal or revocation. From LEVEL_MOUNTS on */
    uint64_t lease_renewed;     /* index of the entry that granted or renewed it last, as the leader saw */
};

/* A payload with the stamp slot zeroed; one reference. */
struct blob *entry_request_encode(const struct entry_request *request);
/* What is decoded borrows from payload and lives in arena. CORRUPT with a text: not a request of a
 * kind we know, nested deeper than TXN_DEPTH_MAX, more than 4 * TXN_OPS_MAX ops, a wire error. */
enum err_code entry_request_decode(struct bytes payload, struct arena *arena,
                                   struct entry_request *ret, struct err *err) MUST_USE;
/* Whether applying it may touch far more rows than its size says: it renames what lies below a key,
 * deletes or reads an interval, or ends a lease. For whoever decides where to apply it. False for what does not decode. */
bool entry_request_is_wide(struct bytes payload);
/* Returns true for HISTORY_ERASE, which must begin its batch (mvcc/store/store.h). It decodes nothing else. */
bool entry_request_erases(struct bytes payload);
kv_time entry_stamp(struct bytes payload);                      /* 0 when shorter than a stamp */
void entry_stamp_set(struct blob *payload, kv_time stamp);      /* before it is shared */
/* Likewise the time, where the request has one. time is not 0. */
void entry_time_set(struct blob *payload, kv_time time);

/* The local socket: SocketRequest and SocketResponse. */
enum socket_kind { SOCKET_RANGE = 1, SOCKET_TXN, SOCKET_COMPACT, SOCKET_STATUS, SOCKET_STOP,
                   SOCKET_MEMBER,
                   SOCKET_HISTORY_QUERY = 8, SOCKET_HISTORY_CHANGE,
                   /* Grants lease.id for unpublished pieces (pieces.h), or revokes it if lease.ttl_s is 0. */
                   SOCKET_LEASE,
                   SOCKET_MOUNT = 16 };

enum socket_mount_action { SOCKET_MOUNT_ADOPT = 1, SOCKET_MOUNT_RETRY, SOCKET_MOUNT_UPGRADE,
                           SOCKET_MOUNT_REMOUNT };

/* UPGRADE does not wait. Repeat it with the same token, also on a new connection, until it fails or
 * its text is this: */
#define SOCKET_UPGRADED "upgraded"
struct socket_mount {
    enum socket_mount_action action;
    uint64_t token;       /* UPGRADE: random, not 0. REMOUNT: 0 only checks. RETRY: 1 is --force */
    struct bytes program; /* UPGRADE: an absolute path. REMOUNT: the mount options */
};

enum socket_lease_use {
    SOCKET_LEASE_REPACK,
    SOCKET_LEASE_STAGE,         /* for a publish */
    SOCKET_LEASE_RENEW,         /* renews the lease of a publish instead of granting it */
};

/* After a grant for SOCKET_LEASE_REPACK, a member does not report that it is alone for so long, so its mount publishes its
 * locks. */
#define SOCKET_LEASE_LOCKS_S 60
/* The owner (struct kv_lease) of the leases of publishes. */
#define SOCKET_LEASE_STAGE_OWNER 1

enum socket_member_action {
    SOCKET_MEMBER_LIST = 1,
    SOCKET_MEMBER_ADD,          /* target is its name */
    SOCKET_MEMBER_REMOVE,
    SOCKET_MEMBER_PROMOTE,
    SOCKET_MEMBER_TRANSFER,
    SOCKET_MEMBER_INVITE,       /* target: the name that it is for, or "" */
    SOCKET_MEMBER_ENCRYPT,      /* target: accept, prefer, require, or "" to ask */
    SOCKET_MEMBER_KEY,          /* address: its key in hexadecimal */
    SOCKET_MEMBER_UPDATE,
    SOCKET_MEMBER_DEMOTE,
    SOCKET_MEMBER_REPORTS,      /* of hosts (cluster/fleet/reports.h). target: epoch and sequence, in hexadecimal */
    SOCKET_MEMBER_VERIFY,       /* target: a token in hexadecimal, the same in each poll (cluster/member/damage/verifier.h) */
};

#define SOCKET_WORD_SIZE 320    /* a name, an id or an address, with its NUL */

struct socket_member {
    enum socket_member_action action;
    char target[SOCKET_WORD_SIZE], address[SOCKET_WORD_SIZE];
    bool force;
};

struct socket_request {
    enum socket_kind kind;
    union {
        struct kv_range range;
        struct kv_txn txn;
        struct kv_compact compact;
        struct socket_member member;
        struct socket_mount mount;
        struct {
            struct kv_lease lease;
            enum socket_lease_use lease_use;
        };
        struct history_query query;
        struct history_change change;
    };
    struct bytes
        command; /* of STATUS: the SocketCommand that is about to change something, or empty */
    struct bytes subject;               /* of a range of pieces or locks: their file's key. Only publishers send it */
};

struct socket_response {
    enum socket_kind kind;
    enum err_code code;
    struct err err;                     /* when code is not OK */
    uint64_t cluster_id, member_id, raft_term;
    kv_rev revision;
    struct kv_op_result result;         /* RANGE and TXN; HISTORY_CHANGE as in kv.h */
    struct history_result history;      /* HISTORY_QUERY */
    struct bytes status;                /* STATUS: one screen of text; MEMBER: the list, or an id */
    bool has_freed_bytes;               /* COMPACT, physical */
    uint64_t freed_bytes;
    struct status_report *report;       /* STATUS and the list as data (status_report.h); NULL before release 2.0 */
};

/* Append one message behind its size (4 bytes, little endian). */
void socket_request_encode(const struct socket_request *request, struct buf *ret);
void socket_response_encode(const struct socket_response *response, struct buf *ret);
/* The message without its size. CORRUPT as above. */
enum err_code socket_request_decode(struct bytes from, struct arena *arena,
                                    struct socket_request *ret, struct err *err) MUST_USE;
enum err_code socket_response_decode(struct bytes from, struct arena *arena,
                                     struct socket_response *ret, struct err *err) MUST_USE;

#endif
