/* The store's own struct, shared by store.c, txn.c, compact.c and checkpoint.c. */
#ifndef MVCC_STORE_INTERNAL_H
#define MVCC_STORE_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "mvcc/auth/auth.h"
#include "mvcc/history/times.h"
#include "mvcc/index/config.h"
#include "mvcc/index/names.h"
#include "mvcc/index/pinned.h"
#include "mvcc/index/quota.h"
#include "mvcc/index/session.h"
#include "mvcc/index/dead_runs.h"
#include "mvcc/index/spans.h"
#include "mvcc/index/written.h"
#include "mvcc/store/holes.h"
#include "mvcc/store/scrub.h"
#include "mvcc/store/store.h"
#include "mvcc/store/txn.h"
#include "proto/base/mutant.h"
#include "proto/kv_pb.h"
#include "proto/level.h"

#define STORE_FORMAT 2                  /* of a store of LEVEL_FIRST; */
#define STORE_FORMAT_LEVELS 3           /* with a level: programs that know none refuse it */

/* Rows of column m; those that begin with '_' are this member's own and no part of the hash. */
#define META_STATE "mstate"
#define META_CONFIGURATION "mconfiguration"
#define META_DEFAULT_QUOTA "mdefault-quota"     /* 8 bytes; no row: QUOTA_DEFAULT */
#define META_ALARM "malarm"             /* it is raised; no row: it is not */
#define META_CLIENT_ALARMS "mclient-alarms"     /* for each: member id, 8 bytes; kind, 1 byte */
#define META_CLIENTS                                                                               \
    "mclients" /* floor of etcd's clients: 8 bytes; no row: they have none of their own */
#define META_ERASED "merased"           /* the erased floor (erase.h): 8 bytes; no row: 0 */
#define META_GAPS "mgaps"               /* revisions that restores skipped */
#define META_LAST_BACKUP "mlast-backup" /* a time; no row: never */
#define META_ORIGIN "morigin"           /* 8 bytes; no row: the cluster id */
#define META_SCRUB "mscrub"             /* struct scrub_request */
#define META_SCRUBBED "m_scrubbed"      /* struct scrub_completion */
#define META_IDENTITY "m_identity"
#define META_DUE "mdue"                 /* + C: compaction C is not credited to the quota yet */
#define META_WALK "m_walk"              /* + C: its walk on this member is not done: its place */
#define META_FREED "m_freed"            /* + C: it is done: bytes; ENTRY_COMPACTED has not come yet */
#define META_REASON "m_reason"          /* why the last compaction was: 1 byte, enum kv_history_reason */
#define META_CLAIMED "m_claimed"        /* + C: that came first: bytes */

/* What a batch leaves behind in META_STATE. */
struct store_state {
    raft_index applied;
    raft_term term;
    kv_rev revision, floor;
    kv_time floor_time, clock;
    uint64_t hash;                      /* of what entries did from index since on: store_position */
    raft_index since;
};

/* What a walk freed; revision 0: none. */
struct store_figure {
    kv_rev revision;
    uint64_t bytes;
};

/* Everything applied up to index was written while log was the current one, or before. */
struct checkpoint_note {
    raft_index index;
    uint64_t log;
};

#define CHECKPOINT_NOTES 16

struct store {
    struct backend *backend;
    struct batch *batch;
    struct sessions *sessions;
    struct quota *quota;
    struct config *config;
    struct auth *auth;
    struct spans *spans;                /* NULL: ranges are not indexed */
    struct dead_runs *dead_runs;        /* NULL: it is not written in the order of revisions */
    struct trace *trace;
    _Atomic uint64_t origin;            /* see store_origin */

    /* the writer's */
    struct store_state state;
    bool is_open;                       /* a batch is */
    enum err_code death;                /* what a write failed with: OK, it lives */
    size_t entries;                     /* of this batch */
    size_t response_bytes;              /* of its txns */
    bool has_links;                     /* column n may have rows */
    bool is_alarmed;                    /* what needs room is refused */
    struct kv_alarms alarms;            /* of clients; likewise */
    kv_rev client_floor;                /* 0: etcd's clients have compacted nothing */
    kv_time last_backup;
    bool has_configuration;             /* this batch changes it, to: */
    struct buf new_configuration;
    unsigned level;                     /* of the cluster, as applied (proto/level.h): the rules that apply */
    struct arena arena;                 /* of this batch: keys of changes */
    struct store_change *changes;
    size_t change_count, change_capacity;
    struct written written;             /* versions of this batch, for watches */
    struct buf rollout_folders;         /* the value of ROLLOUT_FOLDERS_KEY */
    struct buf note;                    /* of one entry */
    struct arena scratch;               /* of one entry, or of one compaction step */
    uint64_t walks, figures;            /* rows META_WALK and META_FREED */
    kv_rev walking;                     /* the lowest of the former; 0: none */
    struct store_figure owed;           /* of the lowest of the latter */
    struct store_scrub scrub;
    unsigned reason;                    /* enum kv_history_reason */
    uint64_t erased_bytes;              /* by this batch */
    uint64_t refused_bytes;             /* store_history.refused_bytes */

