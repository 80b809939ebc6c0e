/* One member: raft core, log, store, peers and the kv contract in one process. It knows doors (clock, worker, net, the
 * log's disk, the store's home), not libuv; so the same code runs in the program and under simulated time.
 *
 * All work is done in turns. node_turn does everything that can be done now and returns; the loop calls it after each
 * event (a request, a completed job, a timer). One turn:
 *
 *   1. propose    all waiting requests become entries of the core, in one call
 *   2. ready      entries and votes -> log; committed entries -> apply; messages -> peers, one frame each, which the
 *                 kernel has before the loop does work of its own
 *   3. flush      inline if the loop is alone, else on the disk thread
 *   4. apply      likewise
 *   5. answer     callbacks of requests; requests that they submit are served in the next round
 *   (again while something was done inline)
 *
 * Cost of one put by a lone client: one entry, one append, one flush (pwritev2 with RWF_DSYNC), one LevelDB batch, no
 * thread hand-off, no wake-up.
 *
 * The leader's node stamps each proposal when it gives it to the core: max(its clock, the highest stamp in its log or
 * store + 1 ns). Changes get the leader's clock as their time, also while the stamp is far ahead of it (propose.h).
 *
 * About once a second the members compare their stores (comparer.h). One with another store than the rest fences itself:
 * that is a fault, and its store is not opened again. A member that lacks a store fetches it from the others and keeps
 * log, vote and identity (transfer.h).
 *
 * A damaged store is repaired from the others while the member serves (damage/store_repair.h).
 *
 * A fault (failed write, failed flush, rows that contradict each other) ends the member: node_fault has the reason, every request is
 * answered, and nothing is written any more.
 *
 * While its cluster forms (forming.h) a member ignores raft messages, does not tick and does not vote, until all first
 * members know the generations of each other.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_NODE_H
#define CLUSTER_NODE_H

#include "cluster/platform/clock.h"
#include "cluster/platform/datadir.h"
#include "cluster/platform/worker.h"
#include "cluster/membership/generations.h"
#include "cluster/membership/membership.h"
#include "cluster/net/net.h"
#include "cluster/raft/raft.h"
#include "mvcc/home/home.h"
#include "mvcc/store/store.h"
#include "proto/base/log.h"
#include "proto/kv.h"
#include "wal/wal.h"

struct node;
struct former;

struct first_members;

struct node_options {
    struct identity identity;
    unsigned level;                     /* the highest one that it knows (proto/level.h): LEVEL_KNOWN; in tests
                                         * also a lower one, as a member of an earlier version */
    struct clock *clock;
    struct worker *worker;
    struct store *store;                /* taken */
    struct wal *wal;                    /* taken */
    bool lacks_store;                   /* store only stands for one: see transfer_open_store */
    const char *lacks_store_text;       /* why; may be NULL. Borrowed for the call */
    struct home *home;                  /* where the store lives; NULL: no snapshots to or from others */
    struct net *net;                    /* NULL: no peers */
    bool is_founder;                    /* it is one of the first members, and had a key pair before: see trust.h */
    const char *listen_address;         /* where it listens for them; NULL: nowhere */
    const char *address;                /* where they reach it; NULL: listen_address */
    enum kv_client_access client_access; /* while authentication is disabled */
    const char *client_url;             /* where clients of etcd reach it; NULL: nowhere. Borrowed for the call */
    struct generations *generations;    /* borrowed; NULL: every data folder is accepted */
    struct former *former;              /* the cluster that a recovery has replaced; borrowed; NULL: none */
    /* A line to the operator; may be NULL. */
    void (*say)(void *context, enum log_level level, const char *line);
    void *say_context;
    const struct membership_member *known;  /* peers of a member that does not know its cluster yet; */
    size_t known_count;                     /* the membership, once it has one, takes their place */
    const struct membership_member *hints;  /* names of members, and where else to look for them */
    size_t hint_count;
    const struct first_members *listed; /* a later --cluster, which must describe this cluster; NULL: none */
    size_t log_keep_entries;            /* in memory below a checkpoint; 0: RAFTLOG_KEEP_ENTRIES */
    uint64_t message_size_max;          /* entry bytes in one append; 0: MESSAGE_SIZE_MAX */
    size_t inflight_messages_max;       /* unanswered, to one peer; 0: INFLIGHT_MESSAGES_MAX */
    uint64_t inflight_bytes_max;        /* of entries in them; 0: INFLIGHT_BYTES_MAX */
    uint64_t uncommitted_bytes_max;     /* of a leader; then it takes no more; 0: APPLY_LAG_BYTES_MAX */
    /* A client was given a token, by an entry (store_token). May be NULL. */
    void (*given)(void *context, const struct store_token *token);
    void *given_context;
    const struct wal_recovery *recovery;/* borrowed for the call */
    const char *data_path;              /* for messages to the operator; copied; may be NULL */
    int64_t timeo_ms;                   /* 0: TIMEO_DEFAULT_MS */
    bool read_leases;                   /* it requests leases for the reads that allow them (kv/read_lease.h) */
    uint64_t seed;                      /* of election timeouts and nonces */
    struct trace *trace;                /* may be NULL */
    void (*wake)(void *context);        /* a turn is wanted; called on the loop */
    void *wake_context;
};

