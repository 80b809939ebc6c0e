/* One copy of a prefix: a store that is written by items of the feed instead of log entries. Its
 * versions have the source's revisions and times, so its readers need no special rules.
 *
 * Invariants
 *   - Each revision is one batch. Only pieces are written ahead of it, which no reader can reach.
 *     Those of an abandoned revision are removed when the next one begins, also after a restart.
 *   - A seed is written in many batches. The copy is complete with the last one.
 *   - Memory is bounded by the keys and small values of one revision.
 *   - A jump is one batch too. That compacts the copy, so no reader can reach a state in between.
 *   - That batch also stores whether the copy is a return, as its BEGIN says.
 *
 * Threads: one writer; readers as in store.h.
 */
#ifndef MVCC_MIRROR_COPY_H
#define MVCC_MIRROR_COPY_H

#include "mvcc/store/store.h"
#include "proto/feed.h"
#include "proto/undone_keys.h"

struct copy;

/* Stored with each batch. */
struct copy_label {
    uint64_t generation; /* each seed has a higher one */
    bool is_complete;
    struct feed_source source;
    struct feed_point point; /* the store's revision */
    kv_rev seeded;           /* the revision of its seed; 0: unknown */
    kv_time confirmed;       /* as in mirror_state */
    kv_rev reserved;         /* of the feed_trial of its state */
    kv_rev answered;         /* equals reserved once a member has answered after the reload */
    struct undone_keys undone;
};

/* Both take the backend, also on failure. Errors: those of store_open. */
enum err_code copy_open(struct copy **ret, struct backend *backend, struct err *err) MUST_USE;
/* Begins a seed in an empty backend. */
enum err_code copy_create(struct copy **ret, struct backend *backend,
                          const struct copy_label *label, struct err *err) MUST_USE;
void copy_close(struct copy *copy); /* accepts NULL */

struct store *copy_store(struct copy *copy);
const struct copy_label *copy_label(const struct copy *copy);
/* Returns the revision of the source whose files it has. After a return, its own is higher. */
kv_rev copy_files_revision(const struct copy *copy);
/* Returns true if not even a jump can continue it (feed_source.is_pinned). */
bool copy_needs_seed(const struct copy *copy);

/* Declares whether the next items come from another copy, whose pieces have their final ids, or
 * from the source. A copy may change between the two. */
void copy_keep_piece_ids(struct copy *copy, bool keeps);
/* Declares that nobody is shown the copy. A jump then compacts nothing, so it can be passed on.
 * The history also gets its deletions of absent keys, for the times of their folders. */
void copy_keep_history(struct copy *copy);

/* Has a new copy record when its files arrive (arrivals.h). replaced is the copy whose place it
 * will take, and is read until the END of the seed. If that is NULL, all files arrive now. */
void copy_inherit_arrivals(struct copy *seed, struct copy *replaced, kv_time now);
/* Has a complete copy record arrivals, from the moment now at which it is put to use. Whoever
 * writes a copy without this call, as earlier releases do, makes it forget them. is_shown: they are
 * needed for copy_add_arrivals. Errors: as of copy_apply. */
enum err_code copy_open_arrivals(struct copy *copy, kv_time now, bool is_shown,
                                 bool *ret_has_written, struct err *err) MUST_USE;
/* Sets the time at which the next revision arrives. */
void copy_set_time(struct copy *copy, kv_time now);
/* Sets arrival_time in the names that request has read from the newest state. Writer only. */
void copy_add_arrivals(const struct copy *copy, struct kv_request *request);

/* Takes an item of the seed, or of a revision from BEGIN to END. After the END of a revision,
 * store_changes has its changes. Errors: INVALID (the item does not fit, and the revision is
 * abandoned); IO, NO_SPACE and CORRUPT, after which the copy can only be read. */
enum err_code copy_apply(struct copy *copy, const struct feed_item *item, struct err *err) MUST_USE;
/* Forgets an unfinished revision. */
void copy_abandon(struct copy *copy);
bool copy_is_in_revision(const struct copy *copy);
bool copy_is_in_jump(const struct copy *copy);

/* Stores a new label, whose point is not lower and whose prefix is the same. */
enum err_code copy_relabel(struct copy *copy, const struct copy_label *label,
                           struct err *err) MUST_USE;

/* Makes the revisions below revision unreadable. copy_compact_step deletes them, while
 * store_compact_pending. Not during a revision. */
enum err_code copy_compact(struct copy *copy, kv_rev revision, struct err *err) MUST_USE;
enum err_code copy_compact_step(struct copy *copy, struct err *err) MUST_USE;

#endif