    kv_rev reclaim_from;                /* of the next step of a pass; 0: none is under way; see reclaim.c */

    /* any thread */
    _Atomic uint64_t deleted_bytes;     /* by compactions since the last pass began */
    _Atomic int64_t listing_waste_ns;   /* since column d was last merged; see slow_listings.c */
    _Atomic uint64_t writes;            /* of the state row that have begun */
    _Atomic raft_index applied, scrub_index;
    _Atomic raft_term term;
    _Atomic kv_rev erased_floor;        /* the writer's too: it rises before its batch is written */
    _Atomic kv_rev revision, floor, walking_published;
    _Atomic kv_time floor_time, clock, last_backup_published;
    _Atomic uint64_t walks_published, refused_published;
    _Atomic unsigned reason_published;
    atomic_bool alarm, is_guarded, hides_client_keys, is_quota_full;
    _Atomic size_t alarm_count;
    _Atomic kv_rev client_floor_published;
    struct clock_steps clock_steps;

    pthread_mutex_t lock;               /* of the notes, and what is published below */
    struct buf configuration;           /* as published */
    struct store_position position;     /* likewise */
    struct store_state state_published; /* the state row, for as long as writes is writes_published */
    uint64_t writes_published;
    struct buf gaps;                    /* the row META_GAPS */
    struct store_figure owed_published;
    struct kv_alarms alarms_published;
    struct store_scrub scrub_published;
    struct hole_cache holes;
    struct checkpoint_note notes[CHECKPOINT_NOTES];
    size_t note_count;
    raft_index durable;
    size_t entry_bytes;                 /* applied since the last checkpoint_note; the writer's */
    _Atomic size_t unwritten_bytes;     /* by which entries have exceeded their rows (checkpoint.h) */
    size_t unnoted_bytes;               /* written since the last note; the writer's */
};

/* What META_IDENTITY says, in a format that is known. */
struct store_identity {
    uint64_t cluster_id, member_id, generation;
};

/* level.c */

/* Returns the level of an encoded membership. */
unsigned level_of(struct bytes configuration);
/* Takes it from a membership that is applied: where the level rises, the format does too. IO, CORRUPT. */
enum err_code level_apply(struct store *store, struct bytes configuration, struct err *err) MUST_USE;
static inline uint32_t level_format(const struct store *store)
{
    return store->level > LEVEL_FIRST ? STORE_FORMAT_LEVELS : STORE_FORMAT;
}

/* store.c */

/* A store on a backend, with nothing loaded. store_close frees it, and closes store->backend unless that
 * is NULL. */
struct store *store_new(struct backend *backend);
/* NOT_FOUND: the backend is empty. CORRUPT: no such row, or of an unknown format. IO. */
enum err_code store_identity_load(struct store *store, struct store_identity *ret,
                                  struct err *err) MUST_USE;
/* CORRUPT, in words, when they differ. */
enum err_code store_identity_matches(const char *what, uint64_t have, uint64_t want,
                                     struct err *err) MUST_USE;
/* Into the batch. */
void store_state_put(struct store *store);
void store_identity_put(struct store *store, const struct store_options *options);
/* The state, where a look for its row ended with found. CORRUPT: it is missing or damaged. */
enum err_code store_state_found(enum err_code found, struct bytes row, struct store_state *ret,
                                struct err *err) MUST_USE;
/* State and configuration alone, or everything there is to load. CORRUPT, IO. */
enum err_code store_load_state(struct store *store, struct err *err) MUST_USE;
enum err_code store_load(struct store *store, struct err *err) MUST_USE;

/* Tells observers, at the end of the batch. key is copied. */
void store_note_change(struct store *store, struct bytes key, const struct names_change *change,
                       kv_rev revision);
/* Before the changes that it makes. */
void store_note_move(struct store *store, const struct view *view, const struct kv_rename *rename,
                     kv_rev revision);
/* The store cannot be written any more; returns code. */
enum err_code store_die(struct store *store, enum err_code code);
/* What a write call answers then. */
enum err_code store_dead(const struct store *store, struct err *err);

void store_writer_new(struct store *store);
void store_writer_free(struct store *store);
void store_publish(struct store *store);
/* Whose it is is checked first. As store_open. */
enum err_code store_load_own(struct store *store, const struct store_options *options,
                             struct err *err) MUST_USE;

/* last_backup.c */
enum err_code last_backup_load(struct store *store, struct err *err) MUST_USE;
/* Applies ENTRY_BACKUP_SAVED. */
void last_backup_apply(struct store *store, kv_time time);

/* alarm.c */