/* Starts from what log and store hold. A member whose configuration has it as the one voter campaigns
 * at once. On failure store and wal are closed too. Errors:
 *   CORRUPT   the store's applied index is outside of the log: text has both numbers
 *   INVALID   a hint names no member
 *   RETIRED   the folder was found older, a clone, or of a replaced cluster (cluster/member/rollback/witness.h)
 *   IO, NO_SPACE, NO_MEMORY */
enum err_code node_open(struct node **ret, const struct node_options *options,
                        struct err *err) MUST_USE;

/* Does what can be done now. Returns true when another turn should follow at once. */
bool node_turn(struct node *node);
/* When a turn is due although nothing happened (monotonic ns); INT64_MAX: never. */
int64_t node_next_wake_ns(const struct node *node);
/* OK while the member lives; else the fault. */
enum err_code node_fault(const struct node *node, struct err *ret_err);

/* Returns the kv contract for files and commands. Lives as long as the node. */
struct kv *node_kv(struct node *node);
struct store *node_store(struct node *node);
struct backups *node_backups(struct node *node);

/* Begins a clean stop: new requests are answered CLOSING, open ones end, then the peers are closed;
 * node_is_stopped tells when no job is in flight any more and the net is not needed. */
void node_stop(struct node *node);
bool node_is_stopped(const struct node *node);
/* After node_is_stopped (or with the worker's threads already joined): checkpoint, mark and seal when
 * the member is sound, then everything is freed. IO: the data is as after a kill, which is fine. */
enum err_code node_close(struct node *node, struct err *err) MUST_USE;
/* Frees as if the process had been killed: for tests. */
void node_abandon(struct node *node);

/* Prepares the folder's log and store for the first start of one of the cluster's first members, all of
 * them voters: the membership is stored in both, alike on each, and durable when it returns. Consumes
 * nothing. A member that joins a cluster begins with an empty log and store. A restored store goes on behind its
 * last entry, at LEVEL_KNOWN. */
enum err_code node_bootstrap(struct store *store, struct wal *wal,
                             const struct membership_member *members, size_t count,
                             enum encryption encryption, struct err *err) MUST_USE;

/* ---- the membership ---- */

/* A requested change of the membership; the caller embeds it and keeps it until done has run. It is proposed again until
 * it is seen in the log, and takes effect once, on the membership that this member knows now. */
struct node_change {
    struct raft_conf_change change;     /* context is filled in here */
    struct membership_context members;  /* records of those it adds; the token is filled in here */
    int64_t timeout_ms;                 /* 0: timeo */
    void (*done)(struct node_change *change, enum err_code code);
    struct err err;                     /* when code is not OK */

    struct list link;
    int64_t submitted_ns, deadline_ns, tried_ns;
    bool was_proposed;
    enum err_code code;
};

/* A request of a person or a joiner to change the membership. Each member passes it to the leader, which refuses it if
 * it would lose the quorum by the leader's view (change_check.h). The caller embeds it and keeps it until done has run. */
enum node_ask_kind {
    NODE_ASK_ADD = 1,   /* a learner; with generation MEMBER_RESERVED for a folder that is to come. Of a
                         * name and address that are reserved so, the folder that joins is that member */
    NODE_ASK_REMOVE,
    NODE_ASK_PROMOTE,   /* a learner votes */
    NODE_ASK_UPDATE,    /* its address */
    NODE_ASK_TRANSFER,  /* it leads */
    NODE_ASK_INVITE,    /* invitation: its hash, and the name that it is for */
    NODE_ASK_ENCRYPT,   /* encryption; REQUIRE only if every member is connected encrypted */
    NODE_ASK_KEY,       /* it proves member.key from now on */
    NODE_ASK_DEMOTE,    /* it is a learner until an operator promotes it. A leader transfers its leadership first */
    NODE_ASK_PUBLISH,   /* its client_url */
    NODE_ASK_ADD_LEASE_READER,      /* it may hold read leases */
    NODE_ASK_REMOVE_LEASE_READER,
};

