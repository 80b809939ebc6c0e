/* Saves the output of a command that has ended, although a child that it has left behind still has
 * the file open: the sleep of a progress loop or of a time limit, or a daemon.
 *
 * Such a child is an orphan until it or one of its descendants writes (closing.h). The child may
 * also be a filter whose output is about to come, so the save of a written rewrite waits
 * ORPHANS_WAIT_MS for that output. Meanwhile other programs of this host wait for the file, so that
 * the next command gets the new content.
 *
 *   NONE ──▶ WAITING ──▶ SAVING ──▶ NONE     only orphans remain; a write leads back to NONE
 *                          └──────▶ FAILED   the content is a conflict, until a close saves it
 *
 * When the wait begins, an opener or writer that is only a doubtful user (users.h) is taken to have
 * left. RELEASE would normally settle that doubt, but none comes while the orphans have the file.
 * The close of that user has saved the output already, so the save for the orphans only removes the
 * mark (mark.h). A job that is a doubtful user prevents the wait, just as a certain user does.
 *
 * Orphans stay users, so their later output makes one further version.
 *
 * Invariants
 *   - No request of a relative (rewrite.h) waits for the orphans.
 *   - Output that is written after the save for the orphans never replaces a later rewrite, not
 *     even a rewrite by this host. It becomes a conflict. The same holds for the output of children
 *     that outlive a terminated command.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_ORPHANS_H
#define FS_OPEN_ORPHANS_H

#include "fs/tree/op.h"

#define ORPHANS_WAIT_MS 1000

struct handles;
struct image;

enum orphans_state {
    ORPHANS_NONE,
    ORPHANS_WAITING,
    ORPHANS_SAVING,
    ORPHANS_FAILED,
};

/* Embedded in each image. */
struct orphans {
    enum orphans_state state;
    /* Orphans still have the file after the save of the rewrite, or children still have it after
     * their command was terminated. Their late output must not replace a later rewrite. */
    bool have_outlived;
    struct fs_timer timer;
};

/* One for each mount: the requests that wait for orphans. */
struct orphan_waits {
    uint32_t images; /* that are WAITING */
    struct list ops;
    struct fs_timer wake;
};

void orphan_waits_init(struct orphan_waits *waits);
void orphan_waits_release(struct orphan_waits *waits);
void orphans_init(struct image *image);
void orphans_release(struct image *image);

/* Updates the state after a change of the users or of the content of image. Runs no step of any
 * request. */
void orphans_update(struct image *image);
/* Notes that a save of image has ended with code. */
void orphans_on_saved(struct image *image, enum err_code code);
/* Ends the wait now, if only orphans remain. Returns true if the save has begun. */
bool orphans_save(struct image *image);
/* Parks op while a rewrite of the file at node is WAITING. Returns true if step follows, which must
 * then call this again. An interrupt ends op with EINTR. */
bool orphans_await(struct fs_op *op, const struct node *node, op_step step);

#endif
