/* A few file sets that survive a restart, each with a small record of the caller's.
 *
 * A save is atomic over all slots. It appends the differences of each set from the most similar
 * stored set, and then flushes once. Flush the objects of the sets first.
 *
 * Errors: IO, NO_SPACE. Blocking; one thread at a time.
 */
#ifndef FS_SYNC_STORED_SETS_H
#define FS_SYNC_STORED_SETS_H

#include "fs/sync/file_set.h"
#include "fs/sync/frame_log.h"

#define STORED_SETS_NAME "trees"
#define STORED_SETS_MAX 8

/* Zeroed memory is an unused slot. */
struct stored_set {
    struct file_set *files;
    struct bytes record;
};

struct stored_sets {
    struct stored_set slots[STORED_SETS_MAX]; /* read-only; valid until the next save */
    struct frame_log log;
};

/* Loads the slots from folder, which is borrowed. Release sets after any result. OUTDATED.
 * CORRUPT: all slots are unused, and the next save replaces the file. */
enum err_code stored_sets_open(struct stored_sets *sets, const char *folder,
                               struct err *err) MUST_USE;
void stored_sets_release(struct stored_sets *sets);

/* Stores copies of count slots, which may borrow from sets; the others become unused. It writes
 * nothing if they are as before. After an error, sets is unchanged. */
enum err_code stored_sets_save(struct stored_sets *sets, const struct stored_set *slots,
                               size_t count, struct err *err) MUST_USE;
/* Rewrites the file with only the present slots, so that the names and digests of earlier sets are
 * gone. For a scrub. */
enum err_code stored_sets_compact(struct stored_sets *sets, struct err *err) MUST_USE;

/* Applies the payload of one frame. Returns false if it is malformed. Pure. */
bool stored_sets_decode(struct stored_sets *sets, struct bytes payload) MUST_USE;

#endif
