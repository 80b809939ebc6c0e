/* State transfer: a member gets the whole store of another one, because the log no longer reaches back far enough.
 *
 *   leader                                        follower
 *     core asks for a snapshot: BUSY
 *     checkpoint (apply token), copy (worker)
 *     core asks again: mark and manifest
 *     MsgSnap  - - - - - - - - - - - - - - - - ->   arrival begun
 *     chunk read (worker)  <- - - - - - - - - - -   asks for chunks, TRANSFER_WINDOW at a time
 *     chunk  - - - - - - - - - - - - - - - - - ->   written (worker), in order
 *     copy closed, core told  <- - - - - - - - -    finished, adopted (worker); done
 *                                                   MsgSnap stepped into the core
 *                                                   mark in the log, flushed (logwriter)
 *                                                   flipped, store reopened (worker), log begins anew
 *
 * The receiver asks for each chunk, so flow control, loss and resuming are one rule: it asks again for what has not
 * arrived within TRANSFER_RETRY_NS, from the first missing byte. A receiver that is busy writing says so as often.
 *
 * A member whose log is whole and whose store is not (home_verdict) lacks a store: it votes and acknowledges, applies
 * nothing, and lets requests wait. It may be elected, if no other member has all that is committed. Then it leads until
 * another one has it, and hands over to a member with a store. It fetches a store by itself, because its core needs no
 * snapshot:
 *
 *     leader; or any other, while nobody leads      member
 *     or the leader is the member
 *                 <- - - - - - - - - - - - - - - -  wanted, each TRANSFER_RETRY_NS
 *     checkpoint, copy
 *     offer: mark and manifest - - - - - - - - ->   arrival begun; chunks as above; finished, adopted
 *                                                   until the log is known to be committed up to the mark
 *                                                   flipped, store opened; entries up to it passed over
 *
 * No mark is written: the log still begins where it did. The old store stays until the flip. A snapshot that the core
 * receives meanwhile is taken instead.
 *
 * A member with a damaged store fetches one in the same way, from any member, but goes on applying (transfer_want_store). If
 * it has passed the new store by then, the missing entries are applied to that, durably, before the flip. So the applied index
 * never goes back, and a failure before the flip costs nothing.
 *
 * Invariants
 *   - One copy goes out and one arrives at a time; a second one is BUSY, raft asks again.
 *   - The core gets a snapshot only when its payload is durable here (I3). A finished arrival that the core then
 *     ignores is discarded.
 *   - The store is replaced only when the mark is flushed, no batch is being applied, and no part reads it (I7);
 *     requests wait meanwhile. The new store contains the entries that were queued to be applied. A full disk delays
 *     the replacement.
 *   - A copy's mark is read from its own rows. The log keeps the entries behind it while it is sent, up to
 *     RAFTLOG_HOLD_BYTES (I16).
 *   - raft_report_snapshot is called once in the end for each MsgSnap sent.
 *
 * Loop thread, except the runs of the jobs.
 */
#ifndef CLUSTER_TRANSFER_H
#define CLUSTER_TRANSFER_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/apply.h"
#include "cluster/write/logwriter.h"

struct snapshotter;

enum { TRANSFER_REQUESTS_MAX = 16 };    /* of one receiver, waiting: four windows */

struct transfer_chunk {
    size_t file;
    uint64_t offset;
    uint32_t size;
};

/* Work of a transfer that is done on a worker, one piece at a time. */
struct transfer_job {
    struct worker_job job;
    bool in_flight;
    enum err_code code;
    struct err err;
};

enum transfer_out_state {
    OUT_IDLE,
    OUT_CHECKPOINT,     /* the store makes everything applied durable, beside the applier if it can */
    OUT_COPYING,
    OUT_READY,          /* the core may have it */
    OUT_SENDING,        /* to `to` */
};

struct transfer_out {
    enum transfer_out_state state;
    struct transfer_job work;
    struct home_copy *copy;
    struct blob *configuration, *manifest;      /* of the snapshot */
    raft_id to;
    uint32_t failures;                          /* copies in a row that could not be made or stored */
    uint64_t rejections;                        /* copies that their receivers gave up: the store may be damaged */
    bool is_refusing;                           /* a copy was wanted of a damaged store */
    int64_t hand_over_ns;                       /* not tried again before */
    bool needs_token;                           /* the checkpoint did not come about without it */
    int64_t again_ns;                           /* no copy is begun before */
    int64_t since_ns;                           /* of the state; in SENDING: last heard of */
    raft_id wanted_by;                          /* a member without a store: it is offered the copy */
    bool offered;                               /* by this part, not by the core */
    bool handed;                                /* to the core: its MsgSnap is on the way here */
    bool ending;                                /* the copy goes when its job is done */
    struct transfer_chunk requests[TRANSFER_REQUESTS_MAX];
    size_t request_count;
    struct buf chunk;                           /* the job's */
};

enum transfer_in_state {
    IN_IDLE,
    IN_FETCHING,
    IN_FINISHING,       /* verified, made durable, adopted */
    IN_FINISHED,        /* the core is told in the next turn */
    IN_STEPPED,         /* it was told; what it wants shows in its next ready */
    IN_MARKED,          /* it wants it: the log gets the mark */
    IN_INSTALLING,      /* the store is being replaced */
    IN_DISCARDING,
};

