/* Saves an image: publishes its staged changes in one transaction. The main state transitions are
 * (save_moves in save.c lists all):
 *
 *   IDLE ──▶ QUEUED                          another image of the file is being saved, or many
 *    ├─────────┘                             large images are
 *    ├──▶ LOOKING ◀─────────────▶ PAUSED     lost races, BUSY, a rename in flight
 *    │     │  │  └──▶ SETTLING ──▶ FOLLOWING resolves an unknown outcome; follows renames
 *    │     ▼  ▼          │             │
 *    │   READING ◀───────┴─────────────┘     reads the latest content, to replay changes on it
 *    │     │
 *    ├──▶ SENDING                            merges and uploads the chunks of a large file
 *    │     │
 *    └──▶ COMMITTING ──▶ IDLE                or back to LOOKING, after a lost race
 *
 * A failed save returns to IDLE from any state. It passes through KEEPING while the content is
 * written to the data folder (conflict.h).
 *
 * A save begins by freezing the list of staged changes (fs/staging/staging.h). The frozen list is
 * replayed on the image's base version, and the transaction requires that this version is still the
 * latest. If it is not, the result depends on the latest version and on the kind of change:
 *
 *   file deleted            the image remains for its handles only; the content is kept as a
 *                           conflict. If its lock was lost, this and later saves fail. After a
 *                           rollback, a rewrite creates the file again (recreate.h)
 *   truncate and rewrite    replaces any version entirely: the last close wins. So does the
 *                           rest of a rewrite after its marked save (mark.h)
 *   bare O_TRUNC            never removes what was saved after it
 *   appends                 are replayed on the latest version, so no line is lost
 *   in-place writes         are replayed if they were made under a lock, or if this mount created
 *                           all intervening versions. The output of the program that made or
 *                           emptied the file continues after what others have appended. Otherwise
 *                           the save fails with ESTALE and the content is kept in .fs/conflicts/
 *
 * A save follows renames of the file, by this mount or by another host (moves.h). If the name comes
 * from CREATE and is not yet committed (node->pending), the same transaction creates it, under the
 * rules in tree.h. If the outcome of a transaction is unknown, its list stays frozen, and the next
 * save first resolves the outcome (attempt.h).
 *
 * Loop thread only.
 */
#ifndef FS_SAVE_H
#define FS_SAVE_H

#include "fs/staging/edit.h"
#include "fs/tree/op.h"

#define SAVE_BUSY_MS 10 /* the pause after BUSY, and while a rename is in flight */

enum save_state {
    SAVE_IDLE,
    SAVE_QUEUED,
    SAVE_LOOKING,
    SAVE_SETTLING,
    SAVE_FOLLOWING,
    SAVE_READING,
    SAVE_SENDING,
    SAVE_COMMITTING,
    SAVE_PAUSED,
    SAVE_KEEPING,
};

/* What is published. */
enum save_scope {
    SAVE_ALL,
    SAVE_NAME, /* only a pending name, as an empty file; the staged changes stay staged */
};

/* What the transaction requires of the stored file. */
enum save_basis {
    SAVE_ON_NOTHING, /* the name does not exist, and the transaction creates it */
    SAVE_ON_VERSION,
    SAVE_ON_LIFE, /* the file is the same one, in whatever version */
};

/* How the newest version is related to that of an image. */
enum successor_kind {
    SUCCESSOR_OWN,     /* it is the same version, or this mount has made all versions since */
    SUCCESSOR_EXTENDS, /* bytes were only added */
    SUCCESSOR_DIFFERS,
};

struct save {
    enum save_state state;
    enum save_scope scope;
    enum save_basis basis;
    uint32_t tries;
    enum err_code outcome; /* KEEPING: the result with which the save will end */
    int64_t until_ms;      /* until then, the save tries again after a lost race or BUSY */
    struct list turn;      /* QUEUED: its link in a queue of struct turns */
    uint64_t large_bytes;  /* its part of turns.bytes */
    struct fs_task task;
    struct fs_timer again; /* PAUSED */

    struct fs_file newest;         /* the version that the transaction is based on */
    kv_rev folder_create_revision; /* of a new name whose folder another host has renamed */
    struct recreation *recreation; /* NULL unless a rewrite has found its file gone */
    bool finishes;                 /* image.should_finish, when the changes were frozen */
    bool is_after_pause;           /* only a pause of a new file's writer has started this save */
    bool is_output_appended;       /* save_prepare_merge has made an append of the frozen list */
    bool puts_content, puts_meta;
    struct rope content; /* of the new version */
    struct buf value;    /* the value to store: the bytes of content, or their list */
    bool is_list;        /* value is the list of its chunks */
    struct edit edit;    /* if it has been encoded, it is stored instead of that list */
    struct upload_wait sending;
    struct extent crowd; /* SENDING: what is being merged */
    uint32_t merges;     /* so far */
    struct meta meta;
    kv_time submit_time; /* by this host's clock */
    size_t read_index;   /* the position of the new version in the transaction's response */

