/* When the last change of each file and folder reached this host, for -o times=arrival. The
 * source's time cannot tell a program that a file has changed: it may be older than the version
 * that it replaces, or than what was built from that.
 *
 * A name *arrives* when it is new, or differs from the state before in its content, attributes or
 * modification time; a folder also when its entries have changed. Other revisions alone are no
 * difference, because a pin or a return has those for all files.
 *
 * Invariants
 *   - An arrival is stored in the batch of its change.
 *   - Each arrival of a name is later than the one before, even if the clock was set back.
 *   - All names of a file with hard links have one time.
 *   - What a seed changes arrives when that seed replaces the old copy (arrivals_load), because a
 *     command may read the old files until then.
 *   - Only names that have changed since the first copy have a row. It is found by a hash, so it
 *     reveals no name.
 *
 * Threads: the writer of the copy. Errors: IO, CORRUPT.
 */
#ifndef MVCC_MIRROR_ARRIVALS_H
#define MVCC_MIRROR_ARRIVALS_H

#include "mvcc/backend/batch.h"
#include "proto/base/hash_table.h"
#include "proto/kv.h"

/* Zeros are the arrivals of a copy that has recorded none. */
struct arrivals {
    kv_time first; /* of names without a row; 0: unknown, so they keep the source's times */
    bool is_shown; /* arrivals_find is used. Set before arrivals_load */
    /* private */
    struct hash_table times; /* all rows, if is_shown, so that a lookup needs no further read */
    bool has_linked_rows;    /* otherwise a lookup need not decode its record either */
    struct buf updates;      /* of times, which wait for their batch */
};

/* One change of a copy, in an open batch. */
struct arrivals_change {
    struct arrivals *arrivals;
    struct batch *batch;
    const struct view *before, *after;
    kv_time now;
    struct hash_table noted; /* private, as is the arena */
    struct arena arena;
};

/* Notes a stored key that the change has put or deleted, or a folder whose time it has set. The
 * batch must have the whole change already. */
enum err_code arrivals_note_key(struct arrivals_change *change, struct bytes stored,
                                struct err *err) MUST_USE;
/* Notes all names of a seed. before is of the copy that it replaces, and may be unreadable. after
 * must not be a view of the batch. now is not used. */
enum err_code arrivals_note_seed(struct arrivals_change *change, struct err *err) MUST_USE;
void arrivals_change_release(struct arrivals_change *change);

/* Reads the rows of view, and adds to batch that the changes of its seed arrive now, unless they
 * have before. */
enum err_code arrivals_load(struct arrivals *arrivals, const struct view *view, struct batch *batch,
                            kv_time now, struct err *err) MUST_USE;
/* Adds to batch the deletion of all rows of view. */
enum err_code arrivals_discard(const struct view *view, struct batch *batch,
                               struct err *err) MUST_USE;
/* Shows the noted arrivals if their batch was written, and otherwise forgets them. */
void arrivals_end_batch(struct arrivals *arrivals, bool is_written);

/* Returns the arrival of the newest version of name, whose key is directory and name->name. Returns
 * 0 if that is unknown, or not shown. */
kv_time arrivals_find(const struct arrivals *arrivals, struct bytes directory,
                      const struct kv_name *name);

void arrivals_release(struct arrivals *arrivals);

#endif