struct transfer_in {
    enum transfer_in_state state;
    struct transfer_job work;
    struct raft_message *message;               /* the MsgSnap, a clone */
    struct home_manifest manifest;
    bool has_begun;                             /* its folder is there: chunks are asked for, and taken */
    struct home_position written;               /* the first byte that is not */
    struct home_position expected;              /* the first byte that did not come yet */
    struct home_position asked;                 /* the first byte that was not asked for */
    struct buf arrived[TRANSFER_REQUESTS_MAX];  /* chunks to be written, from written on */
    size_t arrived_count;
    int64_t heard_ns, asked_ns;
    struct store_mark mark;                     /* what the arrival's own rows say */
    bool is_fetched;                            /* the core does not know of it */
    bool install_wanted;
    bool is_behind;                             /* of the store that it replaces; then the job applies: */
    struct store_replay replay;
    bool is_flipped;                            /* the store is in place, and not opened yet */
    int64_t install_ns;                         /* not before, since the disk was full; 0: now */
};

struct transfer {
    struct common *common;
    struct applier *applier;                    /* its token is held while the store is replaced */
    struct logwriter *writer;
    const struct snapshotter *snapshotter;
    /* The store was replaced: what was derived from it begins anew (etcd I12). fetched: the log goes on as it is. */
    void (*installed)(struct transfer *transfer, bool fetched);

    struct transfer_out out;
    struct transfer_in in;
    struct raft_message *next;  /* a MsgSnap that waits until what was fetched is discarded; NULL: none */
    bool lacks_store;           /* what node->common.store is stands for the log's mark, and has nothing in it */
    bool wants_store;           /* in place of a damaged one */
    int64_t wanted_ns;          /* when a leader was asked last */
    raft_term led_term;         /* in which it leads without one, */
    size_t asked_members;        /* for a store, while nobody leads */
    unsigned led_turns;         /* for so many TRANSFER_RETRY_NS; */
    struct raft_id_set lacking; /* and who has said in it to lack one, too; */
    raft_id handed_to;          /* whom it tried to hand over to last */
};

extern const struct part_ops transfer_part;

/* What the core asks by its log view. */
enum err_code transfer_snapshot(struct transfer *transfer, struct raft_snapshot *ret_snapshot);
/* The core sends a MsgSnap. */
void transfer_send(struct transfer *transfer, const struct raft_message *message);
/* A MsgSnap was lost on its way. */
void transfer_lost(struct transfer *transfer, raft_id to);
/* Closes the copy that is ready or being sent, if any; out.ending is set until it is gone. Its receiver gets a new one. */
void transfer_drop_copy(struct transfer *transfer);
/* A MsgSnap came from a peer. FAULT kinds alone. */
enum err_code transfer_offered(struct transfer *transfer, const struct raft_message *message) MUST_USE;
/* The core wants this snapshot kept. */
void transfer_marked(struct transfer *transfer, const struct raft_snapshot *snapshot);
/* Its mark is durable. */
void transfer_install(struct transfer *transfer);

/* Returns true while the store is missing or being replaced, or is about to be replaced: no part may begin to read
 * or write it. */
bool transfer_holds_store(const struct transfer *transfer);
/* Says whether a store is wanted in place of the present one. If not, one that arrives for that reason is discarded. */
static inline void transfer_want_store(struct transfer *transfer, bool is_wanted) { transfer->wants_store = is_wanted; }
/* Requests a store from that member, once. */
void transfer_request_store(struct transfer *transfer, raft_id from);
/* Returns true while the log should get no mark, because a store that is older than the present one may arrive. */
bool transfer_needs_log(const struct transfer *transfer);
/* Returns true if the core has restored a snapshot whose store waits to be installed. */
bool transfer_is_restoring(const struct transfer *transfer);
/* Another store has taken the place of the missing one. */
static inline void transfer_has_store(struct transfer *transfer) { transfer->lacks_store = transfer->wants_store = false; }
/* Tells how much of a state that arrives as tables is written, in bytes, and its whole size. Returns false if none
 * arrives. */
bool transfer_arrival(const struct transfer *transfer, uint64_t *ret_done, uint64_t *ret_whole);

/* At a start: the current store as it fits the log; recovery NULL: a first start. A flip that was interrupted
 * after its mark was flushed is done now; an arrival that no mark names is discarded. A store that is to be
 * fetched is not opened: *ret stands for it, at the log's mark, and *ret_lacks is set (for
 * node_options.lacks_store). Errors: as store_open, home_open;
 *   DIVERGED  the store is condemned: the text says what to do
 *   CORRUPT   it is to be fetched, and knows of entries that the log has lost
 *   INVALID   it is to be fetched, and there is nobody else who could have it; that is called off */
enum err_code transfer_open_store(struct home *home, const struct store_options *options,
                                  const struct wal_recovery *recovery, struct store **ret,
                                  bool *ret_lacks, struct err *err) MUST_USE;
/* The same for a member that can reach its peers. If its store is too damaged to start from, and it is not the only one, that
 * is fetched too. With *ret_lacks, err has the reason. */
enum err_code transfer_open_or_replace_store(struct home *home, const struct store_options *options,
                                             const struct wal_recovery *recovery, struct store **ret,
                                             bool *ret_lacks, struct err *err) MUST_USE;

#endif
