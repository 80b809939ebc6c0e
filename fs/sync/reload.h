/* Feeds a hook with what the installer has changed. A path stays pending in the installer until the
 * hook's ledger has it durably, so no crash loses a reload.
 *
 * Loop thread only.
 */
#ifndef FS_SYNC_RELOAD_H
#define FS_SYNC_RELOAD_H

#include "fs/sync/engine.h"

struct reload {
    struct hook *hook; /* NULL: there is no command */
    /* How far the installer's pending paths have come: NEW ones are not in the ledger yet, ENTERED
     * ones are there in memory, and RECORDED ones durably. The owner then clears them in the
     * installer, and sets NONE. */
    enum { PENDING_NONE, PENDING_NEW, PENDING_ENTERED, PENDING_RECORDED } stage;
    bool has_succeeded; /* on the installed files, at any time */

    /* private */
    const struct engine_options *options;
    struct file_set *files, *entered; /* installed; in the ledger */
    struct buf paths, kept_seeds;
    struct engine_position position;
    kv_rev files_revision;
    enum hook_news news;
};

void reload_init(struct reload *self, const struct engine_options *options);
/* Follows hook_close. */
void reload_release(struct reload *self);

/* An installation begins. No command does until reload_set_position. */
void reload_pause(struct reload *self);
/* Takes the content of paths, which is from installer_take_kept_seeds. reload_set_files follows. */
void reload_take_kept_seeds(struct reload *self, struct buf *paths);
/* It has succeeded. Takes the content of pending, which is from installer_list_pending. */
void reload_set_files(struct reload *self, struct file_set *files, struct buf *pending);
/* The files are complete, and are those of position. */
void reload_set_position(struct reload *self, const struct engine_position *position);

#endif