struct node_ask {
    enum node_ask_kind kind;
    struct membership_member member;    /* id alone for REMOVE, PROMOTE, DEMOTE, TRANSFER */
    unsigned level;                     /* ADD of a joiner: the highest one that its program knows */
    bool force;                         /* REMOVE: even so */
    bool is_automatic;                  /* PROMOTE: the learner itself asks; refused if it was demoted */
    bool stays_learner;                 /* ADD of a place: as if it were demoted */
    struct invitation_change invitation;    /* ADD of a joiner: USE, or nothing; INVITE */
    enum encryption encryption;         /* ENCRYPT */
    const char *origin;                 /* ADD of a joiner: the address that it connected from; NULL: not known */
    int64_t timeout_ms;                 /* 0: timeo */
    void (*done)(struct node_ask *ask, enum err_code code);
    struct err err;                     /* when code is not OK */
    raft_id id;                         /* of the member that it was about: see ADD */

    struct list link;
    uint64_t number;
    int64_t submitted_ns, deadline_ns, tried_ns;
    bool was_sent;
    raft_index granted_index;           /* of a membership that has the change */
    enum err_code code;
};

/* The callback runs once, on the loop, never inside this call. A request that is fulfilled already is OK. With OK,
 * node_membership normally has the change; ask.h lists the exceptions. Errors:
 *   DENIED                       the joiner is not admitted (trust.h), or its program does not know the cluster's level;
 *                                nothing happened
 *   NOT_CAPABLE                  PUBLISH: there is no such member
 *   NOT_FOUND, READ_ONLY, BUSY   as change_check.h says, or the level is held (level_pin.h); nothing happened
 *   INVALID, EXISTS              as membership_check says; nothing happened
 *   NO_LEADER, CLOSING           nothing happened
 *   TIMEOUT                      it may have happened, or happen yet
 *   CANCELED                     likewise */
void node_ask(struct node *node, struct node_ask *ask);
/* Ends it soon with CANCELED, unless it has another end. */
void node_ask_cancel(struct node *node, struct node_ask *ask);
/* Asks the leader to hand over to that member; there is no answer. */
void node_transfer_leader(struct node *node, raft_id to);
/* As applied last; borrowed until the next turn. */
const struct membership *node_membership(const struct node *node);
/* Where clients of etcd reach another member, as it said when it connected last; "": nowhere, or not known. Borrowed
 * until the next turn. */
const char *node_client_url(const struct node *node, raft_id id);
/* Returns true if this member was removed. It serves no request any more, and fails with REMOVED when the others need it
 * no more (removal.h). */
bool node_was_removed(const struct node *node);
/* Returns true while the first members have not all met. */
bool node_is_forming(const struct node *node);
/* Returns true if a peer knows another data folder of this member, which is forming: that is its fault. */
bool node_was_met_before(const struct node *node);
/* Returns true while the local state must not be shown (kv/startup.h). A local KV_CURRENT waits for the end of that. */
bool node_is_starting(const struct node *node);
/* Returns true while this member has no store: one is being fetched, and requests wait. */
bool node_lacks_store(const struct node *node);
/* See verifier_poll. */
void node_verify(struct node *node, uint64_t token, struct buf *ret);
/* See transfer_arrival. */
bool node_arrival(const struct node *node, uint64_t *ret_done, uint64_t *ret_whole);
/* Returns true if this member and that one are connected encrypted. */
bool node_is_encrypted(const struct node *node, raft_id id);
/* Returns true if that member is this one, or is connected with it. */
bool node_hears(const struct node *node, raft_id id);
/* See peers_has_refused_key. */
bool node_has_refused_key(const struct node *node, raft_id id, const struct member_key *key);
/* The key that this member proves to others; zeros: none. */
struct member_key node_own_key(const struct node *node);
raft_id node_id(const struct node *node);
/* Tells the operator, once in a while, that a connection from this address was refused before it reached the peers. */
void node_say_refused(struct node *node, const char *address, const char *text);
/* For the simulator and status. */
const struct raft *node_raft(const struct node *node);
/* How long flushes of the log, and batches of applied entries, took. For monitoring; borrowed. */
const struct histogram *node_flushes(const struct node *node);
const struct histogram *node_batches(const struct node *node);

#endif