/* IO. */
enum err_code alarm_load(struct store *store, struct err *err) MUST_USE;
/* clients.c: loads, and raises, the floor of etcd's clients. COMPACTED, FUTURE; IO, CORRUPT. */
enum err_code clients_load(struct store *store, struct err *err) MUST_USE;
enum err_code clients_compact(struct store *store, kv_rev revision, struct err *err) MUST_USE;
/* Applies ENTRY_ALARM. Twice is once: a leader that does not know of another's entry says the same again. */
void alarm_apply(struct store *store, bool raised);
/* Applies ENTRY_CLIENT_ALARM. TOO_BIG. */
enum err_code alarm_apply_client(struct store *store, const struct kv_alarm *alarm, struct err *err) MUST_USE;
/* Makes the alarms and the state of the quota visible, after the quota. */
void alarm_publish(struct store *store);
/* clients.c: takes set-id bits and capabilities from the file at key, whose value a client has replaced. IO, CORRUPT. */
struct txn;
enum err_code clients_drop_privileges(struct txn *txn, struct bytes key, struct err *err) MUST_USE;
enum err_code default_quota_load(struct store *store, struct err *err) MUST_USE;
/* Applies ENTRY_QUOTA. */
void default_quota_apply(struct store *store, uint64_t bytes);
/* NO_SPACE: STORE_NO_SPACE. */
enum err_code alarm_check(const struct store *store, bool needs_room, struct err *err) MUST_USE;

/* permit.c */

/* Whether the client of an entry may do what it asks. By the rows and tables of the writer. The refusals of auth_check and
 * auth_check_root; IO, CORRUPT. */
enum err_code permit_entry(struct store *store, const struct entry_request *request, struct err *err) MUST_USE;

/* position.c */

#define POSITION_REPEATED UINT64_MAX    /* an answer that was told again: its code may depend on who asks */
/* An entry was applied, and state says so: the hash goes on with its answer and what it wrote. */
void position_fold(struct store *store, uint64_t answer);

/* compact.c */

/* Applies ENTRY_COMPACT. COMPACTED, FUTURE; IO, CORRUPT. */
enum err_code compact_announce(struct store *store, kv_rev revision, struct err *err) MUST_USE;
/* Applies ENTRY_COMPACTED; a revision that is not due is passed over. CORRUPT: this member's own walk gave
 * another figure. IO. */
enum err_code compact_credit(struct store *store, kv_rev revision, uint64_t bytes,
                             struct err *err) MUST_USE;
/* Does all steps that are left, at the beginning of a batch. Errors: as store_compact_step. */
enum err_code compact_finish_walks(struct store *store, struct err *err) MUST_USE;
/* Finds the revision up to which all compactions are walked in view, whose floor is given. Any thread. IO, CORRUPT. */
enum err_code compact_find_walked(const struct view *view, kv_rev floor, kv_rev *ret, struct err *err) MUST_USE;
/* Counts bytes that a written batch has deleted, so that their disk space is freed in time. */
void compact_note_deleted(struct store *store, uint64_t bytes);
/* Counts walks and figures left by an earlier run. IO. */
enum err_code compact_load(struct store *store, struct err *err) MUST_USE;

/* Returns the writer's store_content_floor. */
static inline kv_rev content_floor(const struct store *store)
{
    return store->erased_floor > store->state.floor ? store->erased_floor : store->state.floor;
}

/* history.c */

/* After the state, the quota and the walks. IO, CORRUPT. */
enum err_code history_load(struct store *store, struct err *err) MUST_USE;
/* Raises the revision by count without a change, and notes the gap in the batch. Nobody reads meanwhile. */
void history_skip(struct store *store, kv_rev count);
/* Notes why a compaction was announced; a number that is no reason counts as KV_HISTORY_ASKED. */
void history_cut(struct store *store, uint64_t reason);
/* Returns true if a compaction can free something, or has and is not credited yet. */
bool history_hinders(const struct store *store);
/* Returns the ceiling of the quota (proto/quota_room.h). The writer. */
uint64_t history_ceiling(const struct store *store);

/* slow_listings.c */

/* Calls names_list, and notes how much longer it took than its result explains. Any thread. */
enum err_code store_list_timed(struct store *store, const struct view *view, const struct kv_list *list,
                               struct arena *arena, struct kv_list_result *ret, struct err *err) MUST_USE;

/* scrub.c */

/* IO, CORRUPT. */
enum err_code scrub_load(struct store *store, struct err *err) MUST_USE;
/* Applies ENTRY_COMPACT with scrub, the entry at index. A revision that is compacted already is no error. DENIED, FUTURE;
 * IO, CORRUPT. */
enum err_code scrub_apply(struct store *store, raft_index index, const struct entry_request *request,
                          struct err *err) MUST_USE;
/* After the walks: whoever sees a request also sees its walk. */
void scrub_publish(struct store *store);

/* checkpoint.c */

void checkpoint_init(struct store *store);
void checkpoint_release(struct store *store);
/* Forgets what was noted: the backend is another one. */
void checkpoint_restart(struct store *store);
/* A batch of this size was written. */
void checkpoint_note(struct store *store, size_t bytes);

#endif
