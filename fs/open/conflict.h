/* Conflicts: content that programs wrote but that could not be saved. close(2) returns once the
 * conflict is durable in the data folder (conflict_store.h). The conflict is listed in
 * .fs/conflicts/ until it is dropped.
 *
 *                   saved by a retry, or found in the history
 *        ┌─────────────────────────────────────────────────────▶ deleted
 *   staged bytes ──▶ conflict, unresolved ──▶ conflict ──▶ dropped by its owner, or evicted
 *        └───────────────────────────────────────▲         at a limit, oldest first
 *
 * A conflict is unresolved (is_unsettled) while the outcome of the save is unknown (attempt.h). The
 * mount resolves it when the quorum is restored. If the save did not take effect, the conflict
 * remains: close has returned an error, so the content is never published automatically.
 *
 * A conflict for changes that a crash has lost (is_lost) only names the file.
 *
 * Invariants
 *   - A conflict with content is listed once it is durable.
 *   - Once the mount serves, operations on the folder run one at a time, in order, and never on
 *     the loop thread.
 *   - A lost conflict cannot be read or restored: it would pass for an empty file.
 *
 * Loop thread only.
 */
#ifndef FS_CONFLICT_H
#define FS_CONFLICT_H

#include "fs/tree/op.h"

/* At either limit, the oldest conflicts are deleted, with a line in the log. At the limit of their
 * number, conflicts without content (is_lost) go first. */
#define CONFLICTS_MAX 1000               /* few enough for a person to read the list */
#define CONFLICT_BYTES_MAX (256LL * MIB) /* the member's store needs the same disk */

struct conflict {
    char name[NAME_SIZE_MAX + 1]; /* unique; made of the time, the number and the file's name */
    struct blob *content;         /* NULL: in the data folder */
    uint64_t size;                /* of the content */
    uint64_t number;              /* from 1 on; never used again by this mount */
    struct bytes key;             /* owned */
    uid_t uid;                    /* the file's owner */
    gid_t gid;
    kv_time time; /* this host's clock */
    bool is_unsettled;
    bool is_lost;
};

/* ---- life ---- */

/* Loads the conflicts that earlier mounts have left. If their folder cannot be read, it only logs a
 * warning. */
void conflicts_open(struct fs *fs);
/* Frees the list of conflicts. conflicts_are_idle must be true. */
void conflicts_close(struct fs *fs);
bool conflicts_are_idle(const struct fs *fs);

/* Records that a crash has lost unsaved changes of the file at key. Call it before the mount
 * serves: it blocks until the record is written, so that another crash cannot lose that too. */
void conflict_add_lost(struct fs *fs, struct bytes key, const struct stat *attr);

/* ---- what .fs/conflicts/ shows ---- */

size_t conflicts_count(const struct fs *fs);
/* Index 0 is the oldest conflict. The result is valid until the caller returns to the loop. */
const struct conflict *conflicts_get(const struct fs *fs, size_t index);
const struct conflict *conflicts_find(const struct fs *fs, uint64_t number);
/* Returns how many conflicts have been deleted at a limit since the mount started. */
uint64_t conflicts_evicted(const struct fs *fs);

/* Reads the content, which must not be lost; step may run before this returns. content is borrowed
 * for the call. Errors: NOT_FOUND, CORRUPT, IO. */
typedef void (*conflict_step)(struct fs_op *op, enum err_code code, struct bytes content);
void conflict_read(struct fs_op *op, const struct conflict *conflict, conflict_step step);
/* Forgets the conflicts whose files have been removed from the data folder, as by "concordfs
 * conflicts drop". Then calls step with OK, maybe before it returns. */
void conflicts_look_again(struct fs_op *op, op_step step);

/* ---- for the files of this folder ---- */

struct image;
typedef void (*conflict_kept)(struct image *image, enum err_code code);

/* Keeps the staged content of image as a conflict. It replaces the conflict that an earlier failed
 * save of the same changes has left. code says why the content was not saved; NOT_FOUND means that
 * the file is gone.
 *
 * Returns false if there is nothing to wait for. Otherwise the callback `then` follows, with OK
 * once the conflict is durable, or with the reason why it could not be stored. The caller must keep
 * image alive until that call.
 */
bool conflict_keep(struct image *image, enum err_code code, conflict_kept then);
/* Like conflict_keep, but nobody waits for the result, and the function holds its own reference to
 * image. Does nothing unless image has written content. */
void conflict_keep_refused(struct image *image, enum err_code code);
/* Deletes the conflict of image, because its staged changes have been saved after all. */
void conflict_on_saved(struct image *image);
/* Notes that image will not be saved again. If image has a conflict and the outcome of its last
 * attempt is unknown, starts to resolve that outcome. */
void conflict_on_given_up(struct image *image);

/* Resolves the conflict with that number, and deletes it if is_saved. */
void conflict_settle(struct fs *fs, uint64_t number, bool is_saved);

/* ---- conflict_settle.c ---- */

struct settlings;
struct settlings *settlings_new(struct fs *fs);
void settlings_free(struct settlings *settlings);
bool settlings_are_idle(const struct settlings *settlings);
/* Takes over the open attempt of image. Once its outcome is known, resolves the conflict with that
 * number. */
void settlings_add(struct settlings *settlings, struct image *image, uint64_t number);

#endif
