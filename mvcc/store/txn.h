/* One entry's transaction while it is applied: compares, the chosen path, validation, then the writes.
 *
 * Invariants
 *   X1  the paths of all levels are decided on the state before the txn.
 *   X2  everything that can be refused is refused before the first write; after it only FAULT kinds.
 *   X3  main is the store's revision + 1 and becomes the store's revision if sub > 0 at the end.
 *
 * Threads: the writer.
 */
#ifndef MVCC_TXN_H
#define MVCC_TXN_H

#include "mvcc/index/index.h"
#include "proto/author.h"
#include "mvcc/store/rollout_marks.h"
#include "proto/base/hash_table.h"

struct store;
struct config;
struct quota;

struct txn {
    struct batch *batch;
    struct view view;                   /* of the batch */
    struct config *config;
    struct quota *quota;
    struct store *store;
    kv_rev main;                        /* of this txn's writes */
    int64_t sub;                        /* of its next write */
    kv_rev floor;                       /* compact revision */
    kv_rev at;                          /* compares look at this revision; 0: at the newest */
    kv_time time;                       /* of the changes: see entry_request.time */
    bool privileged;
    const struct txn_publisher *publisher;  /* publishers.h; NULL: the entry has none */
    bool is_of_client;                  /* over the network, from LEVEL_MOUNTS on: see clients.c */
    bool deletes_protected;
    bool is_response_lost;              /* store_result.is_response_lost */
    bool fits_compacted;                /* store_result.fits_compacted */
    struct buf *note;                   /* of its revision so far (proto/author.h); NULL: it gets none */
    bool has_saves;                     /* with a note: it has changed a key of store_key_holds_saves */
    struct rollout_marks marks;
    uint64_t quota_base;                /* of the entry */
    int64_t live_change;                /* of the live bytes so far, */
    int64_t spare_change;               /* the part of it that is spare (mvcc/index/quota.h), */
    int64_t pinned_change;              /* and beside it, that of values which only pins keep */
    struct orphan *orphans;             /* pieces.c */
    struct edit_plan *edit;             /* edit.h; NULL: the chosen path has no edit */
    struct touched *touched;            /* links.c */
    struct hash_table touched_by_id;
    struct arena arena;                 /* scratch of this txn, released at its end */
};

/* ---- primitives; also rename's and the system range's ---- */

/* The head of the live version as the txn sees it. NOT_FOUND (no text). */
static inline enum err_code txn_head(struct txn *txn, struct bytes key, struct head *ret,
                                     struct err *err)
{
    return index_head(txn->batch, key, ret, err);
}

/* A new version of key. old is the live head or NULL. Keeps the names, the quota, the settings, what
 * hangs on leases (a lease that is not 0 must exist), and tells observers. IO, CORRUPT. */
enum err_code txn_put_key(struct txn *txn, struct bytes key, struct bytes value, int64_t lease,
                          const struct head *old, struct err *err) MUST_USE;
/* The same for a value of size bytes in pieces, all of which exist. list may be a patched one (proto/piece_edit.h). */
enum err_code txn_put_list(struct txn *txn, struct bytes key, struct bytes list, uint64_t size, int64_t lease,
                           const struct head *old, struct err *err) MUST_USE;
/* The same for a version whose head is complete. In the seed of a mirror it lies at or below the floor. value: the bytes, in
 * the system range also where they are not written again. */
enum err_code txn_put_version(struct txn *txn, struct bytes key, const struct head *old, const struct head *head,
                              struct bytes value, struct err *err) MUST_USE;
/* As txn_put_key with value and lease of the version from of from_key: copied when it is inline, else
 * referred to. */
enum err_code txn_put_moved(struct txn *txn, struct bytes key, const struct head *old,
                            struct bytes from_key, const struct head *from,
                            struct err *err) MUST_USE;
/* A tombstone for key, whose live head is old; deletes the metadata of a user key with it when
 * with_meta is set (rename moves it by itself). */
enum err_code txn_delete_key(struct txn *txn, struct bytes key, const struct head *old,
                             bool with_meta, struct err *err) MUST_USE;

/* Deletes keys that no request may delete (system_is_protected). */
enum err_code txn_delete_protected(struct txn *txn, const struct kv_delete *del, struct err *err) MUST_USE;
/* Adds the fields of note to the note of the revision. */
void txn_note(struct txn *txn, const struct note *note);

/* ---- admission.c ---- */

/* The chosen way through a txn: for each of its operations that is a txn, the way through that. */
struct txn_path {
    const struct kv_op *ops;
    size_t op_count;
    bool succeeded;
    struct txn_path *nested;                /* op_count of them; NULL when no operation is a txn */
};

struct txn_weight {
    uint64_t bytes;                     /* what the txn adds to the quota, at most */
    bool has_put, frees;
    bool has_content;                   /* more than small records of the system range */
    bool has_piece;                     /* it puts a piece */
    uint64_t list_bytes;                /* the sizes of the values that it puts as lists; not in bytes */
};

/* Checks that the files have space for what path adds to them, and then calls txn_admit. NO_SPACE, IO, CORRUPT. */
enum err_code txn_admit_path(struct txn *txn, const struct txn_path *path, const struct txn_weight *weight,
                             struct err *err) MUST_USE;
/* Checks that bytes more fit below the ceiling; frees is as for quota_check. NO_SPACE: they do not. If deleting
 * history would help (proto/quota_room.h), that is requested, and fits_compacted is set. */
enum err_code txn_admit(struct txn *txn, uint64_t bytes, bool frees, struct err *err) MUST_USE;
/* Admits an entry that serves file locks and adds at most bytes, whatever quota and alarm say. NO_SPACE: the
 * overdraft is used up (mvcc/index/quota.h). */
enum err_code txn_overdraw(struct txn *txn, uint64_t bytes, struct err *err) MUST_USE;

/* ---- the whole ---- */

/* Applies a txn. want: fill in ret (in arena). A RESULT code in the return value is the answer of the
 * entry (nothing was written); FAULT kinds stop the member. */
enum err_code txn_apply(struct txn *txn, const struct kv_txn *request, bool want, struct arena *arena,
                        struct kv_txn_result *ret, struct err *err) MUST_USE;

/* Writes what follows from the changes so far, for links, pieces, rollouts, the note and live bytes. Once, after the last one. IO, CORRUPT. */
enum err_code txn_settle(struct txn *txn, struct err *err) MUST_USE;

/* Builds the answer of a txn that was applied before, from what the store remembers: the revisions right
 * before and after it (equal when it changed nothing), and whether its compares held. Exact but for two
 * deletes in one txn that overlap: each tells all it covered. Errors: SESSION_LOST (what it needs was
 * compacted: the request was done, its answer is gone), IO, CORRUPT. */
enum err_code txn_repeat(struct txn *txn, const struct kv_txn *request, bool succeeded,
                         kv_rev before, kv_rev after, struct arena *arena,
                         struct kv_txn_result *ret, struct err *err) MUST_USE;

#endif