    struct list waiting;  /* ops: for this save */
    struct list queued;   /* ops: for the next one */
    struct list awaiting; /* ops: until the saves begun by RELEASE have ended */
    bool awaited;         /* node->open->commits counts it */
};

struct image;

void save_init(struct image *image);
void save_release(struct save *save);

static inline bool save_is_running(const struct save *save)
{
    return save->state != SAVE_IDLE;
}

static inline bool save_recreates(const struct save *save)
{
    return save->basis == SAVE_ON_NOTHING && save->recreation;
}

/* Returns true if a save is running that was begun by the last close of image, or by the end of the
 * wait for its orphans (orphans.h). */
bool save_is_closing(const struct image *image);
enum successor_kind save_successor(const struct image *image, const struct fs_file *newest);

/* Publishes the staged changes, including those that a running save has taken. op may be NULL.
 * Otherwise op is parked, and step runs with the outcome: later, or at once if there is nothing to
 * save. With an op, the save also removes the mark of an unfinished file (mark.h). */
void image_save(struct image *image, struct fs_op *op, op_step step);
/* The same for a close that may not be the last one: the file becomes unfinished. */
void image_save_marked(struct image *image, struct fs_op *op, op_step step);
/* Publishes what the paused writer of a new file has written. No save may be running. */
void image_save_paused(struct image *image);
/* Commits a pending name as an empty file, so that all hosts see it. op may be NULL. */
void image_save_name(struct image *image, struct fs_op *op, op_step step);
/* Publishes the changes that are left after a RELEASE. Later LOOKUPs wait for this save. */
void image_save_released(struct image *image);
/* The same after the last handle that could write was closed. */
void image_close(struct image *image);
/* Discards the staged changes for good. If a save has failed, it has kept them as a conflict. No
 * save may be running. */
void image_abandon(struct image *image);
/* Parks op until the running saves have ended. step gets OK, or CANCELED after an interrupt. */
void image_await(struct image *image, struct fs_op *op, op_step step);
/* Resumes the ops that image_await has parked, unless a save is running. */
void image_wake(struct image *image);
/* Like image_await, but an interrupt ends op with EINTR. */
void image_await_or_fail(struct image *image, struct fs_op *op, op_step step);

/* ---- for mark.c, recreate.c, turns.c and save_*.c ---- */

/* Returns true if newest has the same content as the image's base version, and has only stored it
 * again. An erasure does that to drop overwritten bytes. Such a version must neither make a save
 * fail, nor cancel a truncation that yields. */
bool save_has_same_content(const struct image *image, const struct fs_file *newest);
/* Returns true if the frozen changes in place may be replayed on the version in save->newest. If
 * other hosts have only appended, the output of the program that made or emptied the file is turned
 * into an append for this purpose. Unlike a real append, it may still be replayed only on versions
 * that extend the file, also when the save looks again after a lost race. */
bool save_prepare_merge(struct image *image);
/* Appends may have been saved on top of another program's rewrite, so that image gets unrelated
 * content. In that case, lets the readers of image keep their version. */
void save_leave_readers(struct image *image);
/* If the output of a file's creator or rewriter was saved behind the appends of other hosts, makes
 * the rest of that output continue at the new end of the file. */
void save_displace_output(struct image *image);
/* Builds save->content and save->value from the frozen changes and the version in save->newest.
 * Then save_submit follows, or save_look_again, or save_end. */
void save_build(struct image *image);
/* Like save_build, for a bare truncation that was made before the version in save->newest was
 * saved. If that version has only appended to the truncated one, the appended bytes remain.
 * Otherwise save_yield follows. */
void save_build_truncation(struct image *image);
/* Ends the save of a file that stays removed. */
void save_on_removed(struct image *image);
/* Continues a save whose open attempt has turned out to be committed. */
void save_on_happened(struct image *image);
struct tree;
/* Adds the compares and operations that publish what save_build has made. */
void save_fill_txn(struct image *image, struct tree *tree);
/* Returns true if the save can afford to write the file's metadata record, now and in count - 1
 * later revisions. The result is false if that could make a save fail: either the quota lacks the
 * space, or the save has lost several races, and the record would need one more compare. */
bool save_can_afford_records(const struct image *image, unsigned count);
/* Updates save->newest to the file as the transaction has left it. item is the result of the
 * transaction's read of the key. */
void save_update_file(struct image *image, const struct kv_item *item);
/* Returns true if another host has renamed the file or a folder above it. */
bool save_is_elsewhere(struct image *image);
void save_submit(struct image *image);
/* Freezes the staged changes for the running save, and takes their author into it. */
void save_freeze(struct image *image);
/* Copies file to save->newest. */
void save_set_newest(struct save *save, const struct fs_file *file);
/* Calls save_look_now after delay_ms. */
void save_pause(struct image *image, int64_t delay_ms);
/* Returns the current key of the file. The result is a copy in the save's arena, because the file
 * may be renamed while a request is in flight. */
struct bytes save_key(struct image *image);
void save_enter(struct save *save, enum save_state state);
/* Begins the work of a save that no longer has to wait for other saves (turns.h). */
void save_go(struct image *image);
void save_end(struct image *image, enum err_code code);

#endif
